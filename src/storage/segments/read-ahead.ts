import { KafkatsError } from '../../base/errors.ts'
import type { OpenFile } from '../files/file-system.ts'
import { PAGE_BYTES } from '../files/io-buffer.ts'

/** One request to a disk takes about as long as so many bytes, so larger batches are always skipped. */
const MAX_BATCH_BYTES = 128 * 1024
/** A lookup ends before this hop. Each later probe is four times as far, up to the longest interval. */
const FIRST_PROBE_HOP = 4
const PROBE_GROWTH = 4
const MAX_PROBE_INTERVAL_HOPS = 256
/** The first read is small, because the walk may end soon. */
const FIRST_READ_BYTES = 128 * 1024
/** After so many bytes the walk probes again, because the rest may be in the page cache. */
const COLD_BYTES = 32 * 1024 * 1024

/**
 * Reads ahead for a walk that hops from header to header. The kernel reads ahead only for a reader
 * that skips no page, so on a cold disk each hop would wait for a request of its own.
 *
 * A file is cold if Linux counts input from a disk during a hop. The duration of a hop proves
 * nothing, because a busy machine or a sandbox also slows a read from the page cache. Where nothing
 * is counted, the walk only hops.
 *
 * What is read ahead is discarded, so no result of the walk depends on the page cache.
 */
export class ReadAhead {
  /** Nothing is read ahead from this position on. */
  readonly #end: number
  readonly #maxReadBytes: number
  #hopCount = 0
  #nextProbeHop = FIRST_PROBE_HOP
  #coldEnd = 0
  #readEnd = 0
  #readBytes = FIRST_READ_BYTES

  constructor(end: number, maxReadBytes: number) {
    this.#end = end
    this.#maxReadBytes = maxReadBytes
  }

  /**
   * Reads the bytes of one hop to the start of `window`, and may overwrite the rest of it.
   * @param batchBytes the size of the batch that the hop has skipped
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

/** Rises when the process reads from a disk. On Windows the same figure counts every read. */
function diskInputCount(): number {
  return process.platform === 'linux' ? process.resourceUsage().fsRead : 0
}
