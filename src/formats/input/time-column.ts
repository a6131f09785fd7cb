import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { ColumnChoice, Layout } from './columns.ts'
import type { YearLastDates } from './dates.ts'
import type { ImportDecisions } from './decisions.ts'
import { InvalidLineError, quoted } from './record.ts'
import type { Row } from './row.ts'
import { MAX_TIME_BYTES, timestampOf } from './timestamp.ts'

/** The milliseconds from 2001 to 2286, which no seconds and no date without separators can be. */
const [MIN_PLAIN, MAX_PLAIN] = [10n ** 12n, 10n ** 13n]
const SECONDS = /^\d{9,10}$/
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
  readonly onNote: (text: string) => void
  readonly onDecided?: ((decisions: ImportDecisions) => void) | undefined
}

/**
 * Reads the times of one file. Either all of its rows have a time or none has, and no number is in another unit than milliseconds.
 * Rows that were printed from a log have what the log had, so neither rule holds for them.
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
    if (isFromLog) return column === -1 ? undefined : timestampOf(row, column, dates)
    const time = column === -1 ? undefined : this.#timeOf(row, column, dates)
    if (time !== undefined && (time < MIN_PLAIN || time >= MAX_PLAIN))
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
      return timestampOf(row, column, dates)
    } catch (error) {
      const { columns } = this.#options
      const isSuggested = columns !== undefined && columns.timestamp === undefined
      if (!(error instanceof InvalidArgumentError) || !isSuggested) throw error
      if (this.#firstWithTime === undefined && !LIKE_TIME.test(textOf(row, column)))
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
    const text = textOf(row, column).trim()
    // A date in January 1970 is as small, and means what it says.
    if (Number.isNaN(Number(text))) return
    const digits = /^\d+$/.test(text) ? text : String(time)
    const [unit, remedy] = this.#otherUnitOf(digits) ?? []
    if (unit === undefined) return
    throw new InvalidArgumentError(
      `timestamp ${digits} looks like ${unit}, but numbers are milliseconds`,
      { hint: this.#options.columns === undefined ? remedy : `${remedy}; ${NO_TIMES_HINT}` },
    )
  }

  #otherUnitOf(digits: string): readonly [unit: string, remedy: string] | undefined {
    if (SECONDS.test(digits))
      return ['seconds since 1970', `multiply the times by 1000, as in ${digits}000`]
    if (COMPACT_DATE.test(digits)) {
      const date = digits.replace(COMPACT_DATE, '$1-$2-$3 $4:$5:$6').replace(/[ :]+$/, '')
      return ['a date', `write it as ${date}`]
    }
    if (this.#firstWithTime !== undefined) return undefined
    const areAll = (form: RegExp): boolean =>
      [digits, ...this.#sample].every((cell) => cell === '' || form.test(cell))
    if (areAll(DAY_NUMBER))
      return ['the day number of a spreadsheet', 'format the column as dates before you save it']
    return areAll(OTHER_DATE) ? ['a date', 'write dates as in 2026-01-31 12:00'] : undefined
  }
}

function textOf(row: Row, column: number): string {
  return asBuffer(row.bytesOf(column)).toString('utf8', 0, MAX_TIME_BYTES)
}
