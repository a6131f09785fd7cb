import { runToCompletion } from '../../base/concurrency/steps.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import { rebuildProducerState } from '../opening/producer-state-loader.ts'
import type { ProducerState } from '../producers/state.ts'
import { createCleanedSegment, replaceSegments, setSegmentModified } from '../segments/files.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'
import { type BatchFate, ErasedBatches, type Erasure } from './erased-batches.ts'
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
 * Rewrites each segment that holds selected records, the active one too, and swaps it in as the cleaner does. So a crash leaves
 * either the old or the new form of each segment.
 *
 * @throws CorruptBatchError for a damaged batch in a segment that has to be read
 */
export function eraseRecords(log: ErasedLog, erasure: Erasure): void {
  const { local, producerState } = log
  const batches = new ErasedBatches(erasure, producerState, local.logEnd.offset)
  const swaps = planSwaps(local, erasure, batches)
  // The snapshots come first, because a dry run cannot read the segments that it has written.
  for (const { baseOffset } of swaps.flat()) {
    if (local.segments.get(baseOffset) === undefined) takeSnapshotAt(log, baseOffset)
  }
  for (const swap of swaps) rewrite(log, swap, batches)
}

/**
 * The new segments, in groups that are swapped in together. The segment after a changed one is rewritten too in two cases:
 *
 * - A segment that has no record left is merged with it. Kafka would date that segment by its file, and end lookups by time there.
 * - If a segment loses its last batches, the next one begins where it now ends. A gap between them would look like a lost file.
 */
function planSwaps(local: LocalLog, erasure: Erasure, batches: ErasedBatches): NewSegment[][] {
  const segments = local.segments.all
  const logEndOffset = local.logEnd.offset
  const swaps: NewSegment[][] = []
  let continued: NewSegment | undefined
  let keptEnd = 0n
  for (const [i, segment] of segments.entries()) {
    const end = segments[i + 1]?.baseOffset ?? logEndOffset
    const holdsLogEnd = segment === local.activeSegment && segment.size === 0 && keptEnd < end
    if (holdsLogEnd || end - (continued?.baseOffset ?? end) > MAX_OFFSET_DELTA)
      continued = undefined
    if (
      !erasure.reaches(segment.baseOffset, end - 1n) &&
      (continued === undefined || !isIntact(local, segment))
    ) {
      continued = undefined
      continue
    }
    const fate = fateOf(local, segment, batches)
    if (continued === undefined && !fate.losesRecords) continue
    if (continued === undefined) swaps.push([])
    const target: NewSegment = continued ?? { baseOffset: segment.baseOffset, sources: [] }
    if (target.sources.length === 0) swaps.at(-1)?.push(target)
    target.sources.push(segment)
    keptEnd = fate.endOffset ?? keptEnd
    if (!fate.keepsRecords) continued = target
    else continued = fate.losesEnd ? { baseOffset: keptEnd, sources: [] } : undefined
  }
  if (continued?.sources.includes(local.activeSegment) === true) mergeBack(local, swaps, continued)
  return swaps
}

/** The last segment has no next one, so the one before it takes its empty batches. */
function mergeBack(local: LocalLog, swaps: NewSegment[][], last: NewSegment): void {
  const { segments, logEnd } = local
  const source = segments.lower(last.baseOffset)
  if (source === undefined || !isIntact(local, source)) return
  const planned = swaps.flat().find(({ sources }) => sources.includes(source))
  const before = planned ?? { baseOffset: source.baseOffset, sources: [source] }
  if (logEnd.offset - before.baseOffset > MAX_OFFSET_DELTA) return
  before.sources.push(...last.sources)
  const rest = swaps.pop()?.slice(0, -1) ?? []
  if (planned === undefined) rest.push(before)
  if (rest.length > 0) swaps.push(rest)
}

function fateOf(
  local: LocalLog,
  segment: LogSegment,
  batches: ErasedBatches,
): BatchFate & { readonly losesEnd: boolean } {
  let [losesRecords, keepsRecords, losesEnd] = [false, false, false]
  let endOffset: bigint | undefined
  for (const batch of validBatches(local, segment)) {
    const fate = batches.fateOf(batch)
    losesRecords ||= fate.losesRecords
    keepsRecords ||= fate.keepsRecords
    losesEnd = fate.endOffset !== batch.lastOffset + 1n
    endOffset = fate.endOffset ?? endOffset
  }
  return { losesRecords, keepsRecords, losesEnd, endOffset }
}

/** Recovery and truncation replay a segment from the snapshot at its base offset. */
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
      // Retention goes by this time where records have none.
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

/** A damaged neighbour is left alone, and does not stop the erasure. */
function isIntact(local: LocalLog, segment: LogSegment): boolean {
  try {
    for (const batches = validBatches(local, segment); batches.next().done !== true;);
    return true
  } catch (error) {
    if (error instanceof CorruptBatchError) return false
    throw error
  }
}

/** Each batch is good until the next. */
function* validBatches(local: LocalLog, segment: LogSegment): Generator<Batch, void> {
  const check = new RewriteCheck(local, segment)
  using scanner = segment.scanner({ read: 'whole' })
  for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
    check.ensureSound(batch)
    yield batch
  }
  check.ensureEnded(scanner)
}
