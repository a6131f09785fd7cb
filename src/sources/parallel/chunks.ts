/**
 * Cuts large logs into chunks, whose checksums threads compute ahead of the walk. The result of a
 * chunk is the headers of its intact batches, so that the walk need not read those batches.
 */
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { closeAfter } from '../../base/close-after.ts'
import { KafkatsError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import type { Task, WorkAhead } from '../../base/platform/work-ahead.ts'
import { LOG_OVERHEAD_BYTES, SIZE_POSITION } from '../../records/layout.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { checkChunk, headerBytesOf } from './prefix.ts'

export const CHUNK_BYTES = 4 * 1024 * 1024
/**
 * Below this many bytes of logs, more threads cost more than they save: each has to start, and compiles the code again. One thread checks
 * 2 GiB in less than a second, and with `deep`, if it has to decompress, a tenth of that.
 */
export const THREADS_FROM_BYTES = { plain: 2 * 1024 * 1024 * 1024, deep: 64 * 1024 * 1024 } as const
/** The room for the headers of a chunk. Batches of less than 250 bytes fill it early, and the walk does what is left. */
const HEADER_BYTES = 1024 * 1024
/** Each result counts as if it filled its room, which keeps the threads within 24 chunks of the walk. */
const WAITING_BYTES = 24 * HEADER_BYTES

export interface ChunkedLog {
  readonly path: string
  /** From the file's name; undefined if it has none. */
  readonly baseOffset: bigint | undefined
  /** Bytes to check. */
  readonly size: number
  /** Number of its first chunk. */
  readonly firstChunk: number
}

/** What a thread needs to check chunks, as plain data. */
export interface ChunkPlan {
  readonly logs: readonly ChunkedLog[]
  readonly chunkBytes: number
  readonly chunks: number
  readonly deep: boolean
}

/** The headers of intact batches that follow one another in a chunk. */
interface ChunkHeaders {
  /** The position of the first of these batches in the log. */
  readonly start: number
  readonly bytes: Uint8Array
}

/** What other threads know of a log before the walk gets there. The walk asks for rising positions. */
export interface BatchesAhead {
  /**
   * The header of the batch at `position`, of a small control batch all of it, if its checksum is right (and, with
   * `deep`, its records are intact); valid until the next call. Undefined if nothing is known.
   */
  headerAt(position: number): Buffer | undefined
}

/** @param logs in the order of the walk, which gives up the chunks that it skips */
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

/** The task that checks the nth chunk. What cannot be read is left to the walk, which reports it. */
export function chunkChecker({ logs, chunkBytes, deep }: ChunkPlan): Task<ChunkHeaders> {
  const room = unpooledBuffer(HEADER_BYTES)
  return (chunk) => {
    const log = logs.findLast(({ firstChunk }) => firstChunk <= chunk)
    if (log === undefined) return { result: undefined, bytes: 0 }
    const from = (chunk - log.firstChunk) * chunkBytes
    const range = { from, to: Math.min(from + chunkBytes, log.size), end: log.size }
    let [start, length] = [0, 0]
    try {
      closeAfter(diskFileSystem.open(log.path, 'read'), (file) => {
        for (const { header, position } of checkChunk(file, log.baseOffset, range, deep)) {
          if (length + header.length > room.length) break
          if (length === 0) start = position
          length += header.copy(room, length)
        }
      })
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
    }
    return { result: { start, bytes: lastingCopy(room.subarray(0, length)) }, bytes: HEADER_BYTES }
  }
}

/** Submits the chunks of a plan to workers, and gives the walk their results log by log. */
export class ChunksAhead {
  readonly #chunkBytes: number
  readonly #take: (chunk: number) => ChunkHeaders | undefined
  /** The logs that no walk has asked for, by their paths. */
  readonly #logs: Map<string, ChunkedLog>

  constructor(workers: WorkAhead, plan: ChunkPlan) {
    const limits = { waitingBytes: WAITING_BYTES }
    const tasks = workers.submit<ChunkHeaders>(plan, plan.chunks, limits)
    const check = chunkChecker(plan)
    this.#chunkBytes = plan.chunkBytes
    this.#take = (chunk) => tasks.takeNow(chunk, check)
    this.#logs = new Map(plan.logs.toReversed().map((log) => [log.path, log]))
  }

  /** Only the first walk over a log gets an answer, because a second one may follow a change. */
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
  /** Undefined if the walk does the chunk itself. */
  #headers: Buffer | undefined
  /** Where the next header is in the headers, and its batch in the log. */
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

  #pass(headers: Buffer): void {
    this.#position += headers.readInt32BE(this.#at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
    this.#at += headerBytesOf(headers, this.#at)
  }

  #enter(chunk: number): void {
    const { start = 0, bytes } = this.#take(chunk) ?? {}
    this.#chunk = chunk
    this.#headers = bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#position = start
    this.#at = 0
  }
}
