/**
 * The fast path of a leader's append, for a "plain" batch: a single valid, uncompressed v2 batch of
 * data with CreateTime timestamps. The general path is `planLeaderAppend` in
 * storage/append/append-plan.ts.
 */
import { int32At, putInt32 } from '../../base/bytes/int32.ts'
import { crc32c } from '../../base/bytes/checksum.ts'
import { int64At, int64NumberAt, int64Of, putInt64 } from '../../base/bytes/int64.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_SEQUENCE_POSITION,
  COMPRESSION_MASK,
  CONTROL_MASK,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MAX_TIMESTAMP_POSITION,
  OFFSET_POSITION,
  PARTITION_LEADER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RECORDS_COUNT_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
  TIMESTAMP_TYPE_MASK,
} from '../../records/layout.ts'
import { checkOrdinaryRecords } from './ordinary-records.ts'
import type { AppendPlan, LeaderAppendParams } from './append-plan.ts'

/**
 * The attribute bits for a codec, LogAppendTime and a control batch. A batch with any of them is
 * not plain.
 */
const NOT_PLAIN_BITS = COMPRESSION_MASK | TIMESTAMP_TYPE_MASK | CONTROL_MASK

/**
 * Validates a plain batch, writes its base offset and leader epoch into `bytes`, and returns the
 * plan of its append. It makes every check of `planLeaderAppend`, but with numbers and without
 * intermediate objects.
 *
 * Returns undefined, with `bytes` unchanged, for any other input and for a batch that must be
 * rejected. `planLeaderAppend` then handles it, or reports the error.
 */
export function planPlainAppend(bytes: Buffer, params: LeaderAppendParams): AppendPlan | undefined {
  const { config, logEndOffset, origin, trustsRecords = false } = params
  const { length } = bytes
  if (origin !== 'client' && !trustsRecords) return undefined
  if (config.messageTimestampType !== 'CreateTime') return undefined
  if (config.compressionType !== 'producer' && config.compressionType !== 'none') return undefined
  if (length < RECORD_BATCH_OVERHEAD || length > config.maxMessageBytes) return undefined
  if (length > (params.bounds?.batchBytes ?? Infinity)) return undefined
  if (
    bytes[MAGIC_POSITION] !== MAGIC_VALUE_V2 ||
    int32At(bytes, SIZE_POSITION) + LOG_OVERHEAD_BYTES !== length ||
    ((bytes[LOW_ATTRIBUTES_POSITION] ?? 0) & NOT_PLAIN_BITS) !== 0 ||
    int64NumberAt(bytes, OFFSET_POSITION) !== 0
  ) {
    return undefined
  }
  const count = int32At(bytes, RECORDS_COUNT_POSITION)
  if (count <= 0 || int32At(bytes, LAST_OFFSET_DELTA_POSITION) !== count - 1) return undefined
  const hasProducerId = int32At(bytes, PRODUCER_ID_POSITION) >= 0
  if (hasProducerId && int32At(bytes, BASE_SEQUENCE_POSITION) < 0) return undefined
  if (params.trustsChecksum !== true) {
    const sum = crc32c(bytes.subarray(ATTRIBUTES_POSITION))
    if (sum !== int32At(bytes, CRC_POSITION) >>> 0) return undefined
  }
  const batch = new RecordBatch(bytes, undefined, 0)
  const maxTimestamp = int64NumberAt(bytes, MAX_TIMESTAMP_POSITION)
  // A wrong `maxTimestamp` in the header must be corrected, which changes the checksum, so it is
  // left to the general path.
  if (!trustsRecords && maxTimestampOf(batch, params) !== maxTimestamp) return undefined
  putInt64(bytes, OFFSET_POSITION, logEndOffset)
  putInt32(bytes, PARTITION_LEADER_EPOCH_POSITION, params.leaderEpoch)
  return {
    bytes,
    batches: [batch],
    firstOffset: logEndOffset,
    lastOffset: logEndOffset + int64Of(0, count - 1),
    maxTimestamp: int64At(bytes, MAX_TIMESTAMP_POSITION),
    logAppendTime: -1n,
    validBytes: length,
    rollOffset: logEndOffset,
    origin,
    requireVerified: params.requireVerified,
  }
}

/**
 * Validates the records, and returns their largest timestamp. Returns undefined if they need the
 * full check.
 */
function maxTimestampOf(batch: RecordBatch, params: LeaderAppendParams): number | undefined {
  const { config } = params
  return checkOrdinaryRecords(batch, {
    compact: config.compact,
    bounds: params.bounds,
    checksTime: true,
    now: params.now,
    beforeMs: config.messageTimestampBeforeMaxMs,
    afterMs: config.messageTimestampAfterMaxMs,
  })?.maxTimestamp
}
