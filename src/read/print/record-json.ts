import {
  type DecodedInternalRecord,
  decodeInternalRecord,
} from '../../kafka/internal-topics/internal-records.ts'
import type { InternalDecoder } from '../../kafka/internal-topics/internal-topics.ts'
import { isUtf8 } from 'node:buffer'
import { ByteEscapes, type TextBuffer } from '../../base/text/text-buffer.ts'
import {
  encodedPieces,
  fixedPieces,
  LARGE_BYTES,
  pieceEscaper,
} from '../../base/text/text-pieces.ts'
import type { LogRecord } from '../../records/record.ts'
import { parsePartitionDir, partitionDirName } from '../../storage/index.ts'
import type { ByteView, RecordView } from '../selection/record-view.ts'

/**
 * Writes records as lines of JSON, for `read --json` and `export`. formats/input/json reads them
 * back without loss.
 *
 *    {"offset":42,"timestamp":1767225600000,"timestampType":"CreateTime","key":"k","value":null,
 *     "headers":[["trace-id","0ff"],["nil",null]],"partitionLeaderEpoch":0,
 *     "producerId":9,"producerEpoch":0,"sequence":3,"isTransactional":true,   with a producer id
 *     "isControl":true,"controlType":"COMMIT"}                               for control records
 *
 * If an encoding is not `utf8`, the fields `keyEncoding`, `valueEncoding` and `headerEncoding`
 * follow, which say how the line is written. Lines from several partitions begin with
 * `"topic":"orders","partition":0`. Bytes are written as text in their encoding. Under `utf8`,
 * bytes that are not UTF-8 become `{"base64":"…"}`. Records of internal topics can be decoded; see
 * {@link decodedJson}.
 */

/** How bytes are written as text. */
export type Encoding = 'utf8' | 'base64' | 'hex'

/** The encodings of keys, and of values and header values. */
export interface Encodings {
  readonly key: Encoding
  readonly value: Encoding
  /**
   * The decoder for the records of an internal topic. A record that it cannot read is written as
   * bytes.
   */
  readonly decoder?: InternalDecoder | undefined
}

/** The fields that name a record's partition, when several partitions are read. */
export interface PartitionColumns {
  /**
   * The topic. It is absent only where an export in the format of kafkats's first release is
   * continued, and `partition` is then the name of the directory.
   */
  readonly topic?: string
  /**
   * The partition's number, or null for a directory that is not named like a partition, whose name
   * is then the topic.
   */
  readonly partition: number | string | null
}

/**
 * Returns the topic and the partition for the name of a source, such as `orders-0`.
 * formats/export/partition-name.ts has the reverse.
 */
export function partitionColumnsOf(name: string): PartitionColumns {
  const { topic, partition } = parsePartitionDir(name) ?? {}
  const isExact =
    topic !== undefined && partition !== undefined && partitionDirName(topic, partition) === name
  return isExact ? { topic, partition } : { topic: name, partition: null }
}

/**
 * Returns the beginning of a record's JSON object: the opening brace, and the fields that name its
 * partition, if any.
 */
export function jsonLineStartOf(from: PartitionColumns | undefined): string {
  return from === undefined ? '{' : `${JSON.stringify(from).slice(0, -1)},`
}

/** Returns bytes as a JSON value in an encoding. */
export function encodeBytes(
  bytes: Buffer | null,
  encoding: Encoding,
): string | null | { base64: string } {
  if (bytes === null) return null
  if (encoding !== 'utf8') return bytes.toString(encoding)
  return isUtf8(bytes) ? bytes.toString('utf8') : { base64: bytes.toString('base64') }
}

/** Appends one record to `out` as a line of JSON, without the opening brace and the newline. */
export function writeRecordJson(out: TextBuffer, view: RecordView, encodings: Encodings): void {
  const { context, record } = view
  out.ascii('"offset":')
  out.int64(view.offset)
  out.ascii(',"timestamp":')
  out.int64(view.timestamp)
  out.ascii(',"timestampType":"')
  out.ascii(context.timestampType)
  out.ascii('","key":')
  const { decoder } = encodings
  const decoded =
    context.isControl || decoder === undefined ? undefined : decodedJson(view.toRecord(), decoder)
  if (decoded === undefined) writeKeyOrValue(out, view.key, record?.keyJson, encodings.key)
  else out.text(decoded.key)
  out.ascii(',"value":')
  if (decoded === undefined) writeKeyOrValue(out, view.value, record?.valueJson, encodings.value)
  else out.text(decoded.value)
  out.ascii(',"headers":')
  if (view.hasHeaders) writeHeadersJson(out, view, encodings.value)
  else out.ascii('[]')
  out.ascii(',"partitionLeaderEpoch":')
  out.number(context.partitionLeaderEpoch)
  if (context.producerId >= 0n) {
    out.ascii(',"producerId":')
    out.int64(context.producerId)
    out.ascii(',"producerEpoch":')
    out.number(context.producerEpoch)
    out.ascii(',"sequence":')
    out.number(view.sequence)
    out.ascii(context.isTransactional ? ',"isTransactional":true' : ',"isTransactional":false')
  }
  if (context.isControl) {
    out.ascii(',"isControl":true')
    if (context.controlType !== undefined) {
      out.text(`,"controlType":${JSON.stringify(context.controlType)}`)
    }
  }
  if (record?.typesJson !== undefined) out.text(record.typesJson)
  if (encodings.key !== 'utf8' || encodings.value !== 'utf8') {
    const isKeyDecoded = decoded !== undefined || record?.keyJson !== undefined
    const isValueDecoded = decoded !== undefined || record?.valueJson !== undefined
    out.ascii(
      `,"keyEncoding":"${isKeyDecoded ? 'utf8' : encodings.key}","valueEncoding":"${isValueDecoded ? 'utf8' : encodings.value}","headerEncoding":"${encodings.value}"`,
    )
  }
  out.ascii('}')
}

