/**
 * The CRC-32 polynomial. All polynomials in this file are bit-reflected: the lowest power is in the
 * highest bit.
 */
const POLYNOMIAL = 0xedb88320
const X_TO_THE_EIGHTH = 1 << 23

/**
 * Computes the CRC-32 of two concatenated byte sequences from their CRCs, like zlib's
 * `crc32_combine`. Each byte of the second sequence multiplies the first CRC by x^8.
 */
export function joinedCrc32(
  first: number,
  second: { readonly crc: number; readonly size: number },
): number {
  let shifted = first
  let factor = X_TO_THE_EIGHTH
  for (let left = second.size; left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) shifted = product(shifted, factor)
    factor = product(factor, factor)
  }
  return (shifted ^ second.crc) >>> 0
}

/**
 * Multiplies two polynomials modulo {@link POLYNOMIAL} by Horner's rule, from the highest power of
 * `a` down.
 */
function product(a: number, b: number): number {
  let sum = 0
  for (let bit = 0; bit < 32; bit++)
    sum = (sum >>> 1) ^ (sum & 1 ? POLYNOMIAL : 0) ^ ((a >>> bit) & 1 ? b : 0)
  return sum
}
