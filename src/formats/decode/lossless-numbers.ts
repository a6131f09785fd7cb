/**
 * Parses JSON without losing the digits of numbers that a double cannot hold, such as exact
 * decimals.
 */
import { exactIntegerOf, parseJsonWith } from '../../base/text/exact-json.ts'

/**
 * The number of significant digits that identifies any double. A number with more was not printed
 * from a double, so its digits must be kept.
 */
const DOUBLE_DIGITS = 17
/**
 * Matches JSON without whitespace that may contain a {@link LosslessNumber} or an integer beyond
 * 2^53. It may match other JSON too.
 */
const MAY_LOSE_DIGITS =
  /(?:^|[:,[])-?(?:\d{16}|[1-9][\d.]{18}|0\.0{17}|0\.0*[1-9]\d{17}|[\d.]+[eE][+-]?\d{3})/

/** A JSON number that a double would change, kept as its original text. */
export class LosslessNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/**
 * Parses a JSON number without loss. `packages/loops/json-columns.c` must leave every number that
 * becomes a {@link LosslessNumber} to TypeScript.
 */
export function losslessNumberOf(text: string): number | bigint | LosslessNumber {
  const number = exactIntegerOf(text)
  if (typeof number === 'bigint') return number
  if (text.length <= DOUBLE_DIGITS && number !== 0 && Number.isFinite(number)) return number
  // These are the significant digits, without the sign, leading zeros, the point and the exponent.
  const digits = text.replace(/^[-0.]+|\.|e.*/gi, '')
  const isOutOfRange = !Number.isFinite(number) || (number === 0 && digits !== '')
  return isOutOfRange || /[1-9]/.test(digits.slice(DOUBLE_DIGITS))
    ? new LosslessNumber(text)
    : number
}

/**
 * Parses JSON without whitespace, and reads each number with {@link losslessNumberOf}. Throws
 * SyntaxError.
 */
export function parseJsonLossless(text: string): unknown {
  return MAY_LOSE_DIGITS.test(text) ? parseJsonWith(text, losslessNumberOf) : JSON.parse(text)
}
