import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { ColumnChoice, Layout } from './column-layout.ts'
import type { YearLastDates } from './dates.ts'
import type { ImportDecisions } from './decisions.ts'
import { InvalidLineError, quotedExcerpt } from './record-groups.ts'
import type { Row } from './row.ts'
import { cellTimestampOf, timeTextOf, type TimeUnit } from './timestamp.ts'

/**
 * The milliseconds of the years 2001 to 2286. Neither a time in seconds nor a date without
 * separators is in this range, so such a number needs no check.
 */
const [MIN_PLAIN, MAX_PLAIN] = [10n ** 12n, 10n ** 13n]
/**
 * The patterns of present-day times in other units. As milliseconds they would be in 1970, or more
 * than 30,000 years from now.
 */
const OTHER_UNITS = [
  [/^\d{9,10}$/, 'seconds', 's'],
  [/^[1-3]\d{15}$/, 'microseconds', 'us'],
  [/^[1-3]\d{18}$/, 'nanoseconds', 'ns'],
] as const
const COMPACT_DATE =
  /^((?:19|20)\d\d)(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])(?:([01]\d|2[0-3])([0-5]\d)([0-5]\d)?)?$/
const [MONTH, DAY] = ['(?:0[1-9]|1[0-2])', String.raw`(?:0[1-9]|[12]\d|3[01])`]
const TIME_OF_DAY = String.raw`(?:[01]\d|2[0-3])[0-5]\d[0-5]\d`
/**
 * Matches other dates without separators, also those whose leading zero a spreadsheet has dropped.
 * Many numbers have such a form by chance, so it counts only if the whole sample has it.
 */
const OTHER_DATE = new RegExp(
  `^(?:${[
    String.raw`\d\d${MONTH}${DAY}`,
    String.raw`2\d${MONTH}${DAY}${TIME_OF_DAY}`,
    String.raw`(?:19|20)\d\d${MONTH}`,
    String.raw`(?:${DAY}${MONTH}|${MONTH}${DAY})(?:19|20)?\d\d`,
    String.raw`[1-9]${DAY}(?:19|20)\d\d`,
  ].join('|')})$`,
)
/** Matches the day numbers that a spreadsheet gives to the years 2009 to 2036. */
const DAY_NUMBER = /^4\d{4}$/
/**
 * Matches text that may be a time in an unsupported form. Such a cell is an error, and is never
 * taken for "no timestamp".
 */
const LIKE_TIME = /\d{4}|\d[-./:]\d/
const NO_TIMES_HINT = `--timestamp-column '' gives all records the time of the import`

interface TimeOptions {
  /**
   * The columns that the user has chosen. Undefined for `append`, which allows rows without a time,
   * because its flag `--timestamp` fills them.
   */
  readonly columns: ColumnChoice | undefined
  readonly timeUnit?: TimeUnit | undefined
  readonly onNote: (text: string) => void
  readonly onDecided?: ((decisions: ImportDecisions) => void) | undefined
}

/**
 * Reads the timestamps of one input file, and refuses those that are probably mistakes. Either all
 * of the rows have a time or none has, and numbers must look like milliseconds unless the user
 * names a unit. Rows that were printed from a log keep the log's timestamps without these checks.
 */
export class TimeColumn {
  readonly #options: TimeOptions
  #sample: readonly string[] = []
  /** The line of the first row that has a timestamp. */
  #firstWithTime: number | undefined
  /** The line of the first row that has none. */
  #firstWithout: number | undefined

  constructor(options: TimeOptions) {
    this.#options = options
  }

  /** Sets the column's cells in the first rows, if the reader has sampled them. */
  setSample(cells: readonly string[]): void {
    this.#sample = cells
  }

  /**
   * Returns a row's timestamp in milliseconds since 1970, or undefined if it has none. Throws
   * InvalidArgumentError.
   */
  read(
    row: Row,
    line: number,
    { timestamp: column, isFromLog }: Layout,
    names: readonly (string | undefined)[],
    dates: YearLastDates,
  ): bigint | undefined {
    const { timeUnit } = this.#options
    if (isFromLog) return column === -1 ? undefined : cellTimestampOf(row, column, dates, timeUnit)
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

  /**
   * Parses a cell. A column that was chosen only because of its name may hold words instead of
   * times, and then gives undefined.
   */
  #timeOf(row: Row, column: number, dates: YearLastDates): bigint | undefined {
    try {
      return cellTimestampOf(row, column, dates, this.#options.timeUnit)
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
    // A later row has a time, and will cause an error that this note would contradict.
    if (this.#sample.some((cell) => LIKE_TIME.test(cell))) return
    this.#options.onDecided?.({ timestampColumn: undefined })
    this.#options.onNote(
      `the column ${quotedExcerpt(name)} is left out, because it begins without a time; the records get the time of the import`,
    )
  }

  #refuseOtherUnit(row: Row, column: number, time: bigint): void {
    const text = timeTextOf(row, column)
    // A cell that is written or typed as a date may be as small, if it is in January 1970, and is
    // not ambiguous.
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

  /**
   * Describes the kind of date that a number seems to be, for a message. Returns undefined if it
   * looks like none.
   */
  #dateFormOf(digits: string): string | undefined {
    if (COMPACT_DATE.test(digits)) return 'a date'
    if (this.#firstWithTime !== undefined) return undefined
    const areAll = (form: RegExp): boolean =>
      [digits, ...this.#sample].every((cell) => cell === '' || form.test(cell))
    if (areAll(DAY_NUMBER)) return 'the day number of a spreadsheet'
    return areAll(OTHER_DATE) ? 'a date' : undefined
  }
}
