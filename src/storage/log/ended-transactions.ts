import { runToCompletion } from '../../base/concurrency/steps.ts'
import type { LoadFinding } from '../opening/permit.ts'
import { type TransactionTrace, traceTransactions } from '../producers/transaction-traces.ts'
import type { LogState } from './log-state.ts'

/**
 * Rebuilds the producer state from the log if it lists a transaction as open that has already ended
 * in the log. Returns a finding for each rebuild.
 *
 * Kafka leaves such a state when it truncates a log whose producers have expired, and when it
 * starts from a snapshot with an open transaction that the cleaner has removed since.
 */
export function closeEndedTransactions(state: LogState): LoadFinding[] {
  const { producerState, local, logStartOffset, logEndOffset } = state
  const firstBase = local.segments.first?.baseOffset ?? 0n
  // A transaction has ended if the log has its marker, or has none of its batches although it still
  // covers its first offset.
  const hasEnded = ({ markerOffset, hasBatch, firstOffset }: TransactionTrace): boolean =>
    markerOffset !== undefined ||
    (!hasBatch && firstOffset >= firstBase && firstOffset >= logStartOffset)
  const findings: LoadFinding[] = []
  // This repeats, because the older snapshot from which a replay starts may be wrong about another
  // transaction.
  for (let replayedFrom = logEndOffset; ;) {
    const open = producerState.ongoingTransactions()
    const ended = traceTransactions(local.segments.all, open, logEndOffset).find(hasEnded)
    if (ended === undefined) return findings
    // The replay never starts below the first local segment, because only the snapshot there has
    // the producers of remote segments.
    const from = ended.firstOffset > firstBase ? ended.firstOffset : firstBase
    if (from >= replayedFrom) return findings
    replayedFrom = from
    state.writing(() => {
      runToCompletion(producerState.truncateAndReload(logStartOffset, from))
      state.rebuildProducerState(logEndOffset, false)
    })
    producerState.onHighWatermarkUpdated(state.highWatermark)
    findings.push({
      file: state.context.dir,
      message: `the producer state is rebuilt, because it had the ended transaction of producer ${ended.producerId} from offset ${ended.firstOffset} as open`,
    })
  }
}
