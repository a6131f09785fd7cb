/**
 * The entry point of the worker thread that prepares, compresses and decompresses batches for the
 * broker, and the messages that it exchanges with storage/append/preparation-queue.ts.
 */
import { parentPort } from 'node:worker_threads'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { KafkatsError, type ErrorCode, type KafkatsErrorOptions } from '../../base/errors.ts'
import { machineFailureOf } from '../../base/machine-failure.ts'
import { compress, decompress, type CompressionType } from '../../records/compression.ts'
import type { BatchOrigin } from '../segments/stepwise-decompression.ts'
import { prepareAppend, type PreparationParams, type PreparedAppend } from './prepared-append.ts'
import { collectBuffersAbove } from '../../base/platform/collect-buffers.ts'

/** A message to the worker, which says what to do with `bytes`. */
export type PreparationTask = { readonly bytes: Uint8Array } & (
  | { readonly work: 'prepare'; readonly params: PreparationParams }
  | { readonly work: 'compress'; readonly type: CompressionType }
  | { readonly work: 'decompress'; readonly type: CompressionType; readonly origin: BatchOrigin }
)

/**
 * A {@link PreparedAppend} in a message between threads, where its Buffer becomes a plain
 * Uint8Array.
 */
export type SerializedAppend = Omit<PreparedAppend, 'bytes'> & { readonly bytes: Uint8Array }

/**
 * The worker's answer: the result, a failure of the machine (such as a lack of memory), or the
 * error with which the batch is rejected. Errors are sent as plain fields, because they lose their
 * class between threads.
 */
export type PreparationAnswer =
  | { readonly result: SerializedAppend | Uint8Array | undefined }
  | { readonly machineFailure: Pick<KafkatsError, 'message' | 'hint'> }
  | {
      readonly refusal: {
        readonly code: ErrorCode
        readonly message: string
        readonly options: KafkatsErrorOptions
      }
    }

/**
 * After a task, the worker collects garbage if its buffers have grown by more than this many bytes.
 */
const GARBAGE_BYTES = 64 * 1024 * 1024

/**
 * Handles the tasks one at a time, and answers each in order. The memory of a result is
 * transferred, not copied.
 */
parentPort?.on('message', (task: PreparationTask) => {
  const answer = answerTo(task)
  const result = 'result' in answer ? answer.result : undefined
  const bytes = result instanceof Uint8Array ? result : result?.bytes
  parentPort?.postMessage(answer, bytes === undefined ? [] : [bytes.buffer as ArrayBuffer])
  collectBuffersAbove(GARBAGE_BYTES)
})
parentPort?.postMessage('ready')

function answerTo(task: PreparationTask): PreparationAnswer {
  const bytes = Buffer.from(task.bytes.buffer, task.bytes.byteOffset, task.bytes.length)
  try {
    switch (task.work) {
      case 'prepare': {
        const prepared = prepareAppend(bytes, task.params)
        if (prepared === undefined || prepared.bytes.buffer === bytes.buffer) {
          return { result: prepared }
        }
        return { result: { ...prepared, bytes: lastingCopy(prepared.bytes) } }
      }
      // The result is copied, as above, because it may be in memory that belongs to the codec and
      // must not be transferred.
      case 'compress':
        return { result: lastingCopy(compress(task.type, bytes)) }
      case 'decompress': {
        const result = decompress(task.type, bytes, task.origin)
        // gzip and zstd can expand a few KB to 100 MB. A large result of theirs has memory of its
        // own, which can be transferred without a copy.
        const hasOwnMemory = ['gzip', 'zstd'].includes(task.type) && result.length > Buffer.poolSize
        return { result: hasOwnMemory ? result : lastingCopy(result) }
      }
    }
  } catch (error) {
    const failure = machineFailureOf(error)
    if (failure !== undefined)
      return { machineFailure: { message: failure.message, hint: failure.hint } }
    if (!(error instanceof KafkatsError)) throw error
    const { code, message, kafkaError, file, position, offset, hint, rejection } = error
    return {
      refusal: {
        code,
        message,
        options: { kafkaError, file, position, offset, hint, rejection },
      },
    }
  }
}
