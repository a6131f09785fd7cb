import type { ColumnChunk, CompressionCodec, SchemaElement } from 'hyparquet'
import { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { asBuffer } from '../../bytes/views.ts'
import { int64ToNumber } from '../../bytes/int64.ts'
import { compress } from '../../records/compression.ts'
import { writeSnappyBlock } from '../../records/snappy-framing.ts'
import { TextBuffer } from '../../text/text-buffer.ts'
import type { ByteRange } from '../read/record-view.ts'

/**
 * A Parquet file, written a row group at a time. hyparquet-writer writes the footer, the headers of pages, the levels and all columns
 * of decoded values. It needs an object for each value and passes over them many times, so the columns that every export has are
 * filled here: their pages have the PLAIN encoding, which is the values one after the other.
 *
 * Format: https://parquet.apache.org/docs/file-format/data-pages/
 */

const PAGE_BYTES = 256 * 1024
/** The library shortens the smallest and the largest text of a column to less than this. */
const STATISTIC_BYTES = 64

const CODECS = {
  none: { name: 'UNCOMPRESSED', pack: (page: Buffer): Buffer => page },
  snappy: { name: 'SNAPPY', pack: writeSnappyBlock },
  zstd: { name: 'ZSTD', pack: (page: Buffer): Buffer => compress('zstd', page) },
} as const

export type ParquetCodec = keyof typeof CODECS

/** The values of one or more leaves of the schema, for the row group at hand. */
export interface ColumnValues {
  /** Writes them to the file and begins again. */
  write(file: ParquetWriter): ColumnChunk[]
}

export class ParquetFile {
  readonly #bytes = new ByteWriter()
  readonly #file: ParquetWriter

  constructor(schema: readonly SchemaElement[], codec: ParquetCodec) {
    const { name, pack } = CODECS[codec]
    this.#file = new ParquetWriter({
      writer: this.#bytes,
      schema: [...schema],
      createdBy: 'kafkats',
      codec: name,
      compressors: {
        [name]: (page: Uint8Array) => pack(asBuffer(page)),
      },
    })
  }

  /** @param columns in the order of the schema */
  writeGroup(columns: readonly ColumnValues[], rows: number): void {
    const file = this.#file
    const chunks = columns.flatMap((column) => column.write(file))
    const sizes = chunks.map(({ meta_data: chunk }) => chunk?.total_uncompressed_size ?? 0n)
    file.num_rows += BigInt(rows)
    file.row_groups.push({
      columns: chunks,
      num_rows: BigInt(rows),
      total_byte_size: sizes.reduce((sum, size) => sum + size, 0n),
    })
  }

  finish(): void {
    // The library writes to memory, without anything to wait for.
    void this.#file.finish()
  }

  /** What was written since the last call, valid until more is. Positions in the file continue. */
  take(): Uint8Array {
    const taken = this.#bytes.getBytes()
    this.#bytes.index = 0
    return taken
  }
}

/** A column of any type, whose values are objects as the library takes them. */
export class ObjectColumn implements ColumnValues {
  values: unknown[] = []
  readonly #name: string

  constructor(name: string) {
    this.#name = name
  }

