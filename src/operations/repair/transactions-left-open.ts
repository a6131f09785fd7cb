/**
 * Finds the transactions that a repair leaves open by removing the end of a log, so that its result
 * can warn of them. It reads the removed part to learn how each of them had ended.
 */
import { join } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { type FileSystem, readSnapshotFile, snapshotFileName } from '../../storage/index.ts'
import type { ProducersAt } from '../../sources/outcomes/side-files.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import type { LostMarker } from '../../sources/outcomes/lost-marker.ts'
import { ongoingIn } from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { RepairTarget, TransactionLeftOpen } from './result.ts'
import { logPlace } from '../../sources/locate/log-place.ts'

/**
 * The contents of the removed end of a log that concern the transactions which are open at the new
 * end.
 */
interface RemovedTail {
  /**
   * The outcome of each transaction, by producer id. It is null if damage may have destroyed the
   * marker, and absent if the transaction had not ended.
   */
  readonly outcomes: Map<bigint, TransactionLeftOpen['outcome']>
  /** The ids of the producers whose open transactions have records in the removed part. */
  readonly shortened: Set<bigint>
}

/**
 * Returns the transactions that are open at the new end of a log and may have ended before the
 * repair, oldest first. `before` and `after` give the files before and after the repair.
 * @param isIntact whether the log is known to have lost nothing before the repair. A transaction
 * without a marker was then open all along, and is left out.
 */
export function transactionsLeftOpen(
  { before, after }: { readonly before: FileSystem; readonly after: FileSystem },
  target: RepairTarget,
  { logEndOffset, isIntact }: { readonly logEndOffset: bigint; readonly isIntact: boolean },
): TransactionLeftOpen[] {
  // The repair wrote this producer snapshot when it closed the log.
  const path = join(target.dir, snapshotFileName(logEndOffset))
  const producers = after.exists(path) ? readSnapshotFile(after, path) : []
  const open = ongoingIn(producers).sort((a, b) => Number(a.firstOffset - b.firstOffset))
  if (open.length === 0) return []
  const start = { from: logEndOffset, producers }
  // The removed part may have a bad sector. The outcomes are then reported as unknown.
  const removedTail = bestEffort(() => readRemovedTail(before, target, start))
  return open.flatMap(({ producerId, producerEpoch, firstOffset }) => {
    if (isIntact && removedTail !== undefined && !removedTail.outcomes.has(producerId)) return []
    const outcome = removedTail?.outcomes.get(producerId) ?? null
    const losesRecords = removedTail?.shortened.has(producerId) === true
    return { producerId, producerEpoch, firstOffset, outcome, losesRecords }
  })
}

function readRemovedTail(
  fs: FileSystem,
  { dir, node }: RepairTarget,
  start: ProducersAt,
): RemovedTail {
  const transactions = new TransactionOutcomes(logPlace({ fs, dir, node }, 'whole'), { start })
  const waiting = new Set(transactions.open.values().map(({ producerId }) => producerId))
  const { outcomes, shortened }: RemovedTail = { outcomes: new Map(), shortened: new Set() }
  const end = (
    ended: Pick<LostMarker, 'producerId' | 'outcome'> & { isInDoubt?: boolean },
  ): void => {
    if (waiting.delete(ended.producerId))
      outcomes.set(ended.producerId, ended.isInDoubt === true ? null : ended.outcome)
  }
  // The batches are read whole and checked, because loading the log has not checked them, and a
  // single bit distinguishes a commit from an abort.
  const walk = new PartitionWalk(readOnlyContext(fs, dir), {
    read: 'whole',
    startOffset: start.from,
    corrects: true,
  })
  for (const event of walk) {
    if (event.kind === 'damage') transactions.damaged()
    if (event.kind !== 'batch') continue
    const { batch } = event
    transactions.lostBefore(batch).forEach(end)
    const ended = transactions.observe(batch)
    if (ended !== undefined) end(ended)
    else if (waiting.has(batch.producerId)) shortened.add(batch.producerId)
    if (waiting.size === 0) return { outcomes, shortened }
  }
  transactions.lostAtEnd().forEach(end)
  for (const { producerId } of transactions.doubts)
    if (waiting.has(producerId)) outcomes.set(producerId, null)
  return { outcomes, shortened }
}
