import type { ColumnChunk, Encoding, PageHeader, ParquetType, SchemaElement } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { grownBuffer } from '../../bytes/grown-buffer.ts'
import { compress } from '../../records/compression.ts'
import { writeSnappyBlock } from '../../records/snappy-framing.ts'
import type { ByteRange } from '../read/record-view.ts'
import { Dictionary } from './parquet-dictionary.ts'
import { Runs } from './parquet-runs.ts'
import { Statistics } from './parquet-statistics.ts'

const PAGE_BYTES = 256 * 1024
/** Up to this many bytes a loop copies faster than a call into the runtime does. */
const SHORT_BYTES = 64
/** A buffer is given back if a row group has used less than this part of it, because each of many columns may be large in turn. */
const LEAST_USE = 1 / 4
const NOTHING = Buffer.alloc(0)
const NO_VIEW = new DataView(NOTHING.buffer)
const VALUE_BYTES: Partial<Record<ParquetType, number>> = {
  INT32: 4,
  INT64: 8,
  FLOAT: 4,
  DOUBLE: 8,
}

const CODECS = {
  none: { name: 'UNCOMPRESSED', pack: (page: Buffer): Buffer => page },
  snappy: { name: 'SNAPPY', pack: writeSnappyBlock },
  zstd: { name: 'ZSTD', pack: (page: Buffer): Buffer => compress('zstd', page) },
} as const

export interface LeafOptions {
  readonly codec: keyof typeof CODECS
  /** The fields of decoded values repeat and are searched, so they get a dictionary, and statistics of every type. */
  readonly isDecoded?: boolean
}

/**
 * A leaf of the schema, whose values go straight into its pages. The library would need an object for each value, and pass over them
 * many times. The `repetition` of a value is 0 where it begins a row, and otherwise the depth of the list that it continues.
 *
 * Format: https://parquet.apache.org/docs/file-format/data-pages/
 */
export class LeafColumn {
  readonly #path: string[]
  readonly #type: ParquetType
  readonly #valueBytes: number | undefined
  readonly #options: LeafOptions
  /** The definition level of a value that is present: the number of elements on its path that may be absent. */
  readonly #present: number
  readonly #definitions: Runs
  readonly #repetitions: Runs
  readonly #booleans = new Runs(1)
  /** The values of the page in the PLAIN encoding, which is one after the other, little-endian. */
  #values = NOTHING
  #view = NO_VIEW
  #length = 0
  #pages = new ByteWriter(0)
  #page = { values: 0, rows: 0, nulls: 0 }
  #chunk = { values: 0, bytes: 0, plainBytes: 0 }
  #statistics = new Statistics()
  #dictionary: Dictionary | undefined

  /** @param path the elements from the column down to the leaf */
  constructor(path: readonly SchemaElement[], options: LeafOptions) {
    this.#path = path.map(({ name }) => name)
    this.#type = path.at(-1)?.type ?? 'BYTE_ARRAY'
    this.#valueBytes = path.at(-1)?.type_length ?? VALUE_BYTES[this.#type]
    this.#options = options
    this.#present = path.filter((each) => each.repetition_type !== 'REQUIRED').length
    this.#definitions = new Runs(this.#present)
    this.#repetitions = new Runs(path.filter((each) => each.repetition_type === 'REPEATED').length)
  }

  /** Adds nulls, or empty lists. @param definition how many of the elements that may be absent are there */
  addNull(definition = 0, repetition = 0, count = 1): void {
    this.#addLevels(definition, repetition, count)
    this.#page.nulls += count
  }

