import { InvalidArgumentError } from '../../errors.ts'
import { flush } from './roll.ts'
import type { LogState } from './state.ts'

/** Removes everything from an offset on; see `Log.truncateTo`. */
export function truncateTo(state: LogState, offset: bigint): boolean {
  state.ensureWritable()
  const { context, local, leaderEpochs } = state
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
