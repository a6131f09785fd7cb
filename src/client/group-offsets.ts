import { ERROR_CODES } from '../error-codes.ts'
import type { Cluster } from './cluster.ts'
import { LIST_GROUPS, OFFSET_FETCH } from './exchanges.ts'

/** An offset that a group has committed. */
export interface GroupCommit {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  /** −1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
}

export interface GroupCommits {
  readonly commits: readonly GroupCommit[]
  /** Groups that exist, or may exist, and whose offsets are unknown. */
  readonly unknown: ReadonlySet<string>
  /** Every broker has listed its groups: others do not exist. */
  readonly isComplete: boolean
}

/** Of one request. */
const MAX_GROUPS = 200

/** The committed offsets of all groups that the user may see. A group's coordinator is the broker that lists it. */
export async function readGroupCommits(
  cluster: Cluster,
  brokers: readonly number[],
): Promise<GroupCommits> {
  const commits: GroupCommit[] = []
  const unknown = new Set<string>()
  let isComplete = true
  for (const broker of brokers) {
    const { errorCode, groups } = await cluster.send(broker, LIST_GROUPS, {
      statesFilter: [],
      typesFilter: [],
    })
    if (errorCode !== ERROR_CODES.NONE) isComplete = false
    const ids = groups.map(({ groupId }) => groupId)
    for (let at = 0; at < ids.length; at += MAX_GROUPS) {
      const answer = await cluster.send(broker, OFFSET_FETCH, {
        groupId: '',
        topics: [],
        groups: ids
          .slice(at, at + MAX_GROUPS)
          .map((groupId) => ({ groupId, memberId: null, memberEpoch: -1, topics: null })),
        requireStable: false,
      })
      for (const { groupId: group, topics, errorCode: refused } of answer.groups) {
        if (refused !== undefined && refused !== ERROR_CODES.NONE) unknown.add(group)
        for (const { name: topic = '', partitions } of topics) {
          for (const found of partitions) {
            const { partitionIndex: partition, committedOffset: offset, metadata } = found
            if (found.errorCode !== ERROR_CODES.NONE) unknown.add(group)
            if (found.errorCode !== ERROR_CODES.NONE || offset < 0n) continue
            const leaderEpoch = found.committedLeaderEpoch ?? -1
            commits.push({ group, topic, partition, offset, leaderEpoch, metadata: metadata ?? '' })
          }
        }
      }
    }
  }
  return { commits, unknown, isComplete }
}
