import type { ErrorName } from '../../error-codes.ts'
import { whenAllHaveOutcomes } from './delayed-outcomes.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { Partition } from './partition.ts'

/** What was appended to a partition, up to `endOffset` (excluded). */
export interface ReplicatedAppend {
  readonly partition: Partition
  readonly endOffset: bigint
}

/**
 * Waits until all in-sync replicas have what was appended. After the time the records stay in the log, and may still be replicated.
 *
 * Kafka: core/server/DelayedProduce.scala
 * @param hurry its abort ends the time
 * @returns an error for each of `appends`, `NONE` for one that is replicated
 */
export function whenReplicated(
  replicas: ReplicaManager,
  appends: readonly ReplicatedAppend[],
  timeoutMs: number,
  hurry?: AbortSignal,
): Promise<readonly ErrorName[]> {
  const awaited = appends.map(({ partition, endOffset }) => ({
    partition,
    outcome: (now: Partition | ErrorName): ErrorName | undefined => {
      if (typeof now === 'string') return now
      // Led again after another leader, or created again, the log may hold other records at these offsets.
      const isSame = now.leaderEpoch === partition.leaderEpoch && now.topicId === partition.topicId
      if (!isSame) return 'NOT_LEADER_OR_FOLLOWER'
      return now.followers === undefined ? 'NONE' : now.followers.replicationOf(endOffset)
    },
    timedOut: (): ErrorName => 'REQUEST_TIMED_OUT',
  }))
  return whenAllHaveOutcomes(replicas, awaited, timeoutMs, { hurry })
}
