import { KafkatsError } from '../../base/errors.ts'
import type { OpenFile } from '../files/file-system.ts'
import { PAGE_BYTES } from '../files/io-buffer.ts'

/**
 * There is no read-ahead over batches larger than this, because one request to a disk takes about
 * as long as reading this many bytes.
 */
const MAX_BATCH_BYTES = 128 * 1024
/**
 * The hop at which the scan first probes whether the file is cold. A lookup of one offset ends
 * before it. Each later probe is four times as far, up to the longest interval.
 */
const FIRST_PROBE_HOP = 4
const PROBE_GROWTH = 4
const MAX_PROBE_INTERVAL_HOPS = 256
/** The size of the first read-ahead. It is small because the scan may end soon. */
const FIRST_READ_BYTES = 128 * 1024
/**
 * After reading this many bytes ahead the scan probes again, because the rest of the file may be in
 * the page cache.
 */
const COLD_BYTES = 32 * 1024 * 1024

/**
 * Reads ahead for a `BatchScanner` that hops from header to header, and skips the records in
 * between. The kernel reads ahead only for a reader that skips no page, so for a file that is not
 * in the page cache (a cold file), each hop would wait for a disk request of its own.
 *
 * A file counts as cold if Linux reports input from a disk during a hop. The duration of a hop
 * proves nothing, because a busy machine or a sandbox also slows a read from the page cache. Where
 * no input is counted, the scan only hops.
 *
 * The bytes that are read ahead only fill the page cache and are discarded, so no result of the
 * scan depends on them.
 */
export class ReadAhead {
  /** The position at which reading ahead stops. */
  readonly #end: number
  readonly #maxReadBytes: number
  #hopCount = 0
  #nextProbeHop = FIRST_PROBE_HOP
  /** The position up to which the file counts as cold. */
  #coldEnd = 0
  /** The position at which the last read-ahead ended. */
  #readEnd = 0
  #readBytes = FIRST_READ_BYTES

  constructor(end: number, maxReadBytes: number) {
    this.#end = end
    this.#maxReadBytes = maxReadBytes
  }

  /**
   * Reads the `length` bytes at `position` to the start of `window`, and returns how many were
   * read. It may overwrite the rest of `window`.
   * @param batchBytes the size of the batch that this hop has skipped
   */
  hop(
    file: OpenFile,
    window: Buffer,
    length: number,
    position: number,
    batchBytes: number,
  ): number {
    if (batchBytes <= MAX_BATCH_BYTES) {
      if (position < this.#coldEnd) this.#readFrom(file, window, position)
      else if (++this.#hopCount === this.#nextProbeHop) {
        return this.#probe(file, window, length, position)
      }
    }
    return file.read(window, 0, length, position)
  }

  #probe(file: OpenFile, window: Buffer, length: number, position: number): number {
    const before = diskInputCount()
    const read = file.read(window, 0, length, position)
    if (diskInputCount() > before) {
      this.#coldEnd = position + COLD_BYTES
      this.#hopCount = 0
      this.#nextProbeHop = FIRST_PROBE_HOP
    } else {
      this.#nextProbeHop += Math.min((PROBE_GROWTH - 1) * this.#hopCount, MAX_PROBE_INTERVAL_HOPS)
    }
    return read
  }

  #readFrom(file: OpenFile, window: Buffer, position: number): void {
    if (position < this.#readEnd) return
    // A gap after the last read would look like random access to the kernel.
    const isNear = position - this.#readEnd <= MAX_BATCH_BYTES
    const start = isNear ? this.#readEnd : position - (position % PAGE_BYTES)
    const length = Math.min(this.#readBytes, this.#maxReadBytes, this.#end - start)
    this.#readEnd = start + length
    this.#readBytes = 2 * length
    try {
      if (length > 0) file.read(window, 0, length, start)
    } catch (error) {
      // A bad sector among the records must not end a walk over the headers.
      if (!(error instanceof KafkatsError)) throw error
      this.#coldEnd = 0
      this.#nextProbeHop = Infinity
    }
  }
}

/**
 * Returns a counter that rises when the process reads from a disk. It is always 0 outside Linux,
 * because on Windows the same figure counts every read.
 */
function diskInputCount(): number {
  return process.platform === 'linux' ? process.resourceUsage().fsRead : 0
}
