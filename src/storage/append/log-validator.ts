import {
  CorruptBatchError,
  DecompressedTooLargeError,
  InvalidRecordError,
  InvalidTimestampError,
  type KafkatsErrorOptions,
  type RecordRejection,
} from '../../base/errors.ts'
import { MAX_RECORD_ERRORS } from '../../base/error-codes.ts'
import { crc32c } from '../../base/bytes/checksum.ts'
import { NO_TIMESTAMP, type Batch, type ReadRecordsOptions } from '../../records/batch.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { batchAt } from '../../records/batches.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { LegacyBatch } from '../../records/legacy-message.ts'
import { type RecordBatch } from '../../records/record-batch.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  MAX_TIMESTAMP_POSITION,
  OFFSET_POSITION,
  PARTITION_LEADER_EPOCH_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import type { LogRecord, RecordBounds, RecordCursor } from '../../records/record.ts'
import type { AppendOrigin } from '../producers/producer-append-info.ts'
import { checkOrdinaryRecords } from './ordinary-records.ts'

/** The limits that the broker sets for a client's batch, beyond those of Kafka. */
export interface AppendBounds extends RecordBounds {
  /** The largest size of a batch, which applies if it is below `max.message.bytes`. */
  readonly batchBytes?: number
  /**
   * The most records and headers, together, of a batch that has to be rebuilt, where each becomes
   * an object. More cause a DecompressedTooLargeError.
   */
  readonly rebuiltItems: number
  /**
   * The most bytes of records that may have to be compressed. More cause a
   * DecompressedTooLargeError. By default there is no limit.
   */
  readonly compressedBytes?: number
}

export interface ValidationParams {
  readonly origin: Exclude<AppendOrigin, 'replication'>
  /** The offset to assign to the first record. */
  readonly firstOffset: bigint
  readonly sourceCompression: CompressionType
  readonly targetCompression: CompressionType
  readonly targetCompressionLevel: number | undefined
  /** Whether the topic is compacted, so that every record needs a key. */
  readonly compact: boolean
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  readonly timestampBeforeMaxMs: bigint
  readonly timestampAfterMaxMs: bigint
  readonly partitionLeaderEpoch: number
  readonly now: bigint
  readonly maxDecompressedBytes: number | undefined
  readonly bounds?: AppendBounds | undefined
  /** The partition's name as `topic-partition`, for the error messages that clients get. */
  readonly topicPartition: string
}

export interface Validated {
  /** The bytes to write: either the given bytes with new header fields, or a rebuilt batch. */
  readonly bytes: Buffer
  readonly batches: readonly Batch[]
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  /** Whether the batch was rebuilt, so that its size must be checked again. */
  readonly sizeMayHaveChanged: boolean
}

/** The fields of a record that a leader validates. */
interface RecordCheck {
  readonly timestamp: bigint
  readonly offset: bigint
  /** The length of the key, which is negative for null, as is `valueLength`. */
  readonly keyLength: number
  readonly valueLength: number
}

/**
 * The reason why a record is rejected. `text` is for the thrown error, and `clientText` has Kafka's
 * wording, for the response to a client.
 */
interface RecordFault {
  readonly isTimestamp: boolean
  /** The rest of a sentence that begins by naming the record, such as "has no key". */
  readonly text: string
  readonly clientText: string
  readonly hint?: string
}

/** The number of record errors that the message for the whole batch lists. */
const LISTED_RECORD_ERRORS = 3

const LOG_APPEND_TIME_BIT = 0x08
/** The attribute bits that Kafka keeps when it rewrites a batch's attributes. */
const KEPT_ATTRIBUTE_BITS = 0x7f

/**
 * Validates batches as a leader does before it appends them, and assigns their offsets: in place if
 * the records can stay as they are, and otherwise by building one new batch. The given bytes are
 * not changed until everything has been checked.
 *
 * Kafka: storage/internals/log/LogValidator.java
 */
