import type { ErrorName } from '../../base/error-codes.ts'
import { whenAllHaveOutcomes } from './delayed-outcomes.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { Partition } from './partition.ts'
import { LANES } from '../scheduling/lanes.ts'

/** Records below `offset` were deleted from the leader's log. */
export interface Deletion {
  readonly partition: Partition
  readonly offset: bigint
}

/** Where the log starts that has removed the least, and whether that is far enough. */
export interface DeletionOutcome {
  readonly error: ErrorName
  readonly lowWatermark: bigint
}

/**
 * Waits until all replicas in service have deleted records, too. After the time they still do so when they ask the leader again.
 *
 * Kafka: server/purgatory/DelayedDeleteRecords.java
 * @param hurry its abort ends the time
 */
export function whenDeleted(
  replicas: ReplicaManager,
  deletions: readonly Deletion[],
  timeoutMs: number,
  hurry: AbortSignal,
): Promise<readonly DeletionOutcome[]> {
  const awaited = deletions.map(({ partition, offset }) => {
    const reached = (now: Partition | ErrorName): DeletionOutcome => {
      if (typeof now === 'string') return { error: now, lowWatermark: -1n }
      const lowWatermark = now.followers?.lowWatermark ?? now.log.logStartOffset
      return { error: lowWatermark < offset ? 'REQUEST_TIMED_OUT' : 'NONE', lowWatermark }
    }
    const outcome = (now: Partition | ErrorName): DeletionOutcome | undefined => {
      const { error, lowWatermark } = reached(now)
      return error === 'REQUEST_TIMED_OUT' ? undefined : { error, lowWatermark }
    }
    return { partition, outcome, timedOut: reached }
  })
  return whenAllHaveOutcomes(replicas, awaited, timeoutMs, { hurry, lane: LANES.deletionRetries })
}
