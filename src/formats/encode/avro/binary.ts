/**
 * The encoders of Avro's `bytes` and `fixed`, and of their logical types: decimal, big-decimal,
 * uuid and duration. An encoder's `jsonKinds` are the kinds of JSON node that it accepts, and its
 * `kinds` say how a CSV cell is read for it. `to.conversions` counts the values that `read` would
 * print differently than they were given, by which a union chooses its branch. "Native" means
 * Avro's own JSON encoding.
 */
import { hyphenatedUuid } from '../../../base/bytes/uuid.ts'
import { decodeVarint } from '../../../base/bytes/varint.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import {
  type AvroObject,
  DURATION_PARTS,
  logicalTypeOfBytes,
  scaleOf,
} from '../../decode/avro/simplified-schema.ts'
import { checkScale, decimalText, MAX_SCALE } from '../../decode/decimal-text.ts'
import type { JsonNodes } from '../json-nodes.ts'
import { withPathStep, Mismatch } from '../mismatch.ts'
import {
  decimalOf,
  digitCountOf,
  findSmallUnscaled,
  sizedIntegerOf,
  rescaled,
  smallTwosComplement,
  twosComplement,
} from '../numbers.ts'
import { binaryOf, type NativeBytes, nativeBytesOf, stringOf } from '../scalars.ts'
import { unknownField } from '../serializer.ts'
import type { AvroEncoder, AvroWriter } from './writer.ts'

const UUID = /^[\da-f]{8}(?:-?[\da-f]{4}){3}-?[\da-f]{12}$/i

/** Bytes as Avro's JSON encoding writes them, with one code point from 0 to 255 for each byte. */
const CODE_POINTS: NativeBytes = {
  name: "a character for each byte, as in Avro's JSON encoding",
  decode: (text) => (/[\u0100-\uffff]/.test(text) ? undefined : Buffer.from(text, 'latin1')),
  isLikely: (text) => /[\x80-\xff]/.test(text),
}

/**
 * The part of an encoder that depends on the logical type. `bytesOf` returns the value's bytes
 * without their length.
 */
interface Contents extends Pick<AvroEncoder, 'jsonKinds' | 'kinds'> {
  readonly bytesOf: (node: number, to: AvroWriter) => Uint8Array
}

/** Returns the encoder of a `bytes` or `fixed` type, with its logical type if it has one. */
export function binaryEncoder(name: string, object: AvroObject): AvroEncoder {
  const size = object.type === 'fixed' ? object.size : undefined
  const { jsonKinds, kinds, bytesOf } = contentsOf(object, size)
  return {
    name,
    jsonKinds,
    kinds,
    ambiguityGroup: size === undefined ? undefined : 'fixed',
    write(node, to) {
      const bytes = to.isDefault
        ? Buffer.from(stringOf(to.json, node), 'latin1')
        : bytesOf(node, to)
      to.given.writesAs(node, name)
      if (size === undefined) to.withLength(bytes)
      else if (bytes.length === size) to.out.bytes(bytes)
      else throw new Mismatch(`its size in bytes is ${bytes.length}, and must be ${size}`)
    },
  }
}

function contentsOf(object: AvroObject, size: number | undefined): Contents {
  switch (logicalTypeOfBytes(object)) {
    case 'decimal':
      return {
        jsonKinds: ['string', 'number'],
        kinds: ['decimal'],
        bytesOf: decimalBytes(object, size),
      }
    case 'big-decimal':
      return { jsonKinds: ['string', 'number'], kinds: ['decimal'], bytesOf: bigDecimalBytes }
    case 'uuid':
      return {
        jsonKinds: ['string'],
        kinds: ['word'],
        bytesOf: (...at) => findNativeBytes(...at) ?? uuidBytes(...at),
      }
    case 'duration':
      return {
        jsonKinds: ['object', 'string'],
        kinds: ['nested'],
        bytesOf: (...at) => findNativeBytes(...at) ?? durationBytes(...at),
      }
    case undefined:
      return {
        jsonKinds: ['string', 'object'],
        kinds: ['bytes'],
        bytesOf: (node, { given }) => binaryOf(given, node, CODE_POINTS),
      }
  }
}

/**
 * Returns the raw bytes of a string in Avro's JSON encoding, which ignores logical types. Returns
 * undefined unless `--native-json` is given.
 */
function findNativeBytes(node: number, { given, json }: AvroWriter): Buffer | undefined {
  const isNative = given.notation.isNative && json.kindOf(node) === 'string'
  return isNative ? nativeBytesOf(json, node, CODE_POINTS) : undefined
}

/** Whether a decimal is written as `read` prints one. */
function isPrinted(json: JsonNodes, node: number): boolean {
  return /^"(?!-[0.]*")-?(?:0|[1-9]\d*)(?:\.\d+)?"$/.test(json.jsonOf(node))
}

