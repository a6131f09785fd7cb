/** A spreadsheet writes a number as `1,250.50` or `1.250,50 €`, and the text does not say which separator is the point. */
import { parseDecimal } from '../../../base/text/decimal-order.ts'

const FORMATTED = /^([\s(+\p{Sc}−-]*)(\d(?:[\d.,_'’\s]{0,60}\d)?)[\s)%\p{Sc}]*$/u
/** Dots and underscores separate thousands only in groups of three. Elsewhere they belong to a version or a date. */
const VERSION = /^(?![1-9]\d{0,2}(?:[._]\d{3})+(?:\.\d+)?$)\d+(?:\.\d+\.|_)[\d._]+$/
const LAST_GROUP = /[.,](\d+)$/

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
