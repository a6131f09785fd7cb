import type { DecodedArray, PageHeader } from 'hyparquet'
import { decompressPage, readDataPage, readDataPageV2 } from 'hyparquet/src/datapage.js'
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js'
import { readPlain } from 'hyparquet/src/plain.js'
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from 'hyparquet/src/schema.js'
import { asBuffer, Views } from '../../../bytes/views.ts'
import { CODECS } from './codecs.ts'
import type { ColumnDecoder } from './values.ts'

/** A page as it is in the file. */
export interface StoredPage {
  readonly header: PageHeader
  readonly bytes: Uint8Array
}

/** A page of data. It has an entry for every value and every null. */
export interface Page {
  readonly entryCount: number
  /** A level for each entry, or none where all are 0. */
  readonly repetitionLevels: Uint8Array
  readonly definitionLevels: Uint8Array
  /** The next value that is not null, as it is stored. */
  readonly nextValue: () => unknown
}

interface Reader {
  readonly view: DataView
  offset: number
}

export function readerOf(bytes: Uint8Array): Reader {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 }
}

export function readDictionary(
  { header, bytes }: StoredPage,
  decoder: ColumnDecoder,
): DecodedArray {
  const plain = decompressPage(bytes, header.uncompressed_page_size, decoder.codec, CODECS)
  const count = header.dictionary_page_header?.num_values ?? 0
  return readPlain(readerOf(plain), decoder.type, count, decoder.element.type_length)
}

/**
 * Decodes a page of data; undefined for another kind of page. DuckDB writes pages of a million values. The library would make an
 * object of each string and 8 bytes of each level, so the two usual encodings are put together here from its parts.
 *
 *   version 1   compressed: repetition levels, definition levels (each after its length), values
 *   version 2   repetition levels, definition levels (their lengths are in the header), compressed: values
 */
export function readPage(
  stored: StoredPage,
  decoder: ColumnDecoder,
  dictionary: DecodedArray | undefined,
): Page | undefined {
  const { header, bytes } = stored
  const {
    data_page_header: first,
    data_page_header_v2: second,
    uncompressed_page_size: size,
  } = header
  const { num_values: entryCount = 0, encoding } = first ?? second ?? {}
  if (encoding === undefined || entryCount <= 0) return undefined
  const start = first === undefined ? bytes : decompressPage(bytes, size, decoder.codec, CODECS)
  const reader = readerOf(start)
  const levels = (max: number, length: number | undefined): Uint8Array => {
    const found = new Uint8Array(max === 0 ? 0 : entryCount)
    if (max > 0) readRleBitPackedHybrid(reader, 32 - Math.clz32(max), found, length)
    else reader.offset += length ?? 0
    return found
  }
  const maxLevel = getMaxDefinitionLevel(decoder.schemaPath)
  const repetitionLevels = levels(
    getMaxRepetitionLevel(decoder.schemaPath),
    second?.repetition_levels_byte_length,
  )
  const definitionLevels = levels(maxLevel, second?.definition_levels_byte_length)
  const page = { entryCount, repetitionLevels, definitionLevels }
  if (encoding !== 'PLAIN' && !encoding.endsWith('_DICTIONARY')) {
    return { ...page, nextValue: each(otherValues(header, start, decoder)) }
  }
  let count = entryCount
  for (let i = 0; i < definitionLevels.length; i++) if (definitionLevels[i] !== maxLevel) count--
  const rest = start.subarray(reader.offset)
  const isCompressed = second !== undefined && second.is_compressed !== false && count > 0
  const values = isCompressed
    ? decompressPage(rest, size - reader.offset, decoder.codec, CODECS)
    : rest
  if (encoding !== 'PLAIN') return { ...page, nextValue: indexed(values, count, dictionary) }
  if (decoder.type === 'BYTE_ARRAY') return { ...page, nextValue: byteArrays(values) }
  return {
    ...page,
    nextValue: each(readPlain(readerOf(values), decoder.type, count, decoder.element.type_length)),
  }
}

function each(values: DecodedArray): () => unknown {
  let index = 0
  return () => values[index++] as unknown
}

/** Each value after its length in four bytes. */
function byteArrays(bytes: Uint8Array): () => unknown {
  const views = new Views(asBuffer(bytes))
  const { view } = readerOf(bytes)
  let end = 0
  return () => {
    const start = end + 4
    end = start + view.getUint32(end, true)
    return end > bytes.length ? undefined : views.of(start, end)
  }
}

/** The width of an index in bits, then the indexes. */
function indexed(bytes: Uint8Array, count: number, dictionary: DecodedArray = []): () => unknown {
  const width = bytes[0] ?? 0
  const indexes = width <= 8 ? new Uint8Array(count) : new Int32Array(count)
  if (width > 0)
    readRleBitPackedHybrid(readerOf(bytes.subarray(1)), width, indexes, bytes.length - 1)
  let index = 0
  return () => dictionary[indexes[index++] ?? -1] as unknown
}

/** @param bytes decompressed if the page is of version 1 */
function otherValues(header: PageHeader, bytes: Uint8Array, decoder: ColumnDecoder): DecodedArray {
  const { data_page_header: first, data_page_header_v2: second } = header
  // DuckDB writes the deltas of a UINTEGER with 33 bits, of which the library keeps all only as INT64.
  const isWide =
    (first ?? second)?.encoding === 'DELTA_BINARY_PACKED' &&
    decoder.element.converted_type === 'UINT_32'
  const typed = isWide ? { ...decoder, type: 'INT64' as const } : decoder
  const { dataPage } =
    first === undefined ? readDataPageV2(bytes, header, typed) : readDataPage(bytes, first, typed)
  return isWide
    ? Int32Array.from(dataPage as BigInt64Array, (value) => Number(BigInt.asIntN(32, value)))
    : dataPage
}
