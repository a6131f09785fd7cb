import { asBuffer } from '../../../base/bytes/views.ts'
import { int64ToNumber } from '../../../base/bytes/int64.ts'
import { IsoTimeFormat } from '../../../base/text/iso-time.ts'
import { RowBuffer } from '../row-buffer.ts'

const FORMATS = {
  6: { local: new IsoTimeFormat(6, false), utc: new IsoTimeFormat(6, true) },
  9: { local: new IsoTimeFormat(9, false), utc: new IsoTimeFormat(9, true) },
}
const textBuffer = new RowBuffer()

/**
 * A Parquet timestamp in microseconds or nanoseconds. It is written to JSON as text in ISO 8601,
 * because most programs that read JSON would lose digits of a number.
 */
export class FineTime {
  readonly #count: bigint
  readonly #digits: 6 | 9
  readonly #isUtc: boolean

  /** @param count Microseconds since 1970 if `digits` is 6, and nanoseconds if it is 9. */
  constructor(count: bigint, digits: 6 | 9, isUtc: boolean) {
    this.#count = count
    this.#digits = digits
    this.#isUtc = isUtc
  }

  get milliseconds(): bigint {
    const perMs = this.#digits === 6 ? 1000n : 1_000_000n
    return (this.#count < 0n ? this.#count - perMs + 1n : this.#count) / perMs
  }

  write(target: RowBuffer): void {
    const perSecond = this.#digits === 6 ? 1_000_000n : 1_000_000_000n
    const seconds = int64ToNumber(this.#count / perSecond)
    const fraction = int64ToNumber(this.#count % perSecond)
    const format = FORMATS[this.#digits][this.#isUtc ? 'utc' : 'local']
    target.bytes(format.dateTime(seconds, fraction))
  }

  toString(): string {
    textBuffer.length = 0
    this.write(textBuffer)
    return asBuffer(textBuffer.since(0)).toString()
  }
}

/**
 * Formats a time of day such as `13:05:00.250`, from a count since midnight in units of
 * 10^-`digits` seconds.
 */
export function timeOfDayText(count: number, digits: number): string {
  const seconds = Math.floor(count / 10 ** digits)
  const clock = [seconds / 3600, (seconds / 60) % 60, seconds % 60]
  const text = clock.map((part) => String(Math.floor(part)).padStart(2, '0')).join(':')
  return `${text}.${String(count % 10 ** digits).padStart(digits, '0')}`
}
