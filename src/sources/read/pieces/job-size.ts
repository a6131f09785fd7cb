import { performance } from '../../../base/platform/timers.ts'
import { pieceSize } from './cut.ts'
import type { PlannedPiece } from './plan.ts'

/** A limit, a range or a closed pipe may end a job early, so it counts as at most so many times the part that is done. */
const EXPECTED_FACTOR = 32
/** A worker takes half a second of CPU time to start and compile. A count or a search for a key reads a GB in that time. */
const LONG_JOB_MS = 1000
const INTERVAL_MS = 40
/** A worker has to start and compile the code again, which pays only for so many bytes of records. */
const RECORD_BYTES_PER_WORKER = 256 * 1024 * 1024

/** How many workers a job can use. */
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
  /** Where the interval began in which the speed is measured. The first one does not count, because the code is still cold. */
  #interval: { readonly ms: number; readonly storedBytes: number }
  #isLong = false

  /** @param sizeOfAll the stored bytes of all partitions */
  constructor(sizeOfAll: () => number, now = (): number => performance.now()) {
    this.#sizeOfAll = sizeOfAll
    this.#now = now
    this.#interval = { ms: now(), storedBytes: 0 }
  }

  /** Counts a piece, and returns the estimate. */
  with({ sizeInBytes, recordBytes }: Pick<PlannedPiece, 'sizeInBytes' | 'recordBytes'>): number {
    this.#storedBytes += sizeInBytes
    this.#recordBytes += recordBytes
    if (this.#recordBytes < pieceSize.bytes) return 0
    this.#totalBytes ??= this.#sizeOfAll()
    return this.#recordBytes * Math.min(EXPECTED_FACTOR, this.#totalBytes / this.#storedBytes)
  }

  /** The same for a piece that has just been read, but 0 for as long as the rest seems to take little time. */
  after(piece: Parameters<JobSize['with']>[0]): number {
    const estimate = this.with(piece)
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
