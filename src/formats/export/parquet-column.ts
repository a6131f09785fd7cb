import type { ColumnChunk, Encoding, PageHeader, ParquetType, SchemaElement } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'
import { asDataView } from '../../base/bytes/views.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { codecPool } from '../../records/codec-pool.ts'
import type { ByteView } from '../../read/selection/record-view.ts'
import { Dictionary } from './parquet-dictionary.ts'
import { RleEncoder } from './parquet-rle.ts'
import { Statistics } from './parquet-statistics.ts'
import { writeSnappyBlock } from '../../records/snappy-framing.ts'

/** The size of a page's uncompressed values at which the page is full. */
const PAGE_BYTES = 256 * 1024
/** The length up to which a loop copies bytes faster than a call into the runtime does. */
const SHORT_BYTES = 64
/**
 * A buffer is released if two consecutive row groups have used less than this share of it.
 * Otherwise many columns that are large in turn would each keep a large buffer. One small group is
 * not enough, because it may only be the remainder of a worker's range of records.
 */
const MIN_USED_SHARE = 1 / 4
const NOTHING = Buffer.alloc(0)
const NO_VIEW = asDataView(NOTHING)
const VALUE_BYTES: Partial<Record<ParquetType, number>> = {
  INT32: 4,
  INT64: 8,
  FLOAT: 4,
  DOUBLE: 8,
}

/**
 * The size from which a source buffer has enough values to make a DataView worthwhile, through
 * which four bytes are copied at a time.
 */
const VIEWED_FROM_BYTES = 4096
const NOT_VIEWED: { readonly source: Buffer; readonly view: DataView } = {
  source: NOTHING,
  view: NO_VIEW,
}
/** The last large source buffer that {@link copyShort} has copied from, with its DataView. */
let viewed = NOT_VIEWED

const CODECS = { none: 'UNCOMPRESSED', snappy: 'SNAPPY', zstd: 'ZSTD' } as const

export interface LeafOptions {
  readonly codec: keyof typeof CODECS
  /**
   * Whether the column is a field of decoded keys or values. Such fields often repeat and are
   * searched, so they get a dictionary, and statistics for every type.
   */
  readonly isDecoded?: boolean
}

/**
 * Writes one leaf column of a Parquet file, by encoding values straight into its pages.
 * hyparquet-writer would need an object for each value, and would pass over them many times. The
 * `repetition` level of a value is 0 if it begins a row, and otherwise the depth of the list that
 * it continues.
 *
 * A page ends before the first row that is added after it has become full, whichever method adds
 * the rows. Every thread therefore makes the same pages of the same rows.
 *
 * Format: https://parquet.apache.org/docs/file-format/data-pages/
 */
export class LeafColumn {
  readonly #path: string[]
  readonly #type: ParquetType
  readonly #valueBytes: number | undefined
  readonly #options: LeafOptions
  /**
   * The definition level of a value that is present, which is the number of optional or repeated
   * elements on its path.
   */
  readonly #maxDefinition: number
  readonly #definitions: RleEncoder
  readonly #repetitions: RleEncoder
  readonly #booleans = new RleEncoder(1)
  /**
   * The values of the current page in the PLAIN encoding, which is little-endian and has no gaps.
   */
  #values = NOTHING
  #view = NO_VIEW
  #length = 0
  /** The position in `#values` at which the last value begins. */
  #lastAt = 0
  /**
   * The current run: the last `#runCount` entries have these levels, and are not yet counted in the
   * page.
   */
  #definition = 0
  #repetition = 0
  #runCount = 0
  #pages = new ByteWriter(0)
  #page = { values: 0, rows: 0, nulls: 0 }
  #chunk = { values: 0, bytes: 0, plainBytes: 0 }
  /** The number of bytes of each buffer that the previous row group needed. */
  #used = { values: 0, pages: 0 }
  #statistics = new Statistics()
  #dictionary: Dictionary | undefined

