import { countWhile } from '../../base/collections/count-while.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { BatchScanner, type Log, type LogSegment } from '../../storage/index.ts'
import { copyRecord } from './copies.ts'
import type { StoredRecord } from './record-log.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'

/** The first read takes so much beyond one interval of the index. */
const EXTRA_BYTES = 1024
/** A larger size may be a damaged one, for which no memory is to be allocated. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024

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
  if (segment === undefined || offset < log.logStartOffset) return undefined
  return ifReadable(() => {
    const { position: start, offset: indexed } = segment.offsetIndex.lookup(offset)
    if (start < 0) return undefined
    const readTo = start + log.config.indexIntervalBytes + EXTRA_BYTES
    const scanner = new BatchScanner(segment.file, {
      start,
      readTo,
      end: segment.size,
      read: 'headers',
    })
    try {
      let expected = start === 0 ? segment.baseOffset : undefined
      for (let batch; (batch = scanner.nextLazy()) instanceof RecordBatch;) {
        const { lastOffset } = batch
        if (expected === undefined && lastOffset !== indexed) return undefined
        if (lastOffset >= offset)
          return hasListedEpoch(log, batch)
            ? recordIn(scanner, batch, { offset, expected })
            : undefined
        expected = lastOffset + 1n
      }
      return undefined
    } finally {
      scanner.close()
    }
  })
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

/** @param place.expected the offset after the batch before; undefined if the index names this one */
function recordIn(
  scanner: BatchScanner,
  header: RecordBatch,
  place: { readonly offset: bigint; readonly expected: bigint | undefined },
): StoredRecord | undefined {
  const { baseOffset, lastOffset, magic, isControl, isTransactional, sizeInBytes } = header
  const { offset, expected = baseOffset } = place
  if (
    magic !== MAGIC_VALUE_V2 ||
    isControl ||
    isTransactional ||
    baseOffset < expected ||
    sizeInBytes > MAX_BATCH_BYTES
  )
    return undefined
  const batch = scanner.whole(header)
  batch.ensureValid()
  let found: StoredRecord | undefined
  for (const record of batch.records()) if (record.offset === offset) found ??= copyRecord(record)
  if (baseOffset === expected) return found
  // No checksum covers a base offset, so after a gap the next batch has to agree.
  const next = scanner.nextLazy()
  return next instanceof RecordBatch && next.baseOffset > lastOffset ? found : undefined
}
