import {
  CONTROL_MASK,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../records/layout.ts'

/** What headers may take that are kept for a second walk: those of 4 GiB in batches of 16 KB. */
const MAX_HEADER_BYTES = 16 * 1024 * 1024
const HEADER_PIECE_BYTES = 256 * 1024
/** Larger ones, which a control batch may have, are read again. */
const MAX_KEPT_BYTES = 1024

/** Knows the valid batches of one log, whose bytes need not be read again. Asked for rising positions. */
export interface VerifiedHeaders {
  /**
   * The header of the batch at a byte position, of a control batch all bytes, if the batch is of format v2 and has the right
   * checksum; undefined if it is not known. Valid until the next call.
   */
  headerAt(position: number): Buffer | undefined
}

/** What recovery has to know of a log without producer ids, to avoid another walk. */
export interface PlainLog {
  /** The largest; -1 if there is none. */
  readonly latestEpoch: number
  /** After the last batch of format v2; undefined if there is none. */
  readonly endOffset: bigint | undefined
}

/** Where {@link VerifiedHeaders} come from before the first walk, by path and size of a log. */
export type HeaderSource = (path: string, size: number) => VerifiedHeaders | undefined

/**
 * What is known of logs that recovery walks more than once, by a caller that opens a directory and knows that nothing else writes to
 * it meanwhile: how far the checksums are right, and the headers as far as they fit into memory. Recovery then decides
 * everything again, but does not read the batches a second time.
 */
export class VerifiedLogs {
  readonly #verifiedTo = new Map<string, number>()
  readonly #kept = new Map<string, KeptHeaders>()
  readonly #plain = new Map<string, PlainLog>()
  readonly #ahead: HeaderSource | undefined
  #headerBytes = 0
  /** Recovery has kept a batch with an unknown magic or with offsets that do not rise, as Kafka's does. */
  hasDoubtfulBatch = false

  /** @param ahead knows of logs that were not walked yet */
  constructor(ahead?: HeaderSource) {
    this.#ahead = ahead
  }

  /** Up to which byte all batches of the log at `path` are intact, while it has `size` bytes; 0 if nothing is known. */
  verifiedTo(path: string, size: number): number {
    return this.#verifiedTo.get(keyOf(path, size)) ?? 0
  }

  /** All batches of the log at `path`, of `size` bytes, are intact up to byte `verifiedTo`, at which it may be cut. */
  learn(path: string, size: number, verifiedTo: number): void {
    const key = keyOf(path, size)
    this.#verifiedTo.set(key, verifiedTo)
    if (verifiedTo === size) return
    const kept = this.#kept.get(key)
    this.#verifiedTo.set(keyOf(path, verifiedTo), verifiedTo)
    if (kept !== undefined) this.#kept.set(keyOf(path, verifiedTo), kept)
  }

  /** All of the log at `path`, of `size` bytes, is intact, and without producers. */
  learnPlain(path: string, size: number, plain: PlainLog): void {
    this.#plain.set(keyOf(path, size), plain)
  }

  /** What {@link learnPlain} received. */
  plain(path: string, size: number): PlainLog | undefined {
    return this.#plain.get(keyOf(path, size))
  }

  /** For a walk over the log from a position on: what is known, and where to leave what it finds. */
  walk(
    path: string,
    size: number,
    start = 0,
  ): { readonly known: VerifiedHeaders; readonly keep: HeaderSink } {
    const kept = this.#kept.get(keyOf(path, size))
    if (kept !== undefined) return { known: kept.reader(), keep: () => undefined }
    const fresh = new KeptHeaders(start)
    this.#kept.set(keyOf(path, size), fresh)
    const known = this.#ahead?.(path, size) ?? NOTHING_KNOWN
    let isOpen = true
    const keep = (header: Buffer, position: number): void => {
      if (!isOpen) return
      const added = this.#headerBytes < MAX_HEADER_BYTES ? fresh.add(header, position) : 0
      this.#headerBytes += added
      isOpen = added > 0
    }
    return { known, keep }
  }

  /** Where the last batch begins whose header is kept, of those that follow one another from the log's beginning. */
  lastKept(path: string, size: number): number | undefined {
    return this.#kept.get(keyOf(path, size))?.lastPosition
  }
}

/** Is given the headers of batches that were found to be intact, one after the other from the log's beginning. */
type HeaderSink = (header: Buffer, position: number) => void

const NOTHING_KNOWN: VerifiedHeaders = { headerAt: () => undefined }

/** Headers of batches that follow one another. */
class KeptHeaders {
  readonly #pieces: Buffer[] = []
  /** Bytes used of the last piece. */
  #used = 0
  /** Where the next batch begins. */
  #end: number
  readonly #start: number
  lastPosition: number | undefined

  constructor(start: number) {
    this.#start = this.#end = start
  }

  /** How many bytes are kept; 0 if it cannot be: nothing may be added then. */
  add(bytes: Buffer, position: number): number {
    const length = keptBytesOf(bytes, 0)
    if (length === undefined || length > bytes.length || position !== this.#end) return 0
    const last = this.#pieces.at(-1)
    if (this.#used + length > (last?.length ?? 0)) {
      if (last !== undefined) this.#pieces[this.#pieces.length - 1] = last.subarray(0, this.#used)
      // Each is larger than the last: a root may have thousands of logs with a few batches.
      this.#pieces.push(Buffer.allocUnsafe(Math.min(HEADER_PIECE_BYTES, 2 * (this.#used + length))))
      this.#used = 0
    }
    const piece = this.#pieces.at(-1)
    if (piece === undefined) return 0
    bytes.copy(piece, this.#used, 0, length)
    this.#used += length
    this.lastPosition = position
    this.#end = position + bytes.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES
    return length
  }

  reader(): VerifiedHeaders {
    const pieces = this.#pieces
    const end = this.#end
    let piece = 0
    let at = 0
    let next = this.#start
    return {
      headerAt: (position) => {
        if (position !== next || position >= end) return undefined
        let bytes = pieces[piece]
        if (bytes !== undefined && at >= bytes.length) {
          bytes = pieces[++piece]
          at = 0
        }
        const length = bytes && keptBytesOf(bytes, at)
        if (bytes === undefined || length === undefined) return undefined
        next += bytes.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
        at += length
        return bytes.subarray(at - length, at)
      },
    }
  }
}

/** Bytes to keep of the batch that begins at `at`: the header, of a control batch all; undefined if it cannot be kept. */
function keptBytesOf(bytes: Buffer, at: number): number | undefined {
  const size = bytes.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
  if (bytes[at + MAGIC_POSITION] !== MAGIC_VALUE_V2 || size < RECORD_BATCH_OVERHEAD)
    return undefined
  if (!isControl(bytes, at)) return RECORD_BATCH_OVERHEAD
  return size <= MAX_KEPT_BYTES ? size : undefined
}

function isControl(bytes: Buffer, at: number): boolean {
  return ((bytes[at + LOW_ATTRIBUTES_POSITION] ?? 0) & CONTROL_MASK) !== 0
}

/** A log that was cut, split or replaced in between is another one. */
function keyOf(path: string, size: number): string {
  return `${size} ${path}`
}
