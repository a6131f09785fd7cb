import type * as csv from 'csv-stringify/sync'
import { isUtf8 } from 'node:buffer'
import { encodedPieces, fixedPieces, LARGE_BYTES, pieceEscaper } from '../../text/text-pieces.ts'
import type { LogRecord } from '../../records/record.ts'
import { CHUNK_BYTES, columnsOf, producerFieldsOf, type ExportWriter } from './row.ts'
import {
  type PartitionColumns,
  encodeBytes,
  type Encoding,
  type Encodings,
  type RecordContext,
} from '../read/record-json.ts'

/** Between the fields of a row: a comma in csv, a tab in tsv. */
export type Delimiter = ',' | '\t'

/**
 * CSV as in RFC 4180, but with `\n` after each record: a null is an empty field, an empty text is `""`. `keyEncoding` and
 * `valueEncoding` are those of each record: bytes that are not UTF-8 are base64, whatever the other records have. Headers
 * are JSON, as in ndjson.
 */
const ENCODING_COLUMNS = ['keyEncoding', 'valueEncoding']

const NOTHING = Buffer.alloc(0)

/** Text; of a large key or value the field as it is written, in pieces. */
type Cell = string | null | { readonly pieces: Iterable<string | Uint8Array> }

function isSmall(row: readonly Cell[]): row is readonly (string | null)[] {
  return row.every((cell) => cell === null || typeof cell === 'string')
}

/** Loads the CSV library. @param hasLabel whether there are columns that name the partition */
export async function csvWriter(
  encodings: Encodings,
  hasLabel: boolean,
  delimiter: Delimiter,
): Promise<ExportWriter> {
  const { stringify } = await import('csv-stringify/sync')
  let rows: (string | null)[][] = []
  let bytes = 0
  const take = (): Buffer => {
    const text = stringifyRows(stringify, rows, delimiter)
    rows = []
    bytes = 0
    return Buffer.from(text)
  }
  const cellText = (cell: string | null): string =>
    stringifyRows(stringify, [[cell]], delimiter).slice(0, -1)
  /** A row with large cells, after those that wait. */
  function* takeWith(row: readonly Cell[]): Generator<string | Uint8Array, void, void> {
    if (rows.length > 0) yield take()
    for (const [index, cell] of row.entries()) {
      if (index > 0) yield delimiter
      if (cell === null || typeof cell === 'string') yield cellText(cell)
      else yield* cell.pieces
    }
    yield '\n'
  }
  return {
    begin: () => csvHeader(hasLabel, delimiter),
    add: (record, context, from) => {
      const row = rowOf(record, context, encodings, from)
      if (!isSmall(row)) return takeWith(row)
      rows.push([...row])
      bytes += 100 + (record.key?.length ?? 0) + (record.value?.length ?? 0)
      return bytes < CHUNK_BYTES ? undefined : [take()]
    },
    flush: () => (rows.length === 0 ? NOTHING : take()),
    end: () => NOTHING,
  }
}

/** The first line of a file. */
export function csvHeader(hasLabel: boolean, delimiter: Delimiter): Buffer {
  return Buffer.from(`${[...columnsOf(hasLabel), ...ENCODING_COLUMNS].join(delimiter)}\n`)
}

function stringifyRows(
  stringify: typeof csv.stringify,
  rows: readonly (string | null)[][],
  delimiter: Delimiter,
): string {
  return stringify([...rows], {
    delimiter,
    record_delimiter: '\n',
    // Quotes distinguish an empty text from null, and other programs take a carriage return for the end of a record.
    quoted_match: /^$|\r/,
  })
}

function rowOf(
  record: LogRecord,
  context: RecordContext,
  encodings: Encodings,
  from: PartitionColumns | undefined,
): readonly Cell[] {
  const { producerId, producerEpoch, sequence, isTransactional } = producerFieldsOf(record, context)
  const key = cellOf(record.key, encodings.key)
  const value = cellOf(record.value, encodings.value)
  const headers = record.headers.map((header) => [
    encodeBytes(header.key, 'utf8'),
    encodeBytes(header.value, 'utf8'),
  ])
  const row = [
    record.offset.toString(),
    record.timestamp.toString(),
    context.timestampType,
    key.text,
    value.text,
    JSON.stringify(headers),
    context.partitionLeaderEpoch.toString(),
    producerId?.toString() ?? null,
    producerEpoch?.toString() ?? null,
    sequence?.toString() ?? null,
    isTransactional?.toString() ?? null,
    context.isControl.toString(),
    context.controlType ?? null,
    key.encoding,
    value.encoding,
  ]
  if (from === undefined) return row
  const partition = from.partition?.toString() ?? null
  return from.topic === undefined ? [partition, ...row] : [from.topic, partition, ...row]
}

function cellOf(
  bytes: Buffer | null,
  wanted: Encoding,
): { readonly text: Cell; readonly encoding: Encoding } {
  if (bytes === null) return { text: null, encoding: wanted }
  const encoding = wanted === 'utf8' && !isUtf8(bytes) ? 'base64' : wanted
  const isLarge = bytes.length >= LARGE_BYTES
  return {
    text: isLarge ? { pieces: quoted(bytes, encoding) } : bytes.toString(encoding),
    encoding,
  }
}

/** A field in quotes. */
function* quoted(bytes: Buffer, encoding: Encoding): Generator<string | Uint8Array, void, void> {
  yield '"'
  if (encoding === 'utf8') yield* fixedPieces(bytes, pieceEscaper(QUOTES_DOUBLED))
  else yield* encodedPieces(bytes, encoding)
  yield '"'
}

const QUOTES_DOUBLED = Array.from({ length: 256 }, (_, byte) => (byte === 0x22 ? '""' : undefined))
