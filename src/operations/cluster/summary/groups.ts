import { KafkatsError } from '../../../base/errors.ts'
import { byTopicAndNumber } from '../../../kafka/internal-topics/internal-topics.ts'
import { passErrors } from '../../../sources/operation.ts'
import {
  type GroupOffset,
  groupsReading,
  type GroupSummary,
  type ListGroupsOptions,
  totalLag,
  unreadRangeOf,
  withTimeLag,
} from '../../groups/list-groups.ts'
import type { TopicChoice } from '../../../sources/locate/source.ts'
import { fetchFirstUnread, type UnreadSearch } from './first-unread.ts'
import {
  type Cluster,
  type ClusterClientOptions,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import {
  type GroupWithCoordinator,
  listClusterGroups,
  offlineCoordinators,
} from '../../../kafka/client/group-listing.ts'
import { clusterError } from '../../../kafka/client/refusal.ts'
import { findCoordinator } from '../../../kafka/client/group-coordinator.ts'
import {
  describeGroup,
  type LocatedGroup,
  type GroupDescription,
  type GroupPartitionPosition,
  readPositions,
} from './group-descriptions.ts'
import {
  HIGH_WATERMARK,
  LAST_STABLE,
  type ListedOffsets,
  listOffsets,
  LOG_START,
} from '../../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { partitionIdsOf, readTopics } from './partitions.ts'
import type { TopicPartition } from '../../../storage/index.ts'

const TYPES: readonly LocatedGroup['type'][] = ['Classic', 'Consumer', 'Share', 'Streams']

export type ClusterGroup = LocatedGroup &
  GroupDescription & { readonly positions: readonly GroupPartitionPosition[] }

/**
 * Summarizes the groups of a running cluster that the user may see, with their lag against the
 * leaders' high watermarks.
 * @param options.only the ids of the wanted groups. If one of them does not exist, all groups are
 * returned, so that the caller can name the existing ones.
 * @param options.topics the topics in which the lag in time is wanted; by default all
 */
export function groupsOfCluster(
  connection: ClusterClientOptions,
  {
    only,
    topics: choices = [],
    ...options
  }: ListGroupsOptions & {
    readonly only: readonly string[] | undefined
    readonly topics?: readonly TopicChoice[]
  },
): Promise<readonly GroupSummary[]> {
  return withCluster(connection, async (cluster) => {
    const wanted = await readClusterGroups(cluster, only ?? 'all')
    const errors = [...wanted.unknown.values()]
    if (only !== undefined && errors[0] !== undefined) throw errors[0]
    const { groups } =
      wanted.groups.length < new Set(only).size ? await readClusterGroups(cluster, 'all') : wanted
    const { topics } = await readTopics(cluster)
    const read = new Set(
      groups.flatMap((group) => [...group.positions, ...assignedTo(group)].map(nameOfPartition)),
    )
    const places = topics
      .flatMap(partitionIdsOf)
      .filter((place) => read.has(nameOfPartition(place)))
    const ends = await listOffsets(cluster, places, [LOG_START, LAST_STABLE, HIGH_WATERMARK])
    errors.push(...new Set([...ends.values()].filter((each) => each instanceof KafkatsError)))
    passErrors([...errors, ...offlineCoordinators(topics)], options)
    const summaries = groups.map((group) => summaryOf(group, ends))
    const named = summaries.filter(({ groupId }) => only?.includes(groupId) ?? true)
    const searches = searchesFor(groupsReading(named, choices), ends)
    // The time is taken before the fetches, so that a slow search does not add to the lag.
    const now = options.now ?? BigInt(Date.now())
    if (!(await fetchFirstUnread(cluster, [...new Set(searches.values())]))) {
      options.onNote?.(
        'the lag in time of some offsets is left out, because fetching their records takes too long; --group or --topic asks for fewer',
      )
    }
    return summaries.map((group) => withTimeLag(group, now, (each) => searches.get(each)?.found))
  })
}

/**
 * Returns the search for the first unread record of each offset whose lag is known. Groups that
 * stand at the same offset share one.
 */
function searchesFor(
  groups: readonly GroupSummary[],
  ends: ReadonlyMap<string, ListedOffsets | KafkatsError>,
): ReadonlyMap<GroupOffset, UnreadSearch> {
  const shared = new Map<string, UnreadSearch>()
  const searches = new Map<GroupOffset, UnreadSearch>()
  for (const each of groups.flatMap(({ offsets }) => offsets)) {
    const end = ends.get(nameOfPartition(each))
    const range = typeof end === 'function' ? unreadRangeOf(each, end(LOG_START).offset) : undefined
    if (range === undefined) continue
    const key = `${nameOfPartition(each)} ${range.startOffset}`
    const search = shared.get(key) ?? { topic: each.topic, partition: each.partition, ...range }
    shared.set(key, search)
    searches.set(each, search)
  }
  return searches
}

export interface ClusterGroups {
  /** The groups that were read, in the order of their ids. */
  readonly groups: readonly ClusterGroup[]
  /**
   * The error of each group that could not be read, keyed by its id. A requested group that is in
   * neither field does not exist.
   */
  readonly unknown: ReadonlyMap<string, KafkatsError>
}

/** Reads groups with their members and offsets. Throws the error of a broker that does not list its groups. */
export async function readClusterGroups(
  cluster: Cluster,
  groupIds: readonly string[] | 'all',
): Promise<ClusterGroups> {
  const listing = await cluster.retrying(async () => {
    const found = await listClusterGroups(cluster)
    if (found.failures[0] !== undefined) throw found.failures[0]
    return found
  })
  const ids = [...new Set(groupIds === 'all' ? listing.groups.keys() : groupIds)].sort()
  const unknown = new Map<string, KafkatsError>()
  const groups = await Promise.all(
    ids.map(async (id) => {
      const listed = listing.groups.get(id)
      try {
        if (listed !== undefined) return await readGroup(cluster, withGroupType(listed))
        return listing.mayHaveOthers ? await findUnlisted(cluster, id) : undefined
      } catch (error) {
        unknown.set(id, clusterError(error))
        return undefined
      }
    }),
  )
  return { groups: groups.filter((each) => each !== undefined), unknown }
}

/**
 * Reads the offsets of one group, and returns undefined if no broker lists it. Only a listed group's
 * coordinator is looked up, because FindCoordinator would create a missing `__consumer_offsets`.
 */
export function findPositions(
  connection: ClusterClientOptions,
  groupId: string,
): Promise<Pick<ClusterGroup, 'type' | 'positions'> | undefined> {
  return withCluster(connection, (cluster) => {
    let wasListed = false
    return cluster.retrying(async () => {
      const { groups, failures, offline } = await listClusterGroups(cluster)
      const listed = groups.get(groupId)
      if (listed === undefined) {
        const [failure] = [...failures, ...offline]
        if (failure !== undefined) throw failure
        // A group whose coordinator is changing may be missing from one listing.
        return wasListed ? findUnlisted(cluster, groupId) : undefined
      }
      wasListed = true
      const group = withGroupType(listed)
      return { type: group.type, positions: await readPositions(cluster, group) }
    })
  })
}

function withGroupType({ groupType, ...group }: GroupWithCoordinator): LocatedGroup {
  const type = TYPES.find((each) => each.toLowerCase() === groupType.toLowerCase()) ?? 'Classic'
  return { ...group, type }
}

/**
 * Asks the coordinator about a group that no broker has listed, and returns undefined if it has no
 * offsets. ACLs may hide a group from the listing, and its coordinator may be offline or changing,
 * so only the coordinator knows that it does not exist.
 */
function findUnlisted(cluster: Cluster, groupId: string): Promise<ClusterGroup | undefined> {
  return cluster.retrying(async () => {
    const coordinator = await findCoordinator(cluster, groupId)
    const group: LocatedGroup = { groupId, type: 'Classic', coordinator }
    const positions = await readPositions(cluster, group)
    if (positions.length === 0) return undefined
    return { ...group, ...(await describeGroup(cluster, group)), positions }
  })
}

function readGroup(cluster: Cluster, listed: LocatedGroup): Promise<ClusterGroup> {
  let isFirst = true
  return cluster.retrying(async () => {
    const group = isFirst
      ? listed
      : { ...listed, coordinator: await findCoordinator(cluster, listed.groupId) }
    isFirst = false
    return {
      ...group,
      ...(await describeGroup(cluster, group)),
      positions: await readPositions(cluster, group),
    }
  })
}

function assignedTo({ members }: GroupDescription): TopicPartition[] {
  return members.flatMap(({ assigned }) => assigned)
}

function summaryOf(
  group: ClusterGroup,
  ends: ReadonlyMap<string, ListedOffsets | KafkatsError>,
): GroupSummary {
  const { groupId, type, state, protocolType, assignor, members, positions } = group
  const committed = new Set(positions.map(nameOfPartition))
  const uncommitted = (type === 'Share' ? [] : assignedTo(group))
    .filter((place) => !committed.has(nameOfPartition(place)) && ends.has(nameOfPartition(place)))
    .map((place) => ({ ...place, offset: -1n, leaderEpoch: -1, metadata: '' }))
  const offsets = [...positions, ...uncommitted]
    .map((position) => offsetOf(position, ends.get(nameOfPartition(position))))
    .sort(byTopicAndNumber)

  return {
    groupId,
    type,
    state,
    protocolType,
    assignor,
    members: members.map(({ assigned, ...member }) => ({
      ...member,
      partitions: assigned.map(nameOfPartition),
    })),
    lag: totalLag(offsets),
    offsets,
  }
}

/**
 * Returns a group's offset in one partition, with its lag.
 * @param end the partition's offsets, or the error of listing them; undefined for a partition that
 * the cluster does not have
 */
function offsetOf(
  { lag: shareLag, ...position }: GroupPartitionPosition,
  end: ListedOffsets | KafkatsError | undefined,
): GroupOffset {
  // A function returns the partition's offsets. With an error or without the partition, they are
  // unknown.
  const offsetsOf = typeof end === 'function' ? end : undefined
  const { offset } = position
  const logEndOffset = offsetsOf?.(HIGH_WATERMARK).offset ?? null
  const lag = logEndOffset === null || offset < 0n ? null : logEndOffset - offset
  let problem: GroupOffset['problem'] = null
  if (end === undefined) problem = 'orphaned'
  else if (offset < 0n) problem = shareLag === undefined ? 'uncommitted' : null
  else if (offsetsOf !== undefined && offset < offsetsOf(LOG_START).offset)
    problem = 'deleted-records'
  return {
    ...position,
    // The time of the commit is unknown, because no response has it.
    commitTimestamp: -1n,
    logEndOffset,
    lastStableOffset: offsetsOf?.(LAST_STABLE).offset ?? null,
    lag: shareLag === undefined ? lag : shareLag,
    problem,
    ...(lag !== null && lag < 0n && { isBeyondLogEnd: true }),
  }
}
