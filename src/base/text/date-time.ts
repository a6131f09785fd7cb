/**
 * A date with the year first, and perhaps a time of day and a zone. This is ISO 8601 and what databases and spreadsheets make of it:
 *
 *   2026-01-02T03:04:05.678Z             ISO 8601, also without separators
 *   2026-01-02 03:04:05.678+00           DuckDB, PostgreSQL
 *   2026-01-02T03:04:05.678901+0000      polars
 *   2026-01-02 03:04:05.678901+00:00     pandas
 *   2026-01-02 03:04:05 UTC              BigQuery
 *   2026-01-02 04:04:05 +0100 CET        Go
 *   2026-01-02T04:04+01:00[Europe/Paris] Java
 *   2026/1/2 3:04                        spreadsheets
 */
const DATE_TIME =
  /^(\d{4})[-/](\d\d?)[-/](\d\d?)(?:(?:T| +)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?(?:Z|UTC|GMT)| ?(?:UTC|GMT)?([+-])(\d\d)(?::?(\d\d)(?::?(\d\d))?)?(?: [A-Z]{3,5})?)?)?$/i
const WITHOUT_SEPARATORS = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)/i
/**
 * Matches Java's zone name, such as `[Europe/Paris]`. It is ignored, because the offset before it
 * already fixes the time.
 */
const ZONE_NAME = /(?<=Z|[+-]\d\d:\d\d)\[[\w/+-]+\]$/

const DAY_MS = 86_400_000
/** The number of days in 400 years, after which the calendar repeats. */
const CYCLE_DAYS = 146_097

/**
 * Parses a date and time, from a flag or a file, to milliseconds since 1970. Returns undefined for
 * any other text, and for a day that does not exist. A time without a zone is in UTC, and digits
 * below a millisecond are dropped.
 */
export function parseDateTime(text: string): number | undefined {
  const match =
    DATE_TIME.exec(text) ??
    DATE_TIME.exec(text.replace(WITHOUT_SEPARATORS, '$1-$2-$3T$4:$5:$6').replace(ZONE_NAME, ''))
  if (match === null) return undefined
  // Groups 1 to 3 are the date, 4 to 6 the time, 7 the fraction of a second, 8 the sign of the
  // zone's offset, and 9 to 11 its size.
  const field = (index: number): number => Number(match[index] ?? 0)
  const [year, month, day] = [field(1), field(2), field(3)]
  // Date.UTC takes a year below 100 for one of the 1900s, hence the shift by 400 years. It also
  // takes the 30th of February for a day of March, hence the check below.
  const date = Date.UTC(year + 400, month - 1, day)
  if (month < 1 || month > 12 || day < 1 || date >= Date.UTC(year + 400, month, 1)) return undefined
  const time = clockMs(field(4), field(5), field(6)) + Number(`${match[7] ?? ''}000`.slice(0, 3))
  const offset = clockMs(field(9), field(10), field(11))
  // The test is negated so that it also rejects NaN. The time 24:00 is valid.
  if (!(time <= DAY_MS && offset < DAY_MS)) return undefined
  return date - CYCLE_DAYS * DAY_MS + time - (match[8] === '-' ? -offset : offset)
}

/** Returns a time of day in milliseconds, or NaN if the minutes or seconds exceed 59. */
function clockMs(hours: number, minutes: number, seconds: number): number {
  return minutes > 59 || seconds > 59 ? NaN : ((hours * 60 + minutes) * 60 + seconds) * 1000
}
