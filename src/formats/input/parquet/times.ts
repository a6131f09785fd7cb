import { asBuffer } from '../../../base/bytes/views.ts'
import { int64ToNumber } from '../../../base/bytes/int64.ts'
import { RowBuffer } from '../row-buffer.ts'

const DAY_SECONDS = 86_400
/** A Date has no more days before or after 1970. */
const MAX_DAYS = 100_000_000
/** A table has far fewer days than rows, so their texts are kept, up to so many. */
const MAX_KEPT_DATES = 50_000

const dates = new Map<number, string>()
const textBuffer = new RowBuffer()

/** ISO 8601 for a day since 1970. DuckDB stores its infinite dates as the largest numbers. */
export function dateText(days: number): string {
  if (Math.abs(days) > MAX_DAYS) return days < 0 ? '-infinity' : 'infinity'
  let text = dates.get(days)
  if (text === undefined) {
    text = new Date(days * DAY_SECONDS * 1000).toISOString().slice(0, -'T00:00:00.000Z'.length)
    if (dates.size < MAX_KEPT_DATES) dates.set(days, text)
  }
  return text
}

/** A time that is finer than milliseconds. Its text is ISO 8601: a number would lose digits in most programs that read JSON. */
export class FineTime {
  readonly #count: bigint
  readonly #digits: 6 | 9
  readonly #isUtc: boolean

  /** @param count microseconds (6 digits) or nanoseconds (9) since 1970 */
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
    const rest = int64ToNumber(this.#count % perSecond)
    // Before 1970 the division rounds towards the next second.
    const seconds = int64ToNumber(this.#count / perSecond) - (rest < 0 ? 1 : 0)
    const days = Math.floor(seconds / DAY_SECONDS)
    const second = seconds - days * DAY_SECONDS
    target.ascii(dateText(days))
    if (Math.abs(days) > MAX_DAYS) return
    target.ascii('T')
    target.digits(second / 3600, 2)
    target.ascii(':')
    target.digits((second % 3600) / 60, 2)
    target.ascii(':')
    target.digits(second % 60, 2)
    target.ascii('.')
    target.digits(rest < 0 ? rest + 10 ** this.#digits : rest, this.#digits)
    if (this.#isUtc) target.ascii('Z')
  }

  toString(): string {
    textBuffer.length = 0
    this.write(textBuffer)
    return asBuffer(textBuffer.since(0)).toString()
  }
}

/** A time of day such as `13:05:00.250`, from its count of units since midnight. A second has `digits` decimal places of them. */
export function timeOfDayText(count: number, digits: number): string {
  const seconds = Math.floor(count / 10 ** digits)
  const clock = [seconds / 3600, (seconds / 60) % 60, seconds % 60]
  const text = clock.map((part) => String(Math.floor(part)).padStart(2, '0')).join(':')
  return `${text}.${String(count % 10 ** digits).padStart(digits, '0')}`
}
