/**
 * Parses a row of an NDJSON, CSV or TSV export into a fingerprint, by which `--resume` checks that
 * the log still has the same record at that offset (operations/export/same-log.ts).
 */
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Encoding, Encodings } from '../../read/print/record-json.ts'
import { decodeBytes } from '../../formats/encoding.ts'
import type { Delimiter } from '../../formats/export/csv-cells.ts'
import type { Part } from '../../formats/decode/part.ts'

/**
 * The fingerprint of an exported record. A row of `MAX_COMPARED_BYTES` or more has only its offset
 * and timestamp.
 */
export interface ExportedRow {
  readonly offset: bigint
  /**
   * The record's timestamp. It is undefined if a broker removed the record before it could be read
   * again for a Parquet file's resume point.
   */
  readonly timestamp?: bigint | undefined
  /**
   * A hash of the timestamp type, key, value and headers. It depends on the decoders, but not on
   * the encoding of bytes in the file. Parquet files store it, so its definition must not change.
   */
  readonly content?: string
  /** The leader epoch, producer id, producer epoch and sequence, joined by commas. */
  readonly origin?: string
  readonly isTransactional?: boolean
  /**
   * The part, `'key'` or `'value'`, that the row has in another encoding than the present export
   * would use. It is undefined if both fit.
   */
  readonly misfit?: Part | undefined
  /**
   * The producers whose transactions span this record, and were known to be committed when it was
   * written to a Parquet file.
   */
  readonly committedProducerIds?: readonly bigint[] | undefined
}

/** The format of the rows that an export writes. */
export interface RowLayout {
  /** The delimiter of CSV or TSV, or undefined for NDJSON. */
  readonly delimiter: Delimiter | undefined
  readonly isLabelled: boolean
  readonly encodings: Encodings
  readonly isDecoded: Readonly<Record<Part, boolean>>
}

export const MAX_COMPARED_BYTES = 4 * 1024 * 1024

const CONTENT_DIGITS = 16
const OFFSET_AND_TIMESTAMP = /^(?:\{"offset":)?(\d+)[,\t](?:"timestamp":)?(-?\d+)/
const ORIGIN_FIELDS = ['partitionLeaderEpoch', 'producerId', 'producerEpoch', 'sequence']

/** The key or value of a row. */
interface Cell {
  readonly bytes: Uint8Array | null
  /** Whether the cell has the encoding that the layout asks for. */
  readonly fits: boolean
}

interface Fields extends Readonly<Record<Part, Cell>> {
  /** The timestamp type and the headers. */
  readonly others: readonly unknown[]
  readonly origin: readonly unknown[]
  readonly isTransactional: boolean
}

/**
 * Parses a row from its offset on, without the fields that name its partition. Returns undefined if
 * the bytes are not such a row.
 */
export function parseRow(bytes: Buffer, layout: RowLayout): ExportedRow | undefined {
  const [, offset, timestamp] = OFFSET_AND_TIMESTAMP.exec(bytes.toString('latin1', 0, 80)) ?? []
  if (offset === undefined || timestamp === undefined) return undefined
  const place = { offset: BigInt(offset), timestamp: BigInt(timestamp) }
  if (bytes.length >= MAX_COMPARED_BYTES) return place
  const { delimiter } = layout
  const text = bytes.toString()
  const fields = delimiter ? csvFields(csvCells(text, delimiter), layout) : jsonFields(text, layout)
  if (fields === undefined) return undefined
  const { key, value, others, origin, isTransactional } = fields
  const parts = [key, value].map(({ bytes }) => bytes && hash('sha256', bytes))
  return {
    ...place,
    content: hash('sha256', JSON.stringify([parts, others])).slice(0, CONTENT_DIGITS),
    origin: origin.join(),
    isTransactional,
    misfit: (['key', 'value'] as const).find((part) => !fields[part].fits),
  }
}

/**
 * Parses a row of NDJSON. A row from the file begins at the offset's digits, because everything
 * before them was removed with the partition's name.
 */
function jsonFields(text: string, { encodings, isDecoded }: RowLayout): Fields | undefined {
  let row: Record<string, unknown>
  try {
    row = JSON.parse(text.startsWith('{') ? text : `{"offset":${text}`) as typeof row
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
  const cellOf = (part: Part): Cell => {
    const [json, wanted] = [row[part], encodings[part]]
    if (isDecoded[part]) return { bytes: Buffer.from(JSON.stringify(json ?? null)), fits: true }
    // A row that names no encoding may have any.
    const isAsWanted = (row[`${part}Encoding`] ?? wanted) === wanted
    if (json === null) return { bytes: null, fits: isAsWanted }
    // Bytes that are not UTF-8 are written as `{"base64":"…"}` if the encoding is `utf8`.
    const { base64 } = Object(json) as { base64?: unknown }
    const bytes =
      typeof json === 'string'
        ? findDecoded(json, wanted)
        : typeof base64 === 'string' && wanted === 'utf8'
          ? findDecoded(base64, 'base64')
          : undefined
    return { bytes: bytes ?? null, fits: isAsWanted && bytes !== undefined }
  }
  return {
    key: cellOf('key'),
    value: cellOf('value'),
    others: [row['timestampType'], row['headers']],
    origin: ORIGIN_FIELDS.map((name) => row[name]),
    isTransactional: row['isTransactional'] === true,
  }
}

function csvFields(cells: readonly (string | null)[], { encodings }: RowLayout): Fields {
  const [, , timestampType, key = null, value = null, headers, ...rest] = cells
  const [keyEncoding, valueEncoding] = rest.slice(-2)
  return {
    key: csvCell(key, keyEncoding, encodings.key),
    value: csvCell(value, valueEncoding, encodings.value),
    others: [timestampType, headers],
    origin: rest.slice(0, ORIGIN_FIELDS.length),
    isTransactional: rest[ORIGIN_FIELDS.length] === 'true',
  }
}

function csvCell(text: string | null, named: string | null | undefined, wanted: Encoding): Cell {
  const encoding = named === 'base64' || named === 'hex' ? named : 'utf8'
  if (text === null) return { bytes: null, fits: encoding === wanted }
  // Not every file marks the cells in which an apostrophe protects a formula, so all leading
  // apostrophes are ignored.
  const bytes = findDecoded(text.replace(/^'+/, ''), encoding)
  if (bytes === undefined) return { bytes: null, fits: false }
  // Bytes that are not UTF-8 are written as base64, or as hex if their base64 begins with a plus.
  const beginsWithPlus = Buffer.from(bytes.subarray(0, 1)).toString('base64').startsWith('+')
  const isBinary = !isUtf8(bytes) && (encoding === 'base64' || beginsWithPlus)
  return { bytes, fits: encoding === wanted || (wanted === 'utf8' && isBinary) }
}

/** Splits a row, which includes its line end, into cells. An empty cell without quotes is null. */
function csvCells(row: string, delimiter: Delimiter): (string | null)[] {
  const cell = new RegExp(`(?:"([^"]*(?:""[^"]*)*)"|([^${delimiter}\n]*))[${delimiter}\n]`, 'gy')
  return Array.from(
    row.matchAll(cell),
    ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? (plain || null),
  )
}

/** Returns the bytes that a text stands for, or undefined if it is not valid in the encoding. */
function findDecoded(text: string, encoding: Encoding): Uint8Array | undefined {
  try {
    return decodeBytes(Buffer.from(text), encoding, 'it')
  } catch (error) {
    if (error instanceof InvalidArgumentError) return undefined
    throw error
  }
}
