import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError, RecordListTooLargeError, StorageIoError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import type { LogRecord } from '../../records/record.ts'
import type { LogFlusher } from '../flush/log-flusher.ts'
import { sizeOfSegments } from '../segments/segments.ts'
import {
  filterBatch,
  CLEANER_RECORDS_PER_STEP,
  type BatchFilter,
  type BatchRetention,
} from './batch-filter.ts'
import { AbortReader } from './abort-reader.ts'
import { CleanedTransactions } from './cleaned-transactions.ts'
import type { OpenFile } from '../files/file-system.ts'
import type { LocalLog } from '../segments/local-log.ts'
import { OffsetMap, SLOT_BYTES } from './offset-map.ts'
import { RewriteCheck } from './rewrite-check.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import type { BatchScanner } from '../segments/batch-scanner.ts'
import {
  createCleanedSegment,
  replaceSegments,
  setSegmentModified,
} from '../segments/segment-operations.ts'
import { readNextOffset } from '../segments/segment-end.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { LogSegment } from '../segments/segment.ts'
import {
  pauseCheck,
  withDecompressed,
  type BatchCodecs,
} from '../segments/stepwise-decompression.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

export interface CleanParams {
  /** The offset below which the log has been cleaned before. */
  readonly firstDirtyOffset: bigint
  /**
   * The base offset of the first segment that must not be cleaned, which is the active segment at
   * the latest.
   */
  readonly firstUncleanableOffset: bigint
  readonly highWatermark: bigint
  readonly now: bigint
  /** The memory for the keys of one pass, at 24 bytes for each key; 128 MiB by default. */
  readonly dedupeBufferBytes?: number | undefined
  /** Codecs that handle large batches in another thread. Without them, no step has to wait. */
  readonly codecs?: BatchCodecs | undefined
  /**
   * Whether the pass throws at a segment whose indexes prove that records are lost. This is for a
   * caller that has not looked for lost records itself.
   * @internal
   */
  readonly refusesLoss?: boolean | undefined
  /**
   * The records below this offset are removed too. Kafka keeps the records below the log start
   * offset until their whole segment is deleted.
   * @internal
   */
  readonly removesBelow?: bigint | undefined
  /**
   * The tombstones from this offset on are kept even if they have expired, because a reader has yet
   * to fetch them.
   * @internal
   */
  readonly keepsTombstonesFrom?: bigint | undefined
}

export interface CleanResult {
  /**
   * The offset at which the next pass begins, which is the new value for
   * `cleaner-offset-checkpoint`.
   */
  readonly endOffset: bigint
  readonly segmentsBefore: number
  readonly segmentsAfter: number
  readonly bytesBefore: number
  readonly bytesAfter: number
}

const DEFAULT_DEDUPE_BUFFER_BYTES = 134_217_728
/**
 * The smallest estimate for the size of the offset map. It leaves slack, because a damaged log may
 * have more records than offsets.
 */
const MIN_MAP_BYTES = 1024 * 1024
/**
 * The map's memory for each dirty offset: two slots, so that a map of the estimated size stays half
 * empty.
 */
const MAP_BYTES_PER_OFFSET = 2 * SLOT_BYTES
/** `log.cleaner.io.buffer.load.factor`: how full the map may become. */
const LOAD_FACTOR = 0.9
/**
 * The cleaned segment is synced each time that this many bytes were written, because a long sync
 * holds up the whole process.
 */
const BYTES_PER_SYNC = 8 * 1024 * 1024
/**
 * The most segments that a broker merges into one. It swaps a group in a single step, which takes
 * half a millisecond for each segment. Later passes merge further.
 */
const MAX_SEGMENTS_PER_SWAP = 20

/**
 * One pass of the log cleaner. It keeps the last record of each key, removes the records of aborted
 * transactions, keeps the tombstones and markers that readers may still need, and swaps the cleaned
 * segments in. A crash at any point leaves either the old or the new segments, and the next load of
 * the log completes or discards the swap.
 *
 * Kafka: storage/internals/log/Cleaner.java
 */
export class Cleaner {
  readonly #local: LocalLog
  readonly #producerState: ProducerState
  readonly #logStartOffset: bigint
  readonly #params: CleanParams
  readonly #flusher: LogFlusher | undefined
  readonly #map: OffsetMap
  #isRolledBack = false

