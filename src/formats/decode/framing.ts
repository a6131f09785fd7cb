import { uuidText } from '../../base/bytes/uuid.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { RecordHeader } from '../../records/record.ts'

/**
 * How Confluent's serializers name the schema of a key or value.
 *
 *   0, id int32             Protobuf: then the indexes of the message
 *   1, 16 bytes of a GUID   Protobuf: likewise
 *
 * Either stands in front of the bytes, or in a header `__key_schema_id` or `__value_schema_id`. A serializer adds its header to those of
 * a record that is passed on, so the last one counts.
 *
 * The indexes are zigzag varints: how many, then each; a single 0 stands for the first message.
 */

const ID_MAGIC = 0
const GUID_MAGIC = 1
export const ID_BYTES = 5
const GUID_BYTES = 17
const GUID_LENGTH = 36
export const SCHEMA_HEADERS = {
  key: Buffer.from('__key_schema_id'),
  value: Buffer.from('__value_schema_id'),
}

/** The schema that bytes are written with, and the bytes without it. */
export interface FramedBytes {
  /** The id as digits, or the GUID; undefined if neither the bytes nor a header name a schema. */
  readonly schema: string | undefined
  readonly bytes: Buffer
  /** What follows the id: in a header, the indexes of a Protobuf message; else the same as `bytes`. */
  readonly indexes: Buffer
  /** The header was that of AWS Glue, and not Confluent's. */
  readonly isGlue?: true
}

/** The bytes that name an id in front of a key or value. */
export function frameOf(id: number): Buffer {
  const frame = zeroedBuffer(ID_BYTES).fill(ID_MAGIC)
  frame.writeInt32BE(id, 1)
  return frame
}

export function unframe(
  bytes: Buffer,
  headers: readonly RecordHeader[],
  part: 'key' | 'value',
): FramedBytes {
  const header = headers.findLast(({ key }) => key.equals(SCHEMA_HEADERS[part]))?.value
  if (header !== undefined && header !== null) {
    const found = idOf(header)
    if (found !== undefined) return { schema: found.schema, bytes, indexes: found.rest }
  }
  const found = idOf(bytes)
  return found === undefined
    ? { schema: undefined, bytes, indexes: bytes }
    : { schema: found.schema, bytes: found.rest, indexes: found.rest }
}

function idOf(bytes: Buffer): { readonly schema: string; readonly rest: Buffer } | undefined {
  if (bytes[0] === ID_MAGIC && bytes.length >= ID_BYTES) {
    return { schema: String(bytes.readInt32BE(1)), rest: bytes.subarray(ID_BYTES) }
  }
  if (bytes[0] !== GUID_MAGIC || bytes.length < GUID_BYTES) return undefined
  return { schema: uuidText(bytes.subarray(1, GUID_BYTES)), rest: bytes.subarray(GUID_BYTES) }
}

export function isGuid(id: string): boolean {
  return id.length === GUID_LENGTH
}
