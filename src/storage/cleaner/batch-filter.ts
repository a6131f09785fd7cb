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
  pauses,
  withUnpacked,
  type BatchCodecs,
} from '../segments/unpacking.ts'
import { batchAt } from '../../records/batches.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { wrapperFrom } from '../../records/rewrite.ts'

/** The fate of a batch: it is removed whole, it is removed if no record is left, or its header stays in any case. */
export type BatchRetention = 'delete' | 'delete-empty' | 'retain-empty'

export interface BatchFilter {
  /** Called once for each batch, before {@link retainsRecord}. */
  checkBatch(batch: Batch): {
    readonly retention: BatchRetention
    /** It is a marker whose transaction has no data left: it may go once its delete horizon has passed. */
    readonly containsMarkerForEmptyTxn: boolean
  }
  retainsRecord(batch: Batch, record: LogRecord): boolean
  readonly now: bigint
  readonly deleteRetentionMs: bigint
}

/** After so many records the caller gets a turn: about a millisecond. */
export const RECORDS_PER_STEP = 500
/** What a rebuilt record may grow by: its time counts from another base, and its length may need a further byte. */
const GROWTH_BYTES = 10

/**
 * What is left of `batch`: its own bytes if nothing changed, a rebuilt batch, an empty one of 61 bytes, or undefined.
 * Yields between steps, and `batch` must be valid until the last one. Offsets, sequences, producer and epoch stay; a batch that still holds a tombstone, or a marker without
 * data, gets a delete horizon the first time.
 *
 * Kafka: common/record/MemoryRecords.java, filterTo
 *
 * @param codecs for large batches; without them nothing has to be waited for
 */
export function* filterBatch(
  batch: Batch,
  filter: BatchFilter,
  codecs?: BatchCodecs,
): Steps<Buffer | undefined> {
  const verdict = filter.checkBatch(batch)
  if (verdict.retention === 'delete') return undefined
  return yield* withUnpacked(batch, codecs, (options) =>
    filterRecords(batch, options, { filter, verdict, codecs }),
  )
}

function* filterRecords(
  batch: Batch,
  options: ReadRecordsOptions,
  {
    filter,
    verdict,
    codecs,
  }: {
    readonly filter: BatchFilter
    readonly verdict: ReturnType<BatchFilter['checkBatch']>
    readonly codecs: BatchCodecs | undefined
  },
): Steps<Buffer | undefined> {
  const { retention, containsMarkerForEmptyTxn } = verdict
  /** Whether each record stays. A batch may unpack to millions, so the records themselves are read again. */
  const stays = new Flags()
  const isPauseDue = pauses(RECORDS_PER_STEP)
  let retainedCount = 0
  let containsTombstones = false
  for (const record of batch.records(options)) {
    const isRetained = filter.retainsRecord(batch, record)
    stays.push(isRetained)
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
  const isUnchanged = batch.magic >= 2 && retainedCount === stays.length
  const needsHorizon =
    (containsTombstones || containsMarkerForEmptyTxn) && batch.deleteHorizonMs === undefined
  if (isUnchanged && !needsHorizon) return batch.buffer
  const horizon = needsHorizon
    ? BigInt.asIntN(64, filter.now + filter.deleteRetentionMs)
    : (batch.deleteHorizonMs ?? NO_TIMESTAMP)
  // As in Kafka, a sum that overflows gives no horizon, and the tombstones stay.
  const deleteHorizonMs = horizon < 0n ? undefined : horizon
  return yield* rebuild(batch, options, { stays, deleteHorizonMs, codecs })
}

function* rebuild(
  batch: Batch,
  options: ReadRecordsOptions,
  {
    stays,
    deleteHorizonMs,
    codecs,
  }: {
    readonly stays: Flags
    readonly deleteHorizonMs: bigint | undefined
    readonly codecs: BatchCodecs | undefined
  },
): Steps<Buffer | undefined> {
  const isV2 = batch.magic >= 2
  const unpackedBytes = options.payload?.length ?? batch.sizeInBytes
  // To grow, a builder copies all that it has. What is never written takes no memory.
  const memory =
    unpackedBytes > BYTES_PER_STEP
      ? unpooledBuffer(RECORD_BATCH_OVERHEAD + unpackedBytes + GROWTH_BYTES * stays.length)
      : undefined
  let builder: BatchBuilder | undefined
  const isPauseDue = pauses(RECORDS_PER_STEP)
  let index = 0
  for (const record of batch.records(options)) {
    if (isPauseDue(record) || index === 0) yield
    if (!stays.at(index++)) continue
    builder ??= new BatchBuilder({
      ...headerOf(batch, isV2 ? batch.baseOffset : record.offset),
      deleteHorizonMs,
      memory,
    })
    const bytes = memory === undefined ? 0 : sizeOfRecordBody(0, 0, record)
    if (memory !== undefined && bytes > BYTES_PER_STEP) {
      yield* touch(memory.subarray(builder.uncompressedSize).subarray(0, bytes))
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
  // The producer may have packed it a hundred times better.
  const room = unpooledBuffer(RECORD_BATCH_OVERHEAD + compressed.length)
  yield* touch(room)
  const built = builder.build(lastOffset, compressed, room)
  free(compressed)
  yield
  return built
}

/** The part of a batch from an offset on, as a batch that begins there and ends with the same offset and sequence. */
export function batchFrom(batch: Batch, baseOffset: bigint): Batch {
  if (batch instanceof LegacyBatch) return batchAt(wrapperFrom(batch, baseOffset))
  const builder = new BatchBuilder({
    ...headerOf(batch, baseOffset),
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

/** The header of a batch that is built again from `baseOffset` on. */
function headerOf(batch: Batch, baseOffset: bigint): BatchBuilderOptions {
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

/** Before much is copied there in one step. Most of that time would go to the system, which gives memory when it is first written to. */
function* touch(memory: Buffer): Steps<void> {
  for (let at = 0; at < memory.length; at += BYTES_PER_STEP) {
    memory.subarray(at, at + BYTES_PER_STEP).fill(0)
    yield
  }
}

/** A list with a bit for each element. An array of millions takes 100 ms to grow. */
class Flags {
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
 * The header alone, so that the producer's last sequence is not forgotten.
 * @param fields those that differ from the batch's own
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