  /**
   * @param flusher the log's background flusher, if it has one and the caller can wait for promises
   * between steps
   */
  constructor(
    local: LocalLog,
    producerState: ProducerState,
    logStartOffset: bigint,
    params: CleanParams,
    flusher?: LogFlusher,
  ) {
    this.#flusher = flusher
    this.#local = local
    this.#producerState = producerState
    this.#logStartOffset = logStartOffset
    this.#params = params
    this.#map = new OffsetMap(mapBytes(local, params))
  }

  /**
   * Whether the pass ended while it was writing a new segment, and has deleted that segment's
   * files.
   */
  get isRolledBack(): boolean {
    return this.#isRolledBack
  }

  /**
   * Runs the pass, and yields between short steps. The log may grow between steps. Before segments
   * are removed or the log is closed, the caller must end this generator with `return`, which
   * leaves unchanged the segments that have not been swapped yet.
   */
  *run(): Steps<CleanResult> {
    try {
      return yield* this.#pass()
    } finally {
      this.#map.free()
    }
  }

  *#pass(): Steps<CleanResult> {
    const { segments, context } = this.#local
    const { firstDirtyOffset } = this.#params
    const lastCleanSegment = segments.range(0n, firstDirtyOffset).at(-1)
    // Messages of magic 0 and 1 have no delete horizon. Their tombstones are kept if their segment
    // was modified after this time, which is `delete.retention.ms` before that of the last segment
    // below the first dirty offset.
    const legacyHorizonMs =
      lastCleanSegment === undefined
        ? 0
        : lastCleanSegment.modifiedMs - Number(context.config.deleteRetentionMs)
    // Wait until the producer snapshots of earlier rolls are durable, before removing the records
    // from which they could be rebuilt.
    if (this.#flusher !== undefined) yield this.#flusher.done
    yield* this.#buildOffsetMap()
    const endOffset = this.#map.latestOffset + 1n
    const oldSegments = [...segments.range(0n, endOffset)]
    const bytesBefore = sizeOfSegments(oldSegments)
    const transactions = new CleanedTransactions()
    let bytesAfter = 0
    let segmentsAfter = 0
    for (const group of yield* this.#groupSegments(oldSegments)) {
      bytesAfter += yield* this.#cleanGroup(group, transactions, legacyHorizonMs)
      segmentsAfter++
    }
    return { endOffset, segmentsBefore: oldSegments.length, segmentsAfter, bytesBefore, bytesAfter }
  }

