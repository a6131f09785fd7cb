/**
 * Parsers for the values of flags: sizes, durations, times, offsets, configs and topics. Each
 * throws InvalidArgumentError with the accepted forms.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseDateTime } from '../../base/text/date-time.ts'

const INT64_MAX = 2n ** 63n - 1n
const INT64_MIN = -(2n ** 63n)

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 2 ** 10,
  kib: 2 ** 10,
  m: 2 ** 20,
  mib: 2 ** 20,
  g: 2 ** 30,
  gib: 2 ** 30,
  t: 2 ** 40,
  tib: 2 ** 40,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
}

/**
 * Parses a size into bytes. It accepts `1048576`, `64KiB`, `1.5 GiB`, `10MB` (powers of 1000) and
 * `64K` (the same as KiB).
 */
export function parseSize(text: string): number {
  const [, digits, unit] = /^(\d+(?:\.\d+)?) ?([a-z]*)$/i.exec(text.trim()) ?? []
  const factor = UNITS[unit?.toLowerCase() ?? ' ']
  const bytes = Number(digits) * (factor ?? Number.NaN)
  if (!Number.isSafeInteger(bytes)) {
    throw new InvalidArgumentError(
      `"${text}" is not a size: give a number of bytes, or a size such as 64KiB or 1GiB`,
    )
  }
  return bytes
}

const RELATIVE_TIME = /^(?:-(\d+)(ms|s|m|h|d|w)|(\d+) ?(ms|s|m|h|d|w) ago)$/

const MS_OF_UNIT: Readonly<Record<string, bigint>> = {
  ms: 1n,
  s: 1000n,
  m: 60_000n,
  h: 3_600_000n,
  d: 86_400_000n,
  w: 604_800_000n,
}

/**
 * Parses a duration such as `90s`, `12h`, `30d` or `0` into milliseconds. `forever` gives Infinity.
 */
export function parseRetention(text: string): number {
  const trimmed = text.trim()
  if (trimmed === 'forever') return Infinity
  if (trimmed === '0') return 0
  const [, count, unit = ''] = /^(\d+) ?([a-z]+)$/.exec(trimmed) ?? []
  const ms = Number(count) * Number(MS_OF_UNIT[unit])
  if (Number.isSafeInteger(ms)) return ms
  throw new InvalidArgumentError(
    `"${text}" is not a duration: give a number with a unit, such as 12h, 30d or 8w, or "forever"`,
  )
}

/**
 * The other units in which programs count time since 1970, each with the number of digits that a
 * time between 2001 and 2033 has in it.
 */
const OTHER_UNITS = [
  { digits: 10, unit: 'seconds', toMs: (value: bigint) => value * 1000n },
  { digits: 16, unit: 'microseconds', toMs: (value: bigint) => value / 1000n },
] as const

/**
 * Parses a time into milliseconds since 1970. It accepts such a number itself, ISO 8601 (in UTC
 * unless it has a zone, as our output is), and a time before now such as `-90s`, `-1h` or `2d ago`.
 *
 * A number of ten digits is refused, because most programs would mean seconds by it and here it
 * would lie in 1970. So are sixteen digits, which look like microseconds, and eight digits that
 * spell a date.
 */
export function parseTime(text: string, now: () => bigint = () => BigInt(Date.now())): bigint {
  const trimmed = text.trim()
  if (/^-?\d+$/.test(trimmed)) {
    const ms = BigInt(trimmed)
    refuseOtherUnit(trimmed, ms)
    if (ms >= INT64_MIN && ms <= INT64_MAX) return ms
  }
  const relative = RELATIVE_TIME.exec(trimmed)
  if (relative !== null) {
    const [, count = relative[3] ?? '', unit = relative[4] ?? ''] = relative
    const ms = now() - BigInt(count) * (MS_OF_UNIT[unit] ?? 0n)
    if (ms >= INT64_MIN) return ms
  }
  const ms = parseDateTime(trimmed)
  if (ms === undefined) {
    throw new InvalidArgumentError(
      `"${text}" is not a time: give milliseconds since 1970, ISO 8601 such as 2026-01-31T12:00:00Z, or a time before now such as -1h or "2d ago"`,
    )
  }
  return BigInt(ms)
}

/**
 * Throws InvalidArgumentError for a number that looks like a date (YYYYMMDD), like seconds or like
 * microseconds.
 */
function refuseOtherUnit(text: string, value: bigint): void {
  const [, year, month, day] = /^((?:19|20)\d\d)(0[1-9]|1[0-2])([0-2]\d|3[01])$/.exec(text) ?? []
  if (year !== undefined) {
    throw new InvalidArgumentError(`"${text}" looks like a date, but numbers are milliseconds`, {
      hint: `the day is ${year}-${month}-${day}`,
    })
  }
  const found = OTHER_UNITS.find(({ digits }) => /^\d+$/.test(text) && text.length === digits)
  if (found === undefined) return
  const ms = found.toMs(value)
  throw new InvalidArgumentError(
    `"${text}" looks like ${found.unit} since 1970, but times are milliseconds`,
    { hint: `${ms} is ${new Date(Number(ms)).toISOString()}` },
  )
}

/** Parses a log offset, from 0 to 2^63-1. */
export function parseOffset(text: string): bigint {
  const trimmed = text.trim()
  const offset = /^\d+$/.test(trimmed) ? BigInt(trimmed) : -1n
  if (offset < 0n || offset > INT64_MAX) {
    throw new InvalidArgumentError(
      `"${text}" is not an offset: give a number from 0 to ${INT64_MAX.toString()}`,
    )
  }
  return offset
}

/** The names that Kafka and kcat have for the two ends of a log. */
const NAMED_OFFSETS = new Map<string, 'earliest' | 'latest'>([
  ['earliest', 'earliest'],
  ['beginning', 'earliest'],
  ['latest', 'latest'],
  ['end', 'latest'],
])

/** Parses an offset, or the name of one end of the log. */
export function parseStartOffset(text: string): bigint | 'earliest' | 'latest' {
  return NAMED_OFFSETS.get(text.toLowerCase()) ?? parseOffset(text)
}

/**
 * Parses `name=value` texts into configs. If a name is repeated, its last value counts. A size with a
 * unit, as in `retention.bytes=2MB`, becomes the number that Kafka needs. Nothing else is validated
 * here.
 */
export function parseConfig(texts: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => {
      const at = text.indexOf('=')
      const name = text.slice(0, Math.max(at, 0)).trim()
      if (name === '') {
        throw new InvalidArgumentError(
          `"${text}" is not a config: give name=value, such as segment.bytes=1048576`,
        )
      }
      const value = text.slice(at + 1).trim()
      const hasUnit = name.endsWith('.bytes') && /^[\d.]+ ?[a-z]+$/i.test(value)
      return [name, hasUnit ? String(parseSize(value)) : value]
    }),
  )
}

const INITIAL_TOPIC = /^([^:]+)(?::(\d+))?$/

/**
 * Parses a topic that `serve --topic` creates at the start: `orders:3`, or `orders`, for which
 * `partitions` is undefined and the broker's default applies.
 */
export function parseInitialTopic(text: string): {
  readonly name: string
  readonly partitions: number | undefined
} {
  const [, name, partitions] = INITIAL_TOPIC.exec(text) ?? []
  if (name === undefined || Number(partitions) === 0) {
    throw new InvalidArgumentError(`"${text}" is not a topic: give NAME or NAME:PARTITIONS`)
  }
  return { name, partitions: partitions === undefined ? undefined : Number(partitions) }
}