/**
 * Writes a record's headers as a list of pairs.
 * @param encoding the encoding of the headers' values
 */
export function writeHeadersJson(out: TextBuffer, view: RecordView, encoding: Encoding): void {
  out.ascii('[')
  view.visitHeaders((key, value, index, isDecoded) => {
    out.ascii(index === 0 ? '[' : ',[')
    writeJsonBytes(out, key, 'utf8')
    out.ascii(',')
    writeJsonBytes(out, value, isDecoded ? 'utf8' : encoding)
    out.ascii(']')
  })
  out.ascii(']')
}

/**
 * Returns the key and the value of a record of an internal topic as JSON texts; undefined if it
 * cannot be decoded. Here are the key and the value of two records:
 *
 *    {"type":"OffsetCommit","data":{"group":"billing",…}}   {"version":4,"data":{"offset":882,…}}
 *    null                                        {"type":"TopicRecord","version":0,"data":{…}}
 */
function decodedJson(
  record: LogRecord,
  decoder: InternalDecoder,
): { readonly key: string; readonly value: string } | undefined {
  const found = decodeInternalRecord(decoder, record)
  return found.kind === 'record' ? internalRecordJson(found) : undefined
}

/** Returns the JSON texts of {@link decodedJson} for a record that is already decoded. */
export function internalRecordJson({
  key,
  value,
}: Extract<DecodedInternalRecord, { kind: 'record' }>): {
  readonly key: string
  readonly value: string
} {
  if (key === undefined) {
    const text = value && `{"type":"${value.type}","version":${value.version},"data":${value.data}}`
    return { key: 'null', value: text ?? 'null' }
  }
  return {
    key: `{"type":"${key.type}","data":${key.data}}`,
    value: value === null ? 'null' : `{"version":${value.version},"data":${value.data}}`,
  }
}

/**
 * Writes a key or a value.
 * @param json the result of a decoder: its JSON, `'text'` if `bytes` are a decoded text to write as
 * a string, or undefined if nothing was decoded
 */
function writeKeyOrValue(
  out: TextBuffer,
  bytes: ByteView,
  json: Buffer | 'text' | undefined,
  encoding: Encoding,
): void {
  if (json === undefined) writeJsonBytes(out, bytes, encoding)
  else if (json === 'text') writeJsonBytes(out, bytes, 'utf8')
  else if (json.length >= LARGE_BYTES) out.large([json])
  else out.bytes(json)
}

function writeJsonBytes(out: TextBuffer, range: ByteView, encoding: Encoding): void {
  const { source, start, end, length } = range
  if (length < 0) out.ascii('null')
  else if (length >= LARGE_BYTES) writeLargeJsonBytes(out, source.subarray(start, end), encoding)
  else if (encoding !== 'utf8') out.text(`"${source.toString(encoding, start, end)}"`)
  else {
    const before = out.length
    out.byte(QUOTE)
    const isAscii = out.escaped(source, start, end, JSON_ESCAPES)
    out.byte(QUOTE)
    if (isAscii || isUtf8(source.subarray(start, end))) return
    out.truncate(before)
    out.text(`{"base64":"${source.toString('base64', start, end)}"}`)
  }
}

function writeLargeJsonBytes(out: TextBuffer, bytes: Buffer, encoding: Encoding): void {
  const isText = encoding === 'utf8' && isUtf8(bytes)
  const isWrapped = encoding === 'utf8' && !isText
  out.ascii(isWrapped ? '{"base64":"' : '"')
  if (isText) out.large(fixedPieces(bytes, pieceEscaper(JSON_ESCAPES)))
  else out.large(encodedPieces(bytes, isWrapped ? 'base64' : encoding))
  out.ascii(isWrapped ? '"}' : '"')
}

const QUOTE = 0x22
/** The escapes that `JSON.stringify` writes, by byte. A byte that needs no escape has undefined. */
export const JSON_ESCAPES = new ByteEscapes((byte) => {
  const isEscaped = byte < 0x20 || byte === QUOTE || byte === 0x5c
  return isEscaped ? JSON.stringify(String.fromCharCode(byte)).slice(1, -1) : undefined
})