export function validateAndAssignOffsets(
  bytes: Buffer,
  batches: readonly Batch[],
  params: ValidationParams,
): Validated {
  const first = batches[0]
  if (first === undefined) throw new InvalidRecordError('there is no batch to append')
  if ((first.magic >= 2 || params.sourceCompression !== 'none') && batches.length > 1) {
    throw new InvalidRecordError(
      `a producer's append must hold one batch, but this one holds ${batches.length}`,
      { hint: 'append the batches one by one' },
    )
  }
  const { sourceCompression, targetCompression } = params
  const compressed = sourceCompression !== 'none' || targetCompression !== 'none'
  // A v2 batch can stay in place if it has the topic's codec already. An uncompressed control batch
  // is never compressed.
  let inPlace =
    first.magic === 2 &&
    (sourceCompression === targetCompression || (sourceCompression === 'none' && first.isControl))
  let maxTimestamp = NO_TIMESTAMP
  const validRecords: LogRecord[] = []
  let count = 0
  for (const batch of batches) {
    validateBatch(first, batch, params.origin)
    const records = inPlace
      ? checkRecordsInPlace(batch as RecordBatch, params)
      : checkRecords(batch, params, validRecords)
    if (batch.magic > 0 && records.maxTimestamp > maxTimestamp) maxTimestamp = records.maxTimestamp
    // The offsets in an uncompressed batch are not checked. Its records are only counted.
    if (compressed && !records.consecutive) inPlace = false
    count += records.count
  }
  // The batch was checked in place, but must be rebuilt because its offsets are not consecutive, so
  // its records have yet to be collected.
  if (!inPlace && first.magic === 2 && validRecords.length === 0) {
    for (const record of recordsToRebuild(first, params)) validRecords.push(record)
  }
  if (!inPlace) return rebuild(first, validRecords, params)
  return assignInPlace(bytes, first as RecordBatch, {
    lastOffset: params.firstOffset + BigInt(count) - 1n,
    maxTimestamp,
    params,
  })
}

function limits({ maxDecompressedBytes, bounds }: ValidationParams): ReadRecordsOptions {
  return { maxDecompressedBytes, bounds }
}

/**
 * Returns the records of a batch that is to be rebuilt. The iteration throws once they exceed
 * `bounds.rebuiltItems`.
 */
function recordsToRebuild(batch: Batch, params: ValidationParams): Iterable<LogRecord> {
  const maxItems = params.bounds?.rebuiltItems ?? Infinity
  let items = 0
  const accepts = ({ headersCount }: RecordCursor): boolean => {
    if ((items += 1 + headersCount) <= maxItems) return true
    throw new DecompressedTooLargeError(
      `a batch that has to be rebuilt has more than ${maxItems} records and headers`,
      { ...batch.place, hint: 'make batches smaller, or give the topic compression.type=producer' },
    )
  }
  return batch.records({ accepts, ...limits(params) })
}

function validateBatch(first: Batch, batch: Batch, origin: AppendOrigin): void {
  if (first.magic !== batch.magic) {
    throw new InvalidRecordError(
      `a batch has magic ${batch.magic}, but the first batch of the append has ${first.magic}`,
      batch.place,
    )
  }
  if (origin !== 'client') return
  if (batch.magic >= 2) {
    const fromOffsets = (batch as RecordBatch).lastOffsetDelta + 1
    if (fromOffsets <= 0) {
      throw new InvalidRecordError(
        `a batch has the invalid offset range ${batch.baseOffset} to ${batch.lastOffset}`,
        batch.place,
      )
    }
    const count = batch.count ?? 0
    if (count <= 0) throw new InvalidRecordError(`a batch counts ${count} records`, batch.place)
    if (fromOffsets !== count) {
      throw new InvalidRecordError(
        `a batch counts ${count} records but spans ${fromOffsets} offsets`,
        batch.place,
      )
    }
  }
  if (batch.isControl) {
    throw new InvalidRecordError('a producer may not write control records', batch.place)
  }
  if (batch.hasProducerId && batch.baseSequence < 0) {
    throw new InvalidRecordError(
      `a batch of producer ${batch.producerId} has sequence ${batch.baseSequence}`,
      batch.place,
    )
  }
}

type IndexedFault = RecordFault & { readonly index: number }

interface CheckedRecords {
  readonly count: number
  readonly maxTimestamp: bigint
  /** Whether the records' offsets are 0, 1, 2 and so on. */
  readonly consecutive: boolean
}

/**
 * Collects the errors of a batch's records. One invalid record rejects the whole batch: with
 * InvalidTimestampError if any timestamp is invalid, and otherwise with InvalidRecordError.
 */
class RecordErrors {
  #count = 0
  #first: IndexedFault | undefined
  #timestamp: IndexedFault | undefined
  readonly #records: { batchIndex: number; message: string }[] = []
  readonly #batch: Batch
  readonly #params: ValidationParams

  constructor(batch: Batch, params: ValidationParams) {
    this.#batch = batch
    this.#params = params
  }

  check(index: number, record: RecordCheck): boolean {
    const found = this.#faultOf(record)
    if (found === undefined) return true
    const fault = { ...found, index }
    this.#count++
    this.#first ??= fault
    if (fault.isTimestamp) this.#timestamp ??= fault
    if (this.#records.length < MAX_RECORD_ERRORS) {
      this.#records.push({ batchIndex: index, message: fault.clientText })
    }
    return false
  }

