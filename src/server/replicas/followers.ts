import type { ErrorName } from '../../base/error-codes.ts'

/** Where a follower's next fetch begins, which tells the leader what it has. */
export interface FollowerPosition {
  readonly brokerId: number
  /** The broker epoch of the follower's registration; −1 if the fetch does not have it. */
  readonly brokerEpoch: bigint
  readonly fetchOffset: bigint
  readonly logStartOffset: bigint
}

/**
 * The replication state of a partition that this node leads in a cluster, which
 * server/cluster-broker/leader-partition.ts implements. A single node has none, and every append
 * counts as replicated at once.
 *
 * Kafka: core/cluster/Partition.scala
 */
export interface Followers {
  /** The leader epoch in which this node leads. The metadata may have a later one already. */
  readonly leaderEpoch: number
  /** Whether the partition has as many in-sync replicas as `min.insync.replicas` asks for. */
  readonly hasMinIsr: boolean
  /** Whether an in-sync follower has not caught up for two seconds. */
  readonly hasLaggingFollower: boolean
  /**
   * Whether the high watermark is known to be as high as that of the previous leader. It is false
   * for a while after an election.
   */
  readonly isHighWatermarkKnown: boolean
  /**
   * The lowest log start offset of the live replicas. The records below it are deleted on all of
   * them.
   */
  readonly lowWatermark: bigint
  /**
   * Returns `NONE`, or an error if too few replicas are in sync, once all in-sync replicas have the
   * records below `offset`. Returns undefined while one lacks them.
   */
  replicationOf(offset: bigint): ErrorName | undefined
  /** Reports that the leader's log has grown. */
  appended(): void
  /**
   * Returns the follower that a consumer in this rack should read from; undefined if it should read
   * from the leader.
   */
  preferredReadReplica(rackId: string, fetchOffset: bigint): number | undefined
  /**
   * Records the position of a follower's fetch.
   * @returns the error with which the fetch is refused, or undefined
   */
  fetched(position: FollowerPosition): ErrorName | undefined
}
