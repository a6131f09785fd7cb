import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/state.ts'
import type { OffsetMetadata } from '../segments/fetch.ts'
import { endBelow, readLargestTimestamp } from '../segments/segment-end.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { TimestampOffset } from '../segments/time-index.ts'
import { flush } from './roll.ts'
import { deleteBelowStart, rollIfEndingBelow } from './start.ts'
import type { LogState } from './state.ts'
import { STRIDE, truncationStops } from './truncation-stops.ts'
import { closeEndedTransactions } from './ended-transactions.ts'

/** What a truncation to an offset would have to read the log for. */
interface Preparation {
  readonly offset: bigint
  /** False once the log has changed. */
  readonly isValid: () => boolean
  /** Of the segment that will be the last. */
  largest?: TimestampOffset | undefined
  producers?: ProducerState
}

type Known = Pick<Preparation, 'offset' | 'largest'>

const ATTEMPTS = 5
const PREPARATIONS = new WeakMap<LogState, Preparation>()

/** By the log end at which a long truncation pauses: what {@link hasNoProducers} said when it began. */
const HAD_NO_PRODUCERS = new WeakMap<OffsetMetadata, boolean>()

/** Then a truncation replays nothing, as in Kafka. Its stops must not change that: a producer may be missing only there. */
function hasNoProducers(state: LogState): boolean {
  if (state.alwaysRebuilds) return false
  return HAD_NO_PRODUCERS.get(state.local.logEnd) ?? state.producerState.isEmpty
}

/** See `Log.approachTruncation`. Each stop is a whole truncation, so the log may be led, closed or lost after any step. */
export function* approachTruncation(
  state: LogState,
  offset: bigint,
  isWanted: () => boolean,
  stride = STRIDE,
): Steps<void> {
  const { local } = state
  let end = state.logEndOffset
  const goesOn = (): boolean => isWanted() && state.isOpen && state.logEndOffset === end
  if (offset >= end || !goesOn()) return
  unshareNewEnd(state, offset)
  // No stop lies below the log start, so what retention has left there goes first.
  while (offset < state.logStartOffset && deleteBelowStart(state, stride.segmentCount) > 0) {
    yield
    if (!goesOn()) return
  }
  const largest = local.segments.floor(offset)?.timestampLostBy(offset)
  // Each cut removes these. Their segments stay until retention looks.
  for (const snapshot of state.producerState.snapshotOffsets) {
    if (snapshot >= state.logStartOffset) break
    state.writing(() => state.producerState.removeSnapshotOf(snapshot))
    yield
    if (!goesOn()) return
  }
  for (const stop of truncationStops(state, offset, stride)) {
    yield* prepareTruncation(state, { offset: stop }, goesOn)
    if (!goesOn()) return
    stopAt(state, stop)
    end = state.logEndOffset
    yield
  }
  yield* prepareTruncation(state, { offset, largest }, goesOn)
}

/** Leaves out a stop that is not prepared: it would read the log at once. */
function stopAt(state: LogState, offset: bigint): void {
  const { local } = state
  const found = takePreparation(state, offset)
  const hadNone = hasNoProducers(state)
  const replays = !hadNone && offset > state.logStartOffset
  if (found?.largest === undefined || (replays && found.producers === undefined)) return
  // A segment that begins at the stop is gone for a moment.
  const lowestEnd = endBelow(local.segments.lower(offset), offset)
  cut(state, { offset, lowestEnd }, found.producers, () =>
    local.segments.get(offset) === undefined
      ? local.truncateTo(offset, found.largest)
      : local.truncateToBase(offset),
  )
  HAD_NO_PRODUCERS.set(local.logEnd, hadNone)
}

function takePreparation(state: LogState, offset: bigint): Preparation | undefined {
  const found = PREPARATIONS.get(state)
  PREPARATIONS.delete(state)
  return found?.offset === offset && found.isValid() ? found : undefined
}

