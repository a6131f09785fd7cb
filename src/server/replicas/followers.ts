import type { ErrorName } from '../../base/error-codes.ts'

/** Where a follower's next fetch begins, which tells the leader what it has. */
export interface FollowerPosition {
  readonly brokerId: number
  /** Of its registration; −1 if it does not say. */
  readonly brokerEpoch: bigint
  readonly fetchOffset: bigint
  readonly logStartOffset: bigint
}

/**
 * The replicas of a partition that this node leads in a cluster. A node of its own has none: there every append is replicated
 * at once.
 *
 * Kafka: core/cluster/Partition.scala
 */
export interface Followers {
  /** The leader epoch in which this node leads. The metadata may have a later one already. */
  readonly leaderEpoch: number
  /** The partition has as many in-sync replicas as `min.insync.replicas` asks for. */
  readonly areEnough: boolean
  /** An in-sync follower has not caught up for two seconds. */
  readonly isOneBehind: boolean
  /** False after an election, until the high watermark is known to be as high as that of the leader before. */
  readonly knowHighWatermark: boolean
  /** The lowest log start of the replicas in service: what is below it is gone everywhere. */
  readonly lowWatermark: bigint
  /** `NONE` once all in-sync replicas have what is below `offset`; undefined while one lacks it. */
  replicationOf(offset: bigint): ErrorName | undefined
  /** The leader's log has grown. */
  appended(): void
  /** The follower that a consumer of a rack should read from; undefined if that is the leader. */
  nearestTo(rackId: string, fetchOffset: bigint): number | undefined
  /** A follower has asked. @returns why it gets nothing */
  fetched(position: FollowerPosition): ErrorName | undefined
}
