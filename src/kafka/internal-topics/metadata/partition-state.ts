import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import type { PartitionChangeRecord } from '../../protocol/messages/partition-change-record.ts'
import type { PartitionRecord } from '../../protocol/messages/partition-record.ts'

/** A partition's state as the controllers record it. Kafka: metadata/PartitionRegistration.java */
export interface PartitionState {
  readonly replicas: readonly number[]
  /** The ids of the replicas' log directories, in the order of {@link replicas}. */
  readonly directories: readonly string[]
  readonly isr: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly addingReplicas: readonly number[]
  /** The leader's node id, or −1 if there is none. */
  readonly leader: number
  /**
   * The leader's recovery state: 0 if it has recovered, 1 while it recovers from an unclean
   * election.
   */
  readonly leaderRecoveryState: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly eligibleLeaderReplicas: readonly number[]
  readonly lastKnownElr: readonly number[]
}

/** The value in a PartitionChangeRecord that leaves the leader unchanged. */
const NO_LEADER_CHANGE = -2
const NO_RECOVERY_CHANGE = -1
/**
 * The directory id of a replica whose directory has not been recorded yet. Kafka:
 * common/DirectoryId.java
 */
const MIGRATING = ZERO_UUID

const MAX_SHARED_LISTS = 10_000
const EMPTY_LIST: readonly never[] = []

/**
 * Returns a function that interns lists, so that partitions share equal ones. Each partition has
 * seven lists, but a cluster has few different ones.
 */
function listInterner<Item extends number | string>(): (list: readonly Item[]) => readonly Item[] {
  const lists = new Map<string, readonly Item[]>()
  return (list) => {
    if (list.length === 0) return EMPTY_LIST
    const key = list.join()
    let shared = lists.get(key)
    if (shared === undefined) {
      if (lists.size >= MAX_SHARED_LISTS) lists.clear()
      // The list is copied, because a copy has no spare capacity.
      lists.set(key, (shared = list.slice()))
    }
    return shared
  }
}
const sharedBrokers = listInterner<number>()
const sharedDirectories = listInterner<string>()

export function partitionOf(record: PartitionRecord): PartitionState {
  const { replicas } = record
  return {
    replicas: sharedBrokers(replicas),
    directories: sharedDirectories(directoriesOf(replicas, record.directories)),
    isr: sharedBrokers(record.isr),
    removingReplicas: sharedBrokers(record.removingReplicas),
    addingReplicas: sharedBrokers(record.addingReplicas),
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
    eligibleLeaderReplicas: sharedBrokers(record.eligibleLeaderReplicas ?? []),
    lastKnownElr: sharedBrokers(record.lastKnownElr ?? []),
  }
}

/**
 * Applies a PartitionChangeRecord. Every change raises the partition epoch, and one that names a
 * leader also raises the leader epoch.
 */
export function mergePartition(
  before: PartitionState,
  record: PartitionChangeRecord,
): PartitionState {
  const changesLeader = record.leader !== NO_LEADER_CHANGE
  const replicas = record.replicas ?? before.replicas
  return {
    replicas: sharedBrokers(replicas),
    directories: sharedDirectories(
      directoriesOf(replicas, record.directories ?? before.directories),
    ),
    isr: sharedBrokers(record.isr ?? before.isr),
    removingReplicas: sharedBrokers(record.removingReplicas ?? before.removingReplicas),
    addingReplicas: sharedBrokers(record.addingReplicas ?? before.addingReplicas),
    leader: changesLeader ? record.leader : before.leader,
    leaderRecoveryState:
      record.leaderRecoveryState === NO_RECOVERY_CHANGE
        ? before.leaderRecoveryState
        : record.leaderRecoveryState,
    leaderEpoch: before.leaderEpoch + (changesLeader ? 1 : 0),
    partitionEpoch: before.partitionEpoch + 1,
    eligibleLeaderReplicas: sharedBrokers(
      record.eligibleLeaderReplicas ?? before.eligibleLeaderReplicas,
    ),
    lastKnownElr: sharedBrokers(record.lastKnownElr ?? before.lastKnownElr),
  }
}

/**
 * Returns one directory id for each replica. Throws unless the record names a directory for every
 * replica or for none.
 */
function directoriesOf(
  replicas: readonly number[],
  directories: readonly string[],
): readonly string[] {
  if (directories.every((id) => id === MIGRATING)) return replicas.map(() => MIGRATING)
  if (directories.length === replicas.length) return directories
  throw new Error(`${replicas.length} replicas have ${directories.length} directories`)
}

/** Applies a ClearElrRecord. The partition epoch rises only if there was something to clear. */
export function withoutElr(partition: PartitionState): PartitionState {
  const { eligibleLeaderReplicas, lastKnownElr, partitionEpoch } = partition
  if (eligibleLeaderReplicas.length + lastKnownElr.length === 0) return partition
  return {
    ...partition,
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    partitionEpoch: partitionEpoch + 1,
  }
}

/**
 * Returns the replicas that were last in sync: the ISR, or else the eligible leader replicas, or
 * else the last known ones. With eligible leader replicas (KIP-966), the ISR becomes empty when its
 * last member stops. Returns undefined if all three are empty.
 */
export function lastInSync(state: PartitionState): readonly number[] | undefined {
  return [state.isr, state.eligibleLeaderReplicas, state.lastKnownElr].find(
    ({ length }) => length > 0,
  )
}
