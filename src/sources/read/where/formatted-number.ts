/** A spreadsheet writes a number as `1,250.50` or `1.250,50 €`, and the text does not say which separator is the point. */
import { parseDecimal } from '../../../base/text/decimal-order.ts'
import { JsonField } from '../../../base/text/json-fields.ts'
import { QUOTE } from '../../../base/text/json-scan.ts'
import { comparisonTest } from './comparison.ts'
import type { Comparison } from './condition-syntax.ts'

const FORMATTED = /^([\s(+\p{Sc}−-]*)(\d(?:[\d.,_'’\s]{0,60}\d)?)[\s)%\p{Sc}]*$/u
/** Dots and underscores separate thousands only in groups of three. Elsewhere they belong to a version or a date. */
const VERSION = /^(?![1-9]\d{0,2}(?:[._]\d{3})+(?:\.\d+)?$)\d+(?:\.\d+\.|_)[\d._]+$/
const LAST_GROUP = /[.,](\d+)$/
const DOT = 0x2e

/** The numbers that a text of digits and separators may stand for. A plain number and any other text have none. */
export function readingsOf(text: string): string[] {
  const [, before = '', number] = FORMATTED.exec(text) ?? []
  if (number === undefined || VERSION.test(number) || parseDecimal(text) !== undefined) return []
  const digits = (/[(−-]/.test(before) ? '-' : '') + number.replaceAll(/\D/g, '')
  const [, { length } = ''] = LAST_GROUP.exec(number) ?? []
  if (length === 0) return [digits]
  const withPoint = `${digits.slice(0, -length)}.${digits.slice(-length)}`
  return length === 3 ? [digits, withPoint] : [withPoint]
}

/**
 * Returns the test of a comparison with numbers, which passes over a formatted number as over any text that is no number.
 * @param onDoubt answers instead, if passing over it would be wrong for a number that it may stand for
 */
export function formattedNumberTest(
  comparison: Comparison,
  field: JsonField,
  test: () => boolean,
  onDoubt: (() => boolean) | undefined,
): () => boolean {
  const passedOver = comparison.kind === '!='
  const isOrder = /[<>]/.test(comparison.kind)
  const reading = new JsonField()
  const testReading = comparisonTest(comparison, reading, false)
  const differs = (number: string): boolean => {
    const json = Buffer.from(JSON.stringify(number))
    return reading.read(json, 0, json.length) && testReading() !== passedOver
  }
  return () => {
    if (field.kind !== 'string' || isPlainDigits(field)) return test()
    const readings = readingsOf(field.text())
    // A list may have this very text.
    if (readings.length === 0 || (!isOrder && test() !== passedOver)) return test()
    return onDoubt !== undefined && readings.some(differs) ? onDoubt() : passedOver
  }
}

/** Each cell of an imported CSV file is a string, so the usual numbers are told by their bytes. */
function isPlainDigits(field: JsonField): boolean {
  let hasPoint = false
  for (let at = 1; ; at++) {
    const byte = field.byteAt(at)
    if (byte === DOT && !hasPoint) hasPoint = true
    else if (byte < 0x30 || byte > 0x39) return byte === QUOTE
  }
}
