/**
 * Checks the transactions that a producer state lists as open against the batches in the log. A
 * stale snapshot can list one that has ended, or whose batches are all gone.
 */
import { CorruptBatchError } from '../../base/errors.ts'
import type { LogSegment } from '../segments/segment.ts'
import type { StartedTxn } from './producer-append-info.ts'

/** The evidence in the log for a transaction that a producer state lists as open. */
export interface TransactionTrace extends StartedTxn {
  /** The offset of the marker that has ended the transaction, if one was found. */
  markerOffset?: bigint
  /** Whether any of the transaction's data batches is still in the log. */
  hasBatch: boolean
}

/**
 * Looks for the batches and markers of the `open` transactions below `endOffset`. It reads the
 * batch headers from the segment of the oldest transaction on, and reads nothing if `open` is
 * empty. The result is empty if damage hides some of the headers.
 */
export function traceTransactions(
  segments: readonly LogSegment[],
  open: readonly StartedTxn[],
  endOffset: bigint,
): readonly TransactionTrace[] {
  if (open.length === 0) return []
  const traces = new Map<bigint, TransactionTrace>(
    open.map((txn) => [txn.producerId, { ...txn, hasBatch: false }]),
  )
  const from = open.reduce((min, { firstOffset: it }) => (it < min ? it : min), endOffset)
  for (const [i, segment] of segments.entries()) {
    if (segment.baseOffset >= endOffset) break
    if ((segments[i + 1]?.baseOffset ?? endOffset) <= from) continue
    // The segment is scanned from its start, because an index could be wrong, and opening one for
    // writing may change its file.
    using scanner = segment.scanner({ read: 'headers' })
    try {
      for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
        const trace = batch.isTransactional ? traces.get(batch.producerId) : undefined
        if (trace === undefined || batch.baseOffset < trace.firstOffset) continue
        if (batch.baseOffset >= endOffset) return [...traces.values()]
        if (batch.isControl) trace.markerOffset ??= batch.baseOffset
        else trace.hasBatch = true
      }
      if (scanner.position < scanner.end && segment !== segments.at(-1)) return []
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      return []
    }
  }
  return [...traces.values()]
}
