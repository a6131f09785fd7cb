import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import type { InputPlace } from '../../records/input-place.ts'
import type { InputRecord, InputRows, InputTable } from '../../records/input-table.ts'
import { type AgeAndSize, ageAndSizeOf } from '../append/retention-limits.ts'

/**
 * A record of the input that is kept for later checks, with its position in the input for error
 * messages.
 */
export interface KeptRecord extends InputRecord {
  readonly timestamp: bigint
  readonly place: InputPlace
}

/**
 * A summary of a command's input, for the checks before it is sent to a topic. It has the totals,
 * and the records that a topic would refuse first, whatever its configs are: the largest, the
 * oldest, the newest, and one without a key.
 */
export class InputSurvey implements AgeAndSize {
  oldestTime = MAX_INT64
  bytes = 0
  count = 0
  /** The size of the key, value and headers of the largest record; -1 before the first record. */
  largestBytes = -1
  #largest: KeptRecord | undefined
  #keyless: KeptRecord | undefined
  #oldest: KeptRecord | undefined
  #newest: KeptRecord | undefined

  readonly add = (rows: InputRows): void => {
    const { table, start, end } = rows
    const { oldestTime, bytes: rowsBytes } = ageAndSizeOf(rows)
    if (oldestTime < this.oldestTime) this.oldestTime = oldestTime
    this.bytes += rowsBytes
    this.count += end - start
    let [largest, oldest, newest] = [-1, -1, -1]
    let [least, most] = [
      this.#oldest?.timestamp ?? MAX_INT64,
      this.#newest?.timestamp ?? NO_TIMESTAMP,
    ]
    for (let row = start; row < end; row++) {
      if (!table.hasKey(row)) this.#keyless ??= keptRecordAt(table, row)
      const bytes = table.fieldsSize(row)
      if (bytes > this.largestBytes) [this.largestBytes, largest] = [bytes, row]
      const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
      if (timestamp < least && timestamp !== NO_TIMESTAMP) [least, oldest] = [timestamp, row]
      if (timestamp > most) [most, newest] = [timestamp, row]
    }
    if (largest >= 0) this.#largest = keptRecordAt(table, largest)
    if (oldest >= 0) this.#oldest = keptRecordAt(table, oldest)
    if (newest >= 0) this.#newest = keptRecordAt(table, newest)
  }

  get hasKeyless(): boolean {
    return this.#keyless !== undefined
  }

  get records(): readonly KeptRecord[] {
    return [this.#keyless, this.#oldest, this.#newest, this.#largest].flatMap((it) => it ?? [])
  }
}

export function keptRecordAt(table: InputTable, row: number): KeptRecord {
  const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
  return { ...table.recordAt(row), timestamp, place: table.placeOf(row) }
}
