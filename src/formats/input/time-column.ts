import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { ColumnChoice, Layout } from './columns.ts'
import type { YearLastDates } from './dates.ts'
import type { ImportDecisions } from './decisions.ts'
import { InvalidLineError, quoted } from './record.ts'
import type { Row } from './row.ts'
import { timestampOf, timeTextOf, type TimeUnit } from './timestamp.ts'

/** The milliseconds from 2001 to 2286, which no seconds and no date without separators can be. */
const [MIN_PLAIN, MAX_PLAIN] = [10n ** 12n, 10n ** 13n]
/** The times of our days in other units. As milliseconds they are in 1970, or in more than 30,000 years. */
const OTHER_UNITS = [
  [/^\d{9,10}$/, 'seconds', 's'],
  [/^[1-3]\d{15}$/, 'microseconds', 'us'],
  [/^[1-3]\d{18}$/, 'nanoseconds', 'ns'],
] as const
const COMPACT_DATE =
  /^((?:19|20)\d\d)(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])(?:([01]\d|2[0-3])([0-5]\d)([0-5]\d)?)?$/
const [MONTH, DAY] = ['(?:0[1-9]|1[0-2])', String.raw`(?:0[1-9]|[12]\d|3[01])`]
const TIME_OF_DAY = String.raw`(?:[01]\d|2[0-3])[0-5]\d[0-5]\d`
/** Many numbers have one of these forms by chance, so only a column of them shows dates. A spreadsheet drops a leading zero. */
const OTHER_DATE = new RegExp(
  `^(?:${[
    String.raw`\d\d${MONTH}${DAY}`,
    String.raw`2\d${MONTH}${DAY}${TIME_OF_DAY}`,
    String.raw`(?:19|20)\d\d${MONTH}`,
    String.raw`(?:${DAY}${MONTH}|${MONTH}${DAY})(?:19|20)?\d\d`,
    String.raw`[1-9]${DAY}(?:19|20)\d\d`,
  ].join('|')})$`,
)
/** A spreadsheet counts the days from 2009 to 2036 with these numbers. */
const DAY_NUMBER = /^4\d{4}$/
/** A text with this may be a time in a form that is not read, so it is never passed over. */
const LIKE_TIME = /\d{4}|\d[-./:]\d/
const NO_TIMES_HINT = `--timestamp-column '' gives all records the time of the import`

interface TimeOptions {
  /** Undefined for `append`, whose flag `--timestamp` is for the records that have no time. */
  readonly columns: ColumnChoice | undefined
  readonly timeUnit?: TimeUnit | undefined
  readonly onNote: (text: string) => void
  readonly onDecided?: ((decisions: ImportDecisions) => void) | undefined
}

/**
 * Reads the times of one file. Either all of its rows have a time or none has, and numbers are milliseconds unless the user
 * names a unit. Rows that were printed from a log have what the log had, so they are not checked.
 */
export class TimeColumn {
  readonly #options: TimeOptions
  #sample: readonly string[] = []
  #firstWithTime: number | undefined
  #firstWithout: number | undefined

  constructor(options: TimeOptions) {
    this.#options = options
  }

  /** Takes the cells of the column in the first rows, where a reader has them ahead. */
  preview(cells: readonly string[]): void {
    this.#sample = cells
  }

  /** Milliseconds since 1970; undefined for a row without a time. Throws InvalidArgumentError. */
  read(
    row: Row,
    line: number,
    { timestamp: column, isFromLog }: Layout,
    names: readonly (string | undefined)[],
    dates: YearLastDates,
  ): bigint | undefined {
    const { timeUnit } = this.#options
    if (isFromLog) return column === -1 ? undefined : timestampOf(row, column, dates, timeUnit)
    const time = column === -1 ? undefined : this.#timeOf(row, column, dates)
    if (time !== undefined && timeUnit === undefined && (time < MIN_PLAIN || time >= MAX_PLAIN))
      this.#refuseOtherUnit(row, column, time)
    if (time !== undefined) this.#firstWithTime ??= line
    if (this.#options.columns === undefined) return time
    if (time === undefined && this.#firstWithout === undefined) {
      this.#firstWithout = line
      if (column !== -1 && this.#firstWithTime === undefined) this.#noteNoTime(names[column])
    }
    if (this.#firstWithout === undefined || this.#firstWithTime === undefined) return time
    throw new InvalidLineError(
      this.#firstWithout,
      'it has no timestamp, although other rows have one',
      undefined,
      `give each row a time; ${NO_TIMES_HINT}`,
    )
  }

  /** A column that only its name has suggested may hold words instead of times. */
  #timeOf(row: Row, column: number, dates: YearLastDates): bigint | undefined {
    try {
      return timestampOf(row, column, dates, this.#options.timeUnit)
    } catch (error) {
      const { columns } = this.#options
      const isSuggested = columns !== undefined && columns.timestamp === undefined
      if (!(error instanceof InvalidArgumentError) || !isSuggested) throw error
      if (this.#firstWithTime === undefined && !LIKE_TIME.test(timeTextOf(row, column)))
        return undefined
      const hint = `${error.hint}; ${NO_TIMES_HINT}`
      throw new InvalidArgumentError(error.message, { cause: error, hint })
    }
  }

  #noteNoTime(name = ''): void {
    // An error follows, which the note would contradict.
    if (this.#sample.some((cell) => LIKE_TIME.test(cell))) return
    this.#options.onDecided?.({ timestampColumn: undefined })
    this.#options.onNote(
      `the column ${quoted(name)} is left out, because it begins without a time; the records get the time of the import`,
    )
  }

  #refuseOtherUnit(row: Row, column: number, time: bigint): void {
    const text = timeTextOf(row, column)
    // A date in January 1970 is as small, and means what it says.
    if (Number.isNaN(Number(text)) || row.isTime?.(column) === true) return
    const digits = /^\d+$/.test(text) ? text : String(time)
    const [, name, unit] = OTHER_UNITS.find(([form]) => form.test(digits)) ?? []
    const kind = name === undefined ? this.#dateFormOf(digits) : `${name} since 1970`
    if (kind === undefined) return
    const flag = (each: string): string =>
      this.#options.columns === undefined
        ? `"kafkats import --timestamp-unit ${shellQuoted(each)}"`
        : `--timestamp-unit ${each}`
    const asItIs = `${flag('ms')} takes the numbers as they are`
    const ofDates = this.#options.columns === undefined ? '' : `${NO_TIMES_HINT}, and `
    throw new InvalidArgumentError(
      `timestamp ${digits} looks like ${kind}, but numbers are milliseconds`,
      {
        hint:
          unit === undefined
            ? `save the dates as in 2026-01-31 12:00; otherwise ${ofDates}${asItIs}`
            : `${flag(unit)} reads ${name}, and ${asItIs}`,
      },
    )
  }

  #dateFormOf(digits: string): string | undefined {
    if (COMPACT_DATE.test(digits)) return 'a date'
    if (this.#firstWithTime !== undefined) return undefined
    const areAll = (form: RegExp): boolean =>
      [digits, ...this.#sample].every((cell) => cell === '' || form.test(cell))
    if (areAll(DAY_NUMBER)) return 'the day number of a spreadsheet'
    return areAll(OTHER_DATE) ? 'a date' : undefined
  }
}
