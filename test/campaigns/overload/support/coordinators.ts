import type { ConsumerGroupHeartbeatRequest } from '../../../../src/kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import type { ConsumerGroupHeartbeatResponse } from '../../../../src/kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import type { JoinGroupRequest } from '../../../../src/kafka/protocol/messages/join-group-request.ts'
import type { OffsetCommitRequest } from '../../../../src/kafka/protocol/messages/offset-commit-request.ts'
import { ZERO_UUID } from '../../../../src/kafka/protocol/reader.ts'
import { ProtocolWriter } from '../../../../src/kafka/protocol/writer.ts'
import { AttackClient } from '../client.ts'
import { CONSUMER_GROUP_HEARTBEAT, FIND_COORDINATOR, INIT_PRODUCER_ID } from '../exchanges.ts'

/** Who commits without being a member. */
export const OUTSIDER = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
export const NEW_PRODUCER = {
  ...{ transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 },
  ...{ enable2Pc: false, keepPreparedTxn: false },
}

const OFFSET = { committedOffset: 7n, committedLeaderEpoch: -1, committedMetadata: '' }

/** Of the topic `wide`, as a commit has them. */
export function offsetsOf(partitions: readonly number[]): OffsetCommitRequest['topics'] {
  const offsets = partitions.map((partitionIndex) => ({ ...OFFSET, partitionIndex }))
  return [{ name: 'wide', topicId: ZERO_UUID, partitions: offsets }]
}

/** A client whose broker has both coordinators. */
export async function connectToCoordinators(port: number): Promise<AttackClient> {
  const client = await AttackClient.connect(port)
  for (const keyType of [0, 1]) {
    await client.call(FIND_COORDINATOR, 4, { key: '', keyType, coordinatorKeys: ['g'] })
  }
  return client
}

export interface Producer {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

export async function begin(
  client: AttackClient,
  transactionTimeoutMs: number,
  transactionalId = 'id',
): Promise<Producer & { readonly errorCode: number }> {
  const request = { ...NEW_PRODUCER, transactionalId, transactionTimeoutMs }
  const {
    producerId = -1n,
    producerEpoch = -1,
    errorCode = -1,
  } = (await client.call(INIT_PRODUCER_ID, 4, request)) ?? {}
  return { transactionalId, producerId, producerEpoch, errorCode }
}

const FIRST_HEARTBEAT: ConsumerGroupHeartbeatRequest = {
  ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, instanceId: null, rackId: null },
  ...{ serverAssignor: null, rebalanceTimeoutMs: 60_000, topicPartitions: [] },
  ...{ subscribedTopicNames: [], subscribedTopicRegex: null },
}

/** A first heartbeat of `m` in `g`, unless `request` says otherwise. */
export function heartbeat(
  client: AttackClient,
  request: Partial<ConsumerGroupHeartbeatRequest>,
): Promise<ConsumerGroupHeartbeatResponse | undefined> {
  return client.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...FIRST_HEARTBEAT, ...request })
}

export function staticJoin(i: number): JoinGroupRequest {
  return {
    ...{ groupId: 'g', memberId: '', groupInstanceId: `${i}`, reason: null },
    ...{ protocolType: 'consumer', protocols: subscribedTo(['wide']) },
    ...{ sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 },
  }
}

function subscribedTo(topics: readonly string[]): JoinGroupRequest['protocols'] {
  const writer = new ProtocolWriter().int16(0).int32(topics.length)
  for (const topic of topics) writer.string(topic)
  return [{ name: 'range', metadata: Buffer.from(writer.int32(-1).view()) }]
}

export const VERSION_2 = {
  type: 'FeatureLevelRecord',
  value: { name: 'transaction.version', featureLevel: 2 },
} as const
