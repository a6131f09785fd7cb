/**
 * A cache that saves reading a segment twice when a log is recovered twice in a row, such as first
 * in a trial in memory (storage/opening/trial.ts) and then on the disk. In this file a "log" is the
 * `.log` file of one segment.
 */
import {
  CONTROL_MASK,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../records/layout.ts'

/** The memory limit for the cached headers. It holds those of 4 GiB of batches of 16 KB. */
const MAX_HEADER_BYTES = 16 * 1024 * 1024
const HEADER_PIECE_BYTES = 256 * 1024
/** A control batch is cached whole up to this size. A larger one is read again. */
const MAX_KEPT_BYTES = 1024

/**
 * The headers of one file's verified batches, which need not be read again. They must be requested
 * in ascending order of position.
 */
export interface VerifiedHeaders {
  /**
   * Returns the header of the batch at a byte position (of a control batch, all its bytes), if that
   * batch is known to be of v2 and to have a correct checksum. Otherwise it returns undefined. The
   * result is valid until the next call.
   */
  headerAt(position: number): Buffer | undefined
}

/** The facts about an intact file without producer ids that let recovery skip scanning it again. */
export interface PlainLog {
  /** The largest leader epoch, or -1 if there is none. */
  readonly latestEpoch: number
  /** The offset after the last v2 batch, or undefined if there is none. */
  readonly endOffset: bigint | undefined
}

/**
 * Supplies the {@link VerifiedHeaders} of a file, given its path and size, that was verified
 * elsewhere before its first recovery.
 */
export type HeaderSource = (path: string, size: number) => VerifiedHeaders | undefined

/**
 * Remembers how far each file's checksums are correct, and as many of its batch headers as fit into
 * memory. Recovery then makes all its decisions again, but does not read the batches a second time.
 * The caller must make sure that nothing else writes to the directory meanwhile.
 */
export class VerifiedLogs {
  readonly #verifiedTo = new Map<string, number>()
  readonly #cachedHeaders = new Map<string, CachedHeaders>()
  readonly #plain = new Map<string, PlainLog>()
  readonly #headerSource: HeaderSource | undefined
  #headerBytes = 0
  /**
   * Whether recovery has kept a batch with an unknown magic or with offsets that do not rise, as
   * Kafka's recovery does.
   */
  hasDoubtfulBatch = false

  /** @param ahead supplies the headers of files that recovery has not scanned yet */
  constructor(ahead?: HeaderSource) {
    this.#headerSource = ahead
  }

  /**
   * Returns the byte position up to which all batches of the file at `path` are intact, provided
   * that it has `size` bytes. Returns 0 if nothing is known.
   */
  verifiedTo(path: string, size: number): number {
    return this.#verifiedTo.get(keyOf(path, size)) ?? 0
  }

  /**
   * Records that the file at `path`, of `size` bytes, is intact up to the position `verifiedTo`.
   * The record also holds after the file is truncated there.
   */
  recordVerified(path: string, size: number, verifiedTo: number): void {
    const key = keyOf(path, size)
    this.#verifiedTo.set(key, verifiedTo)
    if (verifiedTo === size) return
    const kept = this.#cachedHeaders.get(key)
    this.#verifiedTo.set(keyOf(path, verifiedTo), verifiedTo)
    if (kept !== undefined) this.#cachedHeaders.set(keyOf(path, verifiedTo), kept)
  }

  /** Records that the whole file at `path`, of `size` bytes, is intact and has no producer ids. */
  recordPlain(path: string, size: number, plain: PlainLog): void {
    this.#plain.set(keyOf(path, size), plain)
  }

  /** Returns the facts that {@link recordPlain} has stored for the file, if any. */
  plain(path: string, size: number): PlainLog | undefined {
    return this.#plain.get(keyOf(path, size))
  }

  /**
   * Begins a scan of a file from the position `start`. `known` gives the headers that are already
   * verified, and `keep` caches those that the scan verifies.
   */
  walk(
    path: string,
    size: number,
    start = 0,
  ): { readonly known: VerifiedHeaders; readonly keep: HeaderSink } {
    const kept = this.#cachedHeaders.get(keyOf(path, size))
    if (kept !== undefined) return { known: kept.reader(), keep: () => undefined }
    const fresh = new CachedHeaders(start)
    this.#cachedHeaders.set(keyOf(path, size), fresh)
    const known = this.#headerSource?.(path, size) ?? NOTHING_KNOWN
    // The cached headers must be consecutive, so caching ends with the first that is not added.
    let isCaching = true
    const keep = (header: Buffer, position: number): void => {
      if (!isCaching) return
      const added = this.#headerBytes < MAX_HEADER_BYTES ? fresh.add(header, position) : 0
      this.#headerBytes += added
      isCaching = added > 0
    }
    return { known, keep }
  }

  /**
   * Returns the position of the last batch whose header is cached, or undefined if there is none.
   * The cached batches are consecutive.
   */
  lastKept(path: string, size: number): number | undefined {
    return this.#cachedHeaders.get(keyOf(path, size))?.lastPosition
  }
}

/** Receives the header of each intact batch of a scan, in order and without gaps. */
type HeaderSink = (header: Buffer, position: number) => void

const NOTHING_KNOWN: VerifiedHeaders = { headerAt: () => undefined }

/** The cached headers of consecutive batches, packed into a few buffers. */
class CachedHeaders {
  readonly #pieces: Buffer[] = []
  /** The number of bytes that are used in the last buffer. */
  #used = 0
  /** The position in the file at which the next batch begins. */
  #end: number
  readonly #start: number
  lastPosition: number | undefined

  constructor(start: number) {
    this.#start = this.#end = start
  }

  /**
   * Caches the header of the next batch, and returns the number of bytes stored. Returns 0 if it
   * cannot be cached, after which nothing more may be added.
   */
  add(bytes: Buffer, position: number): number {
    const length = cachedBytesOf(bytes, 0)
    if (length === undefined || length > bytes.length || position !== this.#end) return 0
    const last = this.#pieces.at(-1)
    if (this.#used + length > (last?.length ?? 0)) {
      if (last !== undefined) this.#pieces[this.#pieces.length - 1] = last.subarray(0, this.#used)
      // The buffers start small and grow, because a log directory may have thousands of logs with
      // only a few batches.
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
        const length = bytes && cachedBytesOf(bytes, at)
        if (bytes === undefined || length === undefined) return undefined
        next += bytes.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
        at += length
        return bytes.subarray(at - length, at)
      },
    }
  }
}

/**
 * Returns the number of bytes to cache for the batch at `at`: its header, or all of a control
 * batch. Returns undefined if it cannot be cached.
 */
function cachedBytesOf(bytes: Buffer, at: number): number | undefined {
  const size = bytes.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
  if (bytes[at + MAGIC_POSITION] !== MAGIC_VALUE_V2 || size < RECORD_BATCH_OVERHEAD)
    return undefined
  if (!isControl(bytes, at)) return RECORD_BATCH_OVERHEAD
  return size <= MAX_KEPT_BYTES ? size : undefined
}

function isControl(bytes: Buffer, at: number): boolean {
  return ((bytes[at + LOW_ATTRIBUTES_POSITION] ?? 0) & CONTROL_MASK) !== 0
}

/**
 * The key includes the size, so that a file that was truncated, split or replaced in between counts
 * as another file.
 */
function keyOf(path: string, size: number): string {
  return `${size} ${path}`
}
