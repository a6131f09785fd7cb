/**
 * Truncates a log, which implements `Log.truncateTo` and `Log.truncateFullyAndStartAt`.
 *
 * A broker must not block for long, so it calls `approachTruncation` first. That shortens the log
 * through a series of intermediate offsets, called stops (storage/log/truncation-stops.ts), and
 * computes in short steps a `Preparation` for each stop and for the final truncation.
 */
import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import type { OffsetMetadata } from '../segments/fetch.ts'
import { endBelow, readLargestTimestamp } from '../segments/segment-end.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { TimestampOffset } from '../segments/time-index.ts'
import { flush } from './roll.ts'
import { deleteBelowStart, rollIfEndingBelow } from './log-start.ts'
import type { LogState } from './log-state.ts'
import { DEFAULT_STRIDE, truncationStops } from './truncation-stops.ts'
import { closeEndedTransactions } from './ended-transactions.ts'

/** The facts for which a truncation to `offset` would have to read the log, computed in advance. */
interface Preparation {
  readonly offset: bigint
  /** Whether the preparation still applies, which it does not once the log has changed. */
  readonly isValid: () => boolean
  /** The largest timestamp that remains in the segment that will be the last, with its offset. */
  largest?: TimestampOffset | undefined
  /** The producer state at `offset`, if it could be built in advance. */
  producers?: ProducerState
}

type PreparationSeed = Pick<Preparation, 'offset' | 'largest'>

/** The most attempts to prepare one truncation while the log keeps changing. */
const MAX_PREPARE_ATTEMPTS = 5
/** The latest preparation of each log, which the next truncation consumes. */
const PREPARATIONS = new WeakMap<LogState, Preparation>()

/**
 * The result that {@link hasNoProducers} had when a long truncation began, keyed by the log end at
 * which that truncation has stopped.
 */
const HAD_NO_PRODUCERS = new WeakMap<OffsetMetadata, boolean>()

/**
 * Whether the log has no producers, in which case a truncation replays nothing, as in Kafka. The
 * stops of a long truncation must not change the answer, because a producer may be absent only at a
 * stop.
 */
function hasNoProducers(state: LogState): boolean {
  if (state.alwaysRebuilds) return false
  return HAD_NO_PRODUCERS.get(state.local.logEnd) ?? state.producerState.isEmpty
}

/**
 * Implements `Log.approachTruncation`. Each stop is a complete truncation, so after any step the
 * replica may become leader, or the log may be closed or lost in a crash.
 */
export function* approachTruncation(
  state: LogState,
  offset: bigint,
  isWanted: () => boolean,
  stride = DEFAULT_STRIDE,
): Steps<void> {
  const { local } = state
  let end = state.logEndOffset
  const shouldContinue = (): boolean => isWanted() && state.isOpen && state.logEndOffset === end
  if (offset >= end || !shouldContinue()) return
  unshareNewEnd(state, offset)
  // No stop lies below the log start offset, so the segments that retention has left there are
  // deleted first.
  while (offset < state.logStartOffset && deleteBelowStart(state, stride.segmentCount) > 0) {
    yield
    if (!shouldContinue()) return
  }
  // This is read before the stops change the segment, and is used only for the final truncation.
  const largest = local.segments.floor(offset)?.timestampLostBy(offset)
  // Every truncation removes the snapshots below the log start offset, so do that here in steps.
  // Their segments stay until retention runs.
  for (const snapshot of state.producerState.snapshotOffsets) {
    if (snapshot >= state.logStartOffset) break
    state.writing(() => state.producerState.removeSnapshotOf(snapshot))
    yield
    if (!shouldContinue()) return
  }
  for (const stop of truncationStops(state, offset, stride)) {
    yield* prepareTruncation(state, { offset: stop }, shouldContinue)
    if (!shouldContinue()) return
    stopAt(state, stop)
    end = state.logEndOffset
    yield
  }
  yield* prepareTruncation(state, { offset, largest }, shouldContinue)
}

/**
 * Truncates to one stop. A stop without a complete preparation is skipped, because it would have to
 * read the log in a single step.
 */
