/**
 * Removes records from a single batch, for compaction (storage/cleaner/cleaner.ts) and for erasure
 * (storage/cleaner/eraser.ts). The long functions are generators that yield between short steps, so
 * that a large batch does not block the broker's event loop.
 */
import { InvalidRecordError } from '../../base/errors.ts'
import { unpooledBuffer, zeroedBuffer } from '../../base/platform/allocation.ts'
import { NO_TIMESTAMP, type Batch, type ReadRecordsOptions } from '../../records/batch.ts'
import {
  BatchBuilder,
  type BatchBuilderOptions,
  writeRecordBatchHeader,
} from '../../records/batch-builder.ts'
import { encodeAttributes } from '../../records/record-batch.ts'
import { incrementSequence } from '../../records/sequences.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { sizeOfRecordBody, type LogRecord } from '../../records/record.ts'
import { awaitInSteps, BYTES_PER_STEP, type Steps } from '../../base/concurrency/steps.ts'
import {
  COMPRESSED_PER_STEP,
  free,
  pauseCheck,
  withDecompressed,
  type BatchCodecs,
} from '../segments/stepwise-decompression.ts'
import { batchAt } from '../../records/batches.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { wrapperFrom } from '../../records/rewrite.ts'

/**
 * How a batch is treated: `delete` removes it whole, `delete-empty` removes it if no record is
 * left, and `retain-empty` keeps at least its header.
 */
export type BatchRetention = 'delete' | 'delete-empty' | 'retain-empty'

export interface BatchFilter {
  /** Called once for each batch, before {@link retainsRecord}. */
  checkBatch(batch: Batch): {
    readonly retention: BatchRetention
    /**
     * Whether the batch is a marker whose transaction has no data left, so that it may be removed
     * once its delete horizon has passed.
     */
    readonly containsMarkerForEmptyTxn: boolean
  }
  retainsRecord(batch: Batch, record: LogRecord): boolean
  readonly now: bigint
  readonly deleteRetentionMs: bigint
}

/** The number of records after which the generators yield, which is about a millisecond of work. */
export const CLEANER_RECORDS_PER_STEP = 500
/**
 * The most bytes by which a record can grow when it is rebuilt: its timestamp delta has another
 * base, and its length may need one more byte.
 */
const GROWTH_BYTES = 10

/**
 * Applies `filter` to a batch, and returns the bytes that are left: the batch's own if nothing
 * changed, a rebuilt batch, an empty batch of 61 bytes, or undefined if nothing is left. `batch`
 * must stay valid until the last step.
 *
 * Offsets, sequences, the producer and the epochs are preserved. A batch that still holds a
 * tombstone, or is a marker without data, gets a delete horizon if it has none yet.
 *
 * Kafka: common/record/MemoryRecords.java, filterTo
 *
 * @param codecs compress and decompress large batches in another thread; without them no step has
 * to wait
 */
export function* filterBatch(
  batch: Batch,
  filter: BatchFilter,
  codecs?: BatchCodecs,
): Steps<Buffer | undefined> {
  const batchCheck = filter.checkBatch(batch)
  if (batchCheck.retention === 'delete') return undefined
  return yield* withDecompressed(batch, codecs, (options) =>
    filterRecords(batch, options, { filter, batchCheck, codecs }),
  )
}

function* filterRecords(
  batch: Batch,
  options: ReadRecordsOptions,
  {
    filter,
    batchCheck,
    codecs,
  }: {
    readonly filter: BatchFilter
    readonly batchCheck: ReturnType<BatchFilter['checkBatch']>
    readonly codecs: BatchCodecs | undefined
  },
): Steps<Buffer | undefined> {
  const { retention, containsMarkerForEmptyTxn } = batchCheck
  /**
   * Whether each record is retained. A batch may hold millions, so the records are read again for
   * the rebuild instead of being kept.
   */
  const retained = new BitList()
  const isPauseDue = pauseCheck(CLEANER_RECORDS_PER_STEP)
  let retainedCount = 0
  let containsTombstones = false
  for (const record of batch.records(options)) {
    const isRetained = filter.retainsRecord(batch, record)
    retained.push(isRetained)
    if (isRetained) {
      retainedCount++
      if (record.value === null) containsTombstones = true
    }
    if (isPauseDue(record)) yield
  }
  if (retainedCount === 0) {
    if (retention !== 'retain-empty') return undefined
    if (batch.magic >= 2) return emptyBatch(batch)
    throw new InvalidRecordError('only batches of magic 2 can be kept empty', batch.place)
  }
  // A message of magic 0 or 1 is always rebuilt, as a v2 batch.
  const isUnchanged = batch.magic >= 2 && retainedCount === retained.length
  const needsHorizon =
    (containsTombstones || containsMarkerForEmptyTxn) && batch.deleteHorizonMs === undefined
  if (isUnchanged && !needsHorizon) return batch.buffer
  const horizon = needsHorizon
    ? BigInt.asIntN(64, filter.now + filter.deleteRetentionMs)
    : (batch.deleteHorizonMs ?? NO_TIMESTAMP)
  // As in Kafka, a sum that overflows gives no horizon, and the tombstones stay.
  const deleteHorizonMs = horizon < 0n ? undefined : horizon
  return yield* rebuild(batch, options, { retained, deleteHorizonMs, codecs })
}

