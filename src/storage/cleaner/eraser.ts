/**
 * Erases selected records from a log by rewriting the segments that hold them. The other records
 * keep their offsets. storage/cleaner/erased-batches.ts defines the selection (`Erasure`), and
 * decides what is left of each batch.
 */
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import {
  createCleanedSegment,
  replaceSegments,
  setSegmentModified,
} from '../segments/segment-operations.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'
import { type ErasureEffect, ErasedBatches, type Erasure } from './erased-batches.ts'
import { RewriteCheck } from './rewrite-check.ts'

interface ErasedLog {
  readonly local: LocalLog
  readonly producerState: ProducerState
  readonly logStartOffset: bigint
}

/** A segment to be written, and the segments whose batches it gets. */
interface NewSegment {
  readonly baseOffset: bigint
  readonly sources: LogSegment[]
}

/**
 * Rewrites each segment that holds selected records, including the active one, and swaps it in as
 * the cleaner does. A crash therefore leaves either the old or the new form of each segment.
 *
 * @throws CorruptBatchError for a damaged batch in a segment that has to be read
 */
export function eraseRecords(log: ErasedLog, erasure: Erasure): void {
  const { local, producerState } = log
  const batches = new ErasedBatches(erasure, producerState, local.logEnd.offset)
  const swaps = planSwaps(local, erasure, batches)
  // The snapshots for new base offsets are taken first, because a dry run cannot read the segments
  // that it has written.
  for (const { baseOffset } of swaps.flat()) {
    if (local.segments.get(baseOffset) === undefined) takeSnapshotAt(log, baseOffset)
  }
  for (const swap of swaps) rewrite(log, swap, batches)
}

/**
 * Plans the new segments, in groups that are swapped in together. The segment after a changed one
 * is rewritten too in two cases:
 *
 * - A segment that has no record left is merged with the next one. Kafka would otherwise date it by
 *   its file's modification time, and end lookups by time there.
 * - If a segment loses its last batches, the next one begins where it now ends. A gap between them
 *   would look like a lost file.
 */
function planSwaps(local: LocalLog, erasure: Erasure, batches: ErasedBatches): NewSegment[][] {
  const segments = local.segments.all
  const logEndOffset = local.logEnd.offset
  const swaps: NewSegment[][] = []
  // The new segment that the next source segment must go into, in the two cases above.
  let pendingSegment: NewSegment | undefined
  // The offset after the last batch that remains in the segments planned so far.
  let remainingEnd = 0n
  for (const [i, segment] of segments.entries()) {
    const end = segments[i + 1]?.baseOffset ?? logEndOffset
    // An empty active segment stays as it is if only its base offset preserves the log end offset.
    const holdsLogEnd = segment === local.activeSegment && segment.size === 0 && remainingEnd < end
    // A segment also cannot join the pending one if its offsets would not fit there.
    if (holdsLogEnd || end - (pendingSegment?.baseOffset ?? end) > MAX_OFFSET_DELTA)
      pendingSegment = undefined
    if (
      // A segment without selected offsets is rewritten only to follow a changed one, and only if
      // it is intact.
      !erasure.reaches(segment.baseOffset, end - 1n) &&
      (pendingSegment === undefined || !isIntact(local, segment))
    ) {
      pendingSegment = undefined
      continue
    }
    const effect = effectOnSegment(local, segment, batches)
    if (pendingSegment === undefined && !effect.losesRecords) continue
    if (pendingSegment === undefined) swaps.push([])
    const target: NewSegment = pendingSegment ?? { baseOffset: segment.baseOffset, sources: [] }
    if (target.sources.length === 0) swaps.at(-1)?.push(target)
    target.sources.push(segment)
    remainingEnd = effect.endOffset ?? remainingEnd
    // The next segment joins this one if no record is left, and begins at this one's new end if it
    // has lost its last batches.
    if (!effect.keepsRecords) pendingSegment = target
    else pendingSegment = effect.losesEnd ? { baseOffset: remainingEnd, sources: [] } : undefined
  }
  if (pendingSegment?.sources.includes(local.activeSegment) === true)
    mergeBack(local, swaps, pendingSegment)
  return swaps
}

/**
 * Merges the last new segment, which has no records left, into the one before it, because there is
 * no next segment to take its empty batches.
 */