function stopAt(state: LogState, offset: bigint): void {
  const { local } = state
  const preparation = takePreparation(state, offset)
  const hadNoProducers = hasNoProducers(state)
  const replays = !hadNoProducers && offset > state.logStartOffset
  if (preparation?.largest === undefined || (replays && preparation.producers === undefined)) return
  // A segment that begins at the stop is deleted and created again, so a crash in between leaves
  // the log ending in the segment before.
  const lowestEnd = endBelow(local.segments.lower(offset), offset)
  applyTruncation(state, { offset, lowestEnd }, preparation.producers, () =>
    local.segments.get(offset) === undefined
      ? local.truncateTo(offset, preparation.largest)
      : local.truncateToBase(offset),
  )
  HAD_NO_PRODUCERS.set(local.logEnd, hadNoProducers)
}

function takePreparation(state: LogState, offset: bigint): Preparation | undefined {
  const preparation = PREPARATIONS.get(state)
  PREPARATIONS.delete(state)
  return preparation?.offset === offset && preparation.isValid() ? preparation : undefined
}

/**
 * A truncation may read a whole segment for its largest timestamp, and again for its producers.
 * This does both in advance, in steps, and stores the result in `PREPARATIONS`.
 */
function* prepareTruncation(
  state: LogState,
  known: PreparationSeed,
  isWanted: () => boolean,
): Steps<void> {
  const { local, flusher } = state
  const segment = local.segments.floor(known.offset)
  // The truncation would block on syncing the remainder of its file, and on the flusher's queued
  // jobs, so wait for those here. A failed sync makes the log unusable.
  const isInside = segment !== undefined && segment.baseOffset < known.offset
  if (flusher !== undefined)
    yield isInside ? flusher.syncFile(segment.file).catch(() => undefined) : flusher.done
  // Retention and compaction may change the segments between steps, which invalidates an attempt.
  for (let i = 0; i < MAX_PREPARE_ATTEMPTS && isWanted(); i++) {
    state.abortCleaning()
    if (yield* tryToPrepare(state, known, isWanted)) return
  }
}

/** Makes one attempt to prepare a truncation. Returns false if the log changed meanwhile. */
function* tryToPrepare(
  state: LogState,
  known: PreparationSeed,
  isWanted: () => boolean,
): Steps<boolean> {
  const { local, logStartOffset, logEndOffset } = state
  if (known.offset >= logEndOffset) return true
  const { segments } = local
  const segmentsAtStart = [...segments.all]
  const isValid = (): boolean =>
    isWanted() &&
    state.isOpen &&
    state.logStartOffset === logStartOffset &&
    state.logEndOffset === logEndOffset &&
    segments.count === segmentsAtStart.length &&
    segments.all.every((segment, i) => segment === segmentsAtStart[i])
  const preparation = { ...known, isValid }
  const steps = prepare(state, preparation)
  try {
    while (isValid()) {
      if (steps.next().done === true) {
        PREPARATIONS.set(state, preparation)
        return true
      }
      yield
    }
    return false
  } catch (error) {
    // The truncation itself will run into the same error, and report it.
    if (!(error instanceof KafkatsError)) throw error
    return true
  } finally {
    steps.return()
  }
}

function* prepare(state: LogState, preparation: Preparation): Steps<void> {
  const { offset } = preparation
  const { local, logStartOffset, producerState } = state
  const { segments } = local
  const segment = segments.floor(offset)
  if (segment === undefined) return
  const position = segment.translateOffsetAsKafka(offset)?.position ?? segment.size
  preparation.largest ??= yield* readLargestTimestamp(segment, { offset, position })
  yield* segment.txnIndex.summarizeAll()
  if (offset <= logStartOffset || hasNoProducers(state)) return
  const snapshot = producerState.snapshotOffsets.findLast(
    (each) => each > logStartOffset && each <= offset,
  )
  // A replay that begins in an earlier segment must write snapshots on its way, which the read-only
  // draft of the state cannot do.
  if ((snapshot ?? logStartOffset) < segment.baseOffset) return
  const producers = producerState.draft()
  yield* rebuildProducerState({
    segments,
    logStartOffset,
    lastOffset: offset,
    reloadFromCleanShutdown: false,
    producerState: producers,
    highWatermark: state.highWatermark,
  })
  // The draft skips a snapshot that it cannot read, so the truncation must then load the state
  // itself.
  if (producers.latestSnapshotOffset !== snapshot) return
  yield* producers.prepareSnapshot()
  preparation.producers = producers
}

