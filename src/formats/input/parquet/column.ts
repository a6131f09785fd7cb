import type { PageHeader, SchemaTree } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { getMaxDefinitionLevel } from 'hyparquet/src/schema.js'
import { crc32 } from '../../../base/bytes/checksum.ts'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { inMebibytes, MAX_PAGE_BYTES } from '../limits.ts'
import { CODECS } from '../../parquet/codecs.ts'
import type { ValueAt } from './encodings.ts'
import type { Chunk, ReadBytes } from '../../parquet/footer.ts'
import { NO_LEVELS, type Page, readDictionary, readPage, type StoredPage } from './page.ts'
import { readerOf, skipStruct } from '../../parquet/thrift.ts'
import { type ColumnDecoder, conversionOf, type ValueOptions } from './values.ts'

/**
 * The number of bytes that are first read for a page's header. More are read if its statistics make
 * it longer.
 */
const HEADER_BYTES = 1024
const MAX_HEADER_BYTES = 64 * 1024 * 1024

const NO_PAGE: Page = {
  entryCount: 0,
  repetitionLevels: NO_LEVELS,
  definitionLevels: NO_LEVELS,
  nextValue: () => undefined,
}

/**
 * Reads the values of one physical column of a Parquet row group, one by one. It keeps only one
 * page in memory, whereas hyparquet's own readers decode a whole row group, which can be the whole
 * file. For a damaged file it throws plain errors, which the reader of the file wraps.
 */
export class ColumnCursor {
  readonly #read: ReadBytes
  readonly #decoder: ColumnDecoder
  readonly #convert: ((stored: unknown) => unknown) | undefined
  readonly #maxDefinitionLevel: number
  #position: number
  /** The number of entries, including nulls, in the pages that have not been read. */
  #unread: number
  #dictionary: ValueAt | undefined
  #page = NO_PAGE
  /** The number of entries in the current page whose levels have not been read. */
  #left = 0
  /** The number of next entries that all have `#definitionLevel` and `#repetitionLevel`. */
  #runLength = 0
  #definitionLevel = 0
  #repetitionLevel = 0

  /** @param schemaPath The nodes from the root of the schema to the column. */
  constructor(read: ReadBytes, chunk: Chunk, schemaPath: SchemaTree[], options: ValueOptions) {
    const { element } = schemaPath.at(-1) ?? {}
    if (element?.type === undefined) throw new Error('a column has no type')
    const { codec } = chunk
    if (codec === undefined || (codec !== 'UNCOMPRESSED' && !(codec in CODECS))) {
      throw new InvalidArgumentError(
        `it is compressed with ${codec ?? 'an unknown codec'}, which is not supported`,
        {
          hint: `write it again with ${Object.keys(CODECS).join(', ')} or no compression`,
        },
      )
    }
    this.#read = read
    this.#decoder = {
      type: element.type,
      codec,
      pathInSchema: [...chunk.path],
      element,
      schemaPath,
      parsers: DEFAULT_PARSERS,
      compressors: CODECS,
      utf8: false,
    }
    this.#convert = conversionOf(this.#decoder, options)
    this.#maxDefinitionLevel = getMaxDefinitionLevel(schemaPath)
    this.#position = chunk.position
    this.#unread = chunk.entryCount
  }

  /**
   * The next entry's definition level: how many of the optional and repeated fields on its path are
   * present.
   */
  get definitionLevel(): number {
    if (this.#runLength === 0) this.#readLevels()
    return this.#definitionLevel
  }

  /**
   * The next entry's repetition level: which repeated field on its path it continues. It is 0 if
   * the entry begins a row, and at the end.
   */
  get repetitionLevel(): number {
    if (this.#runLength === 0) {
      if (this.#left === 0 && this.#unread <= 0) return 0
      this.#readLevels()
    }
    return this.#repetitionLevel
  }

  /** Consumes the next entry, and returns its value or null. */
  take(): unknown {
    const isNull = this.definitionLevel < this.#maxDefinitionLevel
    this.#runLength--
    if (isNull) return null
    const stored = this.#page.nextValue()
    if (stored === undefined) throw new Error('a page has fewer values than it says')
    return this.#convert === undefined ? stored : this.#convert(stored)
  }

  #readLevels(): void {
    if (this.#left === 0) this.#nextPage()
    const { definitionLevels, repetitionLevels } = this.#page
    this.#definitionLevel = definitionLevels.next()
    this.#repetitionLevel = repetitionLevels.next()
    this.#runLength =
      repetitionLevels === NO_LEVELS ? 1 + definitionLevels.skipRepeats(this.#left - 1) : 1
    this.#left -= this.#runLength
  }

  #nextPage(): void {
    for (this.#page = NO_PAGE; this.#page === NO_PAGE;) {
      if (this.#unread <= 0)
        throw new Error('a column has fewer values than its row group has rows')
      const stored = this.#readPage()
      if (stored.header.type === 'DICTIONARY_PAGE')
        this.#dictionary = readDictionary(stored, this.#decoder)
      else this.#page = readPage(stored, this.#decoder, this.#dictionary) ?? NO_PAGE
    }
    this.#left = this.#page.entryCount
    this.#unread -= this.#left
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
    if (header.crc !== undefined && header.crc >>> 0 !== crc32(bytes)) {
      const column = this.#decoder.pathInSchema.join('.')
      throw new Error(
        `the page at byte ${this.#position} of the column ${column} is damaged: its checksum (CRC) differs`,
      )
    }
    this.#position += stored
    return { header, bytes }
  }

  #readHeader(): PageHeader {
    for (let length = HEADER_BYTES; ; length *= 16) {
      const bytes = this.#read(this.#position, length)
      const canGrow = bytes.length === length && length < MAX_HEADER_BYTES
      const reader = readerOf(bytes)
      try {
        // A copy of the reader walks the header first. A RangeError means that the header continues
        // after the bytes that were read.
        skipStruct({ ...reader })
        const header = parquetHeader(reader)
        this.#position += reader.offset
        return header
      } catch (error) {
        if (!canGrow || !(error instanceof RangeError)) throw error
      }
    }
  }
}
