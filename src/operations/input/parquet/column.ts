import type { ColumnMetaData, DecodedArray, PageHeader, SchemaTree } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { decompressPage, readDataPage, readDataPageV2 } from 'hyparquet/src/datapage.js'
import { readPlain } from 'hyparquet/src/plain.js'
import { getMaxDefinitionLevel } from 'hyparquet/src/schema.js'
import { inMebibytes, MAX_PAGE_BYTES } from '../limits.ts'
import { CODECS } from './codecs.ts'
import { type ColumnDecoder, conversionOf, type Conversion } from './values.ts'

/** Reads bytes of the file; fewer where it ends. */
export type ReadBytes = (position: number, length: number) => Uint8Array

/** A page's header is tried with so many bytes first. Its statistics can make it longer. */
const HEADER_BYTES = 1024
const MAX_HEADER_BYTES = 64 * 1024 * 1024

/**
 * The values of one physical column in one row group, one by one. It holds a page at a time: the library's own readers decode a whole
 * row group, which can be a whole file. Throws what the library throws for a damaged file.
 */
export class ColumnCursor {
  readonly #read: ReadBytes
  readonly #decoder: ColumnDecoder
  readonly #conversion: Conversion
  readonly #maxDefinitionLevel: number
  #position: number
  /** Entries, null ones included, in the pages that have not been read. */
  #unread: number
  #dictionary: DecodedArray | undefined
  // The current page. It has an entry in the levels for every value and every null; empty levels are all at their default.
  #definitionLevels: readonly number[] = []
  #repetitionLevels: readonly number[] = []
  #values: DecodedArray = []
  #isIndexed = false
  #entryCount = 0
  #entry = 0
  #value = 0

  /** @param schemaPath from the root of the schema to the column */
  constructor(read: ReadBytes, chunk: ColumnMetaData, schemaPath: SchemaTree[]) {
    const { element } = schemaPath.at(-1) ?? {}
    if (element === undefined) throw new Error('a column is not in the schema')
    const { type, codec, path_in_schema: pathInSchema } = chunk
    this.#read = read
    this.#decoder = {
      type,
      codec,
      pathInSchema,
      element,
      schemaPath,
      parsers: DEFAULT_PARSERS,
      compressors: CODECS,
      utf8: false,
    }
    this.#conversion = conversionOf(this.#decoder)
    this.#maxDefinitionLevel = getMaxDefinitionLevel(schemaPath)
    // Some writers give 0 for a dictionary that is not there.
    this.#position = Number(chunk.dictionary_page_offset) || Number(chunk.data_page_offset)
    this.#unread = Number(chunk.num_values)
  }

  /** How many of the optional and repeated fields on the way to the next value are there. */
  get definitionLevel(): number {
    if (this.#entry === this.#entryCount) this.#nextPage()
    if (this.#definitionLevels.length === 0) return this.#maxDefinitionLevel
    return this.#definitionLevels[this.#entry] ?? 0
  }

  /** Which of the repeated fields on that way the next value continues; 0 if it begins a row, and at the end. */
  get repetitionLevel(): number {
    if (this.#entry === this.#entryCount) {
      if (this.#unread <= 0) return 0
      this.#nextPage()
    }
    return this.#repetitionLevels[this.#entry] ?? 0
  }

  /** The next value, or null. */
  take(): unknown {
    const isNull = this.definitionLevel < this.#maxDefinitionLevel
    this.#entry++
    if (isNull) return null
    const stored: unknown = this.#values[this.#value++]
    const value: unknown = this.#isIndexed ? this.#dictionary?.[stored as number] : stored
    if (value === undefined) throw new Error('a page has fewer values than it says')
    return this.#conversion.ofValue === undefined ? value : this.#conversion.ofValue(value)
  }

  #nextPage(): void {
    const decoder = this.#decoder
    this.#values = this.#definitionLevels = this.#repetitionLevels = []
    for (this.#entry = this.#entryCount = this.#value = 0; this.#entryCount <= 0;) {
      if (this.#unread <= 0)
        throw new Error('a column has fewer values than its row group has rows')
      const { header, bytes } = this.#readPage()
      const plain = (): Uint8Array =>
        decompressPage(bytes, header.uncompressed_page_size, decoder.codec, CODECS)
      const {
        dictionary_page_header: dictionary,
        data_page_header: first,
        data_page_header_v2: second,
      } = header
      if (dictionary !== undefined) {
        const values = readPlain(
          readerOf(plain()),
          decoder.type,
          dictionary.num_values,
          decoder.element.type_length,
        )
        this.#dictionary = this.#conversion.ofPage(values)
      }
      const data = first ?? second
      if (data === undefined) continue
      // DuckDB writes the deltas of a UINTEGER with 33 bits, of which the library keeps all only as INT64.
      const isWide =
        data.encoding === 'DELTA_BINARY_PACKED' && decoder.element.converted_type === 'UINT_32'
      const typed = isWide ? { ...decoder, type: 'INT64' as const } : decoder
      const page =
        first === undefined
          ? readDataPageV2(bytes, header, typed)
          : readDataPage(plain(), first, typed)
      if (isWide)
        page.dataPage = Int32Array.from(page.dataPage as BigInt64Array, (value) =>
          Number(BigInt.asIntN(32, value)),
        )
      this.#definitionLevels = page.definitionLevels ?? []
      this.#repetitionLevels = page.repetitionLevels
      this.#isIndexed = data.encoding.endsWith('_DICTIONARY')
      this.#values = this.#isIndexed ? page.dataPage : this.#conversion.ofPage(page.dataPage)
      this.#entryCount = data.num_values
      this.#unread -= Math.max(data.num_values, 0)
    }
  }

  #readPage(): { readonly header: PageHeader; readonly bytes: Uint8Array } {
    const header = this.#readHeader()
    const { compressed_page_size: stored, uncompressed_page_size: plain } = header
    if (!(stored >= 0 && plain >= 0)) throw new Error('the header of a page is damaged')
    if (Math.max(stored, plain) > MAX_PAGE_BYTES) {
      throw new Error(`a page has more than ${inMebibytes(MAX_PAGE_BYTES)}, which is the limit`)
    }
    const bytes = this.#read(this.#position, stored)
    if (bytes.length < stored) throw new Error('the file ends inside a page')
    this.#position += stored
    return { header, bytes }
  }

  #readHeader(): PageHeader {
    for (let length = HEADER_BYTES; ; length *= 16) {
      const bytes = this.#read(this.#position, length)
      const canGrow = bytes.length === length && length < MAX_HEADER_BYTES
      const reader = readerOf(bytes)
      try {
        const header = parquetHeader(reader)
        if (canGrow && reader.offset >= length) continue
        this.#position += reader.offset
        return header
      } catch (error) {
        if (!canGrow) throw error
      }
    }
  }
}

function readerOf(bytes: Uint8Array): { view: DataView; offset: number } {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 }
}
