import { InvalidArgumentError, KafkatsError } from '../../errors.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/state.ts'
import { readLargestTimestamp } from '../segments/header-walks.ts'
import type { Steps } from '../segments/in-one-go.ts'
import type { TimestampOffset } from '../segments/time-index.ts'
import { flush } from './roll.ts'
import type { LogState } from './state.ts'

/** What a truncation to an offset would have to read the log for. */
interface Preparation {
  readonly offset: bigint
  /** False once the log has changed. */
  readonly isValid: () => boolean
  /** Of the segment that will be the last. */
  largest?: TimestampOffset
  producers?: ProducerState
}

const PREPARATIONS = new WeakMap<LogState, Preparation>()

/** A truncation may read a whole segment for its largest timestamp, and again for its producers. This does it before, in steps. */
export function* prepareTruncation(
  state: LogState,
  offset: bigint,
  isWanted: () => boolean,
): Steps<void> {
  const { local, logStartOffset, logEndOffset } = state
  if (offset <= logStartOffset || offset >= logEndOffset) return
  const { segments } = local
  const before = [...segments.all]
  const isValid = (): boolean =>
    isWanted() &&
    state.isOpen &&
    state.logStartOffset === logStartOffset &&
    state.logEndOffset === logEndOffset &&
    segments.count === before.length &&
    segments.all.every((segment, i) => segment === before[i])
  const preparation = { offset, isValid }
  const steps = prepare(state, preparation)
  try {
    while (isValid()) {
      if (steps.next().done === true) return void PREPARATIONS.set(state, preparation)
      yield
    }
  } catch (error) {
    // The truncation meets the same.
    if (!(error instanceof KafkatsError)) throw error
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
  preparation.largest = yield* readLargestTimestamp(segment, { offset, position })
  // Then nothing is replayed.
  if (producerState.isEmpty) return
  const snapshot = producerState.snapshotOffsets.findLast(
    (each) => each > logStartOffset && each <= offset,
  )
  // A replay that begins in an earlier segment writes snapshots on its way, and a draft writes none.
  if ((snapshot ?? logStartOffset) < segment.baseOffset) return
  const producers = producerState.draft()
  yield* rebuildProducerState({
    ...{ segments, logStartOffset, lastOffset: offset, reloadFromCleanShutdown: false },
    producerState: producers,
  })
  // A draft passes over a snapshot that it cannot read.
  if (producers.latestSnapshotOffset !== snapshot) return
  yield* producers.prepareSnapshot()
  preparation.producers = producers
}

/** Removes everything from an offset on; see `Log.truncateTo`. */
export function truncateTo(state: LogState, offset: bigint): boolean {
  state.ensureWritable()
  const { context, local, leaderEpochs } = state
  const found = PREPARATIONS.get(state)
  PREPARATIONS.delete(state)
  const { largest, producers } = found?.offset === offset && found.isValid() ? found : {}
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
  context.beforeTruncation?.(offset)
  state.endCleaning()
  state.writing(() => {
    settle(state)
    const doomed = local.truncateTo(offset, largest)
    for (const { baseOffset } of doomed) state.producerState.removeSnapshotOf(baseOffset)
    leaderEpochs.truncateFromEnd(offset)
    if (offset < state.logStartOffset) state.logStartOffset = offset
    if (producers !== undefined) state.producerState.adopt(producers)
    state.rebuildProducerState(offset)
    context.fs.syncDirectory(context.dir) // a removed snapshot that came back would name other batches
    state.keepHighWatermarkAtEnd()
  })
  return true
}

/** Removes everything and starts again, empty, at `offset`. */
export function truncateFullyAndStartAt(
  state: LogState,
  offset: bigint,
  logStartOffset: bigint,
): void {
  state.context.beforeTruncation?.(offset)
  state.endCleaning()
  state.writing(() => {
    settle(state)
    state.local.truncateFullyAndStartAt(offset)
    state.leaderEpochs.clear()
    state.producerState.truncateFullyAndStartAt(offset)
    state.logStartOffset = logStartOffset
    state.rebuildProducerState(offset)
    state.updateHighWatermark(state.logEndOffset)
  })
}

/** What other threads sync does not count after a truncation, so it is done here. */
function settle(state: LogState): void {
  state.backlog?.settle()
  if (state.isFlushDue) flush(state)
  state.flushDueAt = undefined
}
