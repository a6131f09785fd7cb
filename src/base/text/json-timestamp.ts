import { isAt } from '../bytes/is-at.ts'
import { parseDateTime } from './date-time.ts'
import { BACKSLASH, BLANK, COLON, COMMA, stringAt } from './json-scan.ts'

const ZERO = 0x30
const HYPHEN = 0x2d
const DOT = 0x2e
const SLASH = 0x2f
const LOWER_T = 0x74
const LOWER_CASE_BIT = 0x20
const DAY_SECONDS = 86_400
const MIN_BYTES = '"2026/1/2 3:04"'.length
const MAX_ZONE_BYTES = 64
/** The fraction of a second counts in this unit, which a double holds exactly. */
const SECOND = 1e15
const MAX_REMEMBERED = 50_000
const NOTHING = Buffer.alloc(0)
const HOURS_END = '"2026-01-02T03'.length
const MINUTES_END = '"2026-01-02T03:04'.length
const SECONDS_END = '"2026-01-02T03:04:05'.length

/** The days since 1970 by a date's digits; NaN for a day that does not exist. */
const days = new Map<number, number>()
/** By a hash of the bytes. */
const zones = new Map<number, { readonly bytes: Buffer; readonly seconds: number }>()

/**
 * A date with a time of day, in the forms of {@link parseDateTime}. It is read from the bytes of a JSON string, because a search
 * cannot afford that function for each record. The function still decides on each new date and zone.
 */
export class JsonTimestamp {
  /** The whole seconds since 1970 that its clock shows. */
  clockSeconds = 0
  /** The same in UTC; NaN without a zone. */
  utcSeconds = Number.NaN
  #fraction = 0
  #at = 0
  /** Only {@link find} sets them: the clock as a JSON string in ISO 8601, and the zone as it is written. */
  #iso = NOTHING
  #zone = NOTHING

  static find(text: string): JsonTimestamp | undefined {
    const json = Buffer.from(JSON.stringify(text))
    const timestamp = new JsonTimestamp()
    if (!timestamp.read(json, 0, json.length)) return undefined
    timestamp.#iso = Buffer.from(JSON.stringify(new Date(timestamp.clockSeconds * 1000)))
    timestamp.#zone = json.subarray(timestamp.#at, -1)
    return timestamp
  }

