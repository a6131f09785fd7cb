import type { KafkatsError } from '../../../base/errors.ts'
import type { Batch } from '../../../records/batch.ts'
import type { PartitionPath } from '../resolve-path.ts'
import { PartitionWalk, readOnlyContext } from '../../scan/partition-walk.ts'
import { storedStartOf } from './log-start.ts'

/**
 * Yields the intact batches of a partition from its log start offset on. The walk continues past
 * damage, and adds an error to `errors` for each damaged range.
 */
export function* intactBatches(
  partition: PartitionPath,
  errors: KafkatsError[],
): Generator<Batch, void> {
  const walk = new PartitionWalk(readOnlyContext(partition.fs, partition.dir), {
    read: 'whole',
    startOffset: storedStartOf(partition) ?? 0n,
  })
  for (const event of walk) {
    if (event.kind === 'batch') yield event.batch
    if (event.kind === 'damage') errors.push(event.error)
  }
}
