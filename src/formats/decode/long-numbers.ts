import { exactIntegerOf, parseJsonWith } from '../../base/text/exact-json.ts'

/** So many digits name any double. A number with more was not written from one, so its digits are data. */
const DOUBLE_DIGITS = 17
/** Finds at least the long numbers, and the integers beyond 2^53, in JSON without blanks. */
const MAY_BE_LONG =
  /(?:^|[:,[])-?(?:\d{16}|[1-9][\d.]{18}|0\.0{17}|0\.0*[1-9]\d{17}|[\d.]+[eE][+-]?\d{3})/

/** A number of JSON that a double would change, as it is written. */
export class LongNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** A number of JSON without loss. `packages/loops/json-columns.c` declines all that become a {@link LongNumber}. */
export function losslessNumberOf(text: string): number | bigint | LongNumber {
  const number = exactIntegerOf(text)
  if (typeof number === 'bigint') return number
  if (text.length <= DOUBLE_DIGITS && number !== 0 && Number.isFinite(number)) return number
  const digits = text.replace(/^[-0.]+|\.|e.*/gi, '')
  const isOutOfRange = !Number.isFinite(number) || (number === 0 && digits !== '')
  return isOutOfRange || /[1-9]/.test(digits.slice(DOUBLE_DIGITS)) ? new LongNumber(text) : number
}

/** Parses JSON without blanks, and keeps each number as {@link losslessNumberOf} does. Throws SyntaxError. */
export function parseJsonLossless(text: string): unknown {
  return MAY_BE_LONG.test(text) ? parseJsonWith(text, losslessNumberOf) : JSON.parse(text)
}
