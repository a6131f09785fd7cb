import { hasBytesAt } from '../bytes/has-bytes-at.ts'
import { parseDateTime } from './date-time.ts'
import { BACKSLASH, BLANK, COLON, COMMA, stringAt } from './json-scan.ts'

const ZERO = 0x30
const HYPHEN = 0x2d
const DOT = 0x2e
const SLASH = 0x2f
const LOWER_T = 0x74
const LOWER_CASE_BIT = 0x20
const DAY_SECONDS = 86_400
const UPPER_Z = 0x5a
const MAX_ZONE_BYTES = 64
/** The units in one second in which fractions are counted. A double holds such counts exactly. */
const SECOND = 1e15
const MAX_REMEMBERED = 50_000
const NOTHING = Buffer.alloc(0)
const DATE_END = '"2026-01-02'.length
const HOURS_END = '"2026-01-02T03'.length
const MINUTES_END = '"2026-01-02T03:04'.length
const SECONDS_END = '"2026-01-02T03:04:05'.length

/**
 * A cache of the days since 1970, by a date's digits as YYYYMMDD. A day that does not exist has
 * NaN.
 */
const days = new Map<number, number>()
/** A cache of the offsets of time zones, by a hash of the zone's bytes. */
const zones = new Map<number, { readonly bytes: Buffer; readonly seconds: number }>()

/**
 * A time that is read from the bytes of a JSON string, in the forms of {@link parseDateTime}: a
 * date stands for its midnight, and a time without a zone is in UTC. A search through records
 * cannot afford to call that function for each one, so it is called only for each new date and
 * zone. A "checked" string is one whose JSON syntax has been validated.
 */
export class JsonTimestamp {
  /** The whole seconds since 1970, or for a time of day since midnight, in UTC. */
  seconds = 0
  /** Whether this object reads a time of day without a date. */
  readonly isTimeOfDay: boolean
  /** The fraction of a second, in the units of {@link SECOND}. */
  #fraction = 0
  /** The parser's position in the bytes. After a successful read, the zone begins here. */
  #at = 0
  /**
   * The local time as a JSON string in ISO 8601, and below it the zone as it was written. Only
   * {@link find} sets them, for {@link plainlyDiffers}.
   */
  #iso = NOTHING
  #zone = NOTHING

  constructor(isTimeOfDay = false) {
    this.isTimeOfDay = isTimeOfDay
  }

