import type { PageHeader } from 'hyparquet'
import { decompressPage } from 'hyparquet/src/datapage.js'
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from 'hyparquet/src/schema.js'
import { asBuffer } from '../../../base/bytes/views.ts'
import { CODECS } from '../../parquet/codecs.ts'
import { dictionaryOf, type NextValue, type ValueAt, valuesOf } from './encodings.ts'
import { RleDecoder } from './rle-decoder.ts'
import type { ColumnDecoder } from './values.ts'

/** A Parquet page as it is stored in the file, still compressed. */
export interface StoredPage {
  readonly header: PageHeader
  readonly bytes: Uint8Array
}

/**
 * An opened data page. It has an entry for every value and every null, and a repetition and a
 * definition level for each entry.
 */
export interface Page {
  readonly entryCount: number
  readonly repetitionLevels: RleDecoder
  readonly definitionLevels: RleDecoder
  /** Returns the next value that is not null, in its physical type. */
  readonly nextValue: NextValue
}

/** The levels of a column whose maximum level is 0, and which therefore stores none. */
export const NO_LEVELS = new RleDecoder(new Uint8Array(0), 0)

export function readDictionary({ header, bytes }: StoredPage, decoder: ColumnDecoder): ValueAt {
  const plain = decompressPage(bytes, header.uncompressed_page_size, decoder.codec, CODECS)
  return dictionaryOf(plain, header.dictionary_page_header?.num_values ?? 0, decoder.element)
}

/**
 * Opens a data page. Returns undefined for an empty page or another kind of page. The two versions
 * have these layouts:
 *
 *   version 1   compressed: repetition levels, definition levels (each after its length), values
 *   version 2   repetition levels, definition levels (their lengths are in the header), compressed: values
 */
export function readPage(
  { header, bytes }: StoredPage,
  { codec, element, schemaPath }: ColumnDecoder,
  dictionary: ValueAt | undefined,
): Page | undefined {
  const { data_page_header: v1Header, data_page_header_v2: v2Header } = header
  const { num_values: entryCount = 0, encoding } = v1Header ?? v2Header ?? {}
  if (entryCount === 0) return undefined
  if (encoding === undefined || !Number.isInteger(entryCount) || entryCount < 0)
    throw new Error('the header of a page is damaged, or names an unknown encoding')
  const size = header.uncompressed_page_size
  const page = v1Header === undefined ? bytes : decompressPage(bytes, size, codec, CODECS)
  let end = 0
  // Reads the next section of levels. In version 1 it begins with its length, unless the maximum
  // level is 0 and the section is absent.
  const levels = (max: number, length = max === 0 ? 0 : undefined): RleDecoder => {
    const start = length === undefined ? end + 4 : end
    end = start + (length ?? asBuffer(page).readUInt32LE(end))
    return max === 0 ? NO_LEVELS : new RleDecoder(page.subarray(start, end), 32 - Math.clz32(max))
  }
  const repetitionLevels = levels(
    getMaxRepetitionLevel(schemaPath),
    v2Header?.repetition_levels_byte_length,
  )
  const definitionLevels = levels(
    getMaxDefinitionLevel(schemaPath),
    v2Header?.definition_levels_byte_length,
  )
  const rest = page.subarray(end)
  const isCompressed = v2Header !== undefined && v2Header.is_compressed !== false
  const opened = { entryCount, repetitionLevels, definitionLevels }
  // A page of nulls may have no bytes for its values, not even the header of a codec or an
  // encoding.
  if (size === end) return { ...opened, nextValue: () => undefined }
  const values = isCompressed ? decompressPage(rest, size - end, codec, CODECS) : rest
  return { ...opened, nextValue: valuesOf(values, { encoding, entryCount }, element, dictionary) }
}