  /**
   * Creates the reader of the aborted transactions of a range (see `AbortRange`), and lets it add
   * the first part to `transactions`.
   */
  *#readAborts(
    transactions: CleanedTransactions,
    startOffset: bigint,
    upperBound: bigint,
    firstMarker = this.#logStartOffset,
  ): Steps<AbortReader> {
    const { segments } = this.#local
    const aborts = new AbortReader(transactions, {
      startOffset,
      upperBound,
      firstMarker,
      *indexesFrom(offset) {
        let segment = segments.floor(offset)
        for (; segment !== undefined; segment = segments.higher(segment.baseOffset)) {
          yield segment.txnIndex.checkedTxns()
        }
      },
    })
    yield* aborts.loadNextPart()
    return aborts
  }

  /**
   * Puts the keys of the dirty section into the offset map until it is full. The map's
   * `latestOffset` is then the last offset that was covered.
   */
  *#buildOffsetMap(): Steps<void> {
    const { firstDirtyOffset, firstUncleanableOffset } = this.#params
    const dirty = this.#local.segments.range(firstDirtyOffset, firstUncleanableOffset)
    const transactions = new CleanedTransactions()
    // Kafka also includes the aborted transactions whose markers are below the dirty section. It
    // never reads those markers, so their producers' later batches count as aborted, and replace no
    // older records.
    const firstMarker = firstDirtyOffset > this.#logStartOffset ? firstDirtyOffset : undefined
    const aborts = yield* this.#readAborts(
      transactions,
      firstDirtyOffset,
      firstUncleanableOffset,
      firstMarker,
    )
    for (const [index, segment] of dirty.entries()) {
      const next = dirty[index + 1]?.baseOffset ?? firstUncleanableOffset
      yield
      const isFull = yield* this.#mapSegment(segment, transactions, aborts)
      // The pass must not reach the first uncleanable offset, whatever offsets the records claim.
      if (!isFull || this.#map.latestOffset >= next) this.#map.latestOffset = next - 1n
      if (isFull) return
    }
  }

  /** Puts the keys of one segment into the offset map, and returns whether the map is full. */
  *#mapSegment(
    segment: LogSegment,
    transactions: CleanedTransactions,
    aborts: AbortReader,
  ): Steps<boolean> {
    const map = this.#map
    const { firstDirtyOffset } = this.#params
    const limit = Math.floor(map.slotCount * LOAD_FACTOR)
    const start = segment.indexedPosition(firstDirtyOffset)
    using scanner = segment.scanner({ start, read: 'buffered' })
    const check = new RewriteCheck(this.#local, segment)
    for (let batch; (batch = yield* this.#nextBatch(scanner, check)) !== undefined;) {
      yield* aborts.catchUp(batch.lastOffset)
      if (batch.isControl) transactions.onControlBatch(batch)
      else if (!transactions.onDataBatch(batch)) {
        const whole = batch
        const isFull = yield* withDecompressed(batch, this.#params.codecs, function* (options) {
          const isPauseDue = pauseCheck(CLEANER_RECORDS_PER_STEP)
          for (const record of whole.records(options)) {
            if (isPauseDue(record)) yield
            const { key, offset } = record
            if (key === null || offset < firstDirtyOffset) continue
            if (map.size >= limit) return true
            map.put(key, offset)
          }
          return false
        })
        if (isFull) {
          // A producer can give its records offsets beyond the end of their batch. Kafka trusts
          // those offsets.
          if (map.latestOffset > batch.lastOffset) map.latestOffset = batch.lastOffset
          return true
        }
      }
      if (batch.lastOffset >= firstDirtyOffset) map.latestOffset = batch.lastOffset
    }
    // The check for lost records is made here only if the whole segment was read.
    if (start === 0) this.#refuseLoss(segment, check.nextOffset)
    return false
  }

  /** Reads and checks the next whole batch. Returns undefined at the end of the segment. */
  *#nextBatch(scanner: BatchScanner, check: RewriteCheck): Steps<Batch | undefined> {
    const prefetched = this.#params.codecs && scanner.prefetch()
    if (prefetched !== undefined) yield prefetched
    const batch = scanner.nextLazy()
    if (batch === undefined) {
      check.ensureEnded(scanner)
      return undefined
    }
    const whole = yield* scanner.wholeInSteps(batch)
    check.ensureSound(whole)
    return whole
  }

  /**
   * Throws, if `refusesLoss` is set, when a segment's batches end at `end` although its indexes
   * name a later offset. The cleaned segment would get new indexes, after which the lost offsets
   * would look as if they had been compacted.
   */
  #refuseLoss(segment: LogSegment, end: bigint): void {
    if (this.#params.refusesLoss !== true) return
    const next = this.#local.segments.higher(segment.baseOffset)?.baseOffset ?? end
    if (next <= end || next <= this.#logStartOffset) return
    const {
      baseOffset,
      offsetIndex: { lastOffset },
      timeIndex: { lastEntry },
    } = segment
    // An empty index and an unused slot both give the base offset.
    const highestIndexedOffset = highest(
      lastOffset > baseOffset ? lastOffset : -1n,
      lastEntry.timestamp > 0n ? lastEntry.offset : -1n,
    )
    // Only an indexed offset in the gap between the last batch and the next segment proves a loss.
    if (highestIndexedOffset < end || highestIndexedOffset >= next) return
    throw new CorruptBatchError(
      `records are lost: the segment ends before offset ${end}, but its index names offset ${highestIndexedOffset}`,
      { file: segment.logPath, ...advice`${kafkats('verify')} names the repair` },
    )
  }

  /** Groups consecutive segments that, by their sizes before cleaning, fit into one segment. */
  *#groupSegments(segments: readonly LogSegment[]): Steps<readonly (readonly LogSegment[])[]> {
    const { segmentBytes, segmentIndexBytes } = this.#local.context.config
    const maxSegments = this.#flusher === undefined ? Infinity : MAX_SEGMENTS_PER_SWAP
    const groups: LogSegment[][] = []
    let total = { log: 0, index: 0, timeIndex: 0 }
    for (const [index, segment] of segments.entries()) {
      yield
      const group = groups.at(-1)
      const first = group?.[0]
      const lastOffset =
        (segments[index + 1]?.baseOffset ?? this.#params.firstUncleanableOffset) - 1n
      const sum = {
        log: total.log + segment.size,
        index: total.index + segment.offsetIndex.sizeInBytes,
        timeIndex: total.timeIndex + segment.timeIndex.sizeInBytes,
      }
      if (
        group !== undefined &&
        first !== undefined &&
        group.length < maxSegments &&
        sum.log <= segmentBytes &&
        sum.index <= segmentIndexBytes &&
        sum.timeIndex <= segmentIndexBytes &&
        (segment.size === 0 || lastOffset - first.baseOffset <= MAX_OFFSET_DELTA)
      ) {
        group.push(segment)
        total = sum
      } else {
        groups.push([segment])
        total = {
          log: segment.size,
          index: segment.offsetIndex.sizeInBytes,
          timeIndex: segment.timeIndex.sizeInBytes,
        }
      }
    }
    return groups
  }

  /**
   * Cleans a group of segments into one new segment, and swaps that in for the group. Returns its
   * size in bytes.
   */
  *#cleanGroup(
    group: readonly LogSegment[],
    transactions: CleanedTransactions,
    legacyHorizonMs: number,
  ): Steps<number> {
    const [first] = group
    const last = group.at(-1)
    if (first === undefined || last === undefined) return 0
    const { context, segments } = this.#local
    const cleaned = createCleanedSegment(context, first.baseOffset)
    // An unfinished segment is useless, so it is deleted at any failure. That matters most on a
    // full disk.
    let isComplete = false
    try {
      transactions.cleanedIndex = cleaned.txnIndex
      for (const [index, segment] of group.entries()) {
        if (segment.size === 0) this.#refuseLoss(segment, segment.baseOffset)
        // Skip an empty segment. Only a batch would consume its aborted transactions, and the next
        // segment reads them all again.
        if (segment.size === 0 && segment.txnIndex.entries === 0) continue
        const upperBound = group[index + 1]?.baseOffset ?? (yield* readNextOffset(segment))
        const aborts = yield* this.#readAborts(transactions, segment.baseOffset, upperBound)
        const retainsLegacyTombstones = segment.modifiedMs > legacyHorizonMs
        yield* this.#cleanSegment(
          segment,
          cleaned,
          { transactions, aborts },
          retainsLegacyTombstones,
        )
      }
      cleaned.onBecomeInactiveSegment()
      yield* this.#sync(cleaned.file)
      if (this.#flusher === undefined) cleaned.flush()
      else for (const file of cleaned.filesToFlush()) yield* this.#sync(file)
      yield
      setSegmentModified(context, cleaned, last.modifiedMs)
      // The swap ignores missing files, so it would succeed in memory only.
      if (!cleaned.isInPlace)
        throw new StorageIoError(`${cleaned.logPath} is gone`, { file: cleaned.logPath })
      isComplete = true
    } finally {
      if (!isComplete) cleaned.deleteFiles()
      this.#isRolledBack = !isComplete
    }
    // The snapshots are removed first. If the process is killed, a snapshot that outlived its
    // segment would be taken as proof of lost records.
    for (const { baseOffset } of group.slice(1)) this.#producerState.removeSnapshotOf(baseOffset)
    replaceSegments(context, segments, [cleaned], group, this.#flusher === undefined)
    if (this.#flusher !== undefined) {
      this.#flusher.segmentAdded(cleaned.baseOffset)
      yield this.#flusher.done
    }
    return cleaned.size
  }

  /**
   * Syncs a file. If the caller can wait for promises, which it shows by giving `codecs`, another
   * thread does the waiting for the disk.
   */
  *#sync(file: OpenFile): Steps<void> {
    let failure: unknown
    if (this.#params.codecs !== undefined)
      yield file.syncAhead?.().catch((error: unknown) => void (failure = error))
    if (failure !== undefined) throw failure as Error
    file.sync()
  }

  *#cleanSegment(
    source: LogSegment,
    target: LogSegment,
    {
      transactions,
      aborts,
    }: { readonly transactions: CleanedTransactions; readonly aborts: AbortReader },
    retainsLegacyTombstones: boolean,
  ): Steps<void> {
    const filter = new CleanerFilter({
      map: this.#map,
      transactions,
      producerState: this.#producerState,
      retainsLegacyTombstones,
      removesBelow: this.#params.removesBelow,
      keepsTombstonesFrom: this.#params.keepsTombstonesFrom,
      keptEnd:
        this.#local.context.rules?.cleanerKeepsBatchAtHighWatermark === true
          ? this.#params.highWatermark
          : this.#params.firstUncleanableOffset,
      now: this.#params.now,
      deleteRetentionMs: this.#local.context.config.deleteRetentionMs,
    })
    let syncedBytes = target.size
    using scanner = source.scanner({ read: 'buffered' })
    const check = new RewriteCheck(this.#local, source)
    for (let batch; (batch = yield* this.#nextBatch(scanner, check)) !== undefined;) {
      yield* aborts.catchUp(batch.lastOffset)
      const bytes = yield* filterBatch(batch, filter, this.#params.codecs)
      if (bytes === undefined) continue
      // A rebuilt batch may compress worse than the original, and a segment beyond 2 GiB could not
      // be opened.
      if (target.size + bytes.length > MAX_INT32) {
        throw new RecordListTooLargeError(
          `compaction would make a segment of more than ${MAX_INT32} bytes`,
          {
            ...batch.place,
            hint: 'the segment stays as it is; copy its records to another topic to compact them',
          },
        )
      }
      yield* target.appendInSteps(batchAt(bytes))
      if (target.size - syncedBytes < BYTES_PER_SYNC) continue
      yield* this.#sync(target.file)
      syncedBytes = target.size
    }
    this.#refuseLoss(source, check.nextOffset)
  }
}

interface CleanerFilterParams extends Pick<CleanParams, 'removesBelow' | 'keepsTombstonesFrom'> {
  readonly map: OffsetMap
  readonly transactions: CleanedTransactions
  readonly producerState: ProducerState
  readonly retainsLegacyTombstones: boolean
  /** The batch that ends just before this offset is kept, even if no record is left in it. */
  readonly keptEnd: bigint
  readonly now: bigint
  readonly deleteRetentionMs: bigint
}

/** Decides which batches and records of a segment compaction retains. */
class CleanerFilter implements BatchFilter {
  readonly now: bigint
  readonly deleteRetentionMs: bigint
  readonly #params: CleanerFilterParams
  #discardsRecords = false

  constructor(params: CleanerFilterParams) {
    this.#params = params
    this.now = params.now
    this.deleteRetentionMs = params.deleteRetentionMs
  }

  checkBatch(batch: Batch): {
    readonly retention: BatchRetention
    readonly containsMarkerForEmptyTxn: boolean
  } {
    const { transactions, keptEnd } = this.#params
    const { deleteHorizonMs } = batch
    const canDiscard = batch.isControl
      ? transactions.onControlBatch(batch)
      : transactions.onDataBatch(batch)
    // An aborted batch loses its records at once. A marker without data stays until its delete
    // horizon.
    this.#discardsRecords = batch.isControl
      ? canDiscard && deleteHorizonMs !== undefined && deleteHorizonMs <= this.now
      : canDiscard
    let retention: BatchRetention = this.#discardsRecords ? 'delete' : 'delete-empty'
    if (this.#isLastOfProducer(batch) || batch.lastOffset + 1n === keptEnd) {
      retention = 'retain-empty'
    }
    return { retention, containsMarkerForEmptyTxn: canDiscard && batch.isControl }
  }

  /**
   * Whether the batch holds its producer's last sequence or, if the producer has no data batch, is
   * a marker with its current epoch.
   */
  #isLastOfProducer(batch: Batch): boolean {
    if (!batch.hasProducerId) return false
    const producer = this.#params.producerState.producer(batch.producerId)
    if (producer === undefined) return false
    return producer.lastDataOffset >= 0n
      ? batch.lastOffset === producer.lastDataOffset
      : batch.isControl && batch.producerEpoch === producer.producerEpoch
  }

  retainsRecord(batch: Batch, record: LogRecord): boolean {
    if (this.#discardsRecords) return false
    if (batch.isControl) return true
    const { map, removesBelow, keepsTombstonesFrom } = this.#params
    const { key, offset } = record
    if (removesBelow !== undefined && offset < removesBelow) return false
    // The map does not cover this offset, so nothing is known about the record's key.
    if (offset > map.latestOffset) return true
    // A record is removed if it has no key, or a later record has the same key.
    if (key === null || offset < map.get(key)) return false
    if (record.value !== null) return true
    // The record is a tombstone, and the last record of its key.
    if (keepsTombstonesFrom !== undefined && offset >= keepsTombstonesFrom) return true
    const { deleteHorizonMs } = batch
    return batch.magic < 2
      ? this.#params.retainsLegacyTombstones
      : deleteHorizonMs === undefined || this.now < deleteHorizonMs
  }
}

/**
 * Returns the size of the offset map. It is no larger than the dirty records can fill, because a
 * large allocation makes V8 collect the whole heap. As in Kafka, it is at most 2 GiB.
 */
function mapBytes(
  { logEnd }: LocalLog,
  { firstDirtyOffset, dedupeBufferBytes = DEFAULT_DEDUPE_BUFFER_BYTES }: CleanParams,
): number {
  const filled = Number(logEnd.offset - firstDirtyOffset) * MAP_BYTES_PER_OFFSET
  const enough = Math.max(filled, MIN_MAP_BYTES)
  return Math.max(0, Math.min(dedupeBufferBytes, enough, MAX_INT32))
}
