/**
 * Converts text, such as a CSV cell, into the JSON that a schema's serializer takes. The conversion
 * is guided by the field's kinds: the sorts of value, such as `integer` or `date`, that its type
 * accepts (`TextKind` in formats/encode/serializer.ts).
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { compactJson } from '../../base/text/compact-json.ts'
import { in24Hours, YearLastDates } from '../input/dates.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { Mismatch } from './mismatch.ts'
import {
  BOOLEANS,
  type PlainCells,
  plainNumbers,
  TEXTS,
  WORDS,
  YEAR_FIRST_DATES,
} from './plain-cells.ts'
import type { TextKind } from './serializer.ts'
import { refuseCompactTime, type TimestampKind, UNIT_DIGITS } from './times.ts'
import { WrittenNumbers } from './written-numbers.ts'

const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?$/i
const JSON_INTEGER = /^(?:0|-?[1-9]\d*)$/
const TRUE = /^(?:true|t|yes|y|1)$/i
const FALSE = /^(?:false|f|no|n|0)$/i
const SCIENTIFIC = /^-?\d(?:[.,](\d+))?E\+(\d\d)$/i
const NUMBERS: readonly TextKind[] = ['integer', 'decimal', 'float']
/**
 * The limit below which a number in a date field is believable as days since 1970. Day 30,000 is in
 * 2052, but as a spreadsheet's day number it is in 1982.
 */
const MAX_LIKELY_DAYS = 30_000
/**
 * The believable range of a timestamp, in seconds since 1970. A time before 1973 or after 5138 is
 * more likely a number in another unit.
 */
const LIKELY_SECONDS = { least: 1e8, most: 1e11 }

/** Whether a type with these kinds accepts arbitrary text. */
export function takesText(kinds: readonly TextKind[]): boolean {
  return kinds.length === 0 || kinds.includes('string') || kinds.includes('bytes')
}

export function isJson(text: string): boolean {
  return compactJson(Buffer.from(text)) !== undefined
}

/**
 * Converts the cells of one table. It keeps what earlier cells have shown about the table's decimal
 * mark and its order of day and month.
 */
export class Cells {
  readonly #dates: YearLastDates
  readonly #numbers: WrittenNumbers

  constructor(dates = new YearLastDates(), delimiter?: string) {
    this.#dates = dates
    this.#numbers = new WrittenNumbers(delimiter === ';')
  }

  /** Records what a cell shows about how the table writes numbers and dates. */
  learn(text: string, kinds: readonly TextKind[]): void {
    if (kinds.some((kind) => kind === 'date' || kind in UNIT_DIGITS)) this.#dates.learn(text.trim())
    if (!kinds.includes('string') && kinds.some((kind) => NUMBERS.includes(kind)))
      this.#numbers.learn(text.trim())
  }

