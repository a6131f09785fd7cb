import { uuidText } from '../../../base/bytes/uuid.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import {
  type AvroObject,
  DURATION_PARTS,
  meaningOfBytes,
  scaleOf,
} from '../../decode/avro-schema.ts'
import { MAX_SCALE } from '../../decode/decimal-text.ts'
import type { JsonNodes } from '../json-nodes.ts'
import { inside, Mismatch } from '../mismatch.ts'
import { decimalOf, digitCountOf, integerOf, rescaled, twosComplement } from '../numbers.ts'
import { bytesOf, stringOf } from '../scalars.ts'
import { unknownField } from '../serializer.ts'
import type { AvroEncoder, AvroWriter } from './writer.ts'

const UUID = /^[\da-f]{8}(?:-?[\da-f]{4}){3}-?[\da-f]{12}$/i

interface Contents extends Pick<AvroEncoder, 'takes' | 'kinds'> {
  readonly bytesOf: (node: number, to: AvroWriter) => Uint8Array
}

/** `bytes` or `fixed`, with the logical types that they can have. */
export function binaryType(name: string, object: AvroObject): AvroEncoder {
  const size = object.type === 'fixed' ? object.size : undefined
  const { takes, kinds, bytesOf } = contentsOf(object, size)
  return {
    name,
    takes,
    kinds,
    write(node, to) {
      const bytes = to.isDefault
        ? Buffer.from(stringOf(to.json, node), 'latin1')
        : bytesOf(node, to)
      if (size === undefined) to.withLength(bytes)
      else if (bytes.length === size) to.out.bytes(bytes)
      else throw new Mismatch(`its size in bytes is ${bytes.length}, and must be ${size}`)
    },
  }
}

function contentsOf(object: AvroObject, size: number | undefined): Contents {
  switch (meaningOfBytes(object)) {
    case 'decimal':
      return {
        takes: ['string', 'number'],
        kinds: ['decimal'],
        bytesOf: decimalBytes(object, size),
      }
    case 'big-decimal':
      return { takes: ['string', 'number'], kinds: ['decimal'], bytesOf: bigDecimalBytes }
    case 'uuid':
      return { takes: ['string'], kinds: ['word'], bytesOf: uuidBytes }
    case 'duration':
      return { takes: ['object', 'string'], kinds: ['nested'], bytesOf: durationBytes }
    case undefined:
      return {
        takes: ['string', 'object'],
        kinds: ['bytes'],
        bytesOf: (node, { json }) => bytesOf(json, node),
      }
  }
}

/** Whether a decimal is written as `read` prints one. */
function isPrinted(json: JsonNodes, node: number): boolean {
  return /^"(?!-[0.]*")-?(?:0|[1-9]\d*)(?:\.\d+)?"$/.test(json.jsonOf(node))
}

function decimalBytes(object: AvroObject, size: number | undefined): Contents['bytesOf'] {
  const { precision = Infinity } = object
  const scale = scaleOf(object)
  if (!Number.isInteger(scale) || Math.abs(scale) > MAX_SCALE)
    throw new InvalidInputError(`a decimal has the scale ${scale}`)
  return (node, to) => {
    const { json } = to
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
    if (decimal.scale !== scale || !isPrinted(json, node)) to.conversions++
    return twosComplement(unscaled, size)
  }
}

/** The unscaled value as Avro's `bytes`, and then the scale as its `int`. */
function bigDecimalBytes(node: number, to: AvroWriter): Uint8Array {
  const { json, out } = to
  const { unscaled, scale } = decimalOf(json, node)
  if (!isPrinted(json, node)) to.conversions++
  const start = out.length
  to.withLength(twosComplement(unscaled))
  to.long(scale)
  const bytes = Buffer.from(out.since(start))
  out.length = start
  return bytes
}

export function uuidOf(json: JsonNodes, node: number): string {
  const text = stringOf(json, node)
  if (!UUID.test(text)) throw json.mismatch(node, 'is not a UUID')
  return text
}

function uuidBytes(node: number, to: AvroWriter): Uint8Array {
  const text = uuidOf(to.json, node)
  const bytes = Buffer.from(text.replaceAll('-', ''), 'hex')
  if (uuidText(bytes) !== text) to.conversions++
  return bytes
}

function durationBytes(node: number, to: AvroWriter): Uint8Array {
  const bytes = Buffer.alloc(4 * DURATION_PARTS.length)
  const members = to.json.membersOf(node)
  for (const [name, member] of members) {
    if (!DURATION_PARTS.includes(name)) throw unknownField(name, DURATION_PARTS)
    try {
      const count = Number(integerOf(to.json, member, 32, false))
      bytes.writeUInt32LE(count, 4 * DURATION_PARTS.indexOf(name))
    } catch (error) {
      throw inside(name, error)
    }
  }
  to.conversions += DURATION_PARTS.length - members.size
  return bytes
}
