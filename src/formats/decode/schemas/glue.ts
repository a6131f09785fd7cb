import { constants } from 'node:buffer'
import { inflateSync } from 'node:zlib'
import { hyphenatedUuid } from '../../../base/bytes/uuid.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import type { FramedBytes } from './framing.ts'

/**
 * How the serializers of the AWS Glue Schema Registry name the schema of a key or value.
 *
 *   version       int8       3
 *   compression   int8       0 for none, 5 for zlib
 *   schema        16 bytes   the UUID of the schema's version
 *   data                     Protobuf: begins with the index of the message, an unsigned varint
 *
 * aws-glue-schema-registry: SerializationDataEncoder.java, ProtobufWireFormatEncoder.java
 */
const VERSION = 3
const PLAIN = 0
const ZLIB = 5
const HEADER_BYTES = 18

/**
 * The budget for the decompressed keys and values of one batch. They share it because they are in
 * memory together.
 */
export interface DecompressionLimit {
  readonly maxBytes: number
  usedBytes: number
}

export function hasGlueHeader(bytes: Buffer): boolean {
  return (
    bytes[0] === VERSION &&
    (bytes[1] === PLAIN || bytes[1] === ZLIB) &&
    bytes.length >= HEADER_BYTES
  )
}

/**
 * Splits bytes that have Glue's header into the schema's UUID and the decompressed data. Throws if
 * the data is damaged or exceeds `limit`.
 */
export function unframeGlue(whole: Buffer, limit: DecompressionLimit): FramedBytes {
  const data = whole.subarray(HEADER_BYTES)
  const bytes = whole[1] === ZLIB ? inflated(data, limit) : data
  return {
    schema: hyphenatedUuid(whole.subarray(2, HEADER_BYTES)),
    bytes,
    indexes: bytes,
    isGlue: true,
  }
}

function inflated(data: Buffer, limit: DecompressionLimit): Buffer {
  try {
    const room = Math.min(limit.maxBytes - limit.usedBytes, constants.MAX_LENGTH)
    const bytes = inflateSync(data, { maxOutputLength: Math.max(room, 1) })
    limit.usedBytes += bytes.length
    // A small result is a view of a whole zlib output chunk. It is copied so that each record does
    // not keep such a chunk in memory.
    return bytes.buffer.byteLength > 2 * bytes.length ? Buffer.from(bytes) : bytes
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE') throw error
    throw new InvalidInputError(
      `the records of its batch decompress to more than ${limit.maxBytes} bytes; --max-decompressed-bytes raises the limit for read and export`,
    )
  }
}
