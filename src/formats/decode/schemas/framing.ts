import { hyphenatedUuid } from '../../../base/bytes/uuid.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import type { RecordHeader } from '../../../records/record.ts'

/**
 * Reads and writes the framing with which Confluent's serializers name the schema of a key or
 * value. It has two forms:
 *
 *   0, id int32             followed by the message indexes for Protobuf
 *   1, 16 bytes of a GUID   followed by the message indexes for Protobuf
 *
 * The frame precedes the data, or is the value of a header `__key_schema_id` or
 * `__value_schema_id`. A serializer appends its header to those of a record that is forwarded, so
 * the last such header counts.
 *
 * The indexes are zigzag varints: their count, and then each index. A single 0 stands for the first
 * message.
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

/** A key or value that is split into the id of its schema and its data. */
export interface FramedBytes {
  /**
   * The schema id in decimal digits, or the GUID. It is undefined if neither the bytes nor a header
   * name a schema.
   */
  readonly schema: string | undefined
  readonly bytes: Buffer
  /**
   * The bytes that begin with Protobuf's message indexes: the rest of the header if the id is in a
   * header, and otherwise the same as `bytes`.
   */
  readonly indexes: Buffer
  /** Set if the framing is that of AWS Glue, and not Confluent's. */
  readonly isGlue?: true
}

/** Returns the five bytes that name a schema id in front of a key or value. */
export function frameOf(id: number): Buffer {
  const frame = zeroedBuffer(ID_BYTES).fill(ID_MAGIC)
  frame.writeInt32BE(id, 1)
  return frame
}

/**
 * Splits a key or value into its schema id and its data. A header takes precedence over a prefix.
 * If there is no prefix to remove, `bytes` of the result is the same object as the argument.
 */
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
  return { schema: hyphenatedUuid(bytes.subarray(1, GUID_BYTES)), rest: bytes.subarray(GUID_BYTES) }
}

export function isGuid(id: string): boolean {
  return id.length === GUID_LENGTH
}
