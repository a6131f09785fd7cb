import { runToCompletion } from '../../concurrency/steps.ts'
import { CorruptBatchError } from '../../errors.ts'
import { type Batch, NO_TIMESTAMP } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import type { LogRecord } from '../../records/record.ts'
import { createCleanedSegment, replaceSegments, setSegmentModified } from '../segments/files.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'
import { emptyBatch, filterBatch } from './batch-filter.ts'

/** Which records to take out of a log. Transaction markers are never offered. */
export interface Erasure {
  /** Whether any offset from `first` to `last`, which is included, may be selected. Other segments and batches are not decoded. */
  reaches(first: bigint, last: bigint): boolean
  /** Whether all records of a batch are selected, whatever they hold. Such a batch goes even if its records cannot be decoded. */
  takesWhole(batch: Batch): boolean
  takes(batch: Batch, record: LogRecord): boolean
  /** Called in the order of the log with the records that go: `count` of them lie from `first` to `last`. */
  onErased(first: bigint, last: bigint, count: number): void
}

/**
 * Rewrites each segment that holds selected records, the active one too, and swaps it in as the cleaner does. So a crash leaves
 * either the old or the new form of each segment.
 *
 * Every batch keeps its header, also one that loses all its records. Offsets, sequences, the first offsets of transactions and of
 * leader epochs, and the log end therefore stay as they are, for this replica and for one that copies it.
 *
 * @throws CorruptBatchError for a damaged batch in a segment that has to be read
 */
export function eraseRecords(local: LocalLog, erasure: Erasure): void {
  const segments = [...local.segments.all]
  for (const [i, segment] of segments.entries()) {
    const end = segments[i + 1]?.baseOffset ?? local.logEnd.offset
    if (erasure.reaches(segment.baseOffset, end - 1n) && holdsSelected(segment, erasure)) {
      rewrite(local, segment, erasure)
    }
  }
}

function holdsSelected(segment: LogSegment, erasure: Erasure): boolean {
  for (const batch of validBatches(segment)) if (hasSelected(batch, erasure)) return true
  return false
}

function hasSelected(batch: Batch, erasure: Erasure): boolean {
  if (batch.isControl || batch.count === 0) return false
  if (!erasure.reaches(batch.baseOffset, batch.lastOffset)) return false
  if (erasure.takesWhole(batch)) return true
  for (const record of batch.records()) if (erasure.takes(batch, record)) return true
  return false
}

function rewrite(local: LocalLog, segment: LogSegment, erasure: Erasure): void {
  const { context, segments, logEnd } = local
  const isActive = segment === local.activeSegment
  const cleaned = createCleanedSegment(context, segment.baseOffset)
  try {
    for (const batch of validBatches(segment)) {
      const left = hasSelected(batch, erasure) ? without(batch, erasure) : [batch]
      for (const each of left) runToCompletion(cleaned.appendInSteps(each))
    }
    for (const txn of segment.txnIndex.checkedTxns()) cleaned.txnIndex.append(txn)
    cleaned.onBecomeInactiveSegment()
    cleaned.flush()
    // Retention goes by this time where records have none.
    setSegmentModified(context, cleaned, segment.modifiedMs)
  } catch (error) {
    cleaned.deleteFiles()
    throw error
  }
  replaceSegments(context, segments, [cleaned], [segment])
  if (!isActive) return
  cleaned.reserveIndexes()
  local.updateLogEndOffset(logEnd.offset)
}

/** The batches that take the place of one with selected records. They cover its offsets. */
function without(batch: Batch, erasure: Erasure): readonly Batch[] {
  const { baseOffset, lastOffset, count } = batch
  if (count !== undefined && erasure.takesWhole(batch)) {
    erasure.onErased(baseOffset, lastOffset, count)
    return [batchAt(emptyBatch(batch))]
  }
  const bytes = runToCompletion(
    filterBatch(batch, {
      checkBatch: () => ({ retention: 'delete-empty', containsMarkerForEmptyTxn: false }),
      retainsRecord: (_, record) => {
        const isTaken = erasure.takes(batch, record)
        if (isTaken) erasure.onErased(record.offset, record.offset, 1)
        return !isTaken
      },
      // This gives no delete horizon: the time for which a tombstone stays begins only when the cleaner sees it.
      now: NO_TIMESTAMP,
      deleteRetentionMs: 0n,
    }),
  )
  if (bytes === undefined) return [batchAt(emptyBatch(batch))]
  const rest = batchAt(bytes)
  // What is left of a message of format 0 or 1 ends with its last record.
  return rest.lastOffset < lastOffset
    ? [rest, batchAt(emptyBatch(batch, rest.lastOffset + 1n))]
    : [rest]
}

/** Each batch is good until the next. A rewritten batch gets a new checksum, which must not cover damage. */
function* validBatches(segment: LogSegment): Generator<Batch, void> {
  const scanner = segment.scanner({ read: 'whole' })
  try {
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
      batch.ensureValid()
      yield batch
    }
    if (scanner.position >= scanner.end) return
    throw new CorruptBatchError('a batch reaches beyond the end of its segment', {
      file: segment.logPath,
      position: scanner.position,
      hint: '"kafkats verify" shows how much of the file is intact',
    })
  } finally {
    scanner.close()
  }
}