  /** @param path the schema elements from the top-level column down to the leaf */
  constructor(path: readonly SchemaElement[], options: LeafOptions) {
    this.#path = path.map(({ name }) => name)
    this.#type = path.at(-1)?.type ?? 'BYTE_ARRAY'
    this.#valueBytes = path.at(-1)?.type_length ?? VALUE_BYTES[this.#type]
    this.#options = options
    this.#maxDefinition = path.filter((each) => each.repetition_type !== 'REQUIRED').length
    this.#definitions = new RleEncoder(this.#maxDefinition)
    this.#repetitions = new RleEncoder(
      path.filter((each) => each.repetition_type === 'REPEATED').length,
    )
  }

  /**
   * Adds nulls or empty lists.
   *
   * @param definition the number of optional or repeated elements on the path that are present
   */
  addNull(definition = 0, repetition = 0, count = 1): void {
    this.#addLevels(definition, repetition, count)
  }

  addBoolean(value: boolean, repetition = 0): void {
    this.#addLevels(this.#maxDefinition, repetition, 1)
    this.#booleans.add(value ? 1 : 0, 1)
    if (this.#options.isDecoded === true) this.#statistics.addNumber(value ? 1 : 0)
  }

  addInt32(value: number, repetition = 0): void {
    const at = this.#addValue(4, repetition)
    this.#view.setInt32(at, value, true)
    this.#statistics.addNumber(value)
  }

  /** Adds an int64. A `number` must be a safe integer, and a bigint may be unsigned. */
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

  /** Adds the unscaled value of a decimal. Unlike other numbers, Parquet stores it big-endian. */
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

  /**
   * Adds a byte array, or a null for a negative length. A true result means that the bytes are null
   * or ASCII. False means that this is not known.
   */
  addBytes({ source, start, length }: ByteView, repetition = 0): boolean {
    if (length < 0) {
      this.addNull(this.#maxDefinition - 1, repetition)
      return true
    }
    const at = this.#addByteArray(length, repetition)
    if (length <= SHORT_BYTES)
      return (copyShort(source, start, length, this.#view, at) & 0x80808080) === 0
    source.copy(this.#values, at, start, start + length)
    return false
  }

  /**
   * Adds whole rows that the WebAssembly loop has extracted from decoded JSON
   * (formats/export/column-loop.ts).
   *
   * @param levels an int32 for each value or null, with the definition level in its upper half and
   * the repetition level in the lower
   * @param plain the values in the PLAIN encoding, except that a boolean takes a byte and a decimal
   * is an int64
   */
  addRows(levels: DataView, plain: Buffer): void {
    const end = this.#findPageEnd(levels, plain)
    if (end === undefined) return this.#addToPage(levels, plain)
    const { buffer, byteOffset, byteLength } = levels
    this.#addToPage(new DataView(buffer, byteOffset, end.levels), plain.subarray(0, end.plain))
    this.endPage()
    const rest = new DataView(buffer, byteOffset + end.levels, byteLength - end.levels)
    this.addRows(rest, plain.subarray(end.plain))
  }

  /**
   * Returns the positions in `levels` and `plain` of the first row that must begin a new page, or
   * undefined if all rows fit.
   */
  #findPageEnd(levels: DataView, plain: Buffer): { levels: number; plain: number } | undefined {
    // A decimal takes 8 bytes in `plain` but `#valueBytes` in the page, so the page's room is
    // converted to bytes of `plain`.
    const size = this.#type === 'FIXED_LEN_BYTE_ARRAY' ? 8 : this.#valueBytes
    const room = ((PAGE_BYTES - this.#length) * (size ?? 1)) / (this.#valueBytes ?? 1)
    if (this.#type === 'BOOLEAN' || plain.length < room) return undefined
    const values = asDataView(plain)
    for (let at = 0, used = 0, end = levels.byteLength; at < end; at += 4) {
      const both = levels.getInt32(at, true)
      if (used >= room && (both & 0xffff) === 0) return { levels: at, plain: used }
      if (both >> 16 === this.#maxDefinition) used += size ?? 4 + values.getInt32(used, true)
    }
    return undefined
  }

  #addToPage(levels: DataView, plain: Buffer): void {
    for (let at = 0, end = levels.byteLength; at < end;) {
      const start = at
      const both = levels.getInt32(at, true)
      do at += 4
      while (at < end && levels.getInt32(at, true) === both)
      this.#addLevels(both >> 16, both & 0xffff, (at - start) >> 2)
    }
    this.#statistics.addNumbers(this.#type, plain)
    if (this.#type === 'BOOLEAN') for (const value of plain) this.#booleans.add(value, 1)
    else if (this.#type === 'FIXED_LEN_BYTE_ARRAY') this.#addDecimals(plain)
    else {
      const at = this.#reserve(plain.length)
      this.#values.set(plain, at)
    }
  }

  #addDecimals(int64s: Buffer): void {
    const size = this.#valueBytes ?? 0
    const view = asDataView(int64s)
    let to = this.#reserve((int64s.length / 8) * size)
    for (let at = 0; at < int64s.length; at += 8) {
      this.#statistics.addBigint(view.getBigInt64(at, true))
      // The little-endian int64 is written big-endian, and its sign fills any further bytes.
      for (let i = size - 1; i >= 0; i--)
        this.#values[to++] = i < 8 ? view.getInt8(at + i) : view.getInt8(at + 7) >> 7
    }
  }

  /** Adds the last value or null `count` more times. That entry must be a whole row. */
  repeat(count: number): void {
    const isNull = this.#definition < this.#maxDefinition
    if (isNull || this.#type === 'BOOLEAN') {
      this.#runCount += count
      if (!isNull) this.#booleans.repeat(count)
      return
    }
    const size = this.#length - this.#lastAt
    for (let left = count; left > 0;) {
      if (this.#length >= PAGE_BYTES) this.endPage()
      const fitting = Math.min(left, Math.ceil((PAGE_BYTES - this.#length) / size))
      const start = this.#reserve(fitting * size)
      this.#values.copyWithin(start, this.#lastAt, this.#lastAt + size)
      // Each copy doubles the number of values that are filled in.
      for (let at = start + size; at < this.#length; at += at - start)
        this.#values.copyWithin(at, start, Math.min(at, start + this.#length - at))
      this.#lastAt = this.#length - size
      this.#runCount += fitting
      left -= fitting
    }
  }

  /**
   * Writes the column chunk of a row group, returns its metadata, and begins the next chunk.
   * {@link endPage} must be called first.
   */
  write(file: ByteWriter): ColumnChunk {
    const start = BigInt(file.offset)
    const hasDictionary = this.#writeDictionary(file)
    codecPool.finish()
    const dataStart = BigInt(file.offset)
    file.appendBytes(this.#pages.getBytes())
    const encodings: Encoding[] = ['PLAIN', 'RLE']
    if (hasDictionary) encodings.push('RLE_DICTIONARY')
    const meta_data = {
      type: this.#type,
      encodings,
      path_in_schema: this.#path,
      codec: CODECS[this.#options.codec],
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
    viewed = NOT_VIEWED
    const before = this.#used
    const used = (this.#used = { values: this.#chunk.plainBytes, pages: this.#pages.index })
    if (Math.max(before.values, used.values) < MIN_USED_SHARE * this.#values.length) {
      this.#values = NOTHING
      this.#view = NO_VIEW
    }
    if (Math.max(before.pages, used.pages) < MIN_USED_SHARE * this.#pages.buffer.byteLength)
      this.#pages = new ByteWriter(0)
    this.#pages.index = 0
    this.#chunk = { values: 0, bytes: 0, plainBytes: 0 }
    this.#statistics = new Statistics()
    this.#dictionary = undefined
  }

  #addLevels(definition: number, repetition: number, count: number): void {
    const isSame = definition === this.#definition && repetition === this.#repetition
    if (!isSame || this.#length >= PAGE_BYTES) this.#beginRun(definition, repetition)
    this.#runCount += count
  }

  #beginRun(definition: number, repetition: number): void {
    // A page may end only at the start of a row.
    if (repetition === 0 && this.#length >= PAGE_BYTES) this.endPage()
    else this.#endRun()
    this.#definition = definition
    this.#repetition = repetition
  }

  #endRun(): void {
    const count = this.#runCount
    if (count === 0) return
    this.#runCount = 0
    this.#page.values += count
    if (this.#repetition === 0) this.#page.rows += count
    if (this.#definition < this.#maxDefinition) this.#page.nulls += count
    this.#definitions.add(this.#definition, count)
    this.#repetitions.add(this.#repetition, count)
  }

  /** Adds the levels of a value, and returns the position in `#values` for its `size` bytes. */
  #addValue(size: number, repetition: number): number {
    this.#addLevels(this.#maxDefinition, repetition, 1)
    return (this.#lastAt = this.#reserve(size))
  }

  #reserve(size: number): number {
    const at = this.#length
    if ((this.#length += size) > this.#values.length) this.#grow()
    return at
  }

  #grow(): void {
    this.#values = grownBuffer(this.#values, this.#values.length, this.#length)
    this.#view = asDataView(this.#values)
  }

  #addByteArray(length: number, repetition: number): number {
    const at = this.#addValue(4 + length, repetition)
    this.#view.setInt32(at, length, true)
    return at + 4
  }

  endPage(): void {
    this.#endRun()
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

  /** Writes the dictionary page, and returns whether the chunk has one. */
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
    const write = (packed: Buffer): void => {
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
    const { codec } = this.#options
    if (codec === 'snappy') write(writeSnappyBlock(values))
    else codecPool.compress({ codec }, values, write)
  }
}

/**
 * Copies a few bytes, and returns the OR of all of them, spread over the four bytes of the result.
 * Its high bits show whether they are all ASCII.
 */
function copyShort(
  source: Buffer,
  start: number,
  length: number,
  to: DataView,
  at: number,
): number {
  let bits = 0
  let i = 0
  if (source.length >= VIEWED_FROM_BYTES) {
    if (source !== viewed.source) viewed = { source, view: asDataView(source) }
    for (const { view } = viewed; i + 4 <= length; i += 4) {
      const word = view.getInt32(start + i, true)
      to.setInt32(at + i, word, true)
      bits |= word
    }
  }
  for (; i < length; i++) {
    const byte = source[start + i] ?? 0
    to.setUint8(at + i, byte)
    bits |= byte
  }
  return bits
}

function withLength(bytes: Uint8Array): Buffer {
  const whole = Buffer.concat([zeroedBuffer(4), bytes])
  whole.writeUInt32LE(bytes.length)
  return whole
}
