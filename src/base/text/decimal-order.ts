/** Compares decimal numbers that are given as text exactly, however many digits they have. */

const DECIMAL = /^\s*([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?\s*$/i

/** A number with all its digits: `sign` times 0.`digits` times ten to the `exponent`. */
export interface ComparableDecimal {
  readonly sign: number
  /** The significant digits, without leading zeros. */
  readonly digits: string
  readonly exponent: number
}

/** Parses a decimal number, ignoring whitespace around it. Returns undefined for any other text. */
export function parseComparableDecimal(text: string): ComparableDecimal | undefined {
  const [, sign, whole = '', fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? []
  if (sign === undefined) return undefined
  const digits = (whole + fraction).replace(/^0+/, '')
  if (digits === '') return { sign: 0, digits, exponent: 0 }
  return {
    sign: sign === '-' ? -1 : 1,
    digits,
    exponent: Number(exponent) + digits.length - fraction.length,
  }
}

/**
 * Returns a negative number if `a` is less than `b`, 0 if they are equal, and a positive number
 * otherwise. Unlike a comparison of doubles, it tells long ids apart.
 */
export function compareDecimals(a: ComparableDecimal, b: ComparableDecimal): number {
  if (a.sign !== b.sign) return a.sign - b.sign
  if (a.exponent !== b.exponent) return a.sign * (a.exponent - b.exponent)
  const x = a.digits.padEnd(b.digits.length, '0')
  const y = b.digits.padEnd(a.digits.length, '0')
  return x === y ? 0 : x < y ? -a.sign : a.sign
}