  /**
   * Returns a fast test for the plain cells of a type, which are those that {@link jsonOf} would
   * neither change nor learn from. Returns undefined if the type has no such test.
   */
  findPlain(kinds: readonly TextKind[]): PlainCells | undefined {
    // `jsonOf` tries the kinds in order, so the first one decides. It converts nothing to `null` or
    // to `word`, which is a string of a fixed form, such as an enum's symbol.
    const [first, ...others] = kinds.filter((kind) => kind !== 'null' && kind !== 'word')
    if (takesText(kinds)) return first === undefined || first === 'string' ? TEXTS : undefined
    if (first === undefined) return WORDS
    if (first === 'boolean') return BOOLEANS
    if (NUMBERS.includes(first))
      return plainNumbers(() => first !== 'integer' && this.#numbers.hasPoints)
    const isDate = first === 'date' || first in UNIT_DIGITS
    return isDate && others.every((kind) => kind === 'nested') ? YEAR_FIRST_DATES : undefined
  }

  /**
   * Converts the text to the JSON of the first kind that it matches. If it matches none, the result
   * is a JSON string, which the serializer accepts or refuses. Throws Mismatch if the text is
   * ambiguous.
   */
  jsonOf(text: string, kinds: readonly TextKind[]): string {
    const cell = takesText(kinds) ? text : text.trim()
    for (const kind of kinds) {
      if (kind === 'string') break
      const json = this.#jsonOfKind(kind, cell, kinds)
      if (json !== undefined) return json
    }
    return JSON.stringify(cell)
  }

  /** Returns the text as JSON of one kind, or undefined if the text is not of that kind. */
  #jsonOfKind(
    kind: Exclude<TextKind, 'string'>,
    text: string,
    kinds: readonly TextKind[],
  ): string | undefined {
    // If the type also accepts text, only JSON's own spelling of a number or boolean is converted,
    // so that `007` and `no` stay text.
    const mayBeText = takesText(kinds)
    switch (kind) {
      case 'null':
      case 'word':
        return undefined
      case 'boolean':
        if (mayBeText) return text === 'true' || text === 'false' ? text : undefined
        return TRUE.test(text) ? 'true' : FALSE.test(text) ? 'false' : undefined
      case 'integer':
      case 'decimal':
      case 'float':
        if (mayBeText)
          return (kind === 'float' ? JSON_NUMBER : JSON_INTEGER).test(text) ? text : undefined
        if (kind === 'float' || !isRounded(text))
          return this.#numbers.jsonOf(text, kind === 'integer' && !kinds.includes('float'))
        throw new Mismatch(
          `${quotedExcerpt(text)} looks like a number that a spreadsheet has rounded`,
          'format the column as text before you save it',
        )
      case 'bytes':
        return /^\{\s*"base64"/.test(text) && isJson(text) ? text : undefined
      case 'nested':
        if (!/^[{[]/.test(text)) return undefined
        if (isJson(text)) return text
        if (mayBeText) return undefined
        throw new Mismatch(`${quotedExcerpt(text)} is not JSON`)
      case 'time':
        if (!mayBeText && /^(?!0+$)\d{1,6}$/.test(text))
          throw new Mismatch(
            `${quotedExcerpt(text)} is ambiguous, because it may be hours and minutes`,
            'write a time with colons, such as 09:30:00',
          )
        return mayBeText || !text.includes(':') ? undefined : JSON.stringify(in24Hours(text))
      case 'date':
      case 'millis':
      case 'micros':
      case 'nanos':
        return !mayBeText && JSON_NUMBER.test(text)
          ? checkedEpochNumber(text, kind)
          : this.#date(text)
    }
  }

  #date(text: string): string | undefined {
    try {
      const yearFirst = this.#dates.withYearFirst(text)
      return yearFirst && JSON.stringify(yearFirst)
    } catch (error) {
      throw error instanceof InvalidArgumentError ? new Mismatch(error.message, error.hint) : error
    }
  }
}

/**
 * Whether the text looks like `1.23457E+11`. A spreadsheet saves a long number as it displays it,
 * without its last digits.
 */
function isRounded(text: string): boolean {
  const [, fraction = '', exponent = 0] = SCIENTIFIC.exec(text) ?? []
  return Number(exponent) > Math.max(fraction.length, 6)
}

/**
 * Accepts a number as the days or time units since 1970 that the type stores. Throws Mismatch if
 * its size makes that unlikely.
 */
function checkedEpochNumber(text: string, kind: 'date' | TimestampKind): string {
  refuseCompactTime(text)
  const size = Math.abs(Number(text)) / (kind === 'date' ? 1 : 10 ** UNIT_DIGITS[kind])
  const { least, most } = kind === 'date' ? { least: 0, most: MAX_LIKELY_DAYS } : LIKELY_SECONDS
  if (size === 0 || (size >= least && size < most && !isRounded(text))) return text
  const unit = kind === 'date' ? 'days' : `${kind}econds`
  throw new Mismatch(
    `${quotedExcerpt(text)} is ambiguous, because it does not look like ${unit} since 1970`,
    `write it like 2026-01-31${kind === 'date' ? '' : ' 12:00:00'}; in a spreadsheet, format the column as dates before you save it`,
  )
}