/** A truncation may read a whole segment for its largest timestamp, and again for its producers. This does it before, in steps. */
function* prepareTruncation(state: LogState, known: Known, isWanted: () => boolean): Steps<void> {
  const { local, flusher } = state
  const segment = local.segments.floor(known.offset)
  // A cut syncs what stays of its file, and what the flusher has left. A failure ends the log.
  const isInside = segment !== undefined && segment.baseOffset < known.offset
  if (flusher !== undefined)
    yield isInside ? flusher.syncFile(segment.file).catch(() => undefined) : flusher.done
  // Retention and compaction change the segments meanwhile.
  for (let i = 0; i < ATTEMPTS && isWanted(); i++) {
    state.endCleaning()
    if (yield* tryToPrepare(state, known, isWanted)) return
  }
}

/** @returns false if it was disturbed */
function* tryToPrepare(state: LogState, known: Known, isWanted: () => boolean): Steps<boolean> {
  const { local, logStartOffset, logEndOffset } = state
  if (known.offset >= logEndOffset) return true
  const { segments } = local
  const before = [...segments.all]
  const isValid = (): boolean =>
    isWanted() &&
    state.isOpen &&
    state.logStartOffset === logStartOffset &&
    state.logEndOffset === logEndOffset &&
    segments.count === before.length &&
    segments.all.every((segment, i) => segment === before[i])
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
    // The truncation meets the same.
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
  yield* segment.txnIndex.survey()
  if (offset <= logStartOffset || hasNoProducers(state)) return
  const snapshot = producerState.snapshotOffsets.findLast(
    (each) => each > logStartOffset && each <= offset,
  )
  // A replay that begins in an earlier segment writes snapshots on its way, and a draft writes none.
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
  // A draft passes over a snapshot that it cannot read.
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
  cut(state, { offset, lowestEnd }, producers, () => local.truncateTo(offset, largest))
  rollIfEndingBelow(state, state.logStartOffset)
  return true
}

/** The segment that will be the active one needs its own files even if it loses no byte, because appends follow. */
function unshareNewEnd(state: LogState, offset: bigint): void {
  state.ensureWritable()
  // The cleaner may be reading the file that is replaced.
  state.endCleaning()
  state.local.segments.floor(offset)?.unshare()
}

function cut(
  state: LogState,
  { offset, lowestEnd }: { readonly offset: bigint; readonly lowestEnd: bigint },
  producers: ProducerState | undefined,
  cutSegments: () => void,
): void {
  const { context, local, leaderEpochs } = state
  const hadNoProducers = state.alwaysRebuilds ? false : HAD_NO_PRODUCERS.get(local.logEnd)
  context.beforeTruncation?.(offset, lowestEnd)
  lowerStoredStart(state, lowestEnd)
  state.endCleaning()
  state.writing(() => {
    settle(state)
    state.removeSnapshotsAbove(offset)
    state.proof.removeIndexes((base) => base >= lowestEnd)
    cutSegments()
    leaderEpochs.truncateFromEnd(offset)
    if (offset < state.logStartOffset) state.logStartOffset = offset
    if (producers !== undefined) state.producerState.adopt(producers)
    state.rebuildProducerState(offset, hadNoProducers)
    if (state.alwaysRebuilds) closeEndedTransactions(state)
    context.fs.syncDirectory(context.dir) // a removed snapshot that came back would name other batches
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
  state.endCleaning()
  state.writing(() => {
    settle(state)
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

/** A stored start beyond the log end would hide the next records. */
function lowerStoredStart(state: LogState, endOffset: bigint): void {
  if (endOffset >= state.logStartOffset) return
  state.updateStoredStart?.((stored) => (stored === undefined ? stored : lowest(stored, endOffset)))
}

/** What other threads sync does not count after a truncation, so it is done here. */
function settle(state: LogState): void {
  state.flusher?.settle()
  if (state.isFlushDue) flush(state)
  state.flushDueAt = undefined
}
