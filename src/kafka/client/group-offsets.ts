import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { OffsetFetchResponseGroup } from '../protocol/messages/offset-fetch-response.ts'
import type { Cluster } from './cluster.ts'
import { OFFSET_FETCH } from './exchanges.ts'
import { findCoordinator } from './group-coordinator.ts'
import { type GroupWithCoordinator, listClusterGroups } from './group-listing.ts'
import { clusterError, refusal } from './refusal.ts'

/** An offset that a group has committed. */
export interface GroupCommit {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  /** The leader epoch that was committed with the offset, or −1 if it is unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
}

export interface GroupCommits {
  readonly commits: readonly GroupCommit[]
  /**
   * The groups that exist, or may exist, but whose offsets could not be read: the error for each
   * group id.
   */
  readonly unknown: ReadonlyMap<string, KafkatsError>
  /**
   * The errors from listing the groups. If there are any, further groups may exist whose ids are
   * not known.
   */
  readonly listingFailures: readonly KafkatsError[]
}

export interface GroupCommitsOptions {
  /** The ids of groups that existed before. They are asked for even if no broker lists them, because ACLs may hide them. */
  readonly expected?: readonly string[] | undefined
  /** A callback that runs after each retriable failure, and returns false to end the retries. */
  readonly mayRepeat?: (() => boolean) | undefined
}

/** The maximum number of groups in one OffsetFetch request. */
const MAX_GROUPS = 200

/**
 * Reads the committed offsets of all groups that the user may see. Errors that remain after the
 * retries are part of the result.
 * @throws BrokerUnreachableError, BrokerRefusedError if no broker describes the cluster
 */
export function readGroupCommits(
  cluster: Cluster,
  { expected = [], mayRepeat }: GroupCommitsOptions = {},
): Promise<GroupCommits> {
  // A group that moves to another coordinator may be missing from the next listing.
  const seen = new Set(expected)
  return cluster.retryingParts(
    () => readOnce(cluster, seen),
    ({ unknown, listingFailures }) => [...listingFailures, ...unknown.values()],
    mayRepeat,
  )
}

async function readOnce(cluster: Cluster, seen: Set<string>): Promise<GroupCommits> {
  const { groups, failures, offline, mayHaveOthers } = await listClusterGroups(cluster)
  const unknown = new Map<string, KafkatsError>()
  const located: Pick<GroupWithCoordinator, 'groupId' | 'coordinator'>[] = [...groups.values()]
  // The coordinator of a group that was seen before, but that no broker lists now, is looked up by
  // the group's id.
  const unlisted = mayHaveOthers ? [...seen].filter((id) => !groups.has(id)) : []
  for (const id of groups.keys()) seen.add(id)
  await mapInChunks(unlisted, async (groupId) => {
    try {
      located.push({ groupId, coordinator: await findCoordinator(cluster, groupId) })
    } catch (error) {
      unknown.set(groupId, clusterError(error))
    }
  })

  const commits: GroupCommit[][] = []
  for (const [coordinator, own] of Map.groupBy(located, (each) => each.coordinator)) {
    for (let at = 0; at < own.length; at += MAX_GROUPS) {
      const ids = own.slice(at, at + MAX_GROUPS).map(({ groupId }) => groupId)
      const fetched = await fetchOffsets(cluster, coordinator, ids).catch(clusterError)
      for (const id of ids) {
        const found = fetched instanceof Map ? commitsIn(id, fetched.get(id)) : fetched
        if (Array.isArray(found)) commits.push(found)
        else unknown.set(id, found)
      }
    }
  }
  return { commits: commits.flat(), unknown, listingFailures: [...failures, ...offline] }
}

async function fetchOffsets(
  cluster: Cluster,
  coordinator: number,
  ids: readonly string[],
): Promise<Map<string, OffsetFetchResponseGroup>> {
  const { groups } = await cluster.send(coordinator, OFFSET_FETCH, {
    groupId: '',
    topics: [],
    groups: ids.map((groupId) => ({ groupId, memberId: null, memberEpoch: -1, topics: null })),
    requireStable: false,
  })
  return new Map(groups.map((group) => [group.groupId, group]))
}

function commitsIn(
  group: string,
  response: OffsetFetchResponseGroup | undefined,
): GroupCommit[] | KafkatsError {
  const refused = (code: number): KafkatsError =>
    refusal(errorName(code), `the coordinator returns no offsets of the group ${group}`)
  if (response === undefined) return refused(ERROR_CODES.UNKNOWN_SERVER_ERROR)
  const { errorCode = ERROR_CODES.NONE, topics } = response
  if (errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return []
  if (errorCode !== ERROR_CODES.NONE) return refused(errorCode)
  const commits: GroupCommit[] = []
  for (const { name: topic = '', partitions } of topics) {
    for (const found of partitions) {
      if (found.errorCode !== ERROR_CODES.NONE) return refused(found.errorCode)
      const { partitionIndex: partition, committedOffset: offset, metadata } = found
      if (offset < 0n) continue
      const leaderEpoch = found.committedLeaderEpoch ?? -1
      commits.push({ group, topic, partition, offset, leaderEpoch, metadata: metadata ?? '' })
    }
  }
  return commits
}
