/**
 * Decides how many worker threads a read is worth. A job is the whole read or export, and a piece
 * is a byte range of a partition that a worker can take (read/pieces/pieces.ts). Record
 * bytes are the decompressed size, as opposed to the stored size.
 */
import { performance } from '../../base/platform/timers.ts'
import { pieceSize } from './piece-cut.ts'
import type { PlannedPiece } from './plan-pieces.ts'

/**
 * The estimate of a job is at most this many times the part that is done, because a limit, a range
 * or a closed pipe may end it early.
 */
const EXPECTED_FACTOR = 32
/**
 * The remaining time from which a job gets workers. A worker takes half a second of CPU time to
 * start and to compile, and a count or a search for a key reads a GB in that time.
 */
const LONG_JOB_MS = 1000
/** The minimum length of an interval in which the speed is measured. */
const INTERVAL_MS = 40
/**
 * The record bytes for which one more worker pays off, because each has to start and to compile the
 * code again.
 */
const RECORD_BYTES_PER_WORKER = 256 * 1024 * 1024

/** Returns the number of workers that a job of this size can use. */
export function usefulWorkers(recordBytes: number): number {
  return Math.floor(recordBytes / RECORD_BYTES_PER_WORKER)
}

/** Estimates from the first pieces how many bytes of records a job has. */
export class JobSize {
  readonly #sizeOfAll: () => number
  readonly #now: () => number
  #totalBytes: number | undefined
  #storedBytes = 0
  #recordBytes = 0
  /**
   * The start of the interval in which the speed is being measured. The first interval does not
   * count, because the code is not optimized yet.
   */
  #interval: { readonly ms: number; readonly storedBytes: number }
  #isLong = false

  /** @param sizeOfAll returns the stored size of all partitions */
  constructor(sizeOfAll: () => number, now = (): number => performance.now()) {
    this.#sizeOfAll = sizeOfAll
    this.#now = now
    this.#interval = { ms: now(), storedBytes: 0 }
  }

  /**
   * Adds a piece, and returns the estimated record bytes of the whole job. That is 0 until a
   * full-sized piece's worth has been added.
   */
  addPlanned({
    sizeInBytes,
    recordBytes,
  }: Pick<PlannedPiece, 'sizeInBytes' | 'recordBytes'>): number {
    this.#storedBytes += sizeInBytes
    this.#recordBytes += recordBytes
    if (this.#recordBytes < pieceSize.bytes) return 0
    this.#totalBytes ??= this.#sizeOfAll()
    return this.#recordBytes * Math.min(EXPECTED_FACTOR, this.#totalBytes / this.#storedBytes)
  }

  /**
   * Like {@link addPlanned}, for a piece that has just been read. It returns 0 for as long as the
   * rest of the job seems to take less than `LONG_JOB_MS`.
   */
  addFinished(piece: Parameters<JobSize['addPlanned']>[0]): number {
    const estimate = this.addPlanned(piece)
    const [from, to] = [this.#interval, { ms: this.#now(), storedBytes: this.#storedBytes }]
    if (to.ms - from.ms >= INTERVAL_MS) {
      const msPerByte = (to.ms - from.ms) / (to.storedBytes - from.storedBytes)
      const leftMs = msPerByte * ((this.#totalBytes ?? 0) - to.storedBytes)
      this.#isLong ||= from.storedBytes > 0 && leftMs >= LONG_JOB_MS
      this.#interval = to
    }
    return this.#isLong ? estimate : 0
  }
}
