import { decodeInternalRecord } from '../../internal-topics/internal-records.ts'
import type { InternalDecoder } from '../../internal-topics/internal-topics.ts'
import type { Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import { isUtf8 } from 'node:buffer'
import { plainTextBytes } from '../../text/plain-text.ts'
import { TextBuffer } from '../../text/text-buffer.ts'
import { encodedPieces, fixedPieces, LARGE_BYTES, pieceEscaper } from '../../text/text-pieces.ts'
import type { LogRecord } from '../../records/record.ts'
import { parsePartitionFolder, partitionFolderName } from '../../storage/index.ts'

/**
 * Records as lines of JSON. `input/json` reads them back without loss.
 *
 *   {"offset":42,"timestamp":1767225600000,"timestampType":"CreateTime","key":"k","value":null,
 *    "headers":[["trace-id","0ff"],["nil",null]],"partitionLeaderEpoch":0,
 *    "producerId":9,"producerEpoch":0,"sequence":3,"isTransactional":true,   if the batch has a producer id
 *    "isControl":true,"controlType":"COMMIT"}                               for control records
 *
 * Lines from several partitions begin with `"topic":"orders","partition":0`. Bytes are text by their encoding; those that are not UTF-8 are `{"base64":"…"}` under `utf8`. Records of internal topics
 * can be decoded, see {@link decodedJson}.
 */

/** How bytes are written as text. */
export type Encoding = 'utf8' | 'base64' | 'hex'

/** The encodings of keys, and of values and header values. */
export interface Encodings {
  readonly key: Encoding
  readonly value: Encoding
  /** For the records of an internal topic; what it cannot read is written as bytes. */
  readonly decoder?: InternalDecoder | undefined
}

/** The fields of a record's batch that belong to each of its records. */
export interface RecordContext {
  readonly timestampType: 'CreateTime' | 'LogAppendTime' | 'NoTimestampType'
  readonly partitionLeaderEpoch: number
  /** -1 for none. */
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly isTransactional: boolean
  readonly isControl: boolean
  /** Of control records, such as `COMMIT`. */
  readonly controlType?: string
}

/** Tells the records of several partitions apart. */
export interface PartitionColumns {
  /** Absent only where an export of the first release is continued: `partition` is the name of the directory then. */
  readonly topic?: string
  /** Null for a directory that is not named like a partition; its name is the topic then. */
  readonly partition: number | string | null
}

/** The columns from the name of a source. `append/fields.ts` has the reverse. */
export function partitionColumnsOf(name: string): PartitionColumns {
  const { topic, partition } = parsePartitionFolder(name) ?? {}
  const isExact =
    topic !== undefined && partition !== undefined && partitionFolderName(topic, partition) === name
  return isExact ? { topic, partition } : { topic: name, partition: null }
}

/** The beginning of a JSON object that names a partition before its other fields. */
export function headOf(from: PartitionColumns | undefined): string {
  return from === undefined ? '{' : `${JSON.stringify(from).slice(0, -1)},`
}

/** Bytes as a JSON value. */
export function encodeBytes(
  bytes: Buffer | null,
  encoding: Encoding,
): string | null | { base64: string } {
  if (bytes === null) return null
  if (encoding !== 'utf8') return bytes.toString(encoding)
  return isUtf8(bytes) ? bytes.toString('utf8') : { base64: bytes.toString('base64') }
}

/** The context of a record of a batch. */
export function contextOf(batch: Batch, record: LogRecord): RecordContext {
  const { timestampType, partitionLeaderEpoch, producerId, producerEpoch } = batch
  const { isTransactional, isControl } = batch
  return {
    timestampType,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    isTransactional,
    isControl,
    ...(isControl && { controlType: readControlRecordType(record.key, batch.place) }),
  }
}

/** One record as a line of JSON, without the newline. */
export function recordToJsonLine(
  record: LogRecord,
  context: RecordContext,
  encodings: Encodings,
): string {
  const out = new TextBuffer()
  writeRecordJson(out, record, context, encodings)
  return out.toString()
}

/** The same, written after what `out` holds. @param head ASCII before the first field */
export function writeRecordJson(
  out: TextBuffer,
  record: LogRecord,
  context: RecordContext,
  encodings: Encodings,
  head = '{',
): void {
  out.ascii(head)
  out.ascii('"offset":')
  out.int64(record.offset)
  out.ascii(',"timestamp":')
  out.int64(record.timestamp)
  out.ascii(',"timestampType":"')
  out.ascii(context.timestampType)
  out.ascii('","key":')
  const decoded = context.isControl ? undefined : decodedJson(record, encodings.decoder)
  if (decoded === undefined) writeKeyOrValue(out, record.key, record.keyJson, encodings.key)
  else out.text(decoded.key)
  out.ascii(',"value":')
  if (decoded === undefined) writeKeyOrValue(out, record.value, record.valueJson, encodings.value)
  else out.text(decoded.value)
  out.ascii(',"headers":[')
  for (const [index, { key, value }] of record.headers.entries()) {
    out.ascii(index === 0 ? '[' : ',[')
    writeJsonBytes(out, key, 'utf8')
    out.ascii(',')
    writeJsonBytes(out, value, encodings.value)
    out.ascii(']')
  }
  out.ascii('],"partitionLeaderEpoch":')
  out.number(context.partitionLeaderEpoch)
  if (context.producerId >= 0n) {
    out.ascii(',"producerId":')
    out.int64(context.producerId)
    out.ascii(',"producerEpoch":')
    out.number(context.producerEpoch)
    out.ascii(',"sequence":')
    out.number(record.sequence)
    out.ascii(context.isTransactional ? ',"isTransactional":true' : ',"isTransactional":false')
  }
  if (context.isControl) {
    out.ascii(',"isControl":true')
    if (context.controlType !== undefined) {
      out.text(`,"controlType":${JSON.stringify(context.controlType)}`)
    }
  }
  out.ascii('}')
}

/**
 * Key and value of a record of an internal topic, as JSON text; undefined if it cannot be decoded.
 *
 *   {"type":"OffsetCommit","data":{"group":"billing",…}}     {"version":4,"data":{"offset":882,…}}
 *   null                                                     {"type":"TopicRecord","version":0,"data":{…}}
 */
function decodedJson(
  record: LogRecord,
  decoder: InternalDecoder | undefined,
): { readonly key: string; readonly value: string } | undefined {
  if (decoder === undefined) return undefined
  const found = decodeInternalRecord(decoder, record)
  if (found.kind !== 'record') return undefined
  const { key, value } = found
  if (key === undefined) {
    const text = value && `{"type":"${value.type}","version":${value.version},"data":${value.data}}`
    return { key: 'null', value: text ?? 'null' }
  }
  return {
    key: `{"type":"${key.type}","data":${key.data}}`,
    value: value === null ? 'null' : `{"version":${value.version},"data":${value.data}}`,
  }
}

function writeKeyOrValue(
  out: TextBuffer,
  bytes: Buffer | null,
  json: Buffer | 'text' | undefined,
  encoding: Encoding,
): void {
  if (json === undefined) writeJsonBytes(out, bytes, encoding)
  else if (json === 'text') writeJsonBytes(out, bytes, 'utf8')
  else if (json.length >= LARGE_BYTES) out.large([json])
  else out.bytes(json)
}

function writeJsonBytes(out: TextBuffer, bytes: Buffer | null, encoding: Encoding): void {
  if (bytes === null) {
    out.ascii('null')
    return
  }
  if (bytes.length >= LARGE_BYTES) {
    writeLargeJsonBytes(out, bytes, encoding)
    return
  }
  if (encoding !== 'utf8') {
    out.text(`"${bytes.toString(encoding)}"`)
    return
  }
  const plain = plainTextBytes(bytes)
  if (plain < bytes.length && !isUtf8(bytes)) {
    out.text(`{"base64":"${bytes.toString('base64')}"}`)
    return
  }
  out.byte(QUOTE)
  if (plain === bytes.length) out.bytes(bytes)
  else out.escaped(bytes, ESCAPES)
  out.byte(QUOTE)
}

function writeLargeJsonBytes(out: TextBuffer, bytes: Buffer, encoding: Encoding): void {
  const isText = encoding === 'utf8' && isUtf8(bytes)
  const isWrapped = encoding === 'utf8' && !isText
  out.ascii(isWrapped ? '{"base64":"' : '"')
  if (isText) out.large(fixedPieces(bytes, pieceEscaper(ESCAPES)))
  else out.large(encodedPieces(bytes, isWrapped ? 'base64' : encoding))
  out.ascii(isWrapped ? '"}' : '"')
}

const QUOTE = 0x22
/** What `JSON.stringify` escapes, by byte; undefined for those that need no escape. */
const ESCAPES: readonly (string | undefined)[] = Array.from({ length: 256 }, (_, byte) => {
  const isEscaped = byte < 0x20 || byte === QUOTE || byte === 0x5c
  return isEscaped ? JSON.stringify(String.fromCharCode(byte)).slice(1, -1) : undefined
})
