import { ERROR_CODES, errorName } from '../../../error-codes.ts'
import { KafkatsError } from '../../../errors.ts'
import { byTopicAndNumber, OFFSETS_TOPIC } from '../../../internal-topics/internal-topics.ts'
import { passErrors, type SummaryOptions } from '../../operation.ts'
import { type GroupOffset, type GroupSummary, totalLag } from '../../summary/groups.ts'
import {
  type Cluster,
  type ClusterOptions,
  metadataRequest,
  withCluster,
} from '../../../client/cluster.ts'
import { LIST_GROUPS, METADATA } from '../../../client/exchanges.ts'
import { refusal } from '../../../client/refusal.ts'
import { findCoordinator } from '../../../client/group-coordinator.ts'
import {
  describeGroup,
  type GroupAt,
  type GroupDescription,
  type Position,
  readPositions,
} from './group-descriptions.ts'
import {
  HIGH_WATERMARK,
  LAST_STABLE,
  type ListedOffsets,
  listOffsets,
  LOG_START,
  nameOf,
  type Place,
} from '../../../client/list-offsets.ts'
import { type NamedTopic, placesOf, readTopics } from './partitions.ts'

const TYPES: readonly GroupAt['type'][] = ['Classic', 'Consumer', 'Share', 'Streams']

export type ClusterGroup = GroupAt & GroupDescription & { readonly positions: readonly Position[] }

/**
 * The groups of a cluster that the user may see, with their lag against the leaders' high watermarks.
 * @param options.only the ids of the groups that are wanted; all are described if one of them does not exist, so that the caller can name them
 */
export function groupsOfCluster(
  connection: ClusterOptions,
  { only, ...options }: SummaryOptions & { readonly only: readonly string[] | undefined },
): Promise<readonly GroupSummary[]> {
  return withCluster(connection, async (cluster) => {
    const all = await cluster.retrying(() => listGroups(cluster))
    const wanted = all.filter(({ groupId }) => only?.includes(groupId))
    const errors: KafkatsError[] = []
    const described = await Promise.all(
      (wanted.length === new Set(only).size && only !== undefined ? wanted : all).map((group) =>
        readGroup(cluster, group).catch((error: unknown) => {
          if (!(error instanceof KafkatsError) || only !== undefined) throw error
          errors.push(error)
          return []
        }),
      ),
    )
    const groups = described.flat()
    const { topics } = await readTopics(cluster)
    const read = new Set(
      groups.flatMap((group) => [...group.positions, ...assignedTo(group)].map(nameOf)),
    )
    const places = topics.flatMap(placesOf).filter((place) => read.has(nameOf(place)))
    const ends = await listOffsets(cluster, places, [LOG_START, LAST_STABLE, HIGH_WATERMARK])
    errors.push(...new Set([...ends.values()].filter((each) => each instanceof KafkatsError)))
    passErrors([...errors, ...offlineCoordinators(topics)], options)
    return groups.map((group) => summaryOf(group, ends))
  })
}

/** Those of the groups that exist, with their members and offsets. */
export async function readGroups(
  cluster: Cluster,
  groupIds: readonly string[] | 'all',
): Promise<ClusterGroup[]> {
  const wanted = groupIds === 'all' ? undefined : new Set(groupIds)
  const all = await cluster.retrying(() => listGroups(cluster))
  return Promise.all(
    all
      .filter(({ groupId }) => wanted?.has(groupId) ?? true)
      .map((group) => readGroup(cluster, group)),
  )
}

/** An error if there may be groups that no broker lists. */
export function offlineCoordinators(topics: readonly NamedTopic[]): KafkatsError[] {
  const { partitions = [] } = topics.find(({ name }) => name === OFFSETS_TOPIC) ?? {}
  const offline = partitions.filter(({ leaderId }) => leaderId < 0)
  if (offline.length === 0) return []
  const names = offline.map(({ partitionIndex }) => partitionIndex).join(', ')
  const message = `groups may be missing, because these partitions of ${OFFSETS_TOPIC} have no leader: ${names}`
  return [refusal('COORDINATOR_NOT_AVAILABLE', message)]
}

/** Each broker lists the groups that it coordinates. */
async function listGroups(cluster: Cluster): Promise<GroupAt[]> {
  const { brokers } = await cluster.sendToAny(METADATA, metadataRequest([]))
  const lists = brokers.map(async ({ nodeId: coordinator }) => {
    const { errorCode, groups } = await cluster.send(coordinator, LIST_GROUPS, {
      statesFilter: [],
      typesFilter: [],
    })
    if (errorCode !== ERROR_CODES.NONE)
      throw refusal(errorName(errorCode), `broker ${coordinator} does not list its groups`)
    return groups.map(({ groupId, groupType = '' }) => {
      const type = TYPES.find((each) => each.toLowerCase() === groupType.toLowerCase()) ?? 'Classic'
      return [groupId, { groupId, type, coordinator }] as const
    })
  })
  // While a group moves, two brokers may list it.
  const byId = new Map((await Promise.all(lists)).flat())
  return [...byId.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

function readGroup(cluster: Cluster, listed: GroupAt): Promise<ClusterGroup> {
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

function assignedTo({ members }: GroupDescription): Place[] {
  return members.flatMap(({ assigned }) => assigned)
}

function summaryOf(
  group: ClusterGroup,
  ends: ReadonlyMap<string, ListedOffsets | KafkatsError>,
): GroupSummary {
  const { groupId, type, state, protocolType, assignor, members, positions } = group
  const committed = new Set(positions.map(nameOf))
  const uncommitted = (type === 'Share' ? [] : assignedTo(group))
    .filter((place) => !committed.has(nameOf(place)) && ends.has(nameOf(place)))
    .map((place) => ({ ...place, offset: -1n, leaderEpoch: -1, metadata: '' }))
  const offsets = [...positions, ...uncommitted]
    .map((position) => offsetOf(position, ends.get(nameOf(position))))
    .sort(byTopicAndNumber)

  return {
    ...{ groupId, type, state, protocolType, assignor },
    members: members.map(({ assigned, ...member }) => ({
      ...member,
      partitions: assigned.map(nameOf),
    })),
    lag: totalLag(offsets),
    offsets,
  }
}

/** @param end undefined for a partition that the cluster does not have */
function offsetOf(
  { lag: ofShare, ...position }: Position,
  end: ListedOffsets | KafkatsError | undefined,
): GroupOffset {
  const at = typeof end === 'function' ? end : undefined
  const { offset } = position
  const logEndOffset = at?.(HIGH_WATERMARK).offset ?? null
  const lag = logEndOffset === null || offset < 0n ? null : logEndOffset - offset
  let problem: GroupOffset['problem'] = null
  if (end === undefined) problem = 'orphaned'
  else if (offset < 0n) problem = ofShare === undefined ? 'uncommitted' : null
  else if (at !== undefined && offset < at(LOG_START).offset) problem = 'deleted-records'
  return {
    ...position,
    // No response has the time of a commit.
    commitTimestamp: -1n,
    logEndOffset,
    lastStableOffset: at?.(LAST_STABLE).offset ?? null,
    lag: ofShare === undefined ? lag : ofShare,
    problem,
  }
}
