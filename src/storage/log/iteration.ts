import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { copyOfBatch } from '../../records/batches.ts'
import type { IterateOptions, UncheckedOptions } from '../opening/options.ts'
import { AbortedFilter } from '../segments/aborted-filter.ts'
import { beyondSegmentError } from '../segments/batch-scanner.ts'
import { collectAbortedTxns } from '../segments/fetch.ts'
import type { LogSegment } from '../segments/segment.ts'
import { abortedTxnAt } from '../segments/txn-index.ts'
import { beginsAtOrAbove, CheckedBatches, lossError } from './checked-batches.ts'
import type { LogState } from './state.ts'

type Batches = Generator<Batch, void, void>

interface Range {
  readonly startOffset: bigint
  /** Batches that begin at or above it are left out; undefined: everything in the files. */
  readonly endOffset: bigint | undefined
  /** Leaves out the batches of aborted transactions. */
  readonly committedOnly: boolean
}

/** See `Log.batches`. The range is fixed by the call, and not by the first step. */
export function iterateBatches(state: LogState, options: IterateOptions): Batches {
  const { startOffset = 0n, checkCrcs = true, reuseBuffer = false } = options
  const bound = state.isolationEnd(options.isolation ?? 'log_end')
  // The end of a log that is only read may lie before damage, which the walk has to meet.
  const isWhole = state.context.readOnly && bound === state.logEndOffset
  const range = rangeOf(
    options,
    highest(startOffset, state.logStartOffset),
    isWhole ? undefined : bound,
  )
  return checkedBatches(state, range, { wantedFrom: startOffset, checkCrcs, reuseBuffer })
}

function* checkedBatches(
  state: LogState,
  range: Range,
  how: { readonly wantedFrom: bigint; readonly checkCrcs: boolean; readonly reuseBuffer: boolean },
): Batches {
  const { segments } = state.local
  const { proof } = state
  const { checkCrcs, reuseBuffer } = how
  const { endOffset } = range
  let { startOffset } = range
  let segment = segments.floor(startOffset) ?? segments.first
  if (segment?.baseOffset === state.logStartOffset && how.wantedFrom < segment.baseOffset) {
    const loss = proof.findInGap(0n, segment.baseOffset)
    if (loss !== undefined) throw lossError(loss)
  }
  // A writer knows its end, so a poll there reads nothing.
  if (how.wantedFrom > 0n && startOffset >= state.logEndOffset && !state.context.readOnly) return
  while (segment !== undefined && (endOffset === undefined || startOffset < endOffset)) {
    const limit = segments.higher(segment.baseOffset)?.baseOffset
    const filter = range.committedOnly ? abortedFilter(state, segment, startOffset) : undefined
    using batches = new CheckedBatches(segment, limit, { startOffset, endOffset, checkCrcs, proof })
    for (let batch = batches.next(); batch !== undefined; batch = batches.next()) {
      if (filter?.isAborted(batch) !== true) yield reuseBuffer ? batch : copyOfBatch(batch)
    }
    if (limit === undefined) return
    // The loop's own program may have compacted or deleted the segments meanwhile.
    startOffset = highest(limit, state.logStartOffset)
    segment = segments.floor(startOffset)
  }
}

/** See `Log.uncheckedBatches`. */
export function iterateUnchecked(state: LogState, options: UncheckedOptions): Batches {
  const bound = state.isolationEnd(options.isolation ?? 'log_end')
  const range = rangeOf(options, options.startOffset ?? state.logStartOffset, bound)
  return uncheckedBatches(state, range, options.needsWholeSegments === true)
}

function* uncheckedBatches(state: LogState, range: Range, needsWholeSegments: boolean): Batches {
  const { segments } = state.local
  const { startOffset, endOffset } = range
  const { logEndOffset } = state
  let segment = segments.floor(startOffset) ?? segments.first
  for (; segment !== undefined; segment = segments.higher(segment.baseOffset)) {
    const filter = range.committedOnly ? abortedFilter(state, segment, startOffset) : undefined
    const start =
      startOffset <= segment.baseOffset ? 0 : segment.translateOffset(startOffset)?.position
    if (start === undefined) continue
    using scanner = segment.scanner({ start, read: 'whole' })
    let nextOffset = segment.baseOffset
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
      if (endOffset !== undefined && beginsAtOrAbove(batch, endOffset)) return
      if (needsWholeSegments) nextOffset = batch.lastOffset + 1n
      if (filter?.isAborted(batch) !== true) yield batch
    }
    const { position } = scanner
    const end = segments.higher(segment.baseOffset)?.baseOffset ?? logEndOffset
    if (needsWholeSegments && position < scanner.end && nextOffset < end)
      throw beyondSegmentError(segment.logPath, position)
  }
}

/** @param bound where the isolation ends */
function rangeOf(
  { endOffset, isolation }: Pick<IterateOptions, 'endOffset' | 'isolation'>,
  startOffset: bigint,
  bound: bigint | undefined,
): Range {
  const isEarlier = endOffset !== undefined && (bound === undefined || endOffset < bound)
  return {
    startOffset,
    endOffset: isEarlier ? endOffset : bound,
    committedOnly: isolation === 'read_committed',
  }
}

function abortedFilter(state: LogState, segment: LogSegment, startOffset: bigint): AbortedFilter {
  const { segments } = state.local
  const from = highest(startOffset, segment.baseOffset)
  const end = segments.higher(segment.baseOffset)?.baseOffset ?? state.logEndOffset
  return new AbortedFilter(collectAbortedTxns(segments, segment, from, end, abortedTxnAt))
}
