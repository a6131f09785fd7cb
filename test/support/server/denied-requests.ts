import type { ErrorName } from '../../../src/base/error-codes.ts'
import type { JsonObject } from '../protocol/json-requests.ts'

/** A request, and the errors that a client without any right gets for it, once each. */
export interface DeniedRequest {
  readonly api: string
  readonly version: number
  readonly body: JsonObject
  readonly errors: readonly ErrorName[]
}

const TOPIC = 'TOPIC_AUTHORIZATION_FAILED'
const GROUP = 'GROUP_AUTHORIZATION_FAILED'
const CLUSTER = 'CLUSTER_AUTHORIZATION_FAILED'
const TRANSACTION = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'

/** A producer id that no broker has given out. */
const NOBODY = 999_999

const group = { groupId: 'readers', memberId: 'm', groupInstanceId: null, generationId: 1 }
const producer = { transactionalId: 'copies', producerId: NOBODY, producerEpoch: 0 }

function produced(transactional: boolean): JsonObject {
  const [producerId, producerEpoch, baseSequence] = transactional ? [NOBODY, 0, 0] : [-1, -1, -1]
  const records = { $batch: { producerId, producerEpoch, baseSequence, transactional } }
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  return { transactionalId: transactional ? 'copies' : null, acks: 1, timeoutMs: 1000, topicData }
}

function fetched(replicaId: number): JsonObject {
  const partition = { partition: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, fetchOffset: 0 }
  const limits = { logStartOffset: -1, partitionMaxBytes: 1000 }
  return {
    ...{ replicaId, maxWaitMs: 0, minBytes: 0, maxBytes: 1000, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
    topics: [{ topic: 'orders', partitions: [{ ...partition, ...limits }] }],
  }
}

const committed = [
  {
    name: 'orders',
    partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }],
  },
]

