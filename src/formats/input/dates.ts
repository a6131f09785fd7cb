import { InvalidArgumentError } from '../../base/errors.ts'
import { parseDateTime } from '../../base/text/date-time.ts'
import { quotedExcerpt } from './record-groups.ts'

export const DATE_ORDERS = ['dmy', 'mdy'] as const

export type DateOrder = (typeof DATE_ORDERS)[number]

const YEAR_LAST = /^(\d\d?)([./-]) ?(\d\d?)\2 ?(\d{4})(?:,?\s+(.+))?$/
const TWELVE_HOURS = /^(0?[1-9]|1[0-2])(:[\d:.,]+)\s?([AP])M\b/i

/**
 * Parses the dates of an input that have the year last, such as `31.12.2026` or `12/31/2026 1:05
 * PM`. All dates of one input must have the same order of day and month.
 */
export class YearLastDates {
  /**
   * The order that the user gave, or that the first date with a day above 12 has shown. Undefined
   * while it is unknown.
   */
  order: DateOrder | undefined

  constructor(order?: DateOrder) {
    this.order = order
  }

  /** Sets the order if it is unknown and the text is a valid date in only one order. */
  learn(text: string): void {
    if (this.order !== undefined) return
    const possible = DATE_ORDERS.filter((order) => timeIn(order, text) !== undefined)
    if (possible.length === 1) this.order = possible[0]
  }

  /**
   * Returns milliseconds since 1970, or undefined if the text is no such date. Throws
   * InvalidArgumentError if the date is ambiguous or contradicts the order.
   */
  parse(text: string, what = 'timestamp'): number | undefined {
    this.learn(text)
    const time = this.order && timeIn(this.order, text)
    if (time !== undefined) return time
    const [dayFirst, monthFirst] = DATE_ORDERS.map((order) => timeIn(order, text))
    if (dayFirst === monthFirst) return dayFirst
    const first = this.order === 'dmy' ? 'day' : 'month'
    throw new InvalidArgumentError(
      `${what} ${quotedExcerpt(text)} ${this.order === undefined ? 'is ambiguous' : `is not a date with the ${first} first`}`,
      {
        hint: 'import takes the order of day and month from --date-order dmy or --date-order mdy, for all rows',
      },
    )
  }

  /**
   * Rewrites the date as `2026-12-31`, and keeps all digits of its time and its zone. Returns
   * undefined and throws as {@link parse} does.
   */
  withYearFirst(text: string): string | undefined {
    return this.parse(text, 'the date') === undefined
      ? undefined
      : yearFirst(this.order ?? 'dmy', text)
  }
}

/** Converts a time such as `1:05 PM` to `13:05`. Any other text stays as it is. */
export function in24Hours(clock: string): string {
  return clock.replace(
    TWELVE_HOURS,
    (_, hour: string, rest: string, half: string) =>
      `${(Number(hour) % 12) + (/p/i.test(half) ? 12 : 0)}${rest}`,
  )
}

function timeIn(order: DateOrder, text: string): number | undefined {
  const date = yearFirst(order, text)
  return date === undefined ? undefined : parseDateTime(date)
}

function yearFirst(order: DateOrder, text: string): string | undefined {
  const [, first = '', , second = '', year, clock] = YEAR_LAST.exec(text) ?? []
  if (year === undefined) return undefined
  const [month, day] = order === 'dmy' ? [second, first] : [first, second]
  const date = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`
  return clock === undefined ? date : `${date} ${in24Hours(clock)}`
}
