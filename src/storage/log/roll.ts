/**
 * Rolls a log to a new segment, and flushes it. These functions implement `Log.roll` and
 * `Log.flush`.
 */
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { RollParams } from '../segments/segment.ts'
import type { LogState } from './log-state.ts'

/**
 * A segment of more than this size may always roll, because the size of the disk bounds the number
 * of such segments.
 */
const FILLED_SEGMENT_BYTES = 16 * 1024 * 1024

/**
 * Whether an append begins a new segment. This is Kafka's rule, except that a small segment does
 * not roll if the log already has too many segments.
 */
export function shouldRoll(local: LocalLog, append: RollParams): boolean {
  const { activeSegment: segment, context, segments } = local
  if (!segment.shouldRoll(append)) return false
  // Only a part of a large append counts, because it may be rejected after the roll, and would then
  // leave a small segment behind.
  const countedAppendBytes = Math.min(append.appendBytes, FILLED_SEGMENT_BYTES / 2)
  const isSmall = segment.size + countedAppendBytes <= FILLED_SEGMENT_BYTES
  // Even a small segment must roll if the append's offsets do not fit it.
  if (!isSmall || !segment.canConvertToRelativeOffset(append.lastOffset)) return true
  return context.hasTooManySegments?.(segments.count) !== true
}

/** Begins a new segment; see `Log.roll`. */
export function roll(state: LogState, expectedNextOffset: bigint): void {
  state.ensureWritable()
  const { local, flusher } = state
  const base = local.rollBase(expectedNextOffset)
  state.writing(() => {
    // The name of a segment must be durable before the next segment is created.
    flusher?.settle()
    flusher?.checkpoint?.lower()
    local.roll(base, flusher !== undefined)
    state.producerState.updateMapEndOffset(base)
    const snapshot = state.producerState.takeSnapshot({ sync: flusher === undefined })
    state.keepHighWatermarkAtEnd()
    if (flusher === undefined) local.flushUpTo(base)
    else flusher.segmentAdded(base, snapshot)
  })
}

/** See `Log.rollInSteps`. */
export function* rollInSteps(state: LogState): Steps<void> {
  state.ensureWritable()
  if (state.flusher !== undefined) yield* awaitInSteps(state.flusher.prepareRoll())
  if (state.local.activeSegment.size > 0) roll(state, 0n)
  yield state.flusher?.done
}

/** Syncs everything above the recovery point; see `Log.flush`. */
export function flush(state: LogState): void {
  state.checkWritable()
  if (state.isUnchangedSinceClose) return
  state.writing(() => {
    const { isFlushDue } = state
    const parent = isFlushDue ? state.flusher?.unsyncedParent : undefined
    if (parent !== undefined) state.context.fs.syncDirectory(parent)
    state.flusher?.settle()
    state.local.flushUpTo(state.logEndOffset)
    if (isFlushDue) state.advanceHighWatermark()
  })
}
