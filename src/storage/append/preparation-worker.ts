import { parentPort } from 'node:worker_threads'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { KafkatsError, type ErrorCode, type KafkatsErrorOptions } from '../../base/errors.ts'
import { machineFailureOf } from '../../base/machine-failure.ts'
import { compress, decompress, type CompressionType } from '../../records/compression.ts'
import type { BatchOrigin } from '../segments/unpacking.ts'
import { prepareAppend, type PreparationParams, type PreparedAppend } from './prepared.ts'
import { collectBuffersAbove } from '../../base/platform/collect-buffers.ts'

/** What to do with `bytes`. */
export type PreparationOrder = { readonly bytes: Uint8Array } & (
  | { readonly work: 'prepare'; readonly params: PreparationParams }
  | { readonly work: 'compress'; readonly type: CompressionType }
  | { readonly work: 'decompress'; readonly type: CompressionType; readonly origin: BatchOrigin }
)

/** {@link PreparedAppend} as it goes from one thread to another. */
export type SentAppend = Omit<PreparedAppend, 'bytes'> & { readonly bytes: Uint8Array }

/** What it came to, or the error, which loses its class between threads. */
export type PreparationAnswer =
  | { readonly result: SentAppend | Uint8Array | undefined }
  | { readonly machineFailure: Pick<KafkatsError, 'message' | 'hint'> }
  | {
      readonly refusal: {
        readonly code: ErrorCode
        readonly message: string
        readonly options: KafkatsErrorOptions
      }
    }

const GARBAGE_BYTES = 64 * 1024 * 1024

/** Entry of the thread that does what takes long with a batch: one after the other, each answered in its turn. */
parentPort?.on('message', (order: PreparationOrder) => {
  const answer = answerTo(order)
  const result = 'result' in answer ? answer.result : undefined
  const bytes = result instanceof Uint8Array ? result : result?.bytes
  parentPort?.postMessage(answer, bytes === undefined ? [] : [bytes.buffer as ArrayBuffer])
  collectBuffersAbove(GARBAGE_BYTES)
})
parentPort?.postMessage('ready')

function answerTo(order: PreparationOrder): PreparationAnswer {
  const bytes = Buffer.from(order.bytes.buffer, order.bytes.byteOffset, order.bytes.length)
  try {
    switch (order.work) {
      case 'prepare': {
        const prepared = prepareAppend(bytes, order.params)
        if (prepared === undefined || prepared.bytes.buffer === bytes.buffer) {
          return { result: prepared }
        }
        return { result: { ...prepared, bytes: lastingCopy(prepared.bytes) } }
      }
      // Copies, as above, because the memory of a codec is not to be given away.
      case 'compress':
        return { result: lastingCopy(compress(order.type, bytes)) }
      case 'decompress': {
        const result = decompress(order.type, bytes, order.origin)
        // These two can make 100 MB of a few KB, and leave it in memory of its own.
        const isOwn = ['gzip', 'zstd'].includes(order.type) && result.length > Buffer.poolSize
        return { result: isOwn ? result : lastingCopy(result) }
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
