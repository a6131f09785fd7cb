import type { GivenValue } from './given-value.ts'
import { findSmallInteger } from './numbers.ts'

/**
 * Detects dates and times that a serializer writes as they were given, but that consumers will
 * probably misread, such as seconds in a field of milliseconds. Nothing is refused: each finding is
 * recorded as a guess, which becomes a note to the user (formats/encode/given-value.ts).
 */

const DATE = '\\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\\d|3[01])'
const TIME = '(?:[01]\\d|2[0-3]):[0-5]\\d:[0-6]\\d(?:\\.\\d+)?(?:Z|[+-]\\d\\d:\\d\\d)'

/** The formats of RFC 3339, by their names in JSON Schema. */
export const TIME_FORMATS = {
  date: new RegExp(`^${DATE}$`),
  time: new RegExp(`^${TIME}$`, 'i'),
  'date-time': new RegExp(`^${DATE}T${TIME}$`, 'i'),
}

export type Rfc3339Format = keyof typeof TIME_FORMATS

const EXAMPLES = { date: '2026-01-31', time: '13:05:00Z', 'date-time': '2026-01-31T13:05:00Z' }
const PER_SECOND = { s: 1, millis: 1e3, micros: 1e6, nanos: 1e9 }
/**
 * The years 1980 to 2100, in seconds since 1970. The range begins there because the usual value for
 * "never", 9999-12-31, is in 1978 if it is read in the next finer unit.
 */
const USUAL_SECONDS = { least: 3.2e8, most: 4.1e9 }
/**
 * The day numbers that spreadsheets give to the years 2000 to 2028. As days since 1970 they end
 * before 2099-12-31.
 */
const SPREADSHEET_DAYS = { least: 36_526, most: 47_119 }
/** 9999-12-31, in days since 1970. */
const MAX_DAYS = 2_932_896
const DAY_SECONDS = 86_400

type Unit = keyof typeof PER_SECOND

export function lacksFormatText(format: Rfc3339Format): string {
  return `is written as it is, but lacks the format ${format}, so consumers may refuse it; write it like ${EXAMPLES[format]}`
}

/**
 * Records a guess if a string lacks the RFC 3339 format that its field declares.
 *
 * @param field Any value that identifies the field. Each field gets at most one note.
 */
export function checkTimeFormat(
  given: GivenValue,
  node: number,
  field: unknown,
  format: Rfc3339Format,
): void {
  if (given.wantsGuess(field) && !TIME_FORMATS[format].test(given.json.textOf(node)))
    given.guess(field, node, () => lacksFormatText(format))
}

/**
 * Records a guess if an integer that is stored as a date or time seems to be in another unit.
 *
 * @param field Any value that identifies the field. Each field gets at most one note.
 */
export function checkUnit(
  given: GivenValue,
  node: number,
  field: unknown,
  what: 'date' | 'time' | 'timestamp' | 'local-timestamp',
  unit: Unit,
): void {
  if (!given.wantsGuess(field)) return
  const { json } = given
  const count = findSmallInteger(json, node) ?? Number(json.textOf(node))
  const doubt =
    what === 'date'
      ? doubtOfDays(count)
      : (what === 'time' ? doubtOfTime : doubtOfTimestamp)(count, unit)
  if (doubt === undefined) return
  const stored = `${json.textOf(node)} ${what === 'date' ? 'days' : `${unit}econds`}`
  const start = what === 'time' ? 'midnight' : '1970'
  given.guess(
    field,
    node,
    () => `is written as ${stored} since ${start}, but ${doubt}; a text in ISO 8601 is converted`,
  )
}

function doubtOfDays(days: number): string | undefined {
  if (days > MAX_DAYS) return doubtOfTimestamp(days) ?? 'that is after the year 9999'
  const { least, most } = SPREADSHEET_DAYS
  return days >= least && days < most ? 'looks like the day number of a spreadsheet' : undefined
}

function doubtOfTime(count: number, unit: Unit): string | undefined {
  return count > DAY_SECONDS * PER_SECOND[unit] ? 'that is more than a day' : undefined
}

function doubtOfTimestamp(count: number, unit?: Unit): string | undefined {
  for (const each in PER_SECOND) {
    const seconds = count / PER_SECOND[each as Unit]
    if (seconds >= USUAL_SECONDS.least && seconds < USUAL_SECONDS.most)
      return each === unit ? undefined : `looks like ${each}econds`
  }
  return undefined
}
