import type { ErrorName } from '../../base/error-codes.ts'
import { whenAllHaveOutcomes } from './delayed-outcomes.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { Partition } from './partition.ts'

/** An append to a partition, which ends before `endOffset`. */
export interface ReplicatedAppend {
  readonly partition: Partition
  readonly endOffset: bigint
}

/**
 * Waits until all in-sync replicas have the appended records. After a timeout the records stay in
 * the log, and may still be replicated.
 *
 * Kafka: core/server/DelayedProduce.scala
 * @param hurry if it aborts, the wait times out early
 * @returns an error for each of `appends`, which is `NONE` if it has been replicated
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
      // If another broker has led meanwhile, or the topic was recreated, these offsets may hold
      // other records.
      const isSame = now.leaderEpoch === partition.leaderEpoch && now.topicId === partition.topicId
      if (!isSame) return 'NOT_LEADER_OR_FOLLOWER'
      return now.followers === undefined ? 'NONE' : now.followers.replicationOf(endOffset)
    },
    timedOut: (): ErrorName => 'REQUEST_TIMED_OUT',
  }))
  return whenAllHaveOutcomes(replicas, awaited, timeoutMs, { hurry })
}
