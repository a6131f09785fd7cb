import type { Log } from '../../src/storage/log/log.ts'
import { collectAbortedTxns } from '../../src/storage/segments/fetch.ts'
import { LogSegments } from '../../src/storage/segments/segments.ts'
import { type AbortedTxn, abortedTxnAt } from '../../src/storage/segments/txn-index.ts'

/**
 * The search that a fetch makes for aborted transactions, with all fields of their entries. It begins in the segment of
 * `startOffset`, and `upperBound` is excluded.
 *
 * Kafka: UnifiedLog.collectAbortedTransactions
 */
export function abortedTxnsOf(
  log: Log,
  startOffset: bigint,
  upperBound: bigint,
): readonly AbortedTxn[] {
  const segments = new LogSegments()
  for (const segment of log.segments) segments.add(segment)
  const first = segments.floor(startOffset)
  if (first === undefined) return []
  return collectAbortedTxns(segments, first, log.logStartOffset, upperBound, abortedTxnAt)
}