function decimalBytes(object: AvroObject, size: number | undefined): Contents['bytesOf'] {
  const { precision = Infinity } = object
  const scale = scaleOf(object)
  if (!Number.isInteger(scale))
    throw new InvalidInputError(`the scale ${scale} of a decimal is not an integer`)
  checkScale(scale)
  // Any unscaled value below this limit fits both the precision and the size.
  const limit = Math.min(10 ** Math.floor(precision), 2 ** (8 * (size ?? Infinity) - 1)) - 1
  return (node, to) => {
    const { json } = to
    const small = findSmallUnscaled(json, node, scale)
    if (small !== undefined && Math.abs(small) < limit) {
      to.conversions++
      return smallTwosComplement(small, size)
    }
    const native = findNativeBytes(node, to)
    if (native !== undefined) return checkedDecimal(native, object, node, to)
    const decimal = decimalOf(json, node)
    const unscaled = rescaled(decimal, scale)
    if (unscaled === undefined)
      throw json.mismatch(node, `has more decimal places than the scale of ${scale}`)
    if (digitCountOf(unscaled) > precision)
      throw json.mismatch(
        node,
        `is too large for a precision of ${precision} and a scale of ${scale}`,
      )
    if (size !== undefined && BigInt.asIntN(8 * size, unscaled) !== unscaled)
      throw json.mismatch(node, `is too large for ${8 * size} bits`)
    const isConverted = decimal.scale !== scale || !isPrinted(json, node)
    if (isConverted) to.conversions++
    // The string may be meant as bytes in Avro's JSON encoding. A missing trailing zero, as in
    // "19.9", is no sign of that, but a whole number in quotes is, and so is a union's wrapper
    // `{"bytes": …}`.
    if (
      (to.unwrappedNode === node || (isConverted && decimal.scale <= 0)) &&
      json.kindOf(node) === 'string'
    )
      to.given.guessNotation(node, `the number ${json.textOf(node)}`, CODE_POINTS.name)
    return twosComplement(unscaled, size)
  }
}

/**
 * Checks a decimal that is given as bytes. Any text is a valid decimal in Avro's JSON encoding, so
 * one that looks like digits gets a note or an error, instead of silently becoming another number.
 */
function checkedDecimal(bytes: Buffer, object: AvroObject, node: number, to: AvroWriter): Buffer {
  const { json, given } = to
  const { precision = MAX_SCALE } = object
  const hint = 'leave out --native-json for decimals such as "19.99"'
  if (bytes.length === 0) throw json.mismatch(node, 'is not a decimal')
  if (bytes.length > MAX_SCALE || decimalText(bytes, 0).replace('-', '').length > precision)
    throw json.mismatch(node, `is too large for a precision of ${precision} as bytes`, hint)
  if (/^-?[\d.,]{3,}$/.test(json.textOf(node)))
    given.guess(
      'native',
      node,
      () => `is read as the bytes of ${decimalText(bytes, scaleOf(object))}; ${hint}`,
    )
  return bytes
}

/**
 * Encodes a big-decimal: the unscaled value as an Avro `bytes`, followed by the scale as an `int`.
 */
function bigDecimalBytes(node: number, to: AvroWriter): Uint8Array {
  const { json, out } = to
  const native = findNativeBytes(node, to)
  if (native !== undefined) {
    if (isBigDecimal(native)) return native
    throw json.mismatch(node, "is not a big-decimal in Avro's JSON encoding")
  }
  const { unscaled, scale } = decimalOf(json, node)
  if (!isPrinted(json, node)) to.conversions++
  // The end of the output serves as scratch space, and is removed again.
  const start = out.length
  to.withLength(twosComplement(unscaled))
  to.long(scale)
  const bytes = Buffer.from(out.since(start))
  out.length = start
  return bytes
}

function isBigDecimal(bytes: Buffer): boolean {
  const { next = 0, value: length = 0 } = decodeVarint(bytes, 0, bytes.length) ?? {}
  const end = next + length
  return (
    length > 0 &&
    end < bytes.length &&
    decodeVarint(bytes, end, bytes.length)?.next === bytes.length
  )
}

export function uuidOf(json: JsonNodes, node: number): string {
  const text = stringOf(json, node)
  if (!UUID.test(text)) throw json.mismatch(node, 'is not a UUID')
  return text
}

function uuidBytes(node: number, to: AvroWriter): Uint8Array {
  const text = uuidOf(to.json, node)
  const bytes = Buffer.from(text.replaceAll('-', ''), 'hex')
  if (hyphenatedUuid(bytes) !== text) to.conversions++
  return bytes
}

function durationBytes(node: number, to: AvroWriter): Uint8Array {
  const bytes = zeroedBuffer(4 * DURATION_PARTS.length)
  const members = to.json.membersOf(node)
  for (const [name, member] of members) {
    if (!DURATION_PARTS.includes(name)) throw unknownField(name, DURATION_PARTS)
    try {
      const count = Number(sizedIntegerOf(to.json, member, 32, false))
      bytes.writeUInt32LE(count, 4 * DURATION_PARTS.indexOf(name))
    } catch (error) {
      throw withPathStep(name, error)
    }
  }
  to.conversions += DURATION_PARTS.length - members.size
  return bytes
}
