import type { KafkatsError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { intactBatches } from '../locate/partition/intact-batches.ts'
import type { PartitionPath } from '../locate/resolve-path.ts'
import { doubtText, markerBytes } from './lost-marker.ts'
import { TransactionOutcomes } from './transaction-outcomes.ts'

/**
 * Yields the intact batches of a partition, like {@link intactBatches}, and inserts a replacement
 * for each transaction marker that is lost. A reader that replays the log, such as that of group
 * offsets, thus sees each transaction end as it really did
 * (sources/outcomes/transaction-outcomes.ts).
 * @param errors receives the error of each damaged range
 * @param onNote receives a message for each transaction whose outcome nothing proves
 */
export function* decidedBatches(
  partition: PartitionPath,
  errors: KafkatsError[],
  onNote?: (text: string) => void,
): Generator<Batch, void> {
  const outcomes = new TransactionOutcomes(partition)
  let errorCount = errors.length
  for (const batch of intactBatches(partition, errors)) {
    if (errors.length > errorCount) outcomes.damaged()
    errorCount = errors.length
    for (const marker of outcomes.lostBefore(batch)) yield batchAt(markerBytes(marker))
    outcomes.observe(batch)
    yield batch
  }
  if (errors.length > errorCount) outcomes.damaged()
  for (const marker of outcomes.lostAtEnd()) yield batchAt(markerBytes(marker))
  for (const doubt of outcomes.doubts) onNote?.(doubtText(doubt, partition.displayPath))
}
