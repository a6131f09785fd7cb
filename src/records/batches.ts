import { CorruptBatchError } from '../base/errors.ts'
import type { Batch } from './batch.ts'
import { LegacyBatch } from './legacy-message.ts'
import { RecordBatch } from './record-batch.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MIN_SIZE_FIELD,
  OFFSET_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from './layout.ts'

/**
 * Yields the consecutive batches in `buffer`, as views of it. An incomplete last batch ends the
 * iteration silently, as in Kafka.
 *
 * Throws CorruptBatchError for a size that no batch can have, and for a magic that is not 0, 1 or
 * 2.
 *
 * Kafka: common/record/ByteBufferLogInputStream.java
 */
export function* batchesIn(buffer: Buffer, file?: string): Generator<Batch, void, void> {
  let at = 0
  while (buffer.length - at >= HEADER_SIZE_UP_TO_MAGIC) {
    const size = checkedSize(buffer, at, file)
    if (size > buffer.length - at) return
    yield batchAt(buffer.subarray(at, at + size), file, at)
    at += size
  }
}

function checkedSize(buffer: Buffer, at: number, file: string | undefined): number {
  const size = buffer.readInt32BE(at + SIZE_POSITION)
  const magic = buffer.readInt8(at + MAGIC_POSITION)
  const place = { file, position: at, offset: buffer.readBigInt64BE(at + OFFSET_POSITION) }
  if (size < MIN_SIZE_FIELD) {
    throw new CorruptBatchError(
      `a batch has size field ${size}, but the minimum is ${MIN_SIZE_FIELD}`,
      place,
    )
  }
  if (magic < 0 || magic > MAGIC_VALUE_V2) {
    throw new CorruptBatchError(`a batch has magic ${magic}; Kafka knows 0, 1 and 2`, place)
  }
  if (magic === MAGIC_VALUE_V2 && size + LOG_OVERHEAD_BYTES < RECORD_BATCH_OVERHEAD) {
    throw new CorruptBatchError(
      `a batch has ${size + LOG_OVERHEAD_BYTES} bytes, but its header alone needs ${RECORD_BATCH_OVERHEAD}`,
      place,
    )
  }
  return size + LOG_OVERHEAD_BYTES
}

/** The offset after the batch. It wraps at 64 bits, as in Kafka. */
export function offsetAfter(batch: Batch): bigint {
  return BigInt.asIntN(64, batch.lastOffset + 1n)
}

/**
 * Returns a view of the batch at the start of `buffer`. The magic decides its class, and a magic of
 * 3 or more is read as 2.
 */
export function batchAt(buffer: Buffer, file?: string, position?: number): Batch {
  return buffer.readInt8(MAGIC_POSITION) < MAGIC_VALUE_V2
    ? new LegacyBatch(buffer, file, position)
    : new RecordBatch(buffer, file, position)
}

/** Returns a copy of the batch that shares no memory with it. */
export function copyOfBatch({ buffer, place, isCrcVerified }: Batch): Batch {
  const copy = batchAt(Buffer.from(buffer), place.file, place.position)
  copy.isCrcVerified = isCrcVerified
  return copy
}