/** Of the topic `orders`, which exists. */
export const DENIED_REQUESTS: readonly DeniedRequest[] = [
  { api: 'Produce', version: 9, body: produced(false), errors: [TOPIC] },
  { api: 'Produce', version: 9, body: produced(true), errors: [TRANSACTION] },
  { api: 'Fetch', version: 12, body: fetched(-1), errors: [TOPIC] },
  { api: 'Fetch', version: 12, body: fetched(1), errors: [TOPIC] },
  {
    ...{ api: 'ListOffsets', version: 7, errors: [TOPIC] },
    body: {
      ...{ replicaId: -1, isolationLevel: 0 },
      topics: [
        {
          name: 'orders',
          partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }],
        },
      ],
    },
  },
  {
    ...{ api: 'OffsetForLeaderEpoch', version: 4, errors: [TOPIC] },
    body: {
      replicaId: -1,
      topics: [
        {
          topic: 'orders',
          partitions: [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 }],
        },
      ],
    },
  },
  {
    ...{ api: 'Metadata', version: 9, errors: [TOPIC] },
    body: {
      ...{ topics: [{ name: 'orders' }, { name: 'none' }], allowAutoTopicCreation: true },
      ...{ includeClusterAuthorizedOperations: true, includeTopicAuthorizedOperations: true },
    },
  },
  {
    ...{ api: 'Metadata', version: 9, errors: [] },
    body: {
      ...{ topics: null, allowAutoTopicCreation: false },
      ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
    },
  },
  {
    ...{ api: 'DescribeTopicPartitions', version: 0, errors: [TOPIC] },
    body: { topics: [{ name: 'orders' }], responsePartitionLimit: 10, cursor: null },
  },
  {
    ...{ api: 'DescribeCluster', version: 1, errors: ['NONE'] },
    body: {
      ...{ includeClusterAuthorizedOperations: true, endpointType: 1, includeFencedBrokers: false },
    },
  },
  {
    ...{ api: 'DescribeProducers', version: 0, errors: [TOPIC] },
    body: { topics: [{ name: 'orders', partitionIndexes: [0] }] },
  },
  {
    ...{ api: 'DeleteRecords', version: 2, errors: [TOPIC] },
    body: {
      timeoutMs: 1000,
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 0 }] }],
    },
  },
  {
    ...{ api: 'DescribeConfigs', version: 4, errors: [TOPIC, GROUP, CLUSTER] },
    body: {
      ...{ includeSynonyms: false, includeDocumentation: false },
      resources: [
        { resourceType: 2, resourceName: 'orders', configurationKeys: null },
        { resourceType: 32, resourceName: 'readers', configurationKeys: null },
        { resourceType: 4, resourceName: '', configurationKeys: null },
      ],
    },
  },
  ...(['GROUP', 'TRANSACTION'] as const).flatMap((kind, keyType): DeniedRequest[] => {
    const errors = [kind === 'GROUP' ? GROUP : TRANSACTION] as const
    const key = kind === 'GROUP' ? 'readers' : 'copies'
    return [
      { api: 'FindCoordinator', version: 3, body: { key, keyType }, errors },
      { api: 'FindCoordinator', version: 4, body: { coordinatorKeys: [key], keyType }, errors },
    ]
  }),
  {
    ...{ api: 'JoinGroup', version: 9, errors: [GROUP] },
    body: {
      ...{ ...group, sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 },
      ...{ protocolType: 'consumer', protocols: [], reason: null },
    },
  },
  {
    ...{ api: 'SyncGroup', version: 5, errors: [GROUP] },
    body: { ...group, protocolType: 'consumer', protocolName: 'range', assignments: [] },
  },
  { api: 'Heartbeat', version: 4, body: group, errors: [GROUP] },
  {
    ...{ api: 'LeaveGroup', version: 5, errors: [GROUP] },
    body: { groupId: 'readers', members: [{ memberId: 'm', groupInstanceId: null }] },
  },
  {
    ...{ api: 'ConsumerGroupHeartbeat', version: 0, errors: [GROUP] },
    body: {
      ...{ groupId: 'readers', memberId: '', memberEpoch: 0, instanceId: null, rackId: null },
      ...{ rebalanceTimeoutMs: 1000, subscribedTopicNames: ['orders'], serverAssignor: null },
      ...{ subscribedTopicRegex: null, topicPartitions: [] },
    },
  },
  {
    ...{ api: 'OffsetCommit', version: 8, errors: [GROUP] },
    body: { ...group, topics: committed },
  },
  {
    ...{ api: 'OffsetFetch', version: 8, errors: [GROUP] },
    body: {
      requireStable: false,
      groups: [{ groupId: 'readers', memberId: null, memberEpoch: -1, topics: null }],
    },
  },
  {
    ...{ api: 'OffsetDelete', version: 0, errors: [GROUP] },
    body: {
      groupId: 'readers',
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }],
    },
  },
  {
    ...{ api: 'DescribeGroups', version: 5, errors: [GROUP] },
    body: { groups: ['readers'], includeAuthorizedOperations: true },
  },
  {
    ...{ api: 'ConsumerGroupDescribe', version: 0, errors: [GROUP] },
    body: { groupIds: ['readers'], includeAuthorizedOperations: true },
  },
  { api: 'DeleteGroups', version: 2, body: { groupsNames: ['readers'] }, errors: [GROUP] },
  {
    ...{ api: 'ListGroups', version: 4, errors: ['NONE'] },
    body: { statesFilter: [], typesFilter: [] },
  },
  {
    ...{ api: 'InitProducerId', version: 4, errors: [CLUSTER] },
    body: { transactionalId: null, transactionTimeoutMs: 1000 },
  },
  {
    ...{ api: 'InitProducerId', version: 4, errors: [TRANSACTION] },
    body: { transactionalId: 'copies', transactionTimeoutMs: 1000 },
  },
  {
    ...{ api: 'AddPartitionsToTxn', version: 3, errors: [TRANSACTION] },
    body: {
      ...{ v3AndBelowTransactionalId: 'copies', v3AndBelowProducerId: NOBODY },
      ...{ v3AndBelowTopics: [{ name: 'orders', partitions: [0] }] },
    },
  },
  {
    ...{ api: 'AddPartitionsToTxn', version: 4, errors: [CLUSTER] },
    body: {
      transactions: [
        { ...producer, verifyOnly: true, topics: [{ name: 'orders', partitions: [0] }] },
      ],
    },
  },
  {
    ...{ api: 'AddOffsetsToTxn', version: 3, errors: [TRANSACTION] },
    body: { ...producer, groupId: 'readers' },
  },
  {
    ...{ api: 'TxnOffsetCommit', version: 3, errors: [TRANSACTION] },
    body: { ...group, ...producer, topics: committed },
  },
  { api: 'EndTxn', version: 3, body: { ...producer, committed: true }, errors: [TRANSACTION] },
  {
    ...{ api: 'WriteTxnMarkers', version: 1, errors: [CLUSTER] },
    body: {
      markers: [
        {
          ...{ producerId: NOBODY, producerEpoch: 0, transactionResult: true, coordinatorEpoch: 0 },
          topics: [{ name: 'orders', partitionIndexes: [0] }],
        },
      ],
    },
  },
  {
    ...{ api: 'DescribeTransactions', version: 0, errors: [TRANSACTION] },
    body: { transactionalIds: ['copies'] },
  },
  { api: 'ListTransactions', version: 0, body: {}, errors: ['NONE'] },
  { api: 'DescribeLogDirs', version: 4, body: { topics: null }, errors: [CLUSTER] },
  {
    ...{ api: 'AlterReplicaLogDirs', version: 2, errors: [CLUSTER] },
    body: { dirs: [{ path: '/', topics: [{ name: 'orders', partitions: [0] }] }] },
  },
  { api: 'DescribeClientQuotas', version: 1, body: { components: [] }, errors: [CLUSTER] },
  { api: 'DescribeUserScramCredentials', version: 0, body: { users: [] }, errors: [CLUSTER] },
  { api: 'ListConfigResources', version: 0, body: { resourceTypes: [] }, errors: [CLUSTER] },
]