  /** Whether one digit shows that a checked string is not this time, which spares a search for it from reading most strings. */
  plainlyDiffers(bytes: Buffer, start: number, end: number): boolean {
    const iso = this.#iso
    const zoneStart = end - 1 - this.#zone.length
    if (zoneStart < start + SECONDS_END || iso[HOURS_END] !== COLON) return false
    if (bytes[start + HOURS_END] !== COLON || bytes[start + MINUTES_END] !== COLON) return false
    if (!isAt(bytes, zoneStart, this.#zone)) return false
    let at = SECONDS_END - 1
    while (at > 0 && bytes[start + at] === iso[at]) at--
    const digit = digitAt(bytes, start + at)
    // 24:00 is 00:00 of the next day.
    return digit <= 9 && digitAt(iso, at) <= 9 && !(at === HOURS_END - 1 && digit === 4)
  }

  /** Negative if this one is earlier. Two with zones are instants, and otherwise the clocks count. */
  compare(other: JsonTimestamp): number {
    const inUtc = this.utcSeconds - other.utcSeconds
    const seconds = Number.isNaN(inUtc) ? this.clockSeconds - other.clockSeconds : inUtc
    return seconds === 0 ? this.#fraction - other.#fraction : seconds
  }

  /** Takes a checked string with its quotes, and returns false if that is no timestamp. */
  read(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < MIN_BYTES) return false
    if (this.#readPlain(bytes, start, end)) return true
    if (bytes[this.#at] !== BACKSLASH) return false
    const plain = Buffer.from(JSON.stringify(stringAt(bytes, start, end)))
    return this.#readPlain(plain, 0, plain.length)
  }

  /** No step passes a backslash or the closing quote. */
  #readPlain(bytes: Buffer, start: number, end: number): boolean {
    this.#at = start + 1
    const century = this.#number(bytes, false)
    const year = this.#number(bytes, false)
    if ((century | year) < 0) return false
    const hasMarks = this.#skips(bytes, HYPHEN, SLASH)
    const month = this.#number(bytes, hasMarks)
    if (hasMarks && !this.#skips(bytes, HYPHEN, SLASH)) return false
    const day = this.#number(bytes, hasMarks)
    if (((bytes[this.#at] ?? 0) | LOWER_CASE_BIT) === LOWER_T) this.#at++
    else if (hasMarks && bytes[this.#at] === BLANK) while (bytes[this.#at] === BLANK) this.#at++
    else return false
    const hours = this.#number(bytes, hasMarks)
    if (hasMarks && !this.#skips(bytes, COLON)) return false
    const minutes = this.#number(bytes, false)
    const hasSeconds = !hasMarks || this.#skips(bytes, COLON)
    const seconds = hasSeconds ? this.#number(bytes, false) : 0
    if ((month | day | hours | minutes | seconds) < 0 || minutes > 59 || seconds > 59) return false
    this.#fraction = 0
    if (hasSeconds && this.#skips(bytes, DOT, COMMA) && !this.#readFraction(bytes)) return false
    const time = (hours * 60 + minutes) * 60 + seconds
    if (time + Math.sign(this.#fraction) > DAY_SECONDS) return false
    this.clockSeconds = daysOf(century * 100 + year, month, day) * DAY_SECONDS + time
    const hasZone = this.#at < end - 1
    this.utcSeconds = hasZone
      ? this.clockSeconds - zoneSeconds(bytes, this.#at, end - 1)
      : Number.NaN
    return !Number.isNaN(hasZone ? this.utcSeconds : this.clockSeconds)
  }

  /** Takes two digits; -1 if they are not there. */
  #number(bytes: Buffer, mayBeOne: boolean): number {
    const first = digitAt(bytes, this.#at)
    if (first > 9) return -1
    const second = digitAt(bytes, ++this.#at)
    if (second > 9) return mayBeOne ? first : -1
    this.#at++
    return first * 10 + second
  }

  #skips(bytes: Buffer, mark: number, other = mark): boolean {
    if (bytes[this.#at] !== mark && bytes[this.#at] !== other) return false
    this.#at++
    return true
  }

  #readFraction(bytes: Buffer): boolean {
    let unit = SECOND
    for (; digitAt(bytes, this.#at) <= 9; this.#at++)
      this.#fraction += digitAt(bytes, this.#at) * (unit /= 10)
    return unit < SECOND
  }
}

/** Above 9 for any other byte. */
function digitAt(bytes: Buffer, at: number): number {
  return ((bytes[at] ?? 0) - ZERO) & 0xff
}

function daysOf(year: number, month: number, day: number): number {
  const key = (year * 100 + month) * 100 + day
  const known = days.get(key)
  if (known !== undefined) return known
  const ms = parseDateTime(`${String(year).padStart(4, '0')}-${month}-${day}`) ?? Number.NaN
  return remember(days, key, ms / 1000 / DAY_SECONDS)
}

/** How far a zone is ahead of UTC; NaN for any other text. */
function zoneSeconds(bytes: Buffer, start: number, end: number): number {
  if (end - start > MAX_ZONE_BYTES) return Number.NaN
  let key = 0
  for (let at = start; at < end; at++) key = (key * 31 + (bytes[at] ?? 0)) & 0xffffff
  const known = zones.get(key)
  if (known?.bytes.length === end - start && isAt(bytes, start, known.bytes)) return known.seconds
  const written = Buffer.from(bytes.subarray(start, end))
  const text = JSON.parse(`"${written.toString()}"`) as string
  const ms = text.startsWith(':') ? undefined : parseDateTime(`1970-01-01 00:00${text}`)
  return remember(zones, key, { bytes: written, seconds: (ms ?? Number.NaN) / -1000 }).seconds
}

function remember<T>(all: Map<number, T>, key: number, value: T): T {
  if (all.size === MAX_REMEMBERED) all.clear()
  all.set(key, value)
  return value
}
