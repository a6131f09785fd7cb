/**
 * The fast path of `RecordLog.get`, which finds one record through the offset index of the open
 * log. Anything unusual is left to the general reader (open-log/reader.ts), which
 * handles damage, lost offsets and transactions.
 */
import { countWhile } from '../base/collections/binary-search.ts'
import { bestEffort } from '../base/machine-failure.ts'
import { RecordBatch } from '../records/record-batch.ts'
import { BatchScanner, type Log, type LogSegment } from '../storage/index.ts'
import { copyRecord } from './record-copies.ts'
import type { StoredRecord } from './record-log.ts'

/** The first read of a scan from an index entry covers one index interval plus this many bytes. */
const EXTRA_BYTES = 1024
/**
 * The largest batch that is read here. A larger size field may be damaged, and must not cause a
 * large allocation.
 */
const MAX_BATCH_BYTES = 4 * 1024 * 1024
/** Offsets below this are exact as numbers. */
const MAX_OFFSET = 2n ** 52n

/**
 * Finds the record at `offset` through the writer's offset index. Returns undefined if the record
 * is missing, or if its batch is unusual in any way. That proves nothing: the caller must then read
 * the offset with the general reader.
 */
export function findOrdinaryRecord(log: Log, offset: bigint): StoredRecord | undefined {
  const { segments } = log
  const segment =
    segments[
      countWhile(segments.length, (n) => (segments[n] as LogSegment).baseOffset <= offset) - 1
    ]
  if (segment === undefined || offset < log.logStartOffset || offset > MAX_OFFSET) return undefined
  return bestEffort(() => {
    const slot = segment.offsetIndex.findScattered(offset - 1n)
    return inNextEntry(log, segment, slot, offset) ?? walkFromEntry(log, segment, slot, offset)
  })
}

/**
 * Looks for the record in the batch that the index entry after `slot` points to. Each large batch
 * has an entry of its own with its last offset, so in a log of large batches this saves reading the
 * preceding batch. Returns undefined if the record is not there.
 */
function inNextEntry(
  log: Log,
  segment: LogSegment,
  slot: number,
  offset: bigint,
): StoredRecord | undefined {
  const index = segment.offsetIndex
  if (slot < 0 || slot + 1 >= index.entries) return undefined
  const start = index.positionOf(slot + 1)
  // The shortcut is taken only if the two entries are far apart, which shows that the batches are
  // large.
  if (start < 0 || start - index.positionOf(slot) < 2 * log.config.indexIntervalBytes)
    return undefined
  const readTo = slot + 2 < index.entries ? index.positionOf(slot + 2) : segment.size
  const scanner = scannerOf(segment, start, readTo)
  try {
    const batch = scanner.advance() && scanner.isRecordBatch ? scanner.current() : undefined
    const expected = index.entry(slot).offset + 1n
    const isNext =
      batch instanceof RecordBatch &&
      batch.baseOffset === expected &&
      batch.lastOffset === index.entry(slot + 1).offset
    return isNext ? recordIn(log, scanner, batch, { offset, expected }) : undefined
  } finally {
    scanner.close()
  }
}

/**
 * Looks for the record by scanning the batch headers from an index entry on.
 * @param slot the number of the entry, or -1 for the start of the segment
 */
function walkFromEntry(
  log: Log,
  segment: LogSegment,
  slot: number,
  offset: bigint,
): StoredRecord | undefined {
  const entry = slot < 0 ? undefined : segment.offsetIndex.entry(slot)
  const start = entry?.position ?? 0
  if (start < 0) return undefined
  const scanner = scannerOf(segment, start, start + log.config.indexIntervalBytes + EXTRA_BYTES)
  const next = (): number =>
    scanner.advance() && scanner.isRecordBatch ? scanner.lastOffsetNumber : NaN
  try {
    // `passed` is the last offset of the batches that were skipped. `next` returns the last offset
    // of the next batch, or NaN, which ends the scan, if there is no such record batch.
    let passed = Number(entry?.offset ?? segment.baseOffset - 1n)
    // The batch that the index entry points to must end at the entry's offset.
    if (entry !== undefined && next() !== passed) return undefined
    const wanted = Number(offset)
    let last = next()
    for (; last < wanted; last = next()) passed = last
    const batch = last >= wanted ? scanner.current() : undefined
    return batch instanceof RecordBatch
      ? recordIn(log, scanner, batch, { offset, expected: BigInt(passed + 1) })
      : undefined
  } finally {
    scanner.close()
  }
}

function scannerOf({ file, size }: LogSegment, start: number, readTo: number): BatchScanner {
  return new BatchScanner(file, { start, readTo, end: size, read: 'headers', readsAtOnce: true })
}

/**
 * Whether the leader epoch in a batch's header, which no checksum covers, is the one that the epoch
 * cache has for its offsets.
 */
function matchesEpochCache(
  { leaderEpochs }: Log,
  { lastOffset, partitionLeaderEpoch }: RecordBatch,
): boolean {
  return (
    leaderEpochs.entries.findLast(({ startOffset }) => startOffset <= lastOffset)?.epoch ===
    partitionLeaderEpoch
  )
}

/**
 * Returns the record at `offset` from a batch, or undefined if the batch is transactional, too
 * large, or has a doubtful header. Throws for a wrong checksum. `expected` is the offset after the
 * preceding batch.
 */
function recordIn(
  log: Log,
  scanner: BatchScanner,
  header: RecordBatch,
  { offset, expected }: { readonly offset: bigint; readonly expected: bigint },
): StoredRecord | undefined {
  const { baseOffset, lastOffset, isControl, isTransactional, sizeInBytes } = header
  if (
    isControl ||
    isTransactional ||
    baseOffset < expected ||
    sizeInBytes > MAX_BATCH_BYTES ||
    !matchesEpochCache(log, header)
  )
    return undefined
  const batch = scanner.whole(header) as RecordBatch
  batch.ensureValid()
  const found = recordAt(batch, Number(offset - baseOffset))
  if (baseOffset === expected) return found
  // No checksum covers a base offset. After a gap it is trusted only if the next batch begins above
  // this one's end.
  const next = scanner.nextLazy()
  return next instanceof RecordBatch && next.baseOffset > lastOffset ? found : undefined
}

function recordAt(batch: RecordBatch, offsetDelta: number): StoredRecord | undefined {
  const cursor = batch.cursor()
  // Unless compaction has removed records from the batch, a record's offset delta is its index.
  if (batch.count === batch.lastOffsetDelta + 1) cursor.skip(offsetDelta)
  while (cursor.next()) {
    if (cursor.offsetDelta !== offsetDelta) continue
    return copyRecord({
      offset: cursor.offset(),
      timestamp: cursor.timestamp(),
      key: cursor.key(),
      value: cursor.value(),
      headers: cursor.headers(),
    })
  }
  return undefined
}
