import type { Batch } from '../../records/batch.ts'
import type { LogWalk } from '../../storage/index.ts'

/**
 * An observer of the batches that `verify` checks in one partition, which lets a caller gather its
 * own data without a second walk.
 */
export interface PartitionWatcher {
  /** Called before the batches of each segment. */
  segment(baseOffset: bigint): void
  /**
   * Called for each intact batch. The batch is valid only during the call, and may have only its
   * header, in which case `reader.whole` reads the rest.
   */
  batch(batch: Batch, reader: Pick<LogWalk, 'whole'>): void
  /**
   * Called at the end of the walk, but only if every byte of every segment was in an intact batch.
   */
  complete(): void
}
