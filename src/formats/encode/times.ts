import { parseDateTime } from '../../base/text/date-time.ts'
import type { JsonNodes } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import { rescaled } from './numbers.ts'

/**
 * Parses dates and times that are written as text, for the serializers, without dropping a digit.
 * All functions throw Mismatch for input that does not fit.
 */

export const DAY_MS = 86_400_000
/** The decimal places of a second in each unit. */
export const UNIT_DIGITS = { millis: 3, micros: 6, nanos: 9 } as const

export type TimestampKind = keyof typeof UNIT_DIGITS

const BELOW_MILLISECONDS = /(?::\d\d|T\d{6})[.,]\d{3}(\d{1,99})/i
const OTHER_ZONE = /[ T]\d[\d:.,]* ?(?:UTC|GMT)?[+-][0:]*[1-9]/i

/**
 * Refuses a text such as `20260131` or `202601311200`. It would pass for a count since 1970, and
 * give a time that nobody meant.
 */
export function refuseCompactTime(text: string): void {
  if (!/^(?:19|20)\d\d(?:0[1-9]|1[0-2])[0-3]\d(?:[0-2]\d(?:[0-5]\d){1,2})?$/.test(text)) return
  throw new Mismatch(
    `"${text}" is ambiguous, because it may be a date or a count since 1970`,
    'write a date with hyphens, such as 2026-01-31',
  )
}

/** Reads a date, as days since 1970. */
export function dateOf(json: JsonNodes, node: number): number {
  const text = json.textOf(node)
  const ms = parseDateTime(text)
  if (ms === undefined) throw json.mismatch(node, 'is not a date', 'give one such as 2026-01-31')
  if (ms % DAY_MS !== 0 || Number(BELOW_MILLISECONDS.exec(text)?.[1] ?? 0) !== 0)
    throw json.mismatch(node, 'has a time of day, but the field is a date')
  return ms / DAY_MS
}

/** Reads a timestamp, as a count of `unit` since 1970. A time without a zone is in UTC. */
export function utcTimestampOf(json: JsonNodes, node: number, unit: TimestampKind): bigint {
  const ms = parseDateTime(json.textOf(node))
  if (ms !== undefined) return inUnit(json, node, ms, unit)
  throw json.mismatch(node, 'is not a timestamp', 'give one such as 2026-01-31T12:00:00Z')
}

export function localTimestampOf(json: JsonNodes, node: number, unit: TimestampKind): bigint {
  const count = utcTimestampOf(json, node, unit)
  if (!OTHER_ZONE.test(json.textOf(node))) return count
  throw json.mismatch(node, 'has a time zone, but the field is a local time')
}

/** Reads a time of day, as a count of `unit` since midnight. */
export function timeOfDayOf(json: JsonNodes, node: number, unit: TimestampKind): bigint {
  const ms = parseDateTime(`1970-01-01 ${json.textOf(node)}Z`)
  if (ms !== undefined && ms < DAY_MS) return inUnit(json, node, ms, unit)
  throw json.mismatch(node, 'is not a time of day', 'give one such as 13:05:00')
}

/**
 * Converts milliseconds to `unit`, and adds the finer digits of the text, which `parseDateTime`
 * leaves out.
 */
function inUnit(json: JsonNodes, node: number, ms: number, unit: TimestampKind): bigint {
  const finer = BELOW_MILLISECONDS.exec(json.textOf(node))?.[1] ?? ''
  const unscaled = BigInt(ms) * 10n ** BigInt(finer.length) + BigInt(finer)
  const count = rescaled({ unscaled, scale: UNIT_DIGITS.millis + finer.length }, UNIT_DIGITS[unit])
  if (count !== undefined) return count
  throw json.mismatch(node, `is finer than the ${unit}econds of the field`)
}
