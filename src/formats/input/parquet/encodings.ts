import type { Encoding, SchemaElement } from 'hyparquet'
import { deltaBinaryUnpack } from 'hyparquet/src/delta.js'
import { readVarInt } from 'hyparquet/src/thrift.js'
import { asBuffer, Views } from '../../../base/bytes/views.ts'
import { RleDecoder } from './rle-decoder.ts'
import { type ThriftReader, readerOf } from '../../parquet/thrift.ts'

/**
 * Decodes the values of a Parquet page lazily, one for each call. hyparquet would make an object of
 * every string in a page, and a page of every column is in memory at once. After the last value,
 * the returned functions give undefined or throw RangeError.
 *
 * Parquet: parquet-format, Encodings.md
 */

export type NextValue = () => unknown
export type ValueAt = (index: number) => unknown

const LENGTH_BYTES = 4

export function valuesOf(
  bytes: Uint8Array,
  page: { readonly encoding: Encoding; readonly entryCount: number },
  element: SchemaElement,
  dictionary: ValueAt | undefined,
): NextValue {
  switch (page.encoding) {
    case 'PLAIN':
      return element.type === 'BYTE_ARRAY'
        ? byteArrays(bytes)
        : inSequence(fixedValues(bytes, element))
    case 'PLAIN_DICTIONARY':
    case 'RLE_DICTIONARY': {
      const indexes = new RleDecoder(bytes.subarray(1), bytes[0] ?? 0)
      return () => dictionary?.(indexes.next())
    }
    case 'RLE': {
      const bits = new RleDecoder(bytes.subarray(LENGTH_BYTES), 1)
      return () => bits.next() === 1
    }
    case 'BYTE_STREAM_SPLIT':
      return inSequence(fixedValues(joinedStreams(bytes, element), element))
    case 'DELTA_BINARY_PACKED': {
      // DuckDB writes the deltas of a UINTEGER with 33 bits, which hyparquet keeps only if it
      // decodes them as 64-bit integers.
      const isWide = element.converted_type === 'UINT_32'
      const List = element.type === 'INT32' && !isWide ? Int32Array : BigInt64Array
      const numbers = readDeltas<Int32Array | BigInt64Array>(readerOf(bytes), page.entryCount, List)
      const values = isWide
        ? Int32Array.from(numbers as BigInt64Array, (wide) => Number(BigInt.asIntN(32, wide)))
        : numbers
      return inSequence((index) => values[index])
    }
    case 'DELTA_LENGTH_BYTE_ARRAY':
      return deltaLengthByteArrays(bytes, page.entryCount)
    case 'DELTA_BYTE_ARRAY':
      return deltaByteArrays(bytes, page.entryCount)
    default:
      throw new Error(`a page has the encoding ${page.encoding}, which is not supported`)
  }
}

export function dictionaryOf(bytes: Uint8Array, count: number, element: SchemaElement): ValueAt {
  if (element.type !== 'BYTE_ARRAY') return fixedValues(bytes, element)
  const views = new Views(asBuffer(bytes))
  const starts = new Int32Array(Math.min(count, bytes.length) + 1)
  for (let index = 1, end = 0; index <= count; index++) {
    starts[index] = end += LENGTH_BYTES + views.bytes.readUInt32LE(end)
    if (end > bytes.length) throw new Error('a dictionary has fewer values than it says')
  }
  return (index) =>
    index < count
      ? views.of((starts[index] ?? 0) + LENGTH_BYTES, starts[index + 1] ?? 0)
      : undefined
}

function inSequence(valueAt: ValueAt): NextValue {
  let index = 0
  return () => valueAt(index++)
}

function fixedValues(bytes: Uint8Array, { type, type_length: width = 0 }: SchemaElement): ValueAt {
  const { view } = readerOf(bytes)
  const views = new Views(asBuffer(bytes))
  switch (type) {
    case 'BOOLEAN':
      return (index) => ((view.getUint8(index >> 3) >> (index & 7)) & 1) === 1
    case 'INT32':
      return (index) => view.getInt32(index * 4, true)
    case 'INT64':
      return (index) => view.getBigInt64(index * 8, true)
    case 'INT96':
      return (index) =>
        (BigInt(view.getInt32(index * 12 + 8, true)) << 64n) | view.getBigInt64(index * 12, true)
    case 'FLOAT':
      return (index) => view.getFloat32(index * 4, true)
    case 'DOUBLE':
      return (index) => view.getFloat64(index * 8, true)
    default:
      if (!(width > 0)) throw new Error('a column has no type or no length')
      return (index) => within(views, index * width, (index + 1) * width)
  }
}

function within(views: Views, start: number, end: number): Uint8Array | undefined {
  return end <= views.bytes.length ? views.of(start, end) : undefined
}

/** Decodes byte arrays in the PLAIN encoding, in which each value follows its length. */
function byteArrays(bytes: Uint8Array): NextValue {
  const views = new Views(asBuffer(bytes))
  const { view } = readerOf(bytes)
  let end = 0
  return () => {
    const start = end + LENGTH_BYTES
    end = start + view.getUint32(end, true)
    return within(views, start, end)
  }
}

/**
 * Undoes BYTE_STREAM_SPLIT, in which the page has the first byte of every value, then the second
 * byte of every value, and so on.
 */
function joinedStreams(
  bytes: Uint8Array,
  { type, type_length: length = 1 }: SchemaElement,
): Uint8Array {
  const width =
    type === 'FIXED_LEN_BYTE_ARRAY' ? length : type === 'INT32' || type === 'FLOAT' ? 4 : 8
  const count = width > 0 ? Math.floor(bytes.length / width) : 0
  const joined = new Uint8Array(new ArrayBuffer(bytes.length))
  for (let index = 0, at = 0; index < count; index++)
    for (let stream = 0; stream < width; stream++) joined[at++] = bytes[stream * count + index] ?? 0
  return joined
}

function readDeltas<T extends Int32Array | BigInt64Array>(
  reader: ThriftReader,
  maxCount: number,
  List: new (count: number) => T,
): T {
  const header = { ...reader }
  const [blockSize, miniblocks, count] = [
    readVarInt(header),
    readVarInt(header),
    readVarInt(header),
  ]
  if (blockSize <= 0 || miniblocks <= 0 || count > maxCount) throw new Error('a page is damaged')
  const numbers = new List(count)
  deltaBinaryUnpack(reader, count, numbers)
  return numbers
}

/** Decodes DELTA_LENGTH_BYTE_ARRAY, in which the page has all lengths, and then all values. */
function deltaLengthByteArrays(bytes: Uint8Array, maxCount: number): () => Uint8Array | undefined {
  const views = new Views(asBuffer(bytes))
  const reader = readerOf(bytes)
  const lengths = readDeltas(reader, maxCount, Int32Array)
  let index = 0
  return () => within(views, reader.offset, (reader.offset += lengths[index++] ?? Infinity))
}

/**
 * Decodes DELTA_BYTE_ARRAY, in which the page says how many bytes each value shares with the one
 * before it, and then has the rest of each.
 */
function deltaByteArrays(bytes: Uint8Array, maxCount: number): NextValue {
  const reader = readerOf(bytes)
  const shared = readDeltas(reader, maxCount, Int32Array)
  const nextRest = deltaLengthByteArrays(bytes.subarray(reader.offset), maxCount)
  let last: Uint8Array = new Uint8Array(0)
  return inSequence((index) => {
    const [length = Infinity, rest] = [shared[index], nextRest()]
    if (rest === undefined || length > last.length) return undefined
    return (last = length === 0 ? rest : Buffer.concat([last.subarray(0, length), rest]))
  })
}
