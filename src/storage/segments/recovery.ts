/**
 * The recovery of one segment after an unclean shutdown: it validates the batches, rebuilds the
 * indexes, replays the producer state and truncates an invalid tail. `LogSegment.recoverAfter`
 * calls it.
 */
import { CorruptBatchError, InvalidRecordError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { offsetAfter } from '../../records/batches.ts'
import { crcMismatch } from '../../records/batch-view.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { LogFile } from './log-file.ts'
import type { CompletedTxn } from '../producers/producer-append-info.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import type { SegmentIndexes } from './indexes.ts'
import type { VerifiedLogs } from './verified-logs.ts'
import type { TimestampOffset } from './time-index.ts'
import type { IndexState } from '../checkpoints/own-checkpoint.ts'

/**
 * The number of bytes of a segment that are recovered in one step, which takes some milliseconds if
 * its batches are tiny.
 */
const STEP_BYTES = 256 * 1024

/** The parts of a segment that recovery works on. */
export interface RecoverableSegment {
  readonly log: LogFile
  readonly logPath: string
  readonly indexes: SegmentIndexes
  readonly indexIntervalBytes: number
  ensureOffsetInRange(offset: bigint, position: number): void
  /**
   * Takes one more batch's timestamp into account, and returns the segment's largest timestamp so
   * far.
   */
  raiseMaxTimestamp(timestamp: bigint, offset: bigint): TimestampOffset
  updateTxnIndex(completed: CompletedTxn, lastStableOffset: bigint): void
}

/**
 * A first part of a segment that recovery can skip, because it is durable together with its index
 * entries, and has no batches with a producer id.
 */
export interface SyncedPart extends IndexState {
  /** The base offset of the segment. */
  readonly segment: bigint
  readonly endPosition: number
  readonly endOffset: bigint
}

/**
 * The place at which a log ends with a batch that no read can get past, although its checksum may
 * be correct.
 */
export interface UnreadableEnd {
  /** The base offset of the segment. */
  readonly segment: bigint
  readonly position: number
  readonly reason: string
}

export interface RecoveryParams {
  /**
   * The position of the first batch to check. The indexes already have the entries of the batches
   * before it.
   */
  readonly start: number
  readonly producerState: ProducerState
  /**
   * The leader epochs, to which recovery adds those that it finds. The caller writes their file.
   */
  readonly leaderEpochs: LeaderEpochs
  /**
   * Called before the segment is truncated, with the number of bytes to be removed and the problem
   * at the first of them.
   */
  readonly beforeCut: (bytes: number, reason: string) => void
  readonly verifiedLogs: VerifiedLogs | undefined
  /** A position at which the segment is truncated at the latest. */
  readonly unreadableEnd?: UnreadableEnd | undefined
}

/**
 * Validates the batches, fills the three indexes, and truncates the segment after the last valid
 * batch.
 * @returns the number of bytes removed
 *
 * Kafka: storage/internals/log/LogSegment.java, recover
 */
export function* recoverSegment(
  segment: RecoverableSegment,
  params: RecoveryParams,
): Steps<number> {
  const { log, logPath, indexes, indexIntervalBytes } = segment
  const { start, leaderEpochs, beforeCut, verifiedLogs, unreadableEnd } = params
  const { size } = log
  const verifiedTo = verifiedLogs?.verifiedTo(logPath, size) ?? 0
  // `known` gives the headers of batches that were verified before, which are not read again.
  // `keep` caches the headers of this scan for a later recovery
  // (storage/segments/verified-logs.ts).
  const { known, keep } = verifiedLogs?.walk(logPath, size, start) ?? {}
  let validBytes = start
  let lastIndexEntry = indexes.offset.lookup(indexes.offset.lastOffset).position
  let highestEpoch = -1
  let hasProducers = false
  let endOffset: bigint | undefined
  let reason = 'the last batch is not complete'
  using scanner = log.scanner({ start, read: 'headers', name: logPath })
  try {
    for (let stepEnd = STEP_BYTES; ;) {
      const { position } = scanner
      if (position === unreadableEnd?.position) {
        reason = unreadableEnd.reason
        break
      }
      if (position >= stepEnd) {
        yield
        yield* params.producerState.removeExpiredIfMany()
        stepEnd = position + STEP_BYTES
      }
      const header = known?.headerAt(position)
      let batch: Batch | undefined
      if (header === undefined) {
        batch = scanner.nextLazy()
        if (batch === undefined) break
        if (scanner.position > verifiedTo) ensureValid(batch, scanner)
      } else {
        batch = new RecordBatch(header, logPath, position)
        scanner.seek(position + batch.sizeInBytes)
      }
      keep?.(batch.buffer, position)
      const { lastOffset } = batch
      segment.ensureOffsetInRange(lastOffset, position)
      const max = segment.raiseMaxTimestamp(batch.maxTimestamp, lastOffset)
      if (validBytes - lastIndexEntry > indexIntervalBytes) {
        indexes.offset.append(lastOffset, validBytes)
        indexes.time.maybeAppend(max.timestamp, max.offset)
        lastIndexEntry = validBytes
      }
      validBytes += batch.sizeInBytes
      if (batch.magic >= 2) {
        // As in Kafka, a batch with an unknown magic or with offsets that do not rise is kept. It
        // is only noted, for the caller.
        const isDoubtful =
          batch.magic > 2 || (endOffset !== undefined && batch.baseOffset < endOffset)
        if (isDoubtful && verifiedLogs !== undefined) verifiedLogs.hasDoubtfulBatch = true
        const epoch = batch.partitionLeaderEpoch
        highestEpoch = Math.max(highestEpoch, epoch)
        const { latestEpoch } = leaderEpochs
        if (epoch >= 0 && (latestEpoch === undefined || epoch > latestEpoch)) {
          leaderEpochs.assignLater(epoch, batch.baseOffset)
        }
        if (batch.hasProducerId) {
          hasProducers = true
          replay(batch, scanner, segment, params.producerState)
        }
        endOffset = offsetAfter(batch)
        params.producerState.updateMapEndOffset(endOffset)
      }
    }
  } catch (error) {
    if (!(error instanceof CorruptBatchError || error instanceof InvalidRecordError)) throw error
    reason = error.message
  }
  verifiedLogs?.recordVerified(logPath, size, validBytes)
  // An intact segment without producer ids need not be scanned by a later recovery.
  if (validBytes === size && !hasProducers) {
    verifiedLogs?.recordPlain(logPath, size, { latestEpoch: highestEpoch, endOffset })
  }
  return log.keepUpTo(validBytes, (bytes) => {
    beforeCut(bytes, reason)
  })
}

/**
 * Verifies the size and checksum of the scanner's current batch, even if it is too large for the
 * scanner's buffer.
 * @throws CorruptBatchError
 */
export function ensureValid(batch: Batch, scanner: BatchScanner): void {
  if (batch.isComplete || (batch.magic >= 2 && batch.sizeInBytes < RECORD_BATCH_OVERHEAD)) {
    batch.ensureValid()
    return
  }
  const computed = scanner.computeCrc(batch)
  if (computed !== batch.crc) throw crcMismatch(batch.crc, computed, batch.place)
}

function replay(
  batch: Batch,
  scanner: BatchScanner,
  segment: RecoverableSegment,
  producerState: ProducerState,
): void {
  const completed = producerState.replay(batch.isControl ? scanner.whole(batch) : batch)
  if (completed === undefined) return
  segment.updateTxnIndex(completed, producerState.lastStableOffset(completed))
  // The transaction is dropped at once, because this state is only used for a snapshot, which holds
  // no ended transactions.
  producerState.completeTxn(completed, completed.lastOffset + 1n)
}
