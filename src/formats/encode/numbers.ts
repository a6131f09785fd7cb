import { MINUS, numberAt, POINT, ZERO } from '../../base/text/json-scan.ts'
import { MAX_SCALE } from '../decode/decimal-text.ts'
import { shortestFloat } from '../decode/shortest-float.ts'
import type { JsonNodes } from './json-nodes.ts'

/**
 * Reads JSON numbers, and strings that contain one, for the serializers, without rounding them. The
 * functions named `…Of` throw Mismatch for a node that does not fit, and the `find…` functions
 * return undefined.
 */

const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i
const NOT_FINITE = /^(?:NaN|-?Infinity)$/
/**
 * The number of significant decimal digits that always survive the conversion to a double or a
 * float and back.
 */
const KEPT_DIGITS = { double: 15, float: 6 }
/** The smallest normal float. Smaller floats keep fewer digits. */
const LEAST_NORMAL = 2 ** -126
/** The most significant digits that `toExponential` can print. */
const MAX_PRINTED_DIGITS = 101

/** The number `unscaled` × 10^-`scale`. */
export interface ScaledDecimal {
  readonly unscaled: bigint
  readonly scale: number
}

/**
 * Parses a decimal number, which may have an exponent. Returns undefined for any other text, and
 * for more than {@link MAX_SCALE} digits on either side of the point.
 */
export function parseScaledDecimal(text: string): ScaledDecimal | undefined {
  const [, sign, whole, fraction = '', exponent = 0] = NUMBER.exec(text) ?? []
  const scale = fraction.length - Number(exponent)
  if (whole === undefined || Math.max(whole.length, fraction.length, Math.abs(scale)) > MAX_SCALE)
    return undefined
  return { unscaled: BigInt(`${sign}${whole}${fraction}`), scale }
}

export function decimalOf(json: JsonNodes, node: number): ScaledDecimal {
  const text = json.textOf(node)
  const decimal = parseScaledDecimal(text)
  if (decimal !== undefined) return decimal
  const limit = `has more than ${MAX_SCALE} digits, which is the limit`
  throw json.mismatch(node, NUMBER.test(text) ? limit : 'is not a number')
}

/**
 * Returns the unscaled value of a decimal at the scale `to`, or undefined if that would drop
 * digits.
 */
export function rescaled({ unscaled, scale }: ScaledDecimal, to: number): bigint | undefined {
  if (to === scale) return unscaled
  const factor = 10n ** BigInt(Math.abs(to - scale))
  if (to > scale) return unscaled * factor
  return unscaled % factor === 0n ? unscaled / factor : undefined
}

export function digitCountOf(integer: bigint): number {
  return String(integer < 0n ? -integer : integer).length
}

/**
 * Encodes an integer in `size` bytes of big-endian two's complement. The default size is what its
 * magnitude and a sign bit need.
 */
export function twosComplement(
  integer: bigint,
  size = ((integer < 0n ? -integer : integer).toString(2).length >> 3) + 1,
): Buffer {
  const hex = BigInt.asUintN(8 * size, integer).toString(16)
  return Buffer.from(hex.padStart(2 * size, '0'), 'hex')
}

/** Like {@link twosComplement}, but faster, for a safe integer. */
export function smallTwosComplement(integer: number, size?: number): Buffer {
  let needed = 1
  for (let limit = 128; Math.abs(integer) >= limit; limit *= 256) needed++
  const bytes = Buffer.allocUnsafe(size ?? needed)
  for (let at = bytes.length - 1, rest = integer; at >= 0; at--, rest = Math.floor(rest / 256))
    bytes[at] = rest
  return bytes
}

/**
 * A fast path for decimals. Returns the unscaled value at `scale` of a number without an exponent,
 * if that is a safe integer.
 */
export function findSmallUnscaled(
  json: JsonNodes,
  node: number,
  scale: number,
): number | undefined {
  const { bytes } = json.source
  const start = json.startOf(node)
  const end = json.endOf(node)
  const first = bytes[start] === MINUS ? start + 1 : start
  let unscaled = 0
  let places = 0
  for (let at = first; at < end; at++) {
    const digit = (bytes[at] ?? 0) - ZERO
    if (digit >= 0 && digit <= 9) unscaled = 10 * unscaled + digit
    else if (bytes[at] === POINT) places = end - at - 1
    else return undefined
  }
  for (; places < scale; places++) unscaled *= 10
  if (places > scale || !Number.isSafeInteger(unscaled)) return undefined
  return first === start ? unscaled : 0 - unscaled
}

