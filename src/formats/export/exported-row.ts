import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Encoding, Encodings } from '../../sources/read/record-json.ts'
import { decodeBytes } from '../encoding.ts'
import type { Delimiter } from './csv-cells.ts'
import type { Part } from './decoded-types.ts'

/** A record as a file has it. What serves to compare it is undefined for a very large one. */
export interface ExportedRow {
  readonly offset: bigint
  /** Undefined if a broker removed the record before a Parquet file could note it. */
  readonly timestamp?: bigint | undefined
  /**
   * A hash of its timestamp type, key, value and headers. It depends on the decoders, but not on how the file spells bytes. Parquet
   * files store it, so it must not change.
   */
  readonly content?: string
  /** Its leader epoch, producer and sequence. */
  readonly origin?: string
  readonly isTransactional?: boolean
  /** A part that the export would not have written in that way. */
  readonly misfit?: Part | undefined
  /** The producers whose transactions span this record, and were known to be committed when a Parquet file got it. */
  readonly committedProducerIds?: readonly bigint[] | undefined
}

/** What an export writes. */
export interface RowLayout {
  /** Undefined for ndjson. */
  readonly delimiter: Delimiter | undefined
  readonly isLabelled: boolean
  readonly encodings: Encodings
  readonly isDecoded: Readonly<Record<Part, boolean>>
}

export const MAX_COMPARED_BYTES = 4 * 1024 * 1024

const CONTENT_DIGITS = 16
const OFFSET_AND_TIMESTAMP = /^(?:\{"offset":)?(\d+)[,\t](?:"timestamp":)?(-?\d+)/
const ORIGIN_FIELDS = ['partitionLeaderEpoch', 'producerId', 'producerEpoch', 'sequence']

/** A key or value. */
interface Cell {
  readonly bytes: Uint8Array | null
  /** It has the encoding of the layout. */
  readonly fits: boolean
}

interface Fields extends Readonly<Record<Part, Cell>> {
  /** The timestamp type and the headers. */
  readonly others: readonly unknown[]
  readonly origin: readonly unknown[]
  readonly isTransactional: boolean
}

/** Reads a row that has no label; undefined if it is none. */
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

/** The label of a row takes its opening brace along. */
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
  // Not every file says that an apostrophe protects a formula, so none at the start counts.
  const bytes = findDecoded(text.replace(/^'+/, ''), encoding)
  if (bytes === undefined) return { bytes: null, fits: false }
  // What is not text is base64, or hex if its base64 begins with a plus.
  const beginsWithPlus = Buffer.from(bytes.subarray(0, 1)).toString('base64').startsWith('+')
  const isBinary = !isUtf8(bytes) && (encoding === 'base64' || beginsWithPlus)
  return { bytes, fits: encoding === wanted || (wanted === 'utf8' && isBinary) }
}

/** The cells of one row with its line end. An empty one without quotes is null. */
function csvCells(row: string, delimiter: Delimiter): (string | null)[] {
  const cell = new RegExp(`(?:"([^"]*(?:""[^"]*)*)"|([^${delimiter}\n]*))[${delimiter}\n]`, 'gy')
  return Array.from(
    row.matchAll(cell),
    ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? (plain || null),
  )
}

/** Undefined for a text that does not have the encoding. */
function findDecoded(text: string, encoding: Encoding): Uint8Array | undefined {
  try {
    return decodeBytes(Buffer.from(text), encoding, 'it')
  } catch (error) {
    if (error instanceof InvalidArgumentError) return undefined
    throw error
  }
}
