import {
  afterDigits,
  BLANK,
  COLON,
  MINUS,
  NOT_JSON,
  POINT,
  ZERO,
} from '../../base/text/json-scan.ts'
import type { JsonNodes } from './json-nodes.ts'
import { DAY_MS, type TimestampKind, UNIT_DIGITS } from './times.ts'

const DATE_BYTES = '2026-01-31'.length
const CLOCK_BYTES = 'T12:00:00'.length
const CAPITAL_T = 0x54
const CAPITAL_Z = 0x5a
const UTC_OFFSETS = ['+00', '+0000', '+00:00']
const POWERS_OF_TEN = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9]
const MAX_COUNT = 2 ** 52

/**
 * A fast path for parsing dates and UTC timestamps, such as `"2026-01-31"` or
 * `"2026-01-31T12:00:00.5Z"`. Most are written so, and need no regular expression and no bigint.
 *
 * Returns the days or time units since 1970, if they are within ±2^52. Otherwise it returns
 * undefined, and the caller uses formats/encode/times.ts, which accepts more forms and explains
 * errors.
 */
export function findPlainTime(
  json: JsonNodes,
  node: number,
  unit: 'date' | TimestampKind,
): number | undefined {
  const { bytes } = json.source
  const start = json.startOf(node) + 1
  const end = json.endOf(node) - 1
  const clock = start + DATE_BYTES
  if (json.kindOf(node) !== 'string') return undefined
  if (unit === 'date' ? end !== clock : end < clock + CLOCK_BYTES) return undefined
  const ms = dateMsAt(bytes, start)
  const count =
    unit === 'date'
      ? ms / DAY_MS
      : (ms / 1000 + secondsAt(bytes, clock)) * (POWERS_OF_TEN[UNIT_DIGITS[unit]] ?? NaN) +
        fractionAt(bytes, clock + CLOCK_BYTES, end, UNIT_DIGITS[unit])
  return Math.abs(count) < MAX_COUNT ? count : undefined
}

/**
 * Parses `YYYY-MM-DD` into milliseconds since 1970. Like the functions below, it returns NaN for
 * unexpected bytes.
 */
function dateMsAt(bytes: Buffer, at: number): number {
  if (bytes[at + 4] !== MINUS || bytes[at + 7] !== MINUS) return NaN
  const year = digitsAt(bytes, at, 4)
  const month = digitsAt(bytes, at + 5, 2)
  const day = digitsAt(bytes, at + 8, 2)
  // Date.UTC takes a year below 100 for one of the 1900s.
  if (year < 100 || month < 1 || month > 12 || day < 1) return NaN
  const ms = Date.UTC(year, month - 1, day)
  return day <= 28 || ms < Date.UTC(year, month, 1) ? ms : NaN
}

function secondsAt(bytes: Buffer, at: number): number {
  if (bytes[at] !== CAPITAL_T && bytes[at] !== BLANK) return NaN
  if (bytes[at + 3] !== COLON || bytes[at + 6] !== COLON) return NaN
  const hours = digitsAt(bytes, at + 1, 2)
  const minutes = digitsAt(bytes, at + 4, 2)
  const seconds = digitsAt(bytes, at + 7, 2)
  return hours < 24 && minutes < 60 && seconds < 60 ? (hours * 60 + minutes) * 60 + seconds : NaN
}

/**
 * Parses the fraction of a second, in units of 10^-`places` seconds, and checks that the zone after
 * it is UTC or absent.
 */
function fractionAt(bytes: Buffer, at: number, end: number, places: number): number {
  const zone = bytes[at] === POINT ? afterDigits(bytes, at + 1, end) : at
  if (zone === NOT_JSON) return NaN
  const count = Math.max(0, zone - at - 1)
  const isUtc =
    zone === end ||
    (zone === end - 1 && bytes[zone] === CAPITAL_Z) ||
    UTC_OFFSETS.includes(bytes.toString('latin1', zone, end))
  return isUtc ? digitsAt(bytes, at + 1, count) * (POWERS_OF_TEN[places - count] ?? NaN) : NaN
}

function digitsAt(bytes: Buffer, start: number, count: number): number {
  let value = 0
  for (let at = start; at < start + count; at++) {
    const digit = (bytes[at] ?? 0) - ZERO
    if (digit < 0 || digit > 9) return NaN
    value = 10 * value + digit
  }
  return value
}
