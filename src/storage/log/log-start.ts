/**
 * Moves a log's start offset forward, and deletes its oldest segments, for `Log.deleteRecords` and
 * for retention. storage/segments/retention.ts decides which segments may be deleted.
 */
import { OffsetOutOfRangeError } from '../../base/errors.ts'
import type { AsyncAppends } from './append-async.ts'
import { flush, roll } from './roll.ts'
import type { LogState } from './log-state.ts'
import {
  deletableByLogStart,
  deletableBySize,
  deletableByTime,
  type RetainedLog,
} from '../segments/retention.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { deleteSegments } from '../segments/segment-operations.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { loadMaxTimestamps } from '../segments/timestamp-lookup.ts'
import type { LogSegment } from '../segments/segment.ts'

/**
 * Whether `offset` would move the log start offset forward. Throws OffsetOutOfRangeError above the
 * high watermark.
 */
function movesStart(state: LogState, offset: bigint): boolean {
  state.ensureWritable()
  if (offset > state.highWatermark) {
    throw new OffsetOutOfRangeError(
      `the log start cannot move to ${offset}, above the high watermark ${state.highWatermark}`,
      { offset, file: state.context.dir },
    )
  }
  return offset > state.logStartOffset
}

/** See `Log.deleteRecords`. */
export function deleteRecords(state: LogState, offset: bigint): boolean {
  if (state.updateStoredStart !== undefined && movesStart(state, offset)) {
    // After a power failure, the log must not end below its stored start offset.
    rollIfEndingBelow(state, offset)
    flush(state)
    state.updateStoredStart(() => offset)
  }
  return incrementLogStartOffset(state, offset)
}

/**
 * Rolls at the log end offset if the active segment's last batch ends below `start`. A log that was
 * truncated inside a gap in its offsets would otherwise reopen at the end of that batch, below its
 * start offset.
 */
export function rollIfEndingBelow(state: LogState, start: bigint): void {
  const { activeSegment } = state.local
  if (!state.mustReachStart || start <= activeSegment.baseOffset) return
  if (activeSegment.readNextOffset() < start) roll(state, state.logEndOffset)
}

/** Moves the log start forward; see `Log.incrementLogStartOffset`. */
export function incrementLogStartOffset(state: LogState, offset: bigint): boolean {
  if (!movesStart(state, offset)) return false
  state.logStartOffset = offset
  // The recovery point must not pass a roll whose files are still being synced in the background.
  if (state.flusher?.isSettled !== false) state.local.raiseRecoveryPoint(offset)
  state.leaderEpochs.truncateFromStart(offset, state.flusher !== undefined)
  state.flusher?.writeEpochs()
  state.producerState.onLogStartOffsetIncremented(offset)
  return true
}

/**
 * Deletes up to `most` of the oldest segments that are past retention; see `Log.deleteOldSegments`.
 * @param mayRoll if false, the active segment is not deleted, and is left for the next
 * {@link prepareDeletion} to roll
 */
export function deleteOldSegments(
  state: LogState,
  log: RetainedLog,
  most: number,
  mayRoll = true,
): number {
  state.checkWritable()
  let deleted = 0
  const remove = (candidates: readonly LogSegment[]): void => {
    const allowed = mayRoll ? candidates : candidates.slice(0, state.local.segments.count - 1)
    deleted += deletePrefix(state, allowed, most - deleted)
  }
  remove(deletableByLogStart(log))
  if (state.config.delete && deleted < most) {
    remove(deletableBySize(log))
    if (deleted < most) remove(deletableByTime(log, state.context.now()))
  }
  return deleted
}

/**
 * Deletes up to `most` of the segments that lie wholly below the log start offset, and ignores the
 * retention limits.
 */
export function deleteBelowStart(state: LogState, most: number): number {
  const { logStartOffset, local } = state
  const segmentsUpToStart = local.segments.all.filter(
    ({ baseOffset }) => baseOffset <= logStartOffset,
  )
  return deletePrefix(state, segmentsUpToStart.slice(0, -1), most)
}

/**
 * Does in the background the syncs on which {@link deleteOldSegments} would block: those of its own
 * roll, of an earlier roll, and of the leader epochs.
 */
export function* prepareDeletion(
  state: LogState,
  log: RetainedLog,
  appends: AsyncAppends | undefined,
): Steps<void> {
  const { flusher, local } = state
  if (flusher === undefined || appends === undefined) return
  const { delete: deletes, retentionMs } = state.config
  if (state.isOpen && deletes && retentionMs >= 0n && log.sizeInBytes > 0)
    yield* loadMaxTimestamps(log.segments, state.context.now() - retentionMs)
  const deletableCount = (): number => {
    state.checkWritable()
    const { length } = deletableByLogStart(log)
    if (!state.config.delete) return length
    const now = state.context.now()
    return Math.max(length, deletableBySize(log).length, deletableByTime(log, now).length)
  }
  const count = deletableCount()
  if (count === 0) return
  state.ensureInPlace()
  // All segments are to be deleted, so a new active segment is needed first.
  if (count === local.segments.count && local.activeSegment.size > 0) {
    state.ensureWritable()
    yield* awaitInSteps(appends.rollIf(() => deletableCount() === local.segments.count))
  }
  yield flusher.done
  const survivor = local.segments.all[Math.min(deletableCount(), local.segments.count - 1)]
  if (survivor === undefined || survivor === local.segments.first) return
  state.writing(() => startAt(state, survivor))
  yield flusher.done
}

/** Moves the log start offset to the base offset of the first segment that survives a deletion. */
function startAt(state: LogState, { baseOffset }: LogSegment): void {
  // The name and snapshot of this segment must be durable first, because they are all that remains
  // of the deleted segments.
  state.flusher?.settle(baseOffset)
  incrementLogStartOffset(state, baseOffset)
}

/**
 * Writes the leader epochs with the new log start offset, before any segment is deleted. Epochs
 * that begin before the first segment would be taken as a sign of lost records. On a full disk the
 * write is skipped, so that the deletion can make room for it.
 */
function storeLeaderEpochs({ leaderEpochs }: LogState): void {
  try {
    leaderEpochs.catchUp()
  } catch (error) {
    if (!isOutOfSpace(error)) throw error
  }
}

/**
 * Moves the log start offset past `candidates`, which are the oldest segments, and deletes up to
 * `most` of them. The rest are then below the log start offset, and a later call deletes them.
 */
function deletePrefix(state: LogState, candidates: readonly LogSegment[], most: number): number {
  if (candidates.length === 0) return 0
  state.ensureInPlace()
  state.abortCleaning()
  state.writing(() => {
    let toDelete = candidates
    const { segments } = state.local
    // A log always has a segment, so it rolls before all its segments are deleted.
    if (segments.count === candidates.length) {
      roll(state, 0n)
      const active = state.local.activeSegment.baseOffset
      toDelete = candidates.filter(({ baseOffset }) => baseOffset !== active)
    }
    const lastToDelete = toDelete.at(-1)
    if (lastToDelete === undefined) return
    const survivor = segments.higher(lastToDelete.baseOffset)
    if (survivor !== undefined) startAt(state, survivor)
    storeLeaderEpochs(state)
    const deletedNow = toDelete.slice(0, most)
    deleteSegments(segments, deletedNow)
    for (const { baseOffset } of deletedNow) state.producerState.removeSnapshotOf(baseOffset)
    state.proof.removeIndexes((base) => base < (segments.first?.baseOffset ?? 0n))
    state.flusher?.writeEpochs()
  })
  return Math.min(candidates.length, most)
}
