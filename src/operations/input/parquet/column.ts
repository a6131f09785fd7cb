import type { ColumnMetaData, DecodedArray, PageHeader, SchemaTree } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { getMaxDefinitionLevel } from 'hyparquet/src/schema.js'
import { inMebibytes, MAX_PAGE_BYTES } from '../limits.ts'
import { CODECS } from './codecs.ts'
import { type Page, readDictionary, readerOf, readPage, type StoredPage } from './page.ts'
import { type ColumnDecoder, conversionOf } from './values.ts'

/** Reads bytes of the file; fewer where it ends. */
export type ReadBytes = (position: number, length: number) => Uint8Array

/** A page's header is tried with so many bytes first. Its statistics can make it longer. */
const HEADER_BYTES = 1024
const MAX_HEADER_BYTES = 64 * 1024 * 1024

const NO_LEVELS = new Uint8Array(0)
const NO_PAGE: Page = {
  entryCount: 0,
  repetitionLevels: NO_LEVELS,
  definitionLevels: NO_LEVELS,
  nextValue: () => undefined,
}

/**
 * The values of one physical column in one row group, one by one. It holds a page at a time: the library's own readers decode a whole
 * row group, which can be a whole file. Throws what the library throws for a damaged file.
 */
export class ColumnCursor {
  readonly #read: ReadBytes
  readonly #decoder: ColumnDecoder
  readonly #convert: ((stored: unknown) => unknown) | undefined
  readonly #maxDefinitionLevel: number
  #position: number
  /** Entries, null ones included, in the pages that have not been read. */
  #unread: number
  #dictionary: DecodedArray | undefined
  #page = NO_PAGE
  #entry = 0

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
    this.#convert = conversionOf(this.#decoder)
    this.#maxDefinitionLevel = getMaxDefinitionLevel(schemaPath)
    // Some writers give 0 for a dictionary that is not there.
    this.#position = Number(chunk.dictionary_page_offset) || Number(chunk.data_page_offset)
    this.#unread = Number(chunk.num_values)
  }

  /** How many of the optional and repeated fields on the way to the next value are there. */
  get definitionLevel(): number {
    if (this.#entry === this.#page.entryCount) this.#nextPage()
    return this.#maxDefinitionLevel === 0 ? 0 : (this.#page.definitionLevels[this.#entry] ?? 0)
  }

  /** Which of the repeated fields on that way the next value continues; 0 if it begins a row, and at the end. */
  get repetitionLevel(): number {
    if (this.#entry === this.#page.entryCount) {
      if (this.#unread <= 0) return 0
      this.#nextPage()
    }
    return this.#page.repetitionLevels[this.#entry] ?? 0
  }

  /** The next value, or null. */
  take(): unknown {
    const isNull = this.definitionLevel < this.#maxDefinitionLevel
    this.#entry++
    if (isNull) return null
    const stored = this.#page.nextValue()
    if (stored === undefined) throw new Error('a page has fewer values than it says')
    return this.#convert === undefined ? stored : this.#convert(stored)
  }

  #nextPage(): void {
    this.#entry = 0
    for (this.#page = NO_PAGE; this.#page === NO_PAGE;) {
      if (this.#unread <= 0)
        throw new Error('a column has fewer values than its row group has rows')
      const stored = this.#readPage()
      if (stored.header.type === 'DICTIONARY_PAGE')
        this.#dictionary = readDictionary(stored, this.#decoder)
      else this.#page = readPage(stored, this.#decoder, this.#dictionary) ?? NO_PAGE
    }
    this.#unread -= this.#page.entryCount
  }

  #readPage(): StoredPage {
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
