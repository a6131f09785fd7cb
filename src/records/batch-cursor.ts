import type { Place } from '../base/errors.ts'
import { RecordCursor } from './record.ts'

/** What the deltas of a batch's records refer to. */
interface RecordBases {
  readonly place: Place
  readonly baseOffset: bigint
  readonly baseTimestamp: bigint
}

/**
 * Reads the records of a batch without making an object for each. `next()` moves to the next record, which the fields and methods
 * then describe. `batch.cursor()` returns one that stands before the first record.
 */
export class BatchCursor extends RecordCursor {
  readonly #baseOffset: bigint
  readonly #baseTimestamp: bigint
  readonly #hasOwnTimes: boolean
  /** Neighbours often share their timestamp, so the last one is kept with its delta. */
  #timestamp: bigint
  #delta: number | bigint = 0

  /**
   * @param appendTime the timestamp of all records, in a batch of type LogAppendTime
   * @internal
   */
  constructor(
    payload: Buffer,
    count: number,
    bases: RecordBases,
    start: number,
    appendTime?: bigint,
  ) {
    super(payload, count, bases, start)
    this.#baseOffset = bases.baseOffset
    this.#hasOwnTimes = appendTime === undefined
    this.#timestamp = this.#baseTimestamp = appendTime ?? bases.baseTimestamp
  }

  offset(): bigint {
    return this.#baseOffset + BigInt(this.offsetDelta)
  }

  /** Milliseconds since 1970, -1 for none. */
  timestamp(): bigint {
    const delta = this.bigTimestampDelta ?? this.timestampDelta
    if (delta !== this.#delta && this.#hasOwnTimes) {
      this.#delta = delta
      this.#timestamp = BigInt.asIntN(64, this.#baseTimestamp + BigInt(delta))
    }
    return this.#timestamp
  }
}