  addBoolean(value: boolean, repetition = 0): void {
    this.#addLevels(this.#present, repetition, 1)
    this.#booleans.add(value ? 1 : 0, 1)
    if (this.#options.isDecoded === true) this.#statistics.addNumber(value ? 1 : 0)
  }

  addInt32(value: number, repetition = 0): void {
    const at = this.#addValue(4, repetition)
    this.#view.setInt32(at, value, true)
    this.#statistics.addNumber(value)
  }

  /** A number must be a safe integer, and a bigint may be unsigned. */
  addInt64(value: number | bigint, repetition = 0): void {
    const at = this.#addValue(8, repetition)
    if (typeof value === 'bigint') {
      this.#view.setBigInt64(at, value, true)
      this.#statistics.addBigint(value)
    } else {
      this.#view.setInt32(at, value, true)
      this.#view.setInt32(at + 4, Math.floor(value / 2 ** 32), true)
      this.#statistics.addNumber(value)
    }
  }

  addFloat(value: number, repetition: number): void {
    const at = this.#addValue(4, repetition)
    this.#view.setFloat32(at, value, true)
    this.#statistics.addNumber(value)
  }

  addDouble(value: number, repetition: number): void {
    const at = this.#addValue(8, repetition)
    this.#view.setFloat64(at, value, true)
    this.#statistics.addNumber(value)
  }

  /** A decimal is the one big-endian number. */
  addDecimal(unscaled: bigint, repetition: number): void {
    const size = this.#valueBytes ?? 0
    const at = this.#addValue(size, repetition)
    const digits = BigInt.asUintN(8 * size, unscaled).toString(16)
    this.#values.write(digits.padStart(2 * size, '0'), at, 'hex')
    this.#statistics.addBigint(unscaled)
  }

  addText(text: string, repetition: number): void {
    const at = this.#addByteArray(Buffer.byteLength(text), repetition)
    this.#values.write(text, at)
  }

  addBytes({ source, start, length }: ByteRange, repetition = 0): void {
    if (length < 0) return this.addNull(this.#present - 1, repetition)
    const at = this.#addByteArray(length, repetition)
    const values = this.#values
    if (length > SHORT_BYTES) source.copy(values, at, start, start + length)
    else for (let i = 0; i < length; i++) values[at + i] = source[start + i] ?? 0
  }

  /** Writes the chunk of a row group, and begins again. */
  write(file: ByteWriter): ColumnChunk {
    this.#endPage()
    const start = BigInt(file.offset)
    const hasDictionary = this.#writeDictionary(file)
    const dataStart = BigInt(file.offset)
    file.appendBytes(this.#pages.getBytes())
    const encodings: Encoding[] = ['PLAIN', 'RLE']
    if (hasDictionary) encodings.push('RLE_DICTIONARY')
    const meta_data = {
      type: this.#type,
      encodings,
      path_in_schema: this.#path,
      codec: CODECS[this.#options.codec].name,
      num_values: BigInt(this.#chunk.values),
      total_compressed_size: BigInt(file.offset) - start,
      total_uncompressed_size: BigInt(this.#chunk.bytes),
      data_page_offset: dataStart,
      statistics: this.#statistics.of(this.#type),
      ...(hasDictionary && { dictionary_page_offset: start }),
    }
    this.#beginChunk()
    return { file_offset: start, meta_data }
  }

  #beginChunk(): void {
    if (this.#chunk.plainBytes < LEAST_USE * this.#values.length) {
      this.#values = NOTHING
      this.#view = NO_VIEW
    }
    if (this.#pages.index < LEAST_USE * this.#pages.buffer.byteLength)
      this.#pages = new ByteWriter(0)
    this.#pages.index = 0
    this.#chunk = { values: 0, bytes: 0, plainBytes: 0 }
    this.#statistics = new Statistics()
    this.#dictionary = undefined
  }

  #addLevels(definition: number, repetition: number, count: number): void {
    if (repetition === 0) {
      // A page begins with a row.
      if (this.#length >= PAGE_BYTES) this.#endPage()
      this.#page.rows += count
    }
    this.#page.values += count
    this.#definitions.add(definition, count)
    this.#repetitions.add(repetition, count)
  }

  /** Returns the position for the bytes of the value. */
  #addValue(size: number, repetition: number): number {
    this.#addLevels(this.#present, repetition, 1)
    const at = this.#length
    this.#length += size
    if (this.#length > this.#values.length) {
      const grown = (this.#values = grownBuffer(this.#values, at, this.#length))
      this.#view = new DataView(grown.buffer, grown.byteOffset, grown.length)
    }
    return at
  }

  #addByteArray(length: number, repetition: number): number {
    const at = this.#addValue(4 + length, repetition)
    this.#view.setInt32(at, length, true)
    return at + 4
  }

  #endPage(): void {
    const { values, rows, nulls } = this.#page
    const { encoding, bytes } = this.#encodedValues()
    const repetitions = this.#repetitions.take()
    const definitions = this.#definitions.take()
    this.#writePage(this.#pages, Buffer.concat([repetitions, definitions]), bytes, {
      type: 'DATA_PAGE_V2',
      data_page_header_v2: {
        num_values: values,
        num_nulls: nulls,
        num_rows: rows,
        encoding,
        definition_levels_byte_length: definitions.length,
        repetition_levels_byte_length: repetitions.length,
        is_compressed: true,
      },
    })
    this.#chunk.values += values
    this.#chunk.plainBytes += this.#length
    this.#statistics.nullCount += nulls
    this.#length = 0
    this.#page = { values: 0, rows: 0, nulls: 0 }
  }

  #encodedValues(): { readonly encoding: Encoding; readonly bytes: Buffer } {
    if (this.#type === 'BOOLEAN')
      return { encoding: 'RLE', bytes: withLength(this.#booleans.take()) }
    const plain = this.#values.subarray(0, this.#length)
    if (this.#options.isDecoded === true) {
      const indexes = (this.#dictionary ??= new Dictionary()).encode(plain, this.#valueBytes)
      if (indexes !== undefined) return { encoding: 'RLE_DICTIONARY', bytes: indexes }
      if (this.#type === 'BYTE_ARRAY') this.#statistics.addByteArrays(plain)
    }
    return { encoding: 'PLAIN', bytes: plain }
  }

  /** Returns whether there is one. */
  #writeDictionary(file: ByteWriter): boolean {
    if (this.#dictionary === undefined || this.#dictionary.count === 0) return false
    const { page, count } = this.#dictionary
    if (this.#type === 'BYTE_ARRAY') this.#statistics.addByteArrays(page)
    this.#writePage(file, NOTHING, page, {
      type: 'DICTIONARY_PAGE',
      dictionary_page_header: { num_values: count, encoding: 'PLAIN' },
    })
    return true
  }

  #writePage(
    to: ByteWriter,
    levels: Buffer,
    values: Buffer,
    header: Omit<PageHeader, `${string}_size`>,
  ): void {
    const packed = CODECS[this.#options.codec].pack(values)
    const before = to.offset
    writePageHeader(to, {
      uncompressed_page_size: levels.length + values.length,
      compressed_page_size: levels.length + packed.length,
      ...header,
    })
    this.#chunk.bytes += to.offset - before + levels.length + values.length
    to.appendBytes(levels)
    to.appendBytes(packed)
  }
}

function withLength(bytes: Uint8Array): Buffer {
  const whole = Buffer.concat([Buffer.alloc(4), bytes])
  whole.writeUInt32LE(bytes.length)
  return whole
}