function mergeBack(local: LocalLog, swaps: NewSegment[][], last: NewSegment): void {
  const { segments, logEnd } = local
  const source = segments.lower(last.baseOffset)
  if (source === undefined || !isIntact(local, source)) return
  const plannedSegment = swaps.flat().find(({ sources }) => sources.includes(source))
  const before = plannedSegment ?? { baseOffset: source.baseOffset, sources: [source] }
  if (logEnd.offset - before.baseOffset > MAX_OFFSET_DELTA) return
  before.sources.push(...last.sources)
  // Remove `last`, which ends the last group. The segment before it takes its place, unless that is
  // planned already.
  const rest = swaps.pop()?.slice(0, -1) ?? []
  if (plannedSegment === undefined) rest.push(before)
  if (rest.length > 0) swaps.push(rest)
}

/**
 * Sums up the effect of the erasure on a segment. `losesEnd` says whether its last offset is lost.
 */
function effectOnSegment(
  local: LocalLog,
  segment: LogSegment,
  batches: ErasedBatches,
): ErasureEffect & { readonly losesEnd: boolean } {
  let [losesRecords, keepsRecords, losesEnd] = [false, false, false]
  let endOffset: bigint | undefined
  for (const batch of validBatches(local, segment)) {
    const effect = batches.effectOn(batch)
    losesRecords ||= effect.losesRecords
    keepsRecords ||= effect.keepsRecords
    losesEnd = effect.endOffset !== batch.lastOffset + 1n
    endOffset = effect.endOffset ?? endOffset
  }
  return { losesRecords, keepsRecords, losesEnd, endOffset }
}

/**
 * Writes a producer snapshot at the base offset of a new segment, because recovery and truncation
 * replay a segment from that snapshot.
 */
function takeSnapshotAt(
  { local, producerState, logStartOffset }: ErasedLog,
  lastOffset: bigint,
): void {
  if (lastOffset <= logStartOffset) return
  const draft = producerState.draft()
  const range = { segments: local.segments, logStartOffset, lastOffset }
  runToCompletion(
    rebuildProducerState({ ...range, producerState: draft, reloadFromCleanShutdown: false }),
  )
  producerState.takeSnapshotOf(draft)
}

/** Writes the new segments of one group, and swaps them in for their sources. */
function rewrite(
  { local, producerState }: ErasedLog,
  swap: readonly NewSegment[],
  batches: ErasedBatches,
): void {
  const { context, segments, logEnd } = local
  const replaced = swap.flatMap(({ sources }) => sources)
  const hasActive = replaced.includes(local.activeSegment)
  const created: LogSegment[] = []
  try {
    for (const { baseOffset, sources } of swap) {
      const cleaned = createCleanedSegment(context, baseOffset)
      created.push(cleaned)
      for (const source of sources) copyRemains(local, source, cleaned, batches)
      cleaned.onBecomeInactiveSegment()
      cleaned.flush()
      // Retention uses the modification time for a segment whose records have no timestamps.
      setSegmentModified(context, cleaned, sources.at(-1)?.modifiedMs ?? 0)
    }
  } catch (error) {
    for (const cleaned of created) cleaned.deleteFiles()
    throw error
  }
  for (const { baseOffset } of replaceSegments(context, segments, created, replaced)) {
    if (baseOffset < logEnd.offset) producerState.removeSnapshotOf(baseOffset)
  }
  if (!hasActive) return
  local.activeSegment.reserveIndexes()
  local.updateLogEndOffset(logEnd.offset)
}

function copyRemains(
  local: LocalLog,
  source: LogSegment,
  cleaned: LogSegment,
  batches: ErasedBatches,
): void {
  for (const batch of validBatches(local, source)) {
    for (const left of batches.remainsOf(batch, cleaned.maxTimestamp))
      runToCompletion(cleaned.appendInSteps(left))
  }
  for (const txn of source.txnIndex.checkedTxns()) cleaned.txnIndex.append(txn)
}

/**
 * Whether all batches of a segment are valid. A damaged neighbour of a changed segment is left
 * alone, and does not stop the erasure.
 */
function isIntact(local: LocalLog, segment: LogSegment): boolean {
  try {
    for (const batches = validBatches(local, segment); batches.next().done !== true;);
    return true
  } catch (error) {
    if (error instanceof CorruptBatchError) return false
    throw error
  }
}

/**
 * Yields the batches of a segment, and throws CorruptBatchError at damage. Each batch is valid only
 * until the next one is read.
 */
function* validBatches(local: LocalLog, segment: LogSegment): Generator<Batch, void> {
  const check = new RewriteCheck(local, segment)
  using scanner = segment.scanner({ read: 'whole' })
  for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
    check.ensureSound(batch)
    yield batch
  }
  check.ensureEnded(scanner)
}
