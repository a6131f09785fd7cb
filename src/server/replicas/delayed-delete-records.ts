import type { ErrorName } from '../../base/error-codes.ts'
import { whenAllHaveOutcomes } from './delayed-outcomes.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { Partition } from './partition.ts'
import { LANES } from '../scheduling/lanes.ts'

/** A deletion of the records below `offset`, which the leader has already made in its log. */
export interface Deletion {
  readonly partition: Partition
  readonly offset: bigint
}

/**
 * The result for one partition. `lowWatermark` is the lowest log start offset of its live replicas,
 * and `error` is `NONE` if that has reached the deletion's offset.
 */
export interface DeletionOutcome {
  readonly error: ErrorName
  readonly lowWatermark: bigint
}

/**
 * Waits until all live replicas have deleted the records too. After a timeout they still delete
 * them, with their next fetch from the leader.
 *
 * Kafka: server/purgatory/DelayedDeleteRecords.java
 * @param hurry if it aborts, the wait times out early
 */
export function whenDeleted(
  replicas: ReplicaManager,
  deletions: readonly Deletion[],
  timeoutMs: number,
  hurry: AbortSignal,
): Promise<readonly DeletionOutcome[]> {
  const awaited = deletions.map(({ partition, offset }) => {
    const reached = (now: Partition | ErrorName): DeletionOutcome => {
      // A string is the error with which this broker has stopped serving the partition.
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
