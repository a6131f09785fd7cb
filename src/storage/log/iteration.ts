/**
 * Iterates over the batches of a log across its segments. `Log.batches` checks for damage and lost
 * offsets on the way, and `Log.uncheckedBatches` trusts the files, as a Kafka broker does.
 */
import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { copyOfBatch } from '../../records/batches.ts'
import type { IterateOptions, UncheckedOptions } from '../opening/options.ts'
import { AbortedFilter } from '../segments/aborted-filter.ts'
import { beyondSegmentError } from '../segments/batch-scanner.ts'
import { collectAbortedTxns } from '../segments/fetch.ts'
import type { LogSegment } from '../segments/segment.ts'
import { abortedTxnAt } from '../segments/txn-index.ts'
import { beginsAtOrAbove, CheckedBatches, provenLossError } from './checked-batches.ts'
import type { LogState } from './log-state.ts'

type Batches = Generator<Batch, void, void>

interface Range {
  readonly startOffset: bigint
  /**
   * Batches that begin at or above this offset are left out. If it is undefined, the iteration
   * reads to the end of the files.
   */
  readonly endOffset: bigint | undefined
  /** Whether the batches of aborted transactions are left out. */
  readonly committedOnly: boolean
}

/**
 * Implements `Log.batches`. The range is fixed by this call, and not by the first `next` of the
 * generator.
 */
export function iterateBatches(state: LogState, options: IterateOptions): Batches {
  const { startOffset = 0n, checkCrcs = true, reuseBuffer = false } = options
  const bound = state.isolationEnd(options.isolation ?? 'log_end')
  // The end offset of a read-only log may lie before damage, which the iteration must reach in
  // order to report it.
  const readsToEndOfFiles = state.context.readOnly && bound === state.logEndOffset
  const range = rangeOf(
    options,
    highest(startOffset, state.logStartOffset),
    readsToEndOfFiles ? undefined : bound,
  )
  return checkedBatches(state, range, { requestedStart: startOffset, checkCrcs, reuseBuffer })
}

function* checkedBatches(
  state: LogState,
  range: Range,
  options: {
    readonly requestedStart: bigint
    readonly checkCrcs: boolean
    readonly reuseBuffer: boolean
  },
): Batches {
  const { segments } = state.local
  const { proof } = state
  const { checkCrcs, reuseBuffer } = options
  const { endOffset } = range
  let { startOffset } = range
  let segment = segments.floor(startOffset) ?? segments.first
  // The caller asks for offsets before the first segment. They may have been lost with a file, and
  // not deleted by retention.
  if (segment?.baseOffset === state.logStartOffset && options.requestedStart < segment.baseOffset) {
    const loss = proof.findInGap(0n, segment.baseOffset)
    if (loss !== undefined) throw provenLossError(loss)
  }
  // A writable log knows its end for certain, so a poll at the end reads nothing.
  if (options.requestedStart > 0n && startOffset >= state.logEndOffset && !state.context.readOnly)
    return
  while (segment !== undefined && (endOffset === undefined || startOffset < endOffset)) {
    const nextBaseOffset = segments.higher(segment.baseOffset)?.baseOffset
    const filter = range.committedOnly ? abortedFilter(state, segment, startOffset) : undefined
    using batches = new CheckedBatches(segment, nextBaseOffset, {
      startOffset,
      endOffset,
      checkCrcs,
      proof,
    })
    for (let batch = batches.next(); batch !== undefined; batch = batches.next()) {
      if (filter?.isAborted(batch) !== true) yield reuseBuffer ? batch : copyOfBatch(batch)
    }
    if (nextBaseOffset === undefined) return
    // The caller may have compacted or deleted segments between two batches, so the next segment is
    // looked up anew.
    startOffset = highest(nextBaseOffset, state.logStartOffset)
    segment = segments.floor(startOffset)
  }
}

/** Implements `Log.uncheckedBatches`. */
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
    // Unreadable bytes at the end of a segment count as damage only if offsets are missing too.
    if (needsWholeSegments && position < scanner.end && nextOffset < end)
      throw beyondSegmentError(segment.logPath, position)
  }
}

/**
 * @param bound the offset at which the isolation level ends the read, or undefined for the end of
 * the files
 */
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