  /**
   * Parses a text as a date with an optional time, or else as a time of day. Returns undefined if
   * it is neither.
   */
  static find(text: string): JsonTimestamp | undefined {
    const json = Buffer.from(JSON.stringify(text))
    const found = [false, true]
      .map((isTimeOfDay) => new JsonTimestamp(isTimeOfDay))
      .find((it) => it.read(json, 0, json.length))
    if (found === undefined || found.isTimeOfDay) return found
    const clockSeconds = found.seconds + zoneSeconds(json, found.#at, json.length - 1)
    found.#iso = Buffer.from(JSON.stringify(new Date(clockSeconds * 1000)))
    found.#zone = json.subarray(found.#at, -1)
    return found
  }

  /**
   * Whether one digit proves that a checked string is not this time. False proves nothing. This
   * spares a search for equality from parsing most strings.
   */
  plainlyDiffers(bytes: Buffer, start: number, end: number): boolean {
    const iso = this.#iso
    const zoneStart = end - 1 - this.#zone.length
    // The string is a date alone, and so in UTC. Its digits are comparable only if this time has no
    // zone either.
    if (end - start === DATE_END + 1)
      return this.#zone.length === 0 && this.#differsBefore(DATE_END, bytes, start)
    // Digits can be compared by position only if both times have hours, minutes and seconds at the
    // usual places.
    if (zoneStart < start + SECONDS_END || iso[HOURS_END] !== COLON) return false
    if (bytes[start + HOURS_END] !== COLON || bytes[start + MINUTES_END] !== COLON) return false
    // Different digits prove a different time only within one zone. If this time has none, the
    // string must end after its seconds, or in a digit and `Z`.
    const hasSameZone =
      this.#zone.length > 0
        ? hasBytesAt(bytes, zoneStart, this.#zone)
        : zoneStart === start + SECONDS_END ||
          (bytes[end - 2] === UPPER_Z && digitAt(bytes, end - 3) <= 9)
    return hasSameZone && this.#differsBefore(SECONDS_END, bytes, start)
  }

  /**
   * Whether the last byte before `end` in which the string differs from `#iso` is a digit in both.
   */
  #differsBefore(end: number, bytes: Buffer, start: number): boolean {
    const iso = this.#iso
    let at = end - 1
    while (at > 0 && bytes[start + at] === iso[at]) at--
    const digit = digitAt(bytes, start + at)
    // A different hour proves nothing if it may be 24, because 24:00 is 00:00 of the next day.
    return digit <= 9 && digitAt(iso, at) <= 9 && !(at === HOURS_END - 1 && digit === 4)
  }

  /**
   * Returns a negative number if this time is earlier than `other`, 0 if they are equal, and a
   * positive number otherwise.
   */
  compare(other: JsonTimestamp): number {
    return this.seconds - other.seconds || this.#fraction - other.#fraction
  }

  /**
   * Parses a checked string, with its quotes, into this object. Returns false if it is not a time
   * of this object's kind.
   */
  read(bytes: Buffer, start: number, end: number): boolean {
    if (this.#readPlain(bytes, start, end)) return true
    // If the parser has stopped at an escape, the string is read again with its escapes resolved.
    if (bytes[this.#at] !== BACKSLASH) return false
    const plain = Buffer.from(JSON.stringify(stringAt(bytes, start, end)))
    return this.#readPlain(plain, 0, plain.length)
  }

  /**
   * Parses a string without escapes. No step moves past a backslash or the closing quote, so the
   * steps need no bounds checks.
   */
  #readPlain(bytes: Buffer, start: number, end: number): boolean {
    this.#at = start + 1
    this.#fraction = 0
    if (this.isTimeOfDay) {
      const time = this.#readClock(bytes, true)
      if (Number.isNaN(time)) return false
      const utc = time - zoneSeconds(bytes, this.#at, end - 1)
      // A zone can move a time into another day. PostgreSQL's 24:00 stays the end of the day.
      this.seconds = time === DAY_SECONDS ? utc : (utc + DAY_SECONDS) % DAY_SECONDS
      return !Number.isNaN(utc)
    }
    const century = this.#readNumber(bytes, false)
    const year = this.#readNumber(bytes, false)
    if ((century | year) < 0) return false
    const hasSeparators = this.#skipMark(bytes, HYPHEN, SLASH)
    const month = this.#readNumber(bytes, hasSeparators)
    if (hasSeparators && !this.#skipMark(bytes, HYPHEN, SLASH)) return false
    const day = this.#readNumber(bytes, hasSeparators)
    if ((month | day) < 0) return false
    // The date is followed by `T`. If it has separators, it may instead be followed by blanks, or
    // end the string and stand for its midnight.
    if (((bytes[this.#at] ?? 0) | LOWER_CASE_BIT) === LOWER_T) this.#at++
    else if (hasSeparators && bytes[this.#at] === BLANK)
      while (bytes[this.#at] === BLANK) this.#at++
    else if (hasSeparators && this.#at === end - 1)
      return this.#setSeconds(century * 100 + year, month, day, 0)
    else return false
    const time = this.#readClock(bytes, hasSeparators)
    if (Number.isNaN(time)) return false
    return this.#setSeconds(
      century * 100 + year,
      month,
      day,
      time - zoneSeconds(bytes, this.#at, end - 1),
    )
  }

  /**
   * Sets {@link seconds} from a date and the seconds since its midnight in UTC. Returns false if
   * either is invalid.
   */
  #setSeconds(year: number, month: number, day: number, time: number): boolean {
    return !Number.isNaN((this.seconds = daysOf(year, month, day) * DAY_SECONDS + time))
  }

  /** Reads a time of day as seconds since midnight, or NaN if it is invalid. */
  #readClock(bytes: Buffer, hasSeparators: boolean): number {
    const hours = this.#readNumber(bytes, hasSeparators)
    if (hasSeparators && !this.#skipMark(bytes, COLON)) return Number.NaN
    const minutes = this.#readNumber(bytes, false)
    const hasSeconds = !hasSeparators || this.#skipMark(bytes, COLON)
    const seconds = hasSeconds ? this.#readNumber(bytes, false) : 0
    if ((hours | minutes | seconds) < 0 || minutes > 59 || seconds > 59) return Number.NaN
    if (hasSeconds && this.#skipMark(bytes, DOT, COMMA) && !this.#readFraction(bytes))
      return Number.NaN
    const time = (hours * 60 + minutes) * 60 + seconds
    // The time 24:00:00 is valid, but not with a fraction above zero.
    return time + Math.sign(this.#fraction) > DAY_SECONDS ? Number.NaN : time
  }

  /** Reads two digits, or one if `mayBeOne`. Returns -1 if they are missing. */
  #readNumber(bytes: Buffer, mayBeOne: boolean): number {
    const first = digitAt(bytes, this.#at)
    if (first > 9) return -1
    const second = digitAt(bytes, ++this.#at)
    if (second > 9) return mayBeOne ? first : -1
    this.#at++
    return first * 10 + second
  }

  /** Moves past the next byte if it is one of the two marks, and returns whether it has. */
  #skipMark(bytes: Buffer, mark: number, other = mark): boolean {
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

/** Returns the value of a digit, or a number above 9 for any other byte. */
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

/**
 * Returns the seconds by which a zone is ahead of UTC: 0 for an empty range, and NaN for a text
 * that is not a zone.
 */
function zoneSeconds(bytes: Buffer, start: number, end: number): number {
  if (start === end) return 0
  if (end - start > MAX_ZONE_BYTES) return Number.NaN
  let key = 0
  for (let at = start; at < end; at++) key = (key * 31 + (bytes[at] ?? 0)) & 0xffffff
  const known = zones.get(key)
  if (known?.bytes.length === end - start && hasBytesAt(bytes, start, known.bytes))
    return known.seconds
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
