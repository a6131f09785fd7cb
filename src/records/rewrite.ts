/**
 * Builds a copy of an existing batch with other records or another codec, and keeps the rest of its
 * header.
 */
import { crc32 } from '../base/bytes/checksum.ts'
import { writeRecordBatchHeader } from './batch-builder.ts'
import { compress, compressionTypeId, type CompressionType } from './compression.ts'
import {
  COMPRESSION_MASK,
  LEGACY_CRC_FROM,
  LEGACY_CRC_POSITION,
  LOG_OVERHEAD_BYTES,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from './layout.ts'
import type { LegacyBatch } from './legacy-message.ts'
import type { RecordBatch } from './record-batch.ts'

/**
 * Returns the bytes of a v2 batch with other records or another codec. All header fields are kept,
 * except the size, the codec and the checksum.
 *
 * @param payload the encoded records, not compressed; there must be as many as the batch has
 */
export function rewriteBatch(
  batch: RecordBatch,
  payload: Buffer,
  compressionType: CompressionType = batch.compressionType,
): Buffer {
  // A batch that compaction has emptied has no compressed stream, and so no codec.
  const type = payload.length === 0 ? 'none' : compressionType
  return withRecords(batch, compress(type, payload), type)
}

/** Like {@link rewriteBatch}, but for `records` that are already compressed with `type`. */
export function withRecords(batch: RecordBatch, records: Buffer, type: CompressionType): Buffer {
  const bytes = Buffer.allocUnsafe(RECORD_BATCH_OVERHEAD + records.length)
  records.copy(bytes, RECORD_BATCH_OVERHEAD)
  writeRecordBatchHeader(bytes, {
    baseOffset: batch.baseOffset,
    lastOffsetDelta: batch.lastOffsetDelta,
    partitionLeaderEpoch: batch.partitionLeaderEpoch,
    attributes: (batch.attributes & ~COMPRESSION_MASK) | compressionTypeId(type),
    baseTimestamp: batch.baseTimestamp,
    maxTimestamp: batch.maxTimestamp,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: batch.baseSequence,
    recordsCount: batch.count,
  })
  return bytes
}

/**
 * Returns the bytes of a compressed wrapper message of magic 0 or 1 with other inner messages. All
 * other fields are kept, except the size and the checksum.
 */
export function rewriteWrapper(wrapper: LegacyBatch, messages: Buffer): Buffer {
  const value = compress(wrapper.compressionType, messages)
  const before = wrapper.fields().value?.length ?? 0
  // The value is the last field, after its length.
  const head = wrapper.buffer.subarray(0, wrapper.sizeInBytes - before)
  const bytes = Buffer.concat([head, value])
  bytes.writeInt32BE(value.length, head.length - INT32_BYTES)
  bytes.writeInt32BE(bytes.length - LOG_OVERHEAD_BYTES, SIZE_POSITION)
  bytes.writeUInt32BE(crc32(bytes.subarray(LEGACY_CRC_FROM)), LEGACY_CRC_POSITION)
  return bytes
}

/**
 * Returns the bytes of a compressed wrapper message of magic 0 or 1 without its inner messages
 * below `offset`. The remaining messages keep their offsets, because relative offsets are resolved
 * from the last message.
 */
export function wrapperFrom(wrapper: LegacyBatch, offset: bigint): Buffer {
  const messages = wrapper.payload()
  let position = 0
  for (const record of wrapper.records()) {
    if (record.offset >= offset) break
    position += LOG_OVERHEAD_BYTES + messages.readInt32BE(position + SIZE_POSITION)
  }
  return rewriteWrapper(wrapper, messages.subarray(position))
}

const INT32_BYTES = 4