  write(file: ParquetWriter): ColumnChunk[] {
    const data = this.values
    this.values = []
    // The library makes a row group of this column alone, of which only the chunks are kept.
    void file.write({ columnData: [{ name: this.#name, data }], rowGroupSize: data.length })
    const chunks = file.row_groups.pop()?.columns ?? []
    file.num_rows -= BigInt(data.length)
    // Statistics stay in memory until the footer is written, and must not keep large values there.
    for (const { meta_data: { statistics = {} } = {} } of chunks) {
      for (const end of ['min_value', 'max_value'] as const) {
        const value = statistics[end]
        if (value instanceof Uint8Array) statistics[end] = value.slice(0, STATISTIC_BYTES)
      }
    }
    return chunks
  }
}

/** A leaf of the schema whose values go straight into its pages. */
export class PlainColumn implements ColumnValues {
  readonly #path: readonly SchemaElement[]
  readonly #codec: ParquetCodec
  /** The definition level of a value that is present: the number of elements on its path that may be absent. */
  readonly #present: number
  readonly #isInList: boolean
  readonly #values = new TextBuffer()
  readonly #definitions = new TextBuffer()
  readonly #repetitions = new TextBuffer()
  readonly #pages = new ByteWriter()
  #page = { rows: 0, nulls: 0 }
  #chunk = { values: 0, nulls: 0, bytes: 0 }
  #least: number | bigint | undefined
  #most: number | bigint | undefined

  /** @param path the elements from the column down to the leaf; at most one of them is repeated */
  constructor(path: readonly SchemaElement[], codec: ParquetCodec) {
    this.#path = path
    this.#codec = codec
    this.#present = path.filter((each) => each.repetition_type !== 'REQUIRED').length
    this.#isInList = path.some((each) => each.repetition_type === 'REPEATED')
  }

  /** A null, or an empty list. */
  addNull(): void {
    this.#addLevels(0, false)
  }

  addBoolean(value: boolean): void {
    this.#addLevels(this.#present, false)
    this.#values.byte(value ? 1 : 0)
  }

  addInt32(value: number): void {
    this.#addNumber(value)
    this.#writeInt32(value)
  }

  addInt64(value: number | bigint): void {
    this.#addNumber(value)
    const number = typeof value === 'number' ? value : int64ToNumber(value)
    const isExact = Number.isSafeInteger(number)
    this.#writeInt32(isExact ? number | 0 : Number(BigInt.asIntN(32, BigInt(value))))
    this.#writeInt32(isExact ? Math.floor(number / 2 ** 32) : Number(BigInt(value) >> 32n))
  }

  /** @param isNextItem it continues the list of the row, instead of beginning a row */
  addBytes({ source, start, end, length }: ByteRange, isNextItem = false): void {
    this.#addLevels(length < 0 ? this.#present - 1 : this.#present, isNextItem)
    if (length < 0) return
    this.#writeInt32(length)
    this.#values.bytes(source, start, end)
  }

  write({ writer }: ParquetWriter): ColumnChunk[] {
    this.#endPage()
    const type = this.#path.at(-1)?.type ?? 'BYTE_ARRAY'
    const { values, nulls, bytes } = this.#chunk
    const [least, most] = [this.#least, this.#most]
    const position = BigInt(writer.offset)
    const pages = this.#pages.getBytes()
    writer.appendBytes(pages)
    this.#pages.index = 0
    this.#chunk = { values: 0, nulls: 0, bytes: 0 }
    this.#least = this.#most = undefined
    const meta_data = {
      type,
      encodings: ['PLAIN' as const, 'RLE' as const],
      path_in_schema: this.#path.map(({ name }) => name),
      codec: CODECS[this.#codec].name satisfies CompressionCodec,
      num_values: BigInt(values),
      total_compressed_size: BigInt(pages.length),
      total_uncompressed_size: BigInt(bytes),
      data_page_offset: position,
      statistics: {
        null_count: BigInt(nulls),
        ...(least !== undefined && most !== undefined && { min_value: least, max_value: most }),
      },
    }
    return [{ file_offset: position, meta_data }]
  }

  #addLevels(definition: number, isNextItem: boolean): void {
    // A page begins with a row.
    if (!isNextItem && this.#values.length >= PAGE_BYTES) this.#endPage()
    this.#definitions.byte(definition)
    if (this.#isInList) this.#repetitions.byte(isNextItem ? 1 : 0)
    if (!isNextItem) this.#page.rows++
    if (definition < this.#present) this.#page.nulls++
  }

  #addNumber(value: number | bigint): void {
    this.#addLevels(this.#present, false)
    if (this.#least === undefined || value < this.#least) this.#least = value
    if (this.#most === undefined || value > this.#most) this.#most = value
  }

  /** Little-endian, like all numbers of Parquet. */
  #writeInt32(value: number): void {
    for (let shift = 0; shift < 32; shift += 8) this.#values.byte(value >> shift)
  }

  #endPage(): void {
    const isBoolean = this.#path.at(-1)?.type === 'BOOLEAN'
    const values = isBoolean ? withLength(runsOf(this.#values, 1)) : this.#values.view()
    const repetitions = runsOf(this.#repetitions, this.#isInList ? 1 : 0)
    const definitions = runsOf(this.#definitions, this.#present)
    const levelBytes = repetitions.length + definitions.length
    const packed = CODECS[this.#codec].pack(values)
    const pages = this.#pages
    const before = pages.index
    writePageHeader(pages, {
      type: 'DATA_PAGE_V2',
      uncompressed_page_size: levelBytes + values.length,
      compressed_page_size: levelBytes + packed.length,
      data_page_header_v2: {
        num_values: this.#definitions.length,
        num_nulls: this.#page.nulls,
        num_rows: this.#page.rows,
        encoding: isBoolean ? 'RLE' : 'PLAIN',
        definition_levels_byte_length: definitions.length,
        repetition_levels_byte_length: repetitions.length,
        is_compressed: true,
      },
    })
    this.#chunk.bytes += pages.index - before + levelBytes + values.length
    this.#chunk.values += this.#definitions.length
    this.#chunk.nulls += this.#page.nulls
    for (const part of [repetitions, definitions, packed]) pages.appendBytes(part)
    for (const buffer of [this.#values, this.#definitions, this.#repetitions]) buffer.clear()
    this.#page = { rows: 0, nulls: 0 }
  }
}

/** Numbers from 0 to `most` in Parquet's run-length encoding. Numbers that can only be 0 are left out. */
function runsOf(numbers: TextBuffer, most: number): Uint8Array {
  const runs = new ByteWriter()
  if (most > 0) writeRleBitPackedHybrid(runs, numbers.view(), 32 - Math.clz32(most))
  return runs.getBytes()
}

function withLength(bytes: Uint8Array): Buffer {
  const whole = Buffer.concat([Buffer.alloc(4), bytes])
  whole.writeUInt32LE(bytes.length)
  return whole
}