function* rebuild(
  batch: Batch,
  options: ReadRecordsOptions,
  {
    retained,
    deleteHorizonMs,
    codecs,
  }: {
    readonly retained: BitList
    readonly deleteHorizonMs: bigint | undefined
    readonly codecs: BatchCodecs | undefined
  },
): Steps<Buffer | undefined> {
  const isV2 = batch.magic >= 2
  const unpackedBytes = options.payload?.length ?? batch.sizeInBytes
  // A builder copies all its bytes whenever it grows, so a large batch gets its worst-case size at
  // once. Pages that are never written take no memory.
  const memory =
    unpackedBytes > BYTES_PER_STEP
      ? unpooledBuffer(RECORD_BATCH_OVERHEAD + unpackedBytes + GROWTH_BYTES * retained.length)
      : undefined
  let builder: BatchBuilder | undefined
  const isPauseDue = pauseCheck(CLEANER_RECORDS_PER_STEP)
  let index = 0
  for (const record of batch.records(options)) {
    if (isPauseDue(record) || index === 0) yield
    if (!retained.at(index++)) continue
    builder ??= new BatchBuilder({
      ...builderOptionsOf(batch, isV2 ? batch.baseOffset : record.offset),
      deleteHorizonMs,
      memory,
    })
    const bytes = memory === undefined ? 0 : sizeOfRecordBody(0, 0, record)
    if (memory !== undefined && bytes > BYTES_PER_STEP) {
      yield* prefault(memory.subarray(builder.uncompressedSize).subarray(0, bytes))
    }
    builder.appendWithOffset(record.offset, record.timestamp, record)
  }
  if (builder === undefined) return undefined
  const { compressionType } = batch
  const isLarge = compressionType !== 'none' && builder.uncompressedSize > COMPRESSED_PER_STEP
  const compressed =
    isLarge && codecs !== undefined
      ? yield* awaitInSteps(codecs.compress(compressionType, builder.payload))
      : undefined
  const lastOffset = isV2 ? batch.lastOffset : undefined
  if (compressed === undefined || compressed.length <= BYTES_PER_STEP)
    return builder.build(lastOffset, compressed)
  // The result may be a hundred times larger than the producer's batch, so its buffer is prepared
  // in steps too.
  const target = unpooledBuffer(RECORD_BATCH_OVERHEAD + compressed.length)
  yield* prefault(target)
  const built = builder.build(lastOffset, compressed, target)
  free(compressed)
  yield
  return built
}

/**
 * Returns the part of a batch from `baseOffset` on, as a batch that begins at that offset and has
 * the same last offset and last sequence.
 */
export function batchFrom(batch: Batch, baseOffset: bigint): Batch {
  if (batch instanceof LegacyBatch) return batchAt(wrapperFrom(batch, baseOffset))
  const builder = new BatchBuilder({
    ...builderOptionsOf(batch, baseOffset),
    deleteHorizonMs: batch.deleteHorizonMs,
  })
  for (const record of batch.records()) {
    if (record.offset >= baseOffset)
      builder.appendWithOffset(record.offset, record.timestamp, record)
  }
  return batchAt(
    builder.build(batch.lastOffset) ??
      emptyBatch(batch, { baseOffset, maxTimestamp: NO_TIMESTAMP }),
  )
}

/**
 * Returns the builder options that keep a batch's header fields when it is rebuilt from
 * `baseOffset` on.
 */
function builderOptionsOf(batch: Batch, baseOffset: bigint): BatchBuilderOptions {
  return {
    compressionType: batch.compressionType,
    baseOffset,
    logAppendTime: batch.timestampType === 'LogAppendTime' ? batch.maxTimestamp : undefined,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: sequenceAt(batch, baseOffset),
    isTransactional: batch.isTransactional,
    isControl: batch.isControl,
    partitionLeaderEpoch: batch.partitionLeaderEpoch,
  }
}

function sequenceAt(batch: Batch, offset: bigint): number {
  const { baseSequence } = batch
  return baseSequence < 0
    ? baseSequence
    : incrementSequence(baseSequence, Number(offset - batch.baseOffset))
}

/**
 * Writes zeros to `memory` in steps, before a large copy into it that takes a single step. The
 * system allocates pages at the first write, which would otherwise take most of that copy's time.
 */
function* prefault(memory: Buffer): Steps<void> {
  for (let at = 0; at < memory.length; at += BYTES_PER_STEP) {
    memory.subarray(at, at + BYTES_PER_STEP).fill(0)
    yield
  }
}

/**
 * A list of booleans with one bit for each. A plain array of millions of elements takes 100 ms to
 * grow.
 */
class BitList {
  length = 0
  readonly #words: number[] = []

  push(flag: boolean): void {
    const at = this.length >>> 4
    this.#words[at] = (this.#words[at] ?? 0) | (Number(flag) << (this.length++ & 15))
  }

  at(index: number): boolean {
    return ((this.#words[index >>> 4] ?? 0) & (1 << (index & 15))) !== 0
  }
}

/**
 * Returns the header of `batch` without records. Such an empty batch preserves the producer's last
 * sequence.
 * @param fields the base offset and largest timestamp to use instead of the batch's own
 */
export function emptyBatch(
  batch: Batch,
  fields: Pick<Batch, 'baseOffset' | 'maxTimestamp'> = batch,
): Buffer {
  const { baseOffset, maxTimestamp } = fields
  const header = zeroedBuffer(RECORD_BATCH_OVERHEAD)
  const { lastOffset } = batch
  writeRecordBatchHeader(header, {
    baseOffset,
    lastOffsetDelta: Number(BigInt.asIntN(32, lastOffset - baseOffset)),
    partitionLeaderEpoch: batch.partitionLeaderEpoch,
    attributes: encodeAttributes({
      compressionId: 0,
      isLogAppendTime: batch.timestampType === 'LogAppendTime',
      isTransactional: batch.isTransactional,
      isControl: batch.isControl,
      hasDeleteHorizon: false,
    }),
    baseTimestamp: NO_TIMESTAMP,
    maxTimestamp,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: sequenceAt(batch, baseOffset),
    recordsCount: 0,
  })
  return header
}
