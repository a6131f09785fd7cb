/** Parses the cell of an input table that holds a record's timestamp. */
import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseDateTime } from '../../base/text/date-time.ts'
import type { YearLastDates } from './dates.ts'
import { quotedExcerpt } from './record-groups.ts'
import type { Row } from './row.ts'

export const TIME_UNITS = ['s', 'ms', 'us', 'ns'] as const

export type TimeUnit = (typeof TIME_UNITS)[number]

/** The power of ten by which each unit is multiplied to get milliseconds. */
const EXPONENTS: Readonly<Record<TimeUnit, number>> = { s: 3, ms: 0, us: -3, ns: -6 }
const DECIMAL = /^(-?\d+)(?:[.,](\d+))?(?:e([-+]?\d\d?))?$/i
const ZERO = 0x30
/** The most digits of an integer that a double always holds exactly. */
const EXACT_DIGITS = 15
/** The most bytes that are read of a cell, because no valid time is longer. */
const MAX_TIME_BYTES = 100

/**
 * Returns the milliseconds since 1970 that a cell holds, as a number or as a date, or undefined if
 * it is empty. Throws InvalidArgumentError.
 *
 * @param unit The unit of numbers. Without it, a number must be whole milliseconds.
 */
export function cellTimestampOf(
  row: Row,
  column: number,
  dates: YearLastDates,
  unit?: TimeUnit,
): bigint | undefined {
  const kind = row.kindOf(column)
  if (kind === 'null') return undefined
  const scaled = unit === undefined ? undefined : scaledTimeOf(row, column, unit)
  if (scaled !== undefined) return scaled
  const typed = row.timeOf?.(column)
  if (typed !== undefined) return typed
  const bytes = row.bytesOf(column)
  const ms = digitsOf(bytes, 0, bytes.length)
  if (ms !== undefined) return ms
  const text = timeTextOf(row, column)
  // An exponent is accepted only in JSON, because a spreadsheet rounds the numbers that it displays
  // with one.
  if (kind === 'json' && /e/i.test(text) && Number.isSafeInteger(Number(text)))
    return BigInt(Number(text))
  return parseTimestamp(text, dates)
}

export function timeTextOf(row: Row, column: number): string {
  return asBuffer(row.bytesOf(column)).toString('utf8', 0, MAX_TIME_BYTES).trim()
}

/**
 * Converts a number in `unit` to milliseconds, and drops finer digits. Returns undefined for any
 * other cell. It computes with bigints, because a double would lose digits.
 */
function scaledTimeOf(row: Row, column: number, unit: TimeUnit): bigint | undefined {
  if (row.isTime?.(column) === true) return undefined
  const text = timeTextOf(row, column)
  const [, whole, fraction = '', exponent] = DECIMAL.exec(text) ?? []
  if (whole === undefined) return undefined
  // A capital E outside JSON shows a number that a spreadsheet has rounded.
  if (exponent !== undefined && row.kindOf(column) !== 'json' && text.includes('E'))
    return undefined
  const digits = BigInt(whole + fraction)
  const power = EXPONENTS[unit] + Number(exponent ?? 0) - fraction.length
  const ms = power < 0 ? digits / 10n ** BigInt(-power) : digits * 10n ** BigInt(power)
  if (BigInt.asIntN(64, ms) === ms) return ms
  throw new InvalidArgumentError(
    `timestamp ${quotedExcerpt(text)} is too large for the unit ${unit}`,
  )
}

/**
 * The last result of `digitsOf`. Neighbouring rows often have the same time, and a bigint is slow
 * to create.
 */
const last = { value: 0, bigint: 0n }

/**
 * Parses `[start, end)` as an integer if it consists of 1 to 15 digits. Otherwise returns
 * undefined.
 */
export function digitsOf(bytes: Uint8Array, start: number, end: number): bigint | undefined {
  if (end === start || end - start > EXACT_DIGITS) return undefined
  let value = 0
  for (let i = start; i < end; i++) {
    const digit = (bytes[i] ?? 0) - ZERO
    if (digit < 0 || digit > 9) return undefined
    value = value * 10 + digit
  }
  if (value !== last.value) last.bigint = BigInt((last.value = value))
  return last.bigint
}

function parseTimestamp(text: string, dates: YearLastDates): bigint | undefined {
  const ms = parseDateTime(text) ?? dates.parse(text)
  if (ms !== undefined) return BigInt(ms)
  // pandas writes NaT for a missing time, and adds .0 to the integers of a column with gaps.
  if (text === '' || text === 'NaT') return undefined
  const digits = /^(-?\d+)(?:\.0+)?$/.exec(text)?.[1]
  if (digits !== undefined && BigInt.asIntN(64, BigInt(digits)) === BigInt(digits))
    return BigInt(digits)
  throw new InvalidArgumentError(`timestamp ${quotedExcerpt(text)} is not a time`, {
    hint: hintFor(text),
  })
}

function hintFor(text: string): string {
  const forms = 'milliseconds since 1970, or a date such as 2026-01-31 12:00:00+01:00 or 31.01.2026'
  if (/^\d\d?[./-]\d\d?[./-]\d\d\b/.test(text)) return `a year needs four digits; give ${forms}`
  if (/^\d[.,]\d+E\+\d+$/i.test(text))
    return 'a spreadsheet has rounded the number; format the column as text before you save it'
  if (/^4\d{4}[.,]\d+$/.test(text))
    return 'it looks like the day number of a spreadsheet; format the column as dates before you save it'
  return /^\d{9,10}[.,]\d+$/.test(text)
    ? 'it looks like seconds, which import reads with --timestamp-unit s'
    : `give ${forms}`
}
