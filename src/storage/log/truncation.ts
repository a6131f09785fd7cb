import { InvalidArgumentError, KafkatsError } from '../../errors.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/state.ts'
import type { Steps } from '../segments/in-one-go.ts'
import { flush } from './roll.ts'
import type { LogState } from './state.ts'

/** The producers of a log before an offset. */
interface Replayed {
  readonly offset: bigint
  readonly producers: ProducerState
  /** False once the log has changed. */
  readonly isValid: () => boolean
}

const REPLAYED = new WeakMap<LogState, Replayed>()

/** A truncation replays the log from its last snapshot on, which may be a whole segment. This does it before, beside the log's own state. */
export function* prepareTruncation(
  state: LogState,
  offset: bigint,
  isWanted: () => boolean,
): Steps<void> {
  const { local, logStartOffset, logEndOffset, producerState } = state
  if (offset <= logStartOffset || offset >= logEndOffset || producerState.isEmpty) return
  const { segments } = local
  const before = [...segments.all]
  const isValid = (): boolean =>
    isWanted() &&
    state.isOpen &&
    state.logStartOffset === logStartOffset &&
    state.logEndOffset === logEndOffset &&
    segments.count === before.length &&
    segments.all.every((segment, i) => segment === before[i])
  const snapshot = producerState.snapshotOffsets.findLast(
    (each) => each > logStartOffset && each <= offset,
  )
  const highWatermark = state.highWatermark < offset ? state.highWatermark : offset
  const params = { segments, logStartOffset, highWatermark, lastOffset: offset }
  const replay = function* (): Steps<void> {
    const producers = producerState.draft()
    yield* rebuildProducerState({
      ...params,
      producerState: producers,
      reloadFromCleanShutdown: false,
    })
    // A draft passes over a snapshot that it cannot read.
    if (producers.latestSnapshotOffset !== snapshot) return
    yield* producers.prepareSnapshot()
    REPLAYED.set(state, { offset, producers, isValid })
  }
  const steps = replay()
  try {
    while (isValid() && steps.next().done !== true) yield
  } catch (error) {
    // The truncation meets the same.
    if (!(error instanceof KafkatsError)) throw error
  } finally {
    steps.return()
  }
}

/** Removes everything from an offset on; see `Log.truncateTo`. */
export function truncateTo(state: LogState, offset: bigint): boolean {
  state.ensureWritable()
  const { context, local, leaderEpochs } = state
  const replayed = REPLAYED.get(state)
  REPLAYED.delete(state)
  const producers =
    replayed?.offset === offset && replayed.isValid() ? replayed.producers : undefined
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
    const doomed = local.truncateTo(offset)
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
