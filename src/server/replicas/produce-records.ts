import { int16At, int32At } from '../../base/bytes/int32.ts'
import { int64At } from '../../base/bytes/int64.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { compressionTypeId } from '../../records/compression.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_SEQUENCE_POSITION,
  COMPRESSION_MASK,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MIN_SIZE_FIELD,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
  TRANSACTIONAL_MASK,
} from '../../records/layout.ts'

const ZSTD_ID = compressionTypeId('zstd')
/** First version of Produce that may hold zstd. */
const ZSTD_VERSION = 7

/** The fields of a produced batch's header that are checked before the log sees it. */
export interface ProducedBatch {
  readonly isTransactional: boolean
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
}

/**
 * Checks a partition's records before they reach the log: a produce request holds exactly one v2 batch.
 *
 * Kafka: common/requests/ProduceRequest.java, validateRecords; common/record/ByteBufferLogInputStream.java
 */
export function checkProducedRecords(
  records: Buffer | null,
  apiVersion: number,
): ProducedBatch | ErrorName {
  const end = endOfBatch(records, 0)
  if (typeof end === 'string') return end
  if (records === null || end === undefined) return 'INVALID_RECORD'
  if (records[MAGIC_POSITION] !== MAGIC_VALUE_V2 || end < RECORD_BATCH_OVERHEAD)
    return 'INVALID_RECORD'
  const attributes = int16At(records, ATTRIBUTES_POSITION)
  if ((attributes & COMPRESSION_MASK) === ZSTD_ID && apiVersion < ZSTD_VERSION) {
    return 'UNSUPPORTED_COMPRESSION_TYPE'
  }
  const next = endOfBatch(records, end)
  if (typeof next === 'string') return next
  if (next !== undefined) return 'INVALID_RECORD'
  return {
    isTransactional: (attributes & TRANSACTIONAL_MASK) !== 0,
    producerId: int64At(records, PRODUCER_ID_POSITION),
    producerEpoch: int16At(records, PRODUCER_EPOCH_POSITION),
    baseSequence: int32At(records, BASE_SEQUENCE_POSITION),
  }
}

/**
 * Returns the end of the batch at `start`, undefined if it is incomplete, or an error name if its
 * size or magic value is invalid.
 */
function endOfBatch(records: Buffer | null, start: number): number | 'CORRUPT_MESSAGE' | undefined {
  if (records === null || records.length - start < LOG_OVERHEAD_BYTES) return undefined
  const size = int32At(records, start + SIZE_POSITION)
  if (size < MIN_SIZE_FIELD) return 'CORRUPT_MESSAGE'
  if (records.length - start <= MAGIC_POSITION) return undefined
  if ((records[start + MAGIC_POSITION] ?? 0) > MAGIC_VALUE_V2) return 'CORRUPT_MESSAGE'
  const end = start + LOG_OVERHEAD_BYTES + size
  return end > records.length ? undefined : end
}
