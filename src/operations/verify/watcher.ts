import type { Batch } from '../../records/batch.ts'
import type { LogWalk } from '../../storage/index.ts'

/** Sees the batches that `verify` checks in one partition, and so needs no walk of its own. */
export interface PartitionWatcher {
  /** The batches of this segment follow. */
  segment(baseOffset: bigint): void
  /** The batch is valid until this returns, and may have only its header. */
  batch(batch: Batch, reader: Pick<LogWalk, 'whole'>): void
  /** The walk has ended, and every byte of every segment was in one of the batches. */
  complete(): void
}
