export const DAY_SECONDS = 86_400
/** The maximum number of days before or after 1970 that a Date can hold. */
export const MAX_DAYS = 100_000_000
/**
 * The maximum number of cached date strings. Caching pays because a table has far fewer distinct
 * days than rows.
 */
const MAX_KEPT_DATES = 50_000

const dates = new Map<number, string>()

/**
 * Formats a number of days since 1970 as an ISO 8601 date. Days beyond a Date's range become
 * `infinity` or `-infinity`, because DuckDB stores its infinite dates as the largest numbers.
 */
export function dateText(days: number): string {
  if (Math.abs(days) > MAX_DAYS) return days < 0 ? '-infinity' : 'infinity'
  let text = dates.get(days)
  if (text === undefined) {
    text = new Date(days * DAY_SECONDS * 1000).toISOString().slice(0, -'T00:00:00.000Z'.length)
    if (dates.size < MAX_KEPT_DATES) dates.set(days, text)
  }
  return text
}

/**
 * The index at which the time of day begins in the buffer. The room before it holds the longest
 * date, `+275760-09-13T`.
 */
const CLOCK_AT = 14
const ZERO = 0x30

/**
 * Formats times in ISO 8601 from whole seconds and a fraction with a fixed number of digits. It
 * overwrites the digits in one buffer, because using a Date would take longer than the rest of a
 * row. A result is valid until the next call.
 */
export class IsoTimeFormat {
  readonly #digits: number
  readonly #bytes: Buffer
  readonly #clock: Buffer
  #dateTime: Buffer
  #days = Number.NaN

  constructor(digits: number, isUtc: boolean) {
    const clock = `00:00:00.${'0'.repeat(digits)}${isUtc ? 'Z' : ''}`
    this.#digits = digits
    this.#dateTime = this.#bytes = Buffer.from('T'.padStart(CLOCK_AT) + clock)
    this.#clock = this.#bytes.subarray(CLOCK_AT)
  }

  /**
   * Formats a time since 1970. `fraction` may be negative, as the remainder of a division is for
   * times before 1970.
   */
  dateTime(seconds: number, fraction: number): Buffer {
    if (fraction < 0) return this.dateTime(seconds - 1, fraction + 10 ** this.#digits)
    const days = Math.floor(seconds / DAY_SECONDS)
    if (Math.abs(days) > MAX_DAYS) return Buffer.from(dateText(days))
    if (days !== this.#days) this.#setDate(days)
    this.clock(seconds - days * DAY_SECONDS, fraction)
    return this.#dateTime
  }

  /** Formats a time since midnight, without a date. */
  clock(seconds: number, fraction: number): Buffer {
    const clock = this.#clock
    setDigits(clock, 0, 2, seconds / 3600)
    setDigits(clock, 3, 2, (seconds % 3600) / 60)
    setDigits(clock, 6, 2, seconds % 60)
    setDigits(clock, 9, this.#digits, fraction)
    return clock
  }

  #setDate(days: number): void {
    const bytes = this.#bytes
    const date = dateText(days)
    const start = CLOCK_AT - 1 - date.length
    for (let i = 0; i < date.length; i++) bytes[start + i] = date.charCodeAt(i)
    if (this.#dateTime.length !== bytes.length - start) this.#dateTime = bytes.subarray(start)
    this.#days = days
  }
}

/** Writes the integer part of `value`, which must be below 2^31, as `count` decimal digits. */
function setDigits(bytes: Buffer, start: number, count: number, value: number): void {
  for (let at = start + count - 1, rest = value | 0; at >= start; at--, rest = (rest / 10) | 0)
    bytes[at] = ZERO + (rest % 10)
}
