import type { Json, JsonObject } from '../protocol/json-requests.ts'
import { DENIED_REQUESTS } from './denied-requests.ts'

/** A request of an api. It is asked in each version that has its fields. */
export interface ApiRequest {
  readonly api: string
  readonly body: JsonObject
}

const ZERO = 'AAAAAAAAAAAAAAAAAAAAAA'
const UNKNOWN = 'AAAAAAAAAAAAAAAAAAAABQ'
const producer = { producerId: 999_999, producerEpoch: 0 }
const acl = { principal: 'User:alice', host: '*', operation: 3, permissionType: 3 }
const aclFilter = {
  ...{ resourceTypeFilter: 2, resourceNameFilter: 'orders', patternTypeFilter: 3 },
  ...{ principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 },
}
const topics = [
  { name: 'made', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  { name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  { name: 'bad/name', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
]
const offsets = (topic: string, timestamps: readonly number[]): JsonObject => ({
  ...{ replicaId: -1, isolationLevel: 0 },
  topics: timestamps.map((timestamp) => ({
    name: topic,
    partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }],
  })),
})
/** Of a topic that is named by its id. */
const commit = {
  ...{ name: '', topicId: UNKNOWN },
  partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
}
const heartbeat = (fields: JsonObject): JsonObject => ({
  ...{ groupId: 'streams', memberId: UNKNOWN, memberEpoch: 0, endpointInformationEpoch: 0 },
  ...{ instanceId: null, rackId: null, rebalanceTimeoutMs: 1000, topology: null },
  ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], processId: 'p', userEndpoint: null },
  ...{ clientTags: [], taskOffsets: null, taskEndOffsets: null, shutdownApplication: false },
  ...fields,
})

/** Requests without the fields of newer versions. */
function older(requests: readonly (readonly [api: string, body: JsonObject])[]): ApiRequest[] {
  return requests.map(([api, body]) => ({ api, body }))
}

