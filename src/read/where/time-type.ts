/**
 * Converts the dates and times in decoded values, and those that a user writes in `--where`, to
 * nanoseconds, so that they can be compared.
 */
import { parseDateTime } from '../../base/text/date-time.ts'

export const UNIT_NANOS = {
  DAYS: 86_400_000_000_000n,
  MILLIS: 1_000_000n,
  MICROS: 1000n,
  NANOS: 1n,
} as const

/** How a schema stores a date, a time of day or a timestamp. */
export interface TimeType {
  readonly kind: 'date' | 'time' | 'timestamp'
  /**
   * The unit of the stored number. For a text, it is the unit of the column that an export writes
   * it to.
   */
  readonly unit: keyof typeof UNIT_NANOS
  readonly isUtc?: boolean
  /** Whether the value is an ISO 8601 text instead of a number. */
  readonly isText?: boolean
  /** The stored numbers that stand for an infinite time, each with its sign as 1 or -1. */
  readonly infinities?: ReadonlyMap<bigint, bigint>
}

/**
 * The nanoseconds that stand for an infinite time. They are later than any time that 64 bits can
 * store.
 */
export const INFINITE_NANOS = 2n ** 128n

const INFINITY = /^([+-]?)infinity$/i
const BELOW_MILLISECONDS = /(?::\d\d|T\d{6})[.,]\d{3}(\d{1,6})/i
const SIGNED_YEAR = /^[+-]\d{4,9}(?=-)/
/** The length of 400 years, after which the calendar repeats. */
const CYCLE_NANOS = 146_097n * UNIT_NANOS.DAYS

/** Converts a stored number to nanoseconds since 1970, or since midnight for a time of day. */
export function nanosOfCount(count: bigint, { unit, infinities }: TimeType): bigint {
  const sign = infinities?.get(count)
  return sign === undefined ? count * UNIT_NANOS[unit] : sign * INFINITE_NANOS
}

/**
 * Converts a text to nanoseconds since 1970, or since midnight for a time of day. The text is in
 * UTC unless it has a zone. Returns undefined if it is no time of this kind.
 */
export function parseNanos(text: string, kind: TimeType['kind']): bigint | undefined {
  if (kind === 'time') return parseTimeOfDay(text)
  const sign = INFINITY.exec(text)?.[1]
  if (sign !== undefined) return sign === '-' ? -INFINITE_NANOS : INFINITE_NANOS
  // Java writes a sign before a year outside 0 to 9999, and Debezium writes a Z after a date.
  const year = Number(SIGNED_YEAR.exec(text)?.[0] ?? 2000) - 2000
  // A signed year is moved near 2000 by whole cycles of 400 years, which are added again below.
  const ms = parseDateTime(
    text.replace(SIGNED_YEAR, String(2000 + (year % 400))).replace(/(?<=-\d\d)Z$/, ''),
  )
  if (ms === undefined) return undefined
  const finer = BigInt((BELOW_MILLISECONDS.exec(text)?.[1] ?? '').padEnd(6, '0'))
  return BigInt(Math.trunc(year / 400)) * CYCLE_NANOS + BigInt(ms) * UNIT_NANOS.MILLIS + finer
}

/**
 * Parses a time of day. A zone can move it into another day, so the result wraps around at
 * midnight. PostgreSQL's 24:00 stays the end of the day.
 */
function parseTimeOfDay(text: string): bigint | undefined {
  const nanos = parseNanos(`1970-01-01 ${text}`, 'timestamp')
  if (nanos === undefined || text.startsWith('24')) return nanos
  return (nanos + UNIT_NANOS.DAYS) % UNIT_NANOS.DAYS
}