/** Removes everything from an offset on; see `Log.truncateTo`. */
export function truncateTo(state: LogState, offset: bigint): boolean {
  state.ensureWritable()
  const { local, leaderEpochs } = state
  const { largest, producers } = takePreparation(state, offset) ?? {}
  if (offset < 0n) throw new InvalidArgumentError(`a log cannot be truncated to offset ${offset}`)
  // No record is removed, but an epoch that begins at the log end and has no records is, as in
  // Kafka.
  if (offset >= state.logEndOffset) {
    leaderEpochs.truncateFromEnd(state.logEndOffset)
    return false
  }
  const firstBase = local.segments.first?.baseOffset ?? 0n
  if (firstBase > offset) {
    truncateFullyAndStartAt(state, offset, offset)
    return true
  }
  unshareNewEnd(state, offset)
  // Kafka looks for the largest timestamp that is left only if the segment has read its time index before.
  if (state.alwaysRebuilds) void local.segments.floor(offset)?.maxTimestampSoFar
  const lowestEnd = endBelow(local.segments.floor(offset), offset)
  applyTruncation(state, { offset, lowestEnd }, producers, () => local.truncateTo(offset, largest))
  rollIfEndingBelow(state, state.logStartOffset)
  return true
}

/**
 * Gives the segment that will become active its own copy of any hard-linked files. It needs that
 * even if it loses no byte, because appends follow.
 */
function unshareNewEnd(state: LogState, offset: bigint): void {
  state.ensureWritable()
  // The cleaner may be reading the file that is replaced.
  state.abortCleaning()
  state.local.segments.floor(offset)?.unshare()
}

/**
 * Performs a truncation, with `cutSegments` changing the segments themselves. `lowestEnd` is the
 * lowest offset at which the log may end afterwards, or after a crash in between. `producers` is
 * the prepared producer state, if there is one.
 */
function applyTruncation(
  state: LogState,
  { offset, lowestEnd }: { readonly offset: bigint; readonly lowestEnd: bigint },
  producers: ProducerState | undefined,
  cutSegments: () => void,
): void {
  const { context, local, leaderEpochs } = state
  const hadNoProducers = state.alwaysRebuilds ? false : HAD_NO_PRODUCERS.get(local.logEnd)
  context.beforeTruncation?.(offset, lowestEnd)
  lowerStoredStart(state, lowestEnd)
  state.abortCleaning()
  state.writing(() => {
    finishPendingSyncs(state)
    state.removeSnapshotsAbove(offset)
    state.proof.removeIndexes((base) => base >= lowestEnd)
    cutSegments()
    leaderEpochs.truncateFromEnd(offset)
    if (offset < state.logStartOffset) state.logStartOffset = offset
    if (producers !== undefined) state.producerState.adopt(producers)
    state.rebuildProducerState(offset, hadNoProducers)
    if (state.alwaysRebuilds) closeEndedTransactions(state)
    // The removal of snapshots must be durable. A snapshot that came back after a power loss would
    // describe other batches.
    context.fs.syncDirectory(context.dir)
    state.keepHighWatermarkAtEnd()
  })
}

/** Removes everything and starts again, empty, at `offset`. */
export function truncateFullyAndStartAt(
  state: LogState,
  offset: bigint,
  logStartOffset: bigint,
): void {
  state.context.beforeTruncation?.(offset, 0n)
  lowerStoredStart(state, logStartOffset)
  state.abortCleaning()
  state.writing(() => {
    finishPendingSyncs(state)
    state.removeSnapshotsAbove(-1n)
    state.proof.removeIndexes(() => true)
    state.local.truncateFullyAndStartAt(offset, state.logStartOffset)
    state.leaderEpochs.clear()
    state.producerState.truncateFullyAndStartAt(offset)
    state.logStartOffset = logStartOffset
    state.rebuildProducerState(offset)
    state.updateHighWatermark(state.logEndOffset)
  })
}

/**
 * Lowers the stored log start offset to the new end of the log. A stored start beyond the end would
 * hide the next records.
 */
function lowerStoredStart(state: LogState, endOffset: bigint): void {
  if (endOffset >= state.logStartOffset) return
  state.updateStoredStart?.((stored) => (stored === undefined ? stored : lowest(stored, endOffset)))
}

/**
 * Finishes the outstanding syncs on this thread, because a background sync no longer raises the
 * recovery point after a truncation.
 */
function finishPendingSyncs(state: LogState): void {
  state.flusher?.settle()
  if (state.isFlushDue) flush(state)
  state.flushDueAt = undefined
}