/** Requests of every api that brokers list for clients, in an order in which each finds what it is about. */
export const EVERY_API: readonly ApiRequest[] = [
  {
    api: 'CreateTopics',
    body: {
      topics: [{ ...topics[1], numPartitions: 2 }] as Json,
      timeoutMs: 9000,
      validateOnly: false,
    },
  },
  { api: 'CreateTopics', body: { topics, timeoutMs: 9000, validateOnly: true } },
  {
    api: 'CreatePartitions',
    body: {
      topics: [
        { name: 'orders', count: 2, assignments: null },
        { name: 'unknown', count: 2, assignments: null },
      ],
      ...{ timeoutMs: 9000, validateOnly: true },
    },
  },
  { api: 'DeleteTopics', body: { topicNames: ['unknown'], timeoutMs: 9000 } },
  {
    api: 'DeleteTopics',
    body: {
      topics: [
        { name: 'unknown', topicId: ZERO },
        { name: null, topicId: UNKNOWN },
      ],
      ...{ topicNames: [], timeoutMs: 9000 },
    },
  },
  ...DENIED_REQUESTS.map(({ api, body }) => ({ api, body })),
  ...older([
    ['Metadata', { topics: [{ name: 'orders' }, { name: 'none' }], allowAutoTopicCreation: true }],
    ['OffsetFetch', { groupId: 'readers', topics: [{ name: 'orders', partitionIndexes: [0, 9] }] }],
    ['OffsetFetch', { groupId: 'nobody', topics: null }],
    ['LeaveGroup', { groupId: 'readers', memberId: 'm', members: [] }],
    ['DescribeGroups', { groups: ['readers', 'nobody'], includeAuthorizedOperations: false }],
    [
      'CreateDelegationToken',
      { ownerPrincipalType: '', ownerPrincipalName: '', renewers: [], maxLifetimeMs: -1 },
    ],
  ]),
  { api: 'OffsetCommit', body: { groupId: 'simple', topics: [commit] } },
  {
    api: 'TxnOffsetCommit',
    body: { ...producer, transactionalId: 'copies', groupId: 'simple', topics: [commit] },
  },
  {
    api: 'OffsetFetch',
    body: {
      requireStable: false,
      groups: [
        {
          ...{ groupId: 'simple', memberId: null, memberEpoch: -1 },
          topics: [{ name: '', topicId: UNKNOWN, partitionIndexes: [0] }],
        },
      ],
    },
  },
  ...[-1, -2, -3, -4, -5, -6, -7, 0].map((time) => ({
    api: 'ListOffsets',
    body: { ...offsets('orders', [time]), timeoutMs: 0 },
  })),
  { api: 'ListOffsets', body: { ...offsets('unknown', [-1]), timeoutMs: 0 } },
  {
    api: 'Metadata',
    body: { topics: [], allowAutoTopicCreation: false },
  },
  ...['Elect', ''].map((_, electionType) => ({
    api: 'ElectLeaders',
    body: {
      electionType,
      topicPartitions: [{ topic: 'orders', partitions: [0, 9] }],
      timeoutMs: 9000,
    },
  })),
  { api: 'ElectLeaders', body: { electionType: 0, topicPartitions: null, timeoutMs: 9000 } },
  {
    api: 'AlterPartitionReassignments',
    body: {
      ...{ timeoutMs: 9000, allowReplicationFactorChange: true },
      topics: [
        {
          name: 'orders',
          partitions: [
            { partitionIndex: 0, replicas: [1] },
            { partitionIndex: 1, replicas: null },
            { partitionIndex: 9, replicas: [1] },
          ],
        },
      ],
    },
  },
  { api: 'ListPartitionReassignments', body: { timeoutMs: 9000, topics: null } },
  {
    api: 'ListPartitionReassignments',
    body: { timeoutMs: 9000, topics: [{ name: 'orders', partitionIndexes: [0, 9] }] },
  },
  {
    api: 'AlterConfigs',
    body: {
      resources: [
        { resourceType: 2, resourceName: 'orders', configs: [{ name: 'flush.ms', value: '7' }] },
        { resourceType: 2, resourceName: 'unknown', configs: [{ name: 'flush.ms', value: '7' }] },
      ],
      validateOnly: false,
    },
  },
  {
    api: 'IncrementalAlterConfigs',
    body: {
      resources: [
        ...[2, 8].map((resourceType) => ({
          resourceType,
          resourceName: resourceType === 2 ? 'orders' : '1',
          configs: [{ name: 'flush.ms', configOperation: 0, value: '8' }],
        })),
      ],
      validateOnly: false,
    },
  },
  {
    api: 'DescribeConfigs',
    body: {
      resources: [
        { resourceType: 2, resourceName: 'orders', configurationKeys: null },
        { resourceType: 2, resourceName: 'unknown', configurationKeys: null },
        { resourceType: 2, resourceName: 'bad/name', configurationKeys: null },
        { resourceType: 4, resourceName: '7', configurationKeys: null },
        { resourceType: 4, resourceName: 'x', configurationKeys: null },
        { resourceType: 3, resourceName: 'x', configurationKeys: null },
      ],
      ...{ includeSynonyms: true, includeDocumentation: false },
    },
  },
  {
    api: 'UpdateFeatures',
    body: {
      timeoutMs: 9000,
      featureUpdates: [
        { feature: 'nonsense', maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 },
      ],
      validateOnly: false,
    },
  },
  {
    api: 'DescribeQuorum',
    body: {
      topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
    },
  },
  {
    api: 'AlterClientQuotas',
    body: {
      entries: [
        {
          entity: [{ entityType: 'user', entityName: 'alice' }],
          ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }],
        },
      ],
      validateOnly: true,
    },
  },
  {
    api: 'AlterUserScramCredentials',
    body: { deletions: [{ name: 'nobody', mechanism: 1 }], upsertions: [] },
  },
  {
    api: 'CreateAcls',
    body: {
      creations: [{ ...acl, resourceType: 2, resourceName: 'orders', resourcePatternType: 3 }],
    },
  },
  { api: 'DescribeAcls', body: aclFilter },
  { api: 'DeleteAcls', body: { filters: [aclFilter] } },
  {
    api: 'CreateDelegationToken',
    body: { ownerPrincipalType: null, ownerPrincipalName: null, renewers: [], maxLifetimeMs: -1 },
  },
  { api: 'RenewDelegationToken', body: { hmac: 'AA==', renewPeriodMs: -1 } },
  { api: 'ExpireDelegationToken', body: { hmac: 'AA==', expiryTimePeriodMs: -1 } },
  { api: 'DescribeDelegationToken', body: { owners: null } },
  { api: 'SaslHandshake', body: { mechanism: 'PLAIN' } },
  { api: 'SaslAuthenticate', body: { authBytes: 'AA==' } },
  { api: 'UnregisterBroker', body: { brokerId: 7 } },
  { api: 'ListConfigResources', body: { resourceTypes: [] } },
  { api: 'ListConfigResources', body: { resourceTypes: [2, 32] } },
  { api: 'ListConfigResources', body: { resourceTypes: [7] } },
  ...[0, 1, 2, 3].map((keyType) => ({
    api: 'FindCoordinator',
    body: { coordinatorKeys: ['nobody'], keyType },
  })),
  {
    api: 'ShareGroupHeartbeat',
    body: {
      groupId: 'nobody',
      memberId: 'm',
      memberEpoch: 5,
      rackId: null,
      subscribedTopicNames: null,
    },
  },
  ...['ShareFetch', 'ShareAcknowledge'].map((api) => ({
    api,
    body: {
      ...{
        groupId: 'nobody',
        memberId: 'm',
        shareSessionEpoch: 5,
        topics: [],
        forgottenTopicsData: [],
      },
      ...{ maxWaitMs: 0, minBytes: 1, maxBytes: 1000, maxRecords: 1, batchSize: 1 },
      ...{ shareAcquireMode: 0, isRenewAck: false },
    },
  })),
  {
    api: 'ShareGroupDescribe',
    body: { groupIds: ['nobody'], includeAuthorizedOperations: true },
  },
  { api: 'DescribeShareGroupOffsets', body: { groups: [{ groupId: 'nobody', topics: null }] } },
  { api: 'AlterShareGroupOffsets', body: { groupId: 'nobody', topics: [] } },
  { api: 'DeleteShareGroupOffsets', body: { groupId: 'nobody', topics: [] } },
  { api: 'StreamsGroupHeartbeat', body: heartbeat({}) },
  {
    api: 'StreamsGroupDescribe',
    body: {
      ...{ groupIds: ['nobody'], includeAuthorizedOperations: true },
      includeTopologyDescription: false,
    },
  },
  {
    api: 'ApiVersions',
    body: {
      ...{ clientSoftwareName: '', clientSoftwareVersion: '1', clusterId: null, nodeId: -1 },
    },
  },
  {
    api: 'WriteTxnMarkers',
    body: {
      markers: [
        {
          ...{ ...producer, transactionResult: true, coordinatorEpoch: 0, transactionVersion: 0 },
          topics: [{ name: 'unknown', partitionIndexes: [0] }],
        },
      ],
    },
  },
]
