/**
 * Lets worker threads compute the checksums of large `.log` files for `verify` and the repairs. The
 * files are divided into chunks of a fixed size, which the workers check ahead of the walk, that
 * is, of the command's own ordered pass over the batches. The result of a chunk is the headers of
 * its intact batches, so that the walk need not read those batches.
 */
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { closeAfter } from '../../base/close-after.ts'
import { KafkatsError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import type { Task, WorkAhead } from '../../base/platform/work-ahead.ts'
import { LOG_OVERHEAD_BYTES, SIZE_POSITION } from '../../records/layout.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { checkChunk, keptHeaderBytes } from './check-chunk.ts'

export const CHECKSUM_CHUNK_BYTES = 4 * 1024 * 1024
/**
 * The total size of the logs from which worker threads are used. Below it they cost more than they
 * save, because each has to start and to compile the code again. One thread checks 2 GiB in less
 * than a second, and a tenth of that with `deep` if it has to decompress.
 */
export const THREADS_FROM_BYTES = { plain: 2 * 1024 * 1024 * 1024, deep: 64 * 1024 * 1024 } as const
/**
 * The size of the buffer for the headers of one chunk. Batches of less than 250 bytes fill it
 * early, and the walk checks the rest of the chunk itself.
 */
const HEADER_BYTES = 1024 * 1024
/**
 * The limit on the results that wait for the walk. Each result counts as a full buffer, which keeps
 * the workers within 24 chunks of the walk.
 */
const WAITING_BYTES = 24 * HEADER_BYTES

export interface ChunkedLog {
  readonly path: string
  /** The base offset in the file's name; undefined if the name has none. */
  readonly baseOffset: bigint | undefined
  /** The number of bytes to check. */
  readonly size: number
  /** The number of the file's first chunk among the chunks of all files. */
  readonly firstChunk: number
}

/** Everything that a worker needs to check chunks, as plain data that can be sent to it. */
export interface ChunkPlan {
  readonly logs: readonly ChunkedLog[]
  readonly chunkBytes: number
  readonly chunks: number
  /** Whether the records of each batch are decoded and checked too, as for `verify --deep`. */
  readonly deep: boolean
}

/** The headers of intact batches that follow one another in a chunk. */
interface ChunkHeaders {
  /** The position of the first of these batches in the log. */
  readonly start: number
  readonly bytes: Uint8Array
}

/**
 * The batches of one `.log` file that workers have checked ahead of the walk. The walk must ask for
 * rising positions.
 */
export interface BatchesAhead {
  /**
   * Returns the header of the batch at `position` if its checksum is right and, with `deep`, its
   * records are intact. A small control batch is returned whole. The bytes are valid until the next
   * call. Undefined means that the walk must check the batch itself.
   */
  headerAt(position: number): Buffer | undefined
}

/**
 * Divides `.log` files into numbered chunks.
 * @param logs the files in the order of the walk, which discards the chunks that it skips
 */
export function planChunks(
  logs: readonly Omit<ChunkedLog, 'firstChunk'>[],
  options: { readonly deep: boolean; readonly chunkBytes: number },
): ChunkPlan {
  const { deep, chunkBytes } = options
  let chunks = 0
  const chunked = logs.map((log) => {
    const firstChunk = chunks
    chunks += Math.ceil(log.size / chunkBytes)
    return { ...log, firstChunk }
  })
  return { logs: chunked, chunkBytes, chunks, deep }
}

/**
 * Returns the task that checks the nth chunk. Bytes that cannot be read are left to the walk, which
 * reports them.
 */
export function chunkChecker({ logs, chunkBytes, deep }: ChunkPlan): Task<ChunkHeaders> {
  const headerBuffer = unpooledBuffer(HEADER_BYTES)
  return (chunk) => {
    const log = logs.findLast(({ firstChunk }) => firstChunk <= chunk)
    if (log === undefined) return { result: undefined, bytes: 0 }
    const from = (chunk - log.firstChunk) * chunkBytes
    const range = { from, to: Math.min(from + chunkBytes, log.size), end: log.size }
    let [start, length] = [0, 0]
    try {
      closeAfter(diskFileSystem.open(log.path, 'read'), (file) => {
        for (const { header, position } of checkChunk(file, log.baseOffset, range, deep)) {
          if (length + header.length > headerBuffer.length) break
          if (length === 0) start = position
          length += header.copy(headerBuffer, length)
        }
      })
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
    }
    return {
      result: { start, bytes: lastingCopy(headerBuffer.subarray(0, length)) },
      bytes: HEADER_BYTES,
    }
  }
}

/**
 * Submits the chunks of a plan to workers, and gives their results to the walk, one `.log` file at
 * a time.
 */
export class ChunksAhead {
  readonly #chunkBytes: number
  readonly #take: (chunk: number) => ChunkHeaders | undefined
  /** The files that no walk has asked for yet, by path. */
  readonly #logs: Map<string, ChunkedLog>

  constructor(workers: WorkAhead, plan: ChunkPlan) {
    const limits = { waitingBytes: WAITING_BYTES }
    const tasks = workers.submit<ChunkHeaders>(plan, plan.chunks, limits)
    const check = chunkChecker(plan)
    this.#chunkBytes = plan.chunkBytes
    this.#take = (chunk) => tasks.takeNow(chunk, check)
    this.#logs = new Map(plan.logs.toReversed().map((log) => [log.path, log]))
  }

  /**
   * Returns the checked batches of a file, or undefined if it is not in the plan. Only the first
   * walk over a file gets them, because the file may have been changed before a second one.
   */
  batches(path: string): BatchesAhead | undefined {
    const log = this.#logs.get(path)
    this.#logs.delete(path)
    return log && new LogChunks(log, this.#chunkBytes, this.#take)
  }
}

class LogChunks implements BatchesAhead {
  readonly #log: ChunkedLog
  readonly #chunkBytes: number
  readonly #take: (chunk: number) => ChunkHeaders | undefined
  #chunk = -1
  /** The headers of the current chunk; undefined if the walk has to check that chunk itself. */
  #headers: Buffer | undefined
  /**
   * The index of the next header in `#headers`. `#position` is the byte position of its batch in
   * the file.
   */
  #at = 0
  #position = 0

  constructor(
    log: ChunkedLog,
    chunkBytes: number,
    take: (chunk: number) => ChunkHeaders | undefined,
  ) {
    this.#log = log
    this.#chunkBytes = chunkBytes
    this.#take = take
  }

  headerAt(position: number): Buffer | undefined {
    if (position >= this.#log.size) return undefined
    const chunk = this.#log.firstChunk + Math.floor(position / this.#chunkBytes)
    if (chunk !== this.#chunk) this.#enter(chunk)
    const headers = this.#headers
    if (headers === undefined) return undefined
    while (this.#position < position && this.#at < headers.length) this.#pass(headers)
    if (this.#position !== position || this.#at >= headers.length) return undefined
    const at = this.#at
    this.#pass(headers)
    return headers.subarray(at, this.#at)
  }

  /** Moves past the next header, and past its batch in the file. */
  #pass(headers: Buffer): void {
    this.#position += headers.readInt32BE(this.#at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
    this.#at += keptHeaderBytes(headers, this.#at)
  }

  #enter(chunk: number): void {
    const { start = 0, bytes } = this.#take(chunk) ?? {}
    this.#chunk = chunk
    this.#headers = bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#position = start
    this.#at = 0
  }
}
