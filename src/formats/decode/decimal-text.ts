/** Formats the binary decimals of Avro, Protobuf and Kafka Connect as exact text. */
import { InvalidInputError } from '../../base/errors.ts'

/**
 * The largest scale that is accepted, positive or negative. No database has a larger one, and a
 * damaged scale must not fill the memory with zeros.
 */
export const MAX_SCALE = 16_384

/** Throws InvalidInputError for a scale beyond {@link MAX_SCALE}. */
export function checkScale(scale: number): void {
  if (Math.abs(scale) > MAX_SCALE)
    throw new InvalidInputError(`the scale ${scale} of a decimal exceeds the limit of ${MAX_SCALE}`)
}

/**
 * Returns a decimal with all its digits. The arguments mean the same as in Java's BigDecimal.
 *
 * @param unscaled a big-endian integer in two's complement
 * @param scale the number of digits after the point, or if negative, the number of zeros to append
 */
export function decimalText(unscaled: Uint8Array, scale: number): string {
  checkScale(scale)
  const hex = `0x0${Buffer.from(unscaled).toString('hex')}`
  return scaledText(BigInt.asIntN(8 * unscaled.length, BigInt(hex)), scale)
}

/**
 * Works like {@link decimalText} for an unscaled value that is an integer already. The caller must
 * have checked the scale.
 */
export function scaledText(value: bigint | number, scale: number): string {
  if (scale <= 0) return String(BigInt(value) * 10n ** BigInt(-scale))
  const digits = String(value < 0 ? -value : value).padStart(scale + 1, '0')
  return `${value < 0 ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