/**
 * A fast path for integers. Returns the value of a node that is only a sign and up to 15 digits.
 * Most are, and need no bigint.
 */
export function findSmallInteger(json: JsonNodes, node: number): number | undefined {
  const { bytes } = json.source
  const start = json.startOf(node)
  const end = json.endOf(node)
  const first = bytes[start] === MINUS ? start + 1 : start
  if (end - first > KEPT_DIGITS.double) return undefined
  let integer = 0
  for (let at = first; at < end; at++) {
    const digit = (bytes[at] ?? 0) - ZERO
    if (digit < 0 || digit > 9) return undefined
    integer = 10 * integer + digit
  }
  return first === start ? integer : 0 - integer
}

export function sizedIntegerOf(
  json: JsonNodes,
  node: number,
  bits: 32 | 64,
  isSigned = true,
): bigint {
  const small = findSmallInteger(json, node)
  const integer = small === undefined ? rescaled(decimalOf(json, node), 0) : BigInt(small)
  if (integer === undefined) throw json.mismatch(node, 'is not an integer')
  if (integer === (isSigned ? BigInt.asIntN(bits, integer) : BigInt.asUintN(bits, integer)))
    return integer
  const type = `${isSigned ? 'a' : 'an unsigned'} ${bits}-bit integer`
  throw json.mismatch(node, `is outside the range of ${type}`)
}

/**
 * Reads a float or double. The nearest value of that type must agree with the input in every
 * written digit, as it does for 0.1.
 */
export function floatOf(json: JsonNodes, node: number, type: 'float' | 'double'): number {
  const start = json.startOf(node)
  const end = json.endOf(node)
  if (end - start <= KEPT_DIGITS[type] && json.kindOf(node) === 'number') {
    const short = numberAt(json.source.bytes, start, end)
    if (Math.abs(short) > LEAST_NORMAL && Math.abs(short) < 1 / LEAST_NORMAL) return short
  }
  const text = json.textOf(node)
  const double = Number(text)
  const stored = type === 'float' ? Math.fround(double) : double
  if (NOT_FINITE.test(text) || String(stored) === text) return stored
  const given = decimalOf(json, node)
  if (given.unscaled === 0n) return stored
  if (stored === 0 || !Number.isFinite(stored))
    throw json.mismatch(node, `is outside the range of a ${type}`)
  if (agrees(stored, given)) return stored
  throw json.mismatch(
    node,
    `has more digits than a ${type} keeps`,
    `round it to ${KEPT_DIGITS[type]} significant digits, or give the field a more exact type`,
  )
}

/**
 * Whether `read` prints another number than the node's after {@link floatOf} has accepted it, as
 * it prints 0.1 for 0.10000000000000001. Another spelling of the same number does not count.
 */
export function isRounded(json: JsonNodes, node: number, type: 'float' | 'double'): boolean {
  if (json.endOf(node) - json.startOf(node) <= KEPT_DIGITS[type]) return false
  const text = json.textOf(node)
  const printed = String(type === 'float' ? shortestFloat(Math.fround(Number(text))) : Number(text))
  const kept = printed === text ? undefined : parseScaledDecimal(printed)
  return kept !== undefined && rescaled(decimalOf(json, node), kept.scale) !== kept.unscaled
}

/**
 * Whether `stored` differs from `given` by at most half a unit of the last digit of `given`, not
 * counting trailing zeros.
 */
function agrees(stored: number, given: ScaledDecimal): boolean {
  const zeros = [...String(given.unscaled)].reverse().findIndex((digit) => digit !== '0')
  const exact = parseScaledDecimal(stored.toExponential(MAX_PRINTED_DIGITS - 1)) ?? given
  const scale = Math.max(exact.scale, given.scale)
  const difference = (rescaled(exact, scale) ?? 0n) - (rescaled(given, scale) ?? 0n)
  const unit = 10n ** BigInt(scale - given.scale + zeros)
  return 2n * difference <= unit && -2n * difference <= unit
}
