/**
 * Finds the coordinator of a consumer group in a running cluster, and commits offsets for the
 * group.
 */
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import type { BrokerRefusedError } from '../../base/errors.ts'
import type { Cluster } from './cluster.ts'
import { FIND_COORDINATOR, OFFSET_COMMIT } from './exchanges.ts'
import { nameOfPartition } from './partition-id.ts'
import { refusal } from './refusal.ts'
import type { TopicPartition } from '../../storage/index.ts'

/** The key type of a group in a FindCoordinator request. */
const GROUP_KEY = 0

export interface AdminOffsetCommit extends TopicPartition {
  readonly offset: bigint
  readonly metadata?: string
}

export async function findCoordinator(cluster: Cluster, key: string): Promise<number> {
  const { errorCode, nodeId } = await cluster.sendToAny(FIND_COORDINATOR, {
    key,
    keyType: GROUP_KEY,
    coordinatorKeys: [],
  })
  if (errorCode === ERROR_CODES.NONE) return nodeId
  throw refusal(errorName(errorCode), `the cluster names no coordinator of the group ${key}`)
}

/**
 * Commits offsets as an admin client does, which creates a missing group. The offsets are committed
 * without a leader epoch, because a consumer would mistake the epoch of another log for a
 * truncation.
 *
 * Throws BrokerRefusedError, also for a group that has members.
 *
 * Kafka: clients/admin/internals/AlterConsumerGroupOffsetsHandler.java
 */
export function commitGroupOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly AdminOffsetCommit[],
): Promise<void> {
  const request = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: Array.from(
      Map.groupBy(offsets, ({ topic }) => topic),
      ([name, own]) => ({
        name,
        topicId: ZERO_UUID,
        partitions: own.map(({ partition, offset, metadata = '' }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedLeaderEpoch: -1,
          committedMetadata: metadata,
        })),
      }),
    ),
  }
  return cluster.retrying(async () => {
    const coordinator = await findCoordinator(cluster, groupId)
    const { topics } = await cluster.send(coordinator, OFFSET_COMMIT, request)
    const refused = topics.flatMap(({ name: topic = '', partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode !== ERROR_CODES.NONE)
        .map(({ partitionIndex: partition, errorCode }) => ({ topic, partition, errorCode })),
    )
    const [first] = refused
    if (first === undefined) return
    const name = errorName(first.errorCode)
    if (name === 'UNKNOWN_MEMBER_ID') throw nonEmptyGroupError(groupId)
    const which =
      refused.length < offsets.length
        ? `only some offsets of the group ${groupId} were committed, and not those of ${refused.map(nameOfPartition).join(', ')}`
        : `the offsets of the group ${groupId} were not committed`
    const isDenied = name.endsWith('AUTHORIZATION_FAILED')
    throw refusal(name, which, {
      hint: isDenied
        ? "the cluster's ACLs must allow the user to READ the group and its topics"
        : undefined,
    })
  })
}

/** Returns the error for a group that has members, whose offsets only those members can commit. */
export function nonEmptyGroupError(groupId: string): BrokerRefusedError {
  return refusal(
    'NON_EMPTY_GROUP',
    `the group ${groupId} has members, so its offsets stay as they are`,
    {
      hint: 'stop its consumers, and repeat the command',
    },
  )
}