  #faultOf(record: RecordCheck): RecordFault | undefined {
    const params = this.#params
    if (params.compact && record.keyLength < 0) {
      return {
        isTimestamp: false,
        text: 'has no key, which a compacted topic needs',
        clientText: `Compacted topic cannot accept message without key in topic partition ${params.topicPartition}`,
      }
    }
    const { timestamp } = record
    if (params.timestampType === 'CreateTime' && timestamp !== NO_TIMESTAMP) {
      const age = BigInt.asIntN(64, params.now - timestamp)
      if (
        age > params.timestampBeforeMaxMs ||
        BigInt.asIntN(64, -age) > params.timestampAfterMaxMs
      ) {
        const [oldest, newest] = [
          params.now - params.timestampBeforeMaxMs,
          params.now + params.timestampAfterMaxMs,
        ]
        return {
          isTimestamp: true,
          text: `has timestamp ${timestamp}, outside ${oldest} to ${newest}`,
          clientText: `Timestamp ${timestamp} of message with offset ${record.offset} is out of range. The timestamp should be within [${BigInt.asIntN(64, oldest)}, ${BigInt.asIntN(64, newest)}]`,
          hint: 'message.timestamp.before.max.ms and message.timestamp.after.max.ms set the limits, "--now" the clock',
        }
      }
    } else if (this.#batch.timestampType === 'LogAppendTime') {
      return {
        isTimestamp: true,
        text: 'is of type LogAppendTime, which only the log may set',
        clientText: `Invalid timestamp type in message ${describe(record)}. Producer should not set timestamp type to LogAppendTime.`,
      }
    }
    return undefined
  }

  throwIfAny(): void {
    const fault = this.#timestamp ?? this.#first
    if (fault === undefined) return
    const named = { batchIndex: fault.index, message: `the record ${fault.text}` }
    const options: KafkatsErrorOptions = {
      ...this.#batch.place,
      hint: fault.hint,
      rejection: { ...this.#rejection(), named },
    }
    const message = `record ${fault.index} of the batch ${fault.text}`
    throw fault.isTimestamp
      ? new InvalidTimestampError(message, options)
      : new InvalidRecordError(message, options)
  }

  #rejection(): RecordRejection {
    const records = this.#records
    if (this.#timestamp !== undefined) {
      return { message: 'One or more records have been rejected due to invalid timestamp', records }
    }
    const listedErrors = records
      .slice(0, LISTED_RECORD_ERRORS)
      .map(
        ({ batchIndex, message }) => `RecordError(batchIndex=${batchIndex}, message='${message}')`,
      )
    return {
      message: `One or more records have been rejected due to ${this.#count} record errors in total, and only showing the first three errors at most: [${listedErrors.join(', ')}]`,
      records,
    }
  }
}

/** Formats a record as Kafka prints it. Kafka: common/record/DefaultRecord.java */
function describe({ offset, timestamp, keyLength, valueLength }: RecordCheck): string {
  const [key, value] = [Math.max(0, keyLength), Math.max(0, valueLength)]
  return `DefaultRecord(offset=${offset}, timestamp=${timestamp}, key=${key} bytes, value=${value} bytes)`
}

/**
 * Validates the records of a v2 batch that may be appended without rebuilding. No record becomes an
 * object, and the fast path, which is tried first, also needs no bigints.
 */
function checkRecordsInPlace(batch: RecordBatch, params: ValidationParams): CheckedRecords {
  const ordinary =
    batch.timestampType === 'CreateTime'
      ? checkOrdinaryRecords(batch, {
          compact: params.compact,
          checksTime: params.timestampType === 'CreateTime',
          now: params.now,
          beforeMs: params.timestampBeforeMaxMs,
          afterMs: params.timestampAfterMaxMs,
          ...limits(params),
        })
      : undefined
  return ordinary === undefined
    ? checkAnyRecords(batch, params)
    : { ...ordinary, maxTimestamp: BigInt(ordinary.maxTimestamp) }
}

/**
 * The general path of {@link checkRecordsInPlace}, which computes with bigints and reports each
 * invalid record.
 */
