/**
 * Decodes the binary encoding of Parquet's VARIANT. All numbers are little-endian.
 *
 *   metadata  header      uint8   version (4 bits), sorted (1), unused (1), bytes of a number - 1 (2)
 *             count       number
 *             offsets     count + 1 numbers
 *             names       UTF-8
 *
 *   value     header      uint8   basic type (2 bits), and 6 bits that depend on it
 *     0 primitive         the bits are its type, and its bytes follow
 *     1 short string      the bits are its length, and its bytes follow
 *     2 object            the bits: bytes of an offset - 1 (2), of a name's id - 1 (2), large (1);
 *                         count (uint32 if large, else uint8), count ids, count + 1 offsets, values
 *     3 array             the bits: bytes of an offset - 1 (2), large (1);
 *                         count, count + 1 offsets, values
 *
 * hyparquet's decoder is not used, because it rounds decimals, and loses a field named `__proto__`
 * and a leading U+FEFF.
 *
 * Parquet: parquet-format, VariantEncoding.md
 */
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { dateText } from '../../../base/text/iso-time.ts'
import { FineTime, timeOfDayText } from './times.ts'
import {
  ParquetDecimal,
  hasTimesOfDayAsText,
  inVariant,
  type ValueOptions,
  variantText,
} from './values.ts'

const VERSION = 1
const [PRIMITIVE, SHORT_STRING, OBJECT] = [0, 1, 2]

/**
 * An object of a VARIANT. It does not inherit from `Object`, so that any name, even `__proto__`, is
 * an ordinary field.
 */
export class VariantObject {
  [name: string]: unknown
}
Object.setPrototypeOf(VariantObject.prototype, null)

/**
 * Decodes the values that share one `metadata`. Throws RangeError for damaged bytes, and Error for
 * an unsupported version or type.
 */
export class VariantDecoder {
  readonly metadata: Buffer
  readonly #options: ValueOptions
  readonly #numberBytes: number
  readonly #nameCount: number
  readonly #names = new Map<number, string>()
  /**
   * The number of values that may still be decoded. Each valid value takes at least one byte, but
   * damaged offsets that point to the same bytes could describe far more.
   */
  #valuesLeft = 0

  constructor(metadata: Buffer, options: ValueOptions) {
    const header = metadata.readUInt8(0)
    if ((header & 0x0f) !== VERSION)
      throw new Error(`a VARIANT has the version ${header & 0x0f}, which is not supported`)
    this.metadata = metadata
    this.#options = options
    this.#numberBytes = (header >> 6) + 1
    this.#nameCount = metadata.readUIntLE(1, this.#numberBytes)
  }

  decode(bytes: Buffer): unknown {
    this.#valuesLeft = bytes.length
    return this.#valueAt(bytes, 0)
  }

  #valueAt(bytes: Buffer, position: number): unknown {
    const header = bytes.readUInt8(position)
    if (--this.#valuesLeft < 0) throw new RangeError('the values of a VARIANT overlap')
    const basicType = header & 3
    const bits = header >> 2
    if (basicType === PRIMITIVE) return primitiveAt(bytes, position + 1, bits, this.#options)
    if (basicType === SHORT_STRING) return variantText(rangeOf(bytes, position + 1, bits))
    const isObject = basicType === OBJECT
    const offsetBytes = (bits & 3) + 1
    const idBytes = isObject ? ((bits >> 2) & 3) + 1 : 0
    const countBytes = (bits & (isObject ? 0x10 : 0x04)) === 0 ? 1 : 4
    const count = bytes.readUIntLE(position + 1, countBytes)
    const ids = position + 1 + countBytes
    const offsets = ids + count * idBytes
    const values = offsets + (count + 1) * offsetBytes
    const result: VariantObject | unknown[] = isObject ? new VariantObject() : []
    for (let index = 0; index < count; index++) {
      const offset = bytes.readUIntLE(offsets + index * offsetBytes, offsetBytes)
      const value = this.#valueAt(bytes, values + offset)
      if (Array.isArray(result)) result.push(value)
      else result[this.#nameOf(bytes.readUIntLE(ids + index * idBytes, idBytes))] = value
    }
    return result
  }

  #nameOf(id: number): string {
    const known = this.#names.get(id)
    if (known !== undefined) return known
    if (id >= this.#nameCount) throw new RangeError('the metadata of a VARIANT lacks a name')
    const size = this.#numberBytes
    const start = this.metadata.readUIntLE(1 + (id + 1) * size, size)
    const end = this.metadata.readUIntLE(1 + (id + 2) * size, size)
    const names = 1 + (this.#nameCount + 2) * size
    const name = rangeOf(this.metadata, names + start, end - start).toString()
    this.#names.set(id, name)
    return name
  }
}

/**
 * Decodes a primitive whose bytes begin at `at`. The type numbers are those of VariantEncoding.md.
 */
function primitiveAt(bytes: Buffer, at: number, type: number, options: ValueOptions): unknown {
  switch (type) {
    case 0:
      return null
    case 1:
    case 2:
      return type === 1
    case 3:
      return bytes.readInt8(at)
    case 4:
      return bytes.readInt16LE(at)
    case 5:
      return bytes.readInt32LE(at)
    case 6:
      return bytes.readBigInt64LE(at)
    case 7:
      return bytes.readDoubleLE(at)
    case 8:
      return inVariant(new ParquetDecimal(bytes.readInt32LE(at + 1), bytes.readUInt8(at)))
    case 9:
      return inVariant(new ParquetDecimal(bytes.readBigInt64LE(at + 1), bytes.readUInt8(at)))
    case 10: {
      const unscaled = (bytes.readBigInt64LE(at + 9) << 64n) | bytes.readBigUInt64LE(at + 1)
      return inVariant(new ParquetDecimal(unscaled, bytes.readUInt8(at)))
    }
    case 11:
      return dateText(bytes.readInt32LE(at))
    case 12:
    case 13:
      return new FineTime(bytes.readBigInt64LE(at), 6, type === 12)
    case 14:
      return bytes.readFloatLE(at)
    case 15:
      return rangeOf(bytes, at + 4, bytes.readUInt32LE(at))
    case 16:
      return variantText(rangeOf(bytes, at + 4, bytes.readUInt32LE(at)))
    case 17: {
      const microseconds = bytes.readBigInt64LE(at)
      return hasTimesOfDayAsText(options) ? timeOfDayText(Number(microseconds), 6) : microseconds
    }
    case 18:
    case 19:
      return new FineTime(bytes.readBigInt64LE(at), 9, type === 18)
    case 20:
      return DEFAULT_PARSERS.uuidFromBytes(rangeOf(bytes, at, 16))
    default:
      throw new Error(`a VARIANT has a value of the type ${type}, which is not supported`)
  }
}

function rangeOf(bytes: Buffer, start: number, length: number): Buffer {
  if (length < 0 || start + length > bytes.length)
    throw new RangeError('a VARIANT ends inside a value')
  return bytes.subarray(start, start + length)
}
