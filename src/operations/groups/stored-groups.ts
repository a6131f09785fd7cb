/**
 * Reads the groups that `groups --reset-offsets` is to reset from `__consumer_offsets` on a stopped
 * node. A group's home is the partition of that topic which holds its records.
 */
import { InvalidArgumentError, type KafkatsError } from '../../base/errors.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { emptySinceRecord } from '../../kafka/internal-topics/groups/renewal.ts'
import { GroupReplay, type ReplayedGroup } from '../../kafka/internal-topics/groups/replay.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import {
  absenceNotes,
  namesText,
  locationText,
} from '../../kafka/internal-topics/placement/notes.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { decidedBatches } from '../../sources/outcomes/decided-batches.ts'
import { consumerGroups, namedGroup } from './choose-groups.ts'
import { partitionNameOf } from './new-offset.ts'
import type { FoundGroups, GroupToReset } from './plan-reset.ts'
import type { StoppedNode } from './stored-logs.ts'

/** The hint for what cannot be done on a stopped node. */
export const RUNNING_CLUSTER_HINT =
  'start the cluster, and give --bootstrap-server in place of the directory'

/**
 * Returns the groups with these names, which need not exist yet. Each partition of
 * `__consumer_offsets` is replayed once.
 *
 * Throws InvalidArgumentError for a share group, the errors of {@link homePartitionOf}, and the
 * first damage in a group's partition.
 */
export function readNamedGroups(
  groupIds: readonly string[],
  stopped: StoppedNode,
  now: bigint,
): FoundGroups {
  const replayed = new Map<PartitionPath, ReadonlyMap<string, StoredGroup>>()
  const groups = [...new Set(groupIds)].map((groupId): GroupToReset => {
    const home = homePartitionOf(groupId, stopped)
    const stored = replayed.get(home) ?? replayGroups(home, now)
    replayed.set(home, stored)
    return namedGroup(groupId, stored.get(groupId))
  })
  return { groups, notes: [] }
}

/**
 * Returns the consumer groups that the node stores, sorted by name.
 *
 * Throws InvalidArgumentError if some may be in a log directory that was not named, and the first
 * damage in `__consumer_offsets`.
 */
export function readAllGroups(stopped: StoppedNode, now: bigint): FoundGroups {
  const { node, logs } = stopped
  const places = Array.from({ length: offsetsPartitionCount(stopped) }, (_, partition) => ({
    topic: OFFSETS_TOPIC,
    partition,
  }))
  const absent = places.flatMap((place) => node.absenceOf(place) ?? [])
  const unnamed = absent.find(({ location }) => location.kind === 'other-directory')
  if (unnamed !== undefined) {
    throw new InvalidArgumentError(
      `nothing was changed, because the groups of ${unnamed.name} are ${locationText(unnamed.location)}`,
      { hint: 'name all log directories of the node' },
    )
  }
  const all = places
    .flatMap((place) => logs.get(partitionNameOf(place)) ?? [])
    .flatMap((home) => [...replayGroups(home, now).values()])
  const { groups, notes } = consumerGroups(all)
  const elsewhere = absenceNotes(absent).map(
    (text) => `${text}; the groups kept there are left out`,
  )
  return { groups, notes: [...elsewhere, ...notes] }
}

type StoredGroup = ReplayedGroup & GroupToReset

function replayGroups(home: PartitionPath, now: bigint): ReadonlyMap<string, StoredGroup> {
  const replay = new GroupReplay()
  const damage: KafkatsError[] = []
  for (const batch of decidedBatches(home, damage)) replay.add(home.partition, batch)
  if (damage[0] !== undefined) throw damage[0]
  return new Map(
    replay.groups().map((group) => {
      const committed = replay.offsets.ofGroup(group.groupId)
      const emptied = emptySinceRecord(replay, group.groupId, now)
      return [group.groupId, { ...group, committed, emptied, notes: groupNotes(group) }]
    }),
  )
}

function offsetsPartitionCount({ node }: StoppedNode): number {
  const partitions = node.topic(OFFSETS_TOPIC)?.partitions
  if (partitions === undefined) {
    throw new InvalidArgumentError(
      `there is no topic ${OFFSETS_TOPIC}: no group was ever used here`,
      {
        hint: RUNNING_CLUSTER_HINT,
      },
    )
  }
  return partitions.size
}

/**
 * Returns the partition of `__consumer_offsets` that holds a group. Throws InvalidArgumentError
 * unless that has a single replica, which is in the named directories.
 */
export function homePartitionOf(groupId: string, stopped: StoppedNode): PartitionPath {
  const { node, logs } = stopped
  const place = {
    topic: OFFSETS_TOPIC,
    partition: coordinatorPartition(groupId, offsetsPartitionCount(stopped)),
  }
  const kept = `the group ${groupId} is kept in ${partitionNameOf(place)}`
  const replicas = node.topic(OFFSETS_TOPIC)?.partitions.get(place.partition)?.replicas ?? []
  if (replicas.length > 1) {
    throw new InvalidArgumentError(
      `nothing was changed, because ${kept}, which has replicas on brokers ${namesText(replicas.map(String))}: offsets that are written to one replica are truncated or ignored as soon as another one leads`,
      { hint: RUNNING_CLUSTER_HINT },
    )
  }
  const home = logs.get(partitionNameOf(place))
  if (home !== undefined) return home
  const { location } = node.absenceOf(place) ?? {}
  throw new InvalidArgumentError(
    `nothing was changed, because ${kept}, which ${location === undefined ? 'has no log' : `is ${locationText(location)}`}`,
    {
      hint:
        location?.kind === 'other-brokers'
          ? `run the command on broker ${replicas.join()}`
          : 'name all log directories of the node',
    },
  )
}

function groupNotes({ groupId, members }: ReplayedGroup): string[] {
  if (members.length === 0) return []
  return [
    `the group ${groupId} had members when the broker stopped. Stop them before it starts: a consumer that still runs keeps its position, and commits it over the new offset`,
  ]
}
