import { type CompressionCodec, type FileMetaData, parquetMetadata } from 'hyparquet'
import { CompressionCodecs } from 'hyparquet/src/constants.js'
import { markGeoColumns } from 'hyparquet/src/geoparquet.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import { asBuffer } from '../../base/bytes/views.ts'
import { type ThriftReader, readerOf, skipList, skipStruct } from './thrift.ts'

/**
 * The decoded footer of a Parquet file, whose last bytes are:
 *
 *   FileMetaData   Thrift; field 4 lists the row groups
 *   length         uint32, the size of FileMetaData
 *   magic          PAR1
 *
 * The row groups are decoded one at a time, because those of a wide table take hundreds of
 * megabytes as objects.
 *
 * Parquet: parquet-format, parquet.thrift
 */
export interface Footer {
  /**
   * The file's metadata, with an empty list of row groups. Each function in `groups` decodes one of
   * them.
   */
  readonly metadata: FileMetaData
  readonly groups: readonly (() => RowGroup)[]
}

export interface RowGroup {
  readonly rowCount: number
  /**
   * The column chunks in the order of the schema. An entry is undefined if the chunk is encrypted
   * or is in another file.
   */
  readonly chunks: readonly (Chunk | undefined)[]
}

/** The pages of one physical column in one row group. */
export interface Chunk {
  readonly path: readonly string[]
  readonly codec: CompressionCodec | undefined
  readonly position: number
  /** The number of values, including nulls. */
  readonly entryCount: number
}

/** Reads `length` bytes of the file, or fewer at its end. */
export type ReadBytes = (position: number, length: number) => Uint8Array

const TRAILER_BYTES = 8
const ROW_GROUPS_FIELD = 4
const utf8 = new TextDecoder()
const EMPTY_LIST = Uint8Array.of(0x0c)

/**
 * Reads the footer of a file of `size` bytes. Throws a plain Error or a RangeError if it is
 * damaged.
 */
export function readFooter(read: ReadBytes, size: number): Footer {
  const length = asBuffer(read(size - TRAILER_BYTES, 4)).readUInt32LE() + TRAILER_BYTES
  if (length > size) throw new Error('its footer is longer than the file')
  const bytes = read(size - length, length)
  const reader = readerOf(bytes)
  const groups: (() => RowGroup)[] = []
  let parts = [bytes]
  skipStruct(reader, (field) => {
    if (field !== ROW_GROUPS_FIELD) return false
    const before = bytes.subarray(0, reader.offset)
    skipList(reader, (offset) => groups.push(() => readRowGroup({ ...reader, offset })))
    parts = [before, EMPTY_LIST, bytes.subarray(reader.offset)]
    return true
  })
  const rest = Buffer.concat(parts)
  rest.writeUInt32LE(rest.length - TRAILER_BYTES, rest.length - TRAILER_BYTES)
  const metadata = parquetMetadata(rest, { geoparquet: false })
  // hyparquet's search for geometry columns never ends if a count of children is negative.
  if (metadata.schema.some(({ num_children: count = 0 }) => !Number.isInteger(count) || count < 0))
    throw new Error('its schema is damaged')
  markGeoColumns(metadata.schema, metadata.key_value_metadata)
  return { metadata, groups }
}

type Struct = Readonly<Partial<Record<`field_${1 | 3 | 4 | 5 | 9 | 11}`, unknown>>>

function readRowGroup(reader: ThriftReader): RowGroup {
  const { field_1: columns, field_3: rows } = deserializeTCompactProtocol(reader) as Struct
  if (!(Number(rows) >= 0)) throw new Error('a row group does not count its rows')
  return { rowCount: Number(rows), chunks: (columns as Struct[]).map(chunkOf) }
}

function chunkOf({ field_1: otherFile, field_3: metadata }: Struct): Chunk | undefined {
  if (otherFile !== undefined || metadata === undefined) return undefined
  const { field_3: path, field_4: codec, field_5: entries } = metadata as Struct
  const { field_9: dataPosition, field_11: dictionaryPosition } = metadata as Struct
  return {
    path: (path as Uint8Array[]).map((name) => utf8.decode(name)),
    codec: CompressionCodecs[Number(codec)],
    // Some writers store the position 0 for a dictionary that does not exist.
    position: Number(dictionaryPosition) || Number(dataPosition),
    entryCount: Number(entries),
  }
}
