import { countWhile } from '../../base/collections/count-while.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { BatchScanner, type Log, type LogSegment } from '../../storage/index.ts'
import { copyRecord } from './copies.ts'
import type { StoredRecord } from './record-log.ts'

/** The first read of a walk takes so much beyond one interval of the index. */
const EXTRA_BYTES = 1024
/** A larger size may be a damaged one, for which no memory is to be allocated. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024
/** Offsets below this are exact as numbers. */
const MAX_OFFSET = 2n ** 52n

/**
 * Finds a record through the writer's index. It judges nothing: for a missing record, and for a
 * batch that is unusual in any way, it returns undefined, and the caller reads the offset.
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
 * Each large batch has an entry with its last offset, so the batch is the one of the entry after
 * `slot`. This saves reading the batch before it.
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

/** @param slot -1 for the start of the segment */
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
    let passed = Number(entry?.offset ?? segment.baseOffset - 1n)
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

function hasListedEpoch(
  { leaderEpochs }: Log,
  { lastOffset, partitionLeaderEpoch }: RecordBatch,
): boolean {
  return (
    leaderEpochs.entries.findLast(({ startOffset }) => startOffset <= lastOffset)?.epoch ===
    partitionLeaderEpoch
  )
}

/** @param place.expected the offset after the batch before */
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
    !hasListedEpoch(log, header)
  )
    return undefined
  const batch = scanner.whole(header) as RecordBatch
  batch.ensureValid()
  const found = recordAt(batch, Number(offset - baseOffset))
  if (baseOffset === expected) return found
  // No checksum covers a base offset, so after a gap the next batch has to agree.
  const next = scanner.nextLazy()
  return next instanceof RecordBatch && next.baseOffset > lastOffset ? found : undefined
}

function recordAt(batch: RecordBatch, offsetDelta: number): StoredRecord | undefined {
  const cursor = batch.cursor()
  // Unless a compaction has removed records, the delta is the number of those before it.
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
