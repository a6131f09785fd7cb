/**
 * Handles strings that contain a formatted number when `--where` compares them with a number.
 * People write a number as `1,250.50`, `1.250,50 €` or `12 kg`, and the text does not say which
 * separator is the decimal point. Such a string is never converted. Its possible readings only show
 * whether skipping it could give a wrong answer, in which case the read is refused.
 */
import { parseComparableDecimal } from '../../base/text/decimal-order.ts'
import { JsonField } from '../../base/text/json-fields.ts'
import { QUOTE } from '../../base/text/json-scan.ts'
import { comparisonTest, INFINITE } from './comparison.ts'
import type { FieldComparison } from './condition-syntax.ts'

/** Matches the digits and separators of a number, with the text before and after them. */
const FORMATTED = /^(\D{0,16}?)((?:(?<!\p{L})[.,])?\d(?:[\d.,_'’\s]{0,60}\d)?)(\D{0,24})$/u
/**
 * Matches the text that may precede a number: signs, symbols and the letters of a currency, as in
 * `-US$5` or `EUR -5`, but not those of `EUR-5`.
 */
const BEFORE = /^[\s(+\p{Sc}−-]*(?:(\p{L}{1,4})\.?(?![−-])(\p{Sc})?[\s(+\p{Sc}−-]*)?$/u
/**
 * Matches the text that may follow a number. A unit is one word or symbol, such as `€`, `kr.` or
 * `km/h`. Prices also end as in `5,-`.
 */
const AFTER = /^(?:[.,][–-])?(\s*)((?!\/)[\p{L}\p{M}\p{Sc}%‰°²³/]*\.?)[\s)\p{Sc}]*(-?)$/u
/** Matches the words that are no unit, because they make the number a date, a time or a rank. */
const NO_UNIT =
  /^(?:(?:jan|febr?)(?:uary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|(?:sept?|nov|dec)(?:ember)?|oct(?:ober)?|[ap]m|st|nd|rd|th)?\.?$/i
/**
 * Matches an integer with letters attached, such as `12B` or `500abc`. That is an id, unless the
 * letters are a currency or a `SHORT_UNIT`.
 */
const ID = /^\d+[A-Za-z]+$/
const SHORT_UNIT = /^(?![a-f]+$)(?:[a-z]{1,2}|[kKMGT]i?B)$/
/** The powers of ten for which a unit may stand. */
const MAGNITUDES = new Map(Object.entries({ k: 3, K: 3, M: 6, million: 6, bn: 9, billion: 9 }))
/** Matches a version or a date. Dots and underscores separate thousands only in groups of three. */
const VERSION = /^(?![1-9]\d{0,2}(?:[._]\d{3})+(?:\.\d+)?$)\d+(?:\.\d+\.|_)[\d._]+$/
const LAST_GROUP = /[.,](\d+)$/
/**
 * Matches the digits of other scripts, and the full-width and Arabic forms of separators and signs.
 */
const OTHER_FORMS = /[\p{Nd}\uff01-\uff5e\u066b\u066c](?<!\d)/gu
const ARABIC_SEPARATORS: Readonly<Record<string, string>> = { '\u066b': '.', '\u066c': ',' }
const DIGIT = /\p{Nd}/u
const NOT_ASCII = /[^ -~]/
const MAX_NUMBER_BYTES = 256
const DOT = 0x2e

let currencies: ReadonlySet<string> | undefined

/**
 * Returns the numbers that a text with separators or a unit may stand for. The list is empty for a
 * plain number and for any other text.
 */
export function readingsOf(text: string): string[] {
  const [, before = '', number, after = ''] = FORMATTED.exec(withAsciiDigits(text)) ?? []
  if (number === undefined || !isBeforeAmount(before)) return []
  if (VERSION.test(number) || parseComparableDecimal(text) !== undefined) return []
  const [, gap, unit, minus] = AFTER.exec(after) ?? []
  if (unit === undefined || (unit !== '' && NO_UNIT.test(unit))) return []
  if (gap === '' && ID.test(number + unit) && !SHORT_UNIT.test(unit) && !isCurrency(unit)) return []
  const digits = (/[(−-]/.test(before + minus) ? '-' : '') + number.replaceAll(/\D/g, '')
  const [, { length } = ''] = LAST_GROUP.exec(number) ?? []
  const withPoint = `${digits.slice(0, -length)}.${digits.slice(-length)}`
  // Three digits after the last separator may be thousands or a fraction. Any other number of
  // digits is a fraction.
  const readings = length === 0 ? [digits] : length === 3 ? [digits, withPoint] : [withPoint]
  const power = MAGNITUDES.get(unit)
  return power === undefined ? readings : readings.flatMap((it) => [it, `${it}e${power}`])
}

/** Returns the bytes as a JSON string if they are a number in any form; undefined otherwise. */
export function findNumberString(bytes: Buffer, start: number, end: number): Buffer | undefined {
  if (end - start > MAX_NUMBER_BYTES) return undefined
  const text = bytes.toString('utf8', start, end)
  const isNumber =
    parseComparableDecimal(text) !== undefined || INFINITE.test(text) || readingsOf(text).length > 0
  return isNumber ? Buffer.from(JSON.stringify(text)) : undefined
}

function withAsciiDigits(text: string): string {
  if (!NOT_ASCII.test(text)) return text
  return text.replaceAll(OTHER_FORMS, (character) => {
    if (!DIGIT.test(character)) return ARABIC_SEPARATORS[character] ?? character.normalize('NFKC')
    // Unicode has the digits of each script in a row, from zero to nine.
    const code = character.codePointAt(0) ?? 0
    let zero = code
    while (DIGIT.test(String.fromCodePoint(zero - 1))) zero--
    return String((code - zero) % 10)
  })
}

/**
 * Whether a text may stand before an amount. A currency is the only unit that does. Any other word
 * there begins an id or a name, as in `Room 101`.
 */
function isBeforeAmount(text: string): boolean {
  const [whole, letters, symbol] = BEFORE.exec(text) ?? []
  return letters === undefined || symbol !== undefined ? whole !== undefined : isCurrency(letters)
}

function isCurrency(letters: string): boolean {
  // Listing the currencies takes milliseconds, so it is avoided for the usual ids, such as `A7` and
  // `user7`.
  if (!/^(?:\p{Lu}\p{L}{1,2}|\p{L}{2})$/u.test(letters)) return false
  currencies ??= new Set(Intl.supportedValuesOf('currency').flatMap((it) => [it, symbolOf(it)]))
  return currencies.has(letters)
}

/** Returns the local symbol of a currency, such as `kr` for SEK. */
function symbolOf(currency: string): string {
  return new Intl.NumberFormat('en', {
    style: 'currency',
    currency,
    currencyDisplay: 'narrowSymbol',
  })
    .format(0)
    .replaceAll(/[\d.\s]/g, '')
}

/**
 * Wraps the test of a comparison with numbers, so that it treats a formatted number like any text
 * that is no number.
 * @param onDoubt gives the answer instead, if one of the readings of a formatted number would give
 * another result
 */
export function formattedNumberTest(
  comparison: FieldComparison,
  field: JsonField,
  test: () => boolean,
  onDoubt: (() => boolean) | undefined,
): () => boolean {
  // The result for a text that is no number, which meets only `!=`.
  const resultForText = comparison.kind === '!='
  const isOrder = /[<>]/.test(comparison.kind)
  const reading = new JsonField()
  const testReading = comparisonTest(comparison, reading, false)
  const differs = (number: string): boolean => {
    const json = Buffer.from(JSON.stringify(number))
    return reading.read(json, 0, json.length) && testReading() !== resultForText
  }
  return () => {
    if (field.kind !== 'string' || isPlainDigits(field)) return test()
    const readings = readingsOf(field.text())
    // An `IN` list may contain this very text, and then the ordinary test decides.
    if (readings.length === 0 || (!isOrder && test() !== resultForText)) return test()
    return onDoubt !== undefined && readings.some(differs) ? onDoubt() : resultForText
  }
}

/**
 * Whether a string has only digits and at most one point. Each cell of an imported CSV file is a
 * string, so the usual numbers are recognized by their bytes, which is faster.
 */
function isPlainDigits(field: JsonField): boolean {
  let hasPoint = false
  for (let at = 1; ; at++) {
    const byte = field.byteAt(at)
    if (byte === DOT && !hasPoint) hasPoint = true
    else if (byte < 0x30 || byte > 0x39) return byte === QUOTE
  }
}
