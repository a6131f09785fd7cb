/**
 * Asks the coordinator of a group in a running cluster for the group's members and offsets, in one
 * form for classic, consumer, share and Streams groups.
 */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import {
  embeddedMessage,
  type ReplayedGroup,
} from '../../../kafka/internal-topics/groups/replay.ts'
import type { GroupMember } from '../../groups/list-groups.ts'
import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../../../kafka/protocol/messages/consumer-protocol-assignment.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import {
  CONSUMER_GROUP_DESCRIBE,
  DESCRIBE_GROUPS,
  DESCRIBE_SHARE_GROUP_OFFSETS,
  OFFSET_FETCH_OF_GROUP,
  SHARE_GROUP_DESCRIBE,
  STREAMS_GROUP_DESCRIBE,
} from './exchanges.ts'
import type { TopicPartition } from '../../../storage/index.ts'

/** A group, and the broker that coordinates it. */
export interface LocatedGroup {
  readonly groupId: string
  readonly type: ReplayedGroup['type']
  readonly coordinator: number
}

export interface GroupDescription extends Pick<
  ReplayedGroup,
  'state' | 'protocolType' | 'assignor'
> {
  readonly members: readonly (Omit<GroupMember, 'partitions'> & {
    readonly assigned: readonly TopicPartition[]
  })[]
}

/** A committed offset, or the start offset of a share group. */
export interface GroupPartitionPosition extends TopicPartition {
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
  /**
   * The lag of a share group, which leaves out the records that it has completed; null if the
   * broker does not report it. It is absent for other groups.
   */
  readonly lag?: bigint | null
}

/**
 * Returns the only entry of a response. Throws BrokerRefusedError if it is missing or has an error
 * code.
 */
function onlyEntry<T extends { readonly errorCode?: number | undefined }>(
  groups: readonly T[],
  groupId: string,
): T {
  const [group] = groups
  const code =
    group === undefined ? ERROR_CODES.UNKNOWN_SERVER_ERROR : (group.errorCode ?? ERROR_CODES.NONE)
  if (group !== undefined && code === ERROR_CODES.NONE) return group
  throw refusal(errorName(code), `the coordinator does not describe the group ${groupId}`)
}

const placesIn = (topic: string, partitions: readonly number[]): TopicPartition[] =>
  partitions.map((partition) => ({ topic, partition }))

/** Reads the state and members of a group. Each type of group has a request of its own. */
export async function describeGroup(
  cluster: Cluster,
  { groupId, type, coordinator }: LocatedGroup,
): Promise<GroupDescription> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  if (type === 'Classic') {
    const { groups } = await cluster.send(coordinator, DESCRIBE_GROUPS, {
      ...request,
      groups: [groupId],
    })
    const { groupState, protocolType, protocolData, members } = onlyEntry(groups, groupId)
    const assignedBy = (bytes: Buffer): TopicPartition[] => {
      const assignment =
        protocolType === 'consumer'
          ? embeddedMessage(CONSUMER_PROTOCOL_ASSIGNMENT, bytes)
          : undefined
      return (
        assignment?.value.assignedPartitions.flatMap(({ topic, partitions }) =>
          placesIn(topic, partitions),
        ) ?? []
      )
    }
    return {
      state: groupState,
      protocolType: protocolType || null,
      assignor: protocolData || null,
      members: members.map((member) => memberOf(member, assignedBy(member.memberAssignment))),
    }
  }
  if (type === 'Streams') {
    const { groups } = await cluster.send(coordinator, STREAMS_GROUP_DESCRIBE, {
      ...request,
      includeTopologyDescription: false,
    })
    const { groupState, assignorName = null, topology, members } = onlyEntry(groups, groupId)
    const sourcesOf = (id: string): readonly string[] => {
      const { sourceTopics = [], repartitionSourceTopics = [] } =
        topology?.subtopologies?.find(({ subtopologyId }) => subtopologyId === id) ?? {}
      return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
    }
    return {
      state: groupState,
      protocolType: 'streams',
      assignor: assignorName,
      members: members.map((member) =>
        memberOf(
          member,
          member.assignment.activeTasks.flatMap(({ subtopologyId, partitions }) =>
            sourcesOf(subtopologyId).flatMap((topic) => placesIn(topic, partitions)),
          ),
        ),
      ),
    }
  }
  const { groupState, assignorName, members } =
    type === 'Share'
      ? onlyEntry((await cluster.send(coordinator, SHARE_GROUP_DESCRIBE, request)).groups, groupId)
      : onlyEntry(
          (await cluster.send(coordinator, CONSUMER_GROUP_DESCRIBE, request)).groups,
          groupId,
        )
  return {
    state: groupState,
    protocolType: type.toLowerCase(),
    assignor: members.length === 0 ? null : assignorName,
    members: members.map((member) =>
      memberOf(
        member,
        member.assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
          placesIn(topicName, partitions),
        ),
      ),
    ),
  }
}

function memberOf(
  member: Pick<GroupMember, 'memberId' | 'clientId' | 'clientHost'> & {
    readonly groupInstanceId?: string | null | undefined
    readonly instanceId?: string | null | undefined
  },
  assigned: readonly TopicPartition[],
): GroupDescription['members'][number] {
  const { memberId, instanceId = null, groupInstanceId = instanceId, clientId, clientHost } = member
  return { memberId, groupInstanceId, clientId, clientHost, assigned }
}

export async function readPositions(
  cluster: Cluster,
  { groupId, type, coordinator }: LocatedGroup,
): Promise<GroupPartitionPosition[]> {
  if (type === 'Share') {
    const { groups } = await cluster.send(coordinator, DESCRIBE_SHARE_GROUP_OFFSETS, {
      groups: [{ groupId, topics: null }],
    })
    return onlyEntry(groups, groupId).topics.flatMap(({ topicName: topic, partitions }) =>
      partitions.map((each) => {
        const {
          partitionIndex: partition,
          startOffset: offset,
          leaderEpoch,
          lag = -1n,
        } = onlyEntry([each], groupId)
        return { topic, partition, offset, leaderEpoch, metadata: '', lag: lag < 0n ? null : lag }
      }),
    )
  }
  const response = await cluster.send(coordinator, OFFSET_FETCH_OF_GROUP, {
    groupId,
    topics: null,
    groups: [],
    requireStable: false,
  })
  if (response.errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return []
  return onlyEntry([response], groupId).topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap((each) => {
      const {
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch = -1,
        metadata,
      } = onlyEntry([each], groupId)
      return offset < 0n
        ? []
        : { topic, partition, offset, leaderEpoch: committedLeaderEpoch, metadata: metadata ?? '' }
    }),
  )
}
