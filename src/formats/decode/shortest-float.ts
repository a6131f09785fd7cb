/** Nine significant digits distinguish any two 32-bit floats. */
const MAX_DIGITS = 9
/**
 * The smallest normal float. From this value on, rounding to six digits also finds every shorter
 * form. Smaller floats have fewer bits, so their search begins with one digit.
 */
const LEAST_NORMAL = 2 ** -126

/**
 * Returns the number with the fewest digits that gives the same 32-bit float, such as 19.99 for
 * 19.989999771118164.
 */
export function shortestFloat(float: number): number {
  if (float === 0 || !Number.isFinite(float)) return float
  for (let digits = Math.abs(float) < LEAST_NORMAL ? 1 : 6; digits <= MAX_DIGITS; digits++) {
    const rounded = Number(float.toPrecision(digits))
    if (Math.fround(rounded) === float) return rounded
  }
  return float
}