function checkAnyRecords(batch: RecordBatch, params: ValidationParams): CheckedRecords {
  const errors = new RecordErrors(batch, params)
  const cursor = batch.cursor(limits(params))
  const { baseTimestamp, maxTimestamp: headerMax } = batch
  const appendTime = batch.timestampType === 'LogAppendTime'
  const baseOffsetIsZero = batch.baseOffset === 0n
  const baseOffset = batch.baseOffset
  let count = 0
  let maxTimestamp = NO_TIMESTAMP
  let consecutive = true
  while (cursor.next()) {
    const timestamp = appendTime
      ? headerMax
      : BigInt.asIntN(
          64,
          baseTimestamp + (cursor.bigTimestampDelta ?? BigInt(cursor.timestampDelta)),
        )
    const { keyLength, valueLength } = cursor
    const offset = baseOffset + BigInt(cursor.offsetDelta)
    if (errors.check(count, { timestamp, offset, keyLength, valueLength })) {
      if (timestamp > maxTimestamp) maxTimestamp = timestamp
      const isNext = baseOffsetIsZero
        ? cursor.offsetDelta === count
        : baseOffset + BigInt(cursor.offsetDelta) === BigInt(count)
      if (!isNext) consecutive = false
    }
    count++
  }
  errors.throwIfAny()
  return { count, maxTimestamp, consecutive }
}

/** Validates the records of a batch that will be rebuilt, and adds them to `validRecords`. */
function checkRecords(
  batch: Batch,
  params: ValidationParams,
  validRecords: LogRecord[],
): CheckedRecords {
  const errors = new RecordErrors(batch, params)
  let count = 0
  let maxTimestamp = NO_TIMESTAMP
  if (batch.magic < 2) (batch as LegacyBatch).ensureInnerValid(limits(params))
  for (const record of recordsToRebuild(batch, params)) {
    const check = {
      timestamp: record.timestamp,
      offset: record.offset,
      keyLength: record.key?.length ?? -1,
      valueLength: record.value?.length ?? -1,
    }
    if (errors.check(count, check)) {
      if (record.timestamp > maxTimestamp) maxTimestamp = record.timestamp
      validRecords.push(record)
    }
    count++
  }
  errors.throwIfAny()
  return { count, maxTimestamp, consecutive: false }
}

/**
 * Writes the offsets and the leader epoch into the batch's header. The checksum covers neither, so
 * it is computed again only if the timestamp fields change too.
 */
function assignInPlace(
  bytes: Buffer,
  batch: RecordBatch,
  assigned: {
    readonly lastOffset: bigint
    readonly maxTimestamp: bigint
    readonly params: ValidationParams
  },
): Validated {
  const { lastOffset, params } = assigned
  const { buffer } = batch
  const logAppendTime = params.timestampType === 'LogAppendTime'
  const maxTimestamp = logAppendTime ? params.now : assigned.maxTimestamp
  buffer.writeBigInt64BE(
    BigInt.asIntN(64, lastOffset - BigInt(batch.lastOffsetDelta)),
    OFFSET_POSITION,
  )
  buffer.writeInt32BE(params.partitionLeaderEpoch, PARTITION_LEADER_EPOCH_POSITION)
  if (batch.timestampType !== params.timestampType || batch.maxTimestamp !== maxTimestamp) {
    const attributes = batch.attributes & KEPT_ATTRIBUTE_BITS & ~LOG_APPEND_TIME_BIT
    buffer.writeInt16BE(attributes | (logAppendTime ? LOG_APPEND_TIME_BIT : 0), ATTRIBUTES_POSITION)
    buffer.writeBigInt64BE(maxTimestamp, MAX_TIMESTAMP_POSITION)
    buffer.writeUInt32BE(crc32c(buffer.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  }
  return { bytes, batches: [batch], lastOffset, maxTimestamp, sizeMayHaveChanged: false }
}

function rebuild(first: Batch, records: readonly LogRecord[], params: ValidationParams): Validated {
  const logAppendTime = params.timestampType === 'LogAppendTime' ? params.now : undefined
  const builder = new BatchBuilder({
    compressionType: params.targetCompression,
    compressionLevel: params.targetCompressionLevel,
    baseOffset: params.firstOffset,
    logAppendTime,
    producerId: first.producerId,
    producerEpoch: first.producerEpoch,
    baseSequence: first.baseSequence,
    isTransactional: first.isTransactional,
    partitionLeaderEpoch: params.partitionLeaderEpoch,
  })
  for (const record of records) builder.append(record.timestamp, record)
  const maxCompressedBytes = params.bounds?.compressedBytes ?? Infinity
  if (
    params.targetCompression !== 'none' &&
    builder.uncompressedSize - RECORD_BATCH_OVERHEAD > maxCompressedBytes
  ) {
    throw new DecompressedTooLargeError(
      `more than ${maxCompressedBytes} bytes have to be compressed`,
      first.place,
    )
  }
  const bytes = builder.build()
  if (bytes === undefined) throw new CorruptBatchError('a batch holds no records', first.place)
  const batch = batchAt(bytes)
  return {
    bytes,
    batches: [batch],
    lastOffset: batch.lastOffset,
    maxTimestamp: batch.maxTimestamp,
    sizeMayHaveChanged: true,
  }
}
