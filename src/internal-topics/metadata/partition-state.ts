import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { PartitionChangeRecord } from '../../protocol/messages/partition-change-record.ts'
import type { PartitionRecord } from '../../protocol/messages/partition-record.ts'

/** A partition with everything that controllers decide about it. Kafka: metadata/PartitionRegistration.java */
export interface PartitionState {
  readonly replicas: readonly number[]
  /** The ids of the replicas' data directories, in the order of {@link replicas}. */
  readonly directories: readonly string[]
  readonly isr: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly addingReplicas: readonly number[]
  /** −1 for none. */
  readonly leader: number
  /** 0 recovered, 1 recovering from an unclean election. */
  readonly leaderRecoveryState: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly eligibleLeaderReplicas: readonly number[]
  readonly lastKnownElr: readonly number[]
}

const NO_LEADER_CHANGE = -2
const NO_RECOVERY_CHANGE = -1
/** Of a replica whose directory nobody has recorded yet. Kafka: common/DirectoryId.java */
const MIGRATING = ZERO_UUID

const MAX_SHARED_LISTS = 10_000
const NOTHING: readonly never[] = []

/** Partitions share equal lists: each has seven, and a cluster few different ones. */
function sharing<Item extends number | string>(): (list: readonly Item[]) => readonly Item[] {
  const lists = new Map<string, readonly Item[]>()
  return (list) => {
    if (list.length === 0) return NOTHING
    const key = list.join()
    let shared = lists.get(key)
    if (shared === undefined) {
      if (lists.size >= MAX_SHARED_LISTS) lists.clear()
      // A copy has no room to grow.
      lists.set(key, (shared = list.slice()))
    }
    return shared
  }
}
const sharedBrokers = sharing<number>()
const sharedDirectories = sharing<string>()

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

/** A partition after a change of it: an epoch for every change, a leader's epoch if a leader is named. */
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

/** Throws unless each replica has a directory, or none has one. */
function directoriesOf(
  replicas: readonly number[],
  directories: readonly string[],
): readonly string[] {
  if (directories.every((id) => id === MIGRATING)) return replicas.map(() => MIGRATING)
  if (directories.length === replicas.length) return directories
  throw new Error(`${replicas.length} replicas have ${directories.length} directories`)
}

/** A partition after ClearElrRecord, which counts as a change only if there was something to clear. */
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

/** With eligible leader replicas (KIP-966), the ISR becomes empty when its last member stops. */
export function lastInSync(state: PartitionState): readonly number[] | undefined {
  return [state.isr, state.eligibleLeaderReplicas, state.lastKnownElr].find(
    ({ length }) => length > 0,
  )
}
