import { MAX_INT32 } from '../base/bytes/limits.ts'

/**
 * The position of each field of a batch, in bytes from the start of the batch. All integers are
 * big-endian. No other module defines these numbers.
 */

/**
 * The first 17 bytes, which all magics share.
 *
 *    0  offset  int64  v2: of the first record the batch ever had; magic 0 and 1: of the last message
 *    8  size    int32  bytes after this field
 *   12  magic 0 and 1: the CRC; v2: the leader epoch
 *   16  magic   int8
 *
 * Kafka: common/record/Records.java
 */
export const OFFSET_POSITION = 0
export const SIZE_POSITION = 8
export const LOG_OVERHEAD_BYTES = 12
export const MAGIC_POSITION = 16
export const HEADER_SIZE_UP_TO_MAGIC = 17
/** The smallest value of the size field that any format allows: a magic 0 message without key and value. */
export const MIN_SIZE_FIELD = 14

/**
 * A v2 batch: 61 bytes of header, then the records, which one compressed stream may hold.
 *
 *    0  baseOffset            int64   of the first record the batch ever had
 *    8  batchLength           int32   bytes after this field
 *   12  partitionLeaderEpoch  int32   not covered by the CRC
 *   16  magic                 int8    2
 *   17  crc                   uint32  CRC-32C of everything from byte 21 on
 *   21  attributes            int16   bits 0-2 codec, 3 LogAppendTime, 4 transactional, 5 control, 6 delete horizon
 *   23  lastOffsetDelta       int32
 *   27  baseTimestamp         int64   or the delete horizon (bit 6)
 *   35  maxTimestamp          int64
 *   43  producerId            int64
 *   51  producerEpoch         int16
 *   53  baseSequence          int32
 *   57  recordsCount          int32
 *   61  records
 *
 * Kafka: common/record/DefaultRecordBatch.java
 */
export const RECORD_BATCH_OVERHEAD = 61
export const MAGIC_VALUE_V2 = 2

export const PARTITION_LEADER_EPOCH_POSITION = 12
export const CRC_POSITION = 17
export const ATTRIBUTES_POSITION = 21
export const LAST_OFFSET_DELTA_POSITION = 23
export const BASE_TIMESTAMP_POSITION = 27
export const MAX_TIMESTAMP_POSITION = 35
export const PRODUCER_ID_POSITION = 43
export const PRODUCER_EPOCH_POSITION = 51
export const BASE_SEQUENCE_POSITION = 53
export const RECORDS_COUNT_POSITION = 57

/** The position of the second byte of the attributes, which holds all the bits that Kafka uses. */
export const LOW_ATTRIBUTES_POSITION = ATTRIBUTES_POSITION + 1
export const COMPRESSION_MASK = 0x07
export const TIMESTAMP_TYPE_MASK = 0x08
export const TRANSACTIONAL_MASK = 0x10
export const CONTROL_MASK = 0x20
export const DELETE_HORIZON_MASK = 0x40

/** The largest difference between the first and the last offset of a batch, and of a segment. */
export const MAX_OFFSET_DELTA = MAX_INT32

/**
 * A message of magic 0 or 1. An uncompressed message is a batch by itself; a compressed one wraps complete messages in
 * its value.
 *
 *          magic 0                      magic 1
 *    0     offset       int64           same (of a wrapper: its last message's)
 *    8     size         int32           same: bytes after this field
 *   12     crc          uint32          same: CRC-32 (IEEE) of everything from byte 16 on
 *   16     magic        int8            same
 *   17     attributes   int8            same: bits 0-2 codec; magic 1: bit 3 LogAppendTime
 *   18     keyLength    int32           timestamp int64, then as magic 0
 *   22     key, valueLength int32, value
 *
 * Inner messages of magic 1 have offsets relative to the first: the wrapper's offset is the last one's.
 *
 * Kafka: common/record/LegacyRecord.java, AbstractLegacyRecordBatch.java
 */
export const LEGACY_HEADER_V0_BYTES = 18
export const LEGACY_HEADER_V1_BYTES = 26
export const LEGACY_CRC_POSITION = 12
/** The position of the first byte that the CRC of a legacy message covers. */
export const LEGACY_CRC_FROM = MAGIC_POSITION
export const LEGACY_ATTRIBUTES_POSITION = 17
export const LEGACY_TIMESTAMP_POSITION = 18
