import { readVarInt, readZigZag } from 'hyparquet/src/thrift.js'

/**
 * Skips over the Thrift structures of a Parquet footer or page header, to find where they end
 * without decoding them. hyparquet decodes all or nothing, and allocates whatever length a damaged
 * list claims. The functions that skip throw RangeError if the bytes end too early.
 *
 * Thrift: doc/specs/thrift-compact-protocol.md
 */

export interface ThriftReader {
  readonly view: DataView
  offset: number
}

const [TRUE, FALSE, BYTE, INT16, INT32, INT64, DOUBLE, BINARY, LIST] = [1, 2, 3, 4, 5, 6, 7, 8, 9]
const STRUCT = 12

export function readerOf(bytes: Uint8Array): ThriftReader {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 }
}

/**
 * Skips a struct.
 *
 * @param takeList called with the field number of each list. It returns true if it has skipped the
 * list itself.
 */
export function skipStruct(reader: ThriftReader, takeList?: (field: number) => boolean): void {
  for (let field = 0; ;) {
    const byte = reader.view.getUint8(reader.offset++)
    const type = byte & 0x0f
    if (type === 0) return
    field = byte >> 4 === 0 ? readZigZag(reader) : field + (byte >> 4)
    if (type !== LIST || takeList?.(field) !== true) skipValue(reader, type)
  }
}

/**
 * Skips a list.
 *
 * @param onItem called with the position at which each item begins
 */
export function skipList(reader: ThriftReader, onItem?: (position: number) => void): void {
  const byte = reader.view.getUint8(reader.offset++)
  const count = byte >> 4 === 15 ? readVarInt(reader) >>> 0 : byte >> 4
  for (let item = 0; item < count; item++) {
    onItem?.(reader.offset)
    // In a list, a boolean takes a byte.
    skipValue(reader, Math.max(byte & 0x0f, BYTE))
  }
}

function skipValue(reader: ThriftReader, type: number): void {
  if (type === INT16 || type === INT32 || type === INT64) readVarInt(reader)
  else if (type === STRUCT) skipStruct(reader)
  else if (type === LIST) skipList(reader)
  else if (type === BINARY) skipBytes(reader, readVarInt(reader) >>> 0)
  else if (type === BYTE || type === DOUBLE) skipBytes(reader, type === BYTE ? 1 : 8)
  else if (type !== TRUE && type !== FALSE) throw new Error('its metadata is damaged')
}

function skipBytes(reader: ThriftReader, count: number): void {
  reader.offset += count
  if (reader.offset > reader.view.byteLength) throw new RangeError('a field ends after its struct')
}
