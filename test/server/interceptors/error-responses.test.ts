import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { FetchResponse } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import type { MetadataResponse } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { failNext } from '../../../src/server/index.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import {
  errorsIn,
  FAILABLE_APIS,
  goldenRequests,
  responseTo,
} from '../../support/server/injected-errors.ts'
import { served } from '../../support/server/served.ts'

const topics = { orders: {} }
const ORDERS = { topics: [{ name: 'orders', topicId: ZERO_UUID }] }

test.each(FAILABLE_APIS)('every version of %s carries the error, and no other', async (api) => {
  const broker = await served()
  expect(goldenRequests(api).size).toBeGreaterThan(0)
  for (const version of goldenRequests(api).keys()) {
    const errors = errorsIn(await responseTo(broker, [api, version], 'NOT_COORDINATOR'))
    const codes = new Set(errors.map((each) => Number(each.split('=')[1])))
    expect([...codes], `version ${version}`).toEqual([ERROR_CODES.NOT_COORDINATOR])
    expect(errorsIn(await responseTo(broker, [api, version], 'NONE'))).toEqual([])
  }
})

test.each([
  ['Fetch', 12, 'OFFSET_OUT_OF_RANGE', 'responses.partitions.errorCode'],
  ['Fetch', 12, 'FETCH_SESSION_ID_NOT_FOUND', 'errorCode'],
  ['Metadata', 13, 'TOPIC_AUTHORIZATION_FAILED', 'topics.errorCode'],
  ['Metadata', 13, 'REPLICA_NOT_AVAILABLE', 'topics.partitions.errorCode'],
  ['Metadata', 13, 'REBOOTSTRAP_REQUIRED', 'errorCode'],
  ['OffsetFetch', 1, 'NOT_COORDINATOR', 'topics.partitions.errorCode'],
  ['OffsetFetch', 7, 'NOT_COORDINATOR', 'errorCode'],
  ['OffsetFetch', 7, 'UNSTABLE_OFFSET_COMMIT', 'topics.partitions.errorCode'],
  ['OffsetFetch', 8, 'NOT_COORDINATOR', 'groups.errorCode'],
  ['OffsetFetch', 8, 'UNSTABLE_OFFSET_COMMIT', 'groups.topics.partitions.errorCode'],
  ['OffsetDelete', 0, 'GROUP_SUBSCRIBED_TO_TOPIC', 'topics.partitions.errorCode'],
  ['LeaveGroup', 2, 'UNKNOWN_MEMBER_ID', 'errorCode'],
  ['LeaveGroup', 3, 'UNKNOWN_MEMBER_ID', 'members.errorCode'],
  ['AddPartitionsToTxn', 4, 'CLUSTER_AUTHORIZATION_FAILED', 'errorCode'],
  ['DescribeLogDirs', 3, 'KAFKA_STORAGE_ERROR', 'results.errorCode'],
  ['DescribeQuorum', 1, 'NOT_LEADER_OR_FOLLOWER', 'topics.partitions.errorCode'],
  ['DescribeUserScramCredentials', 0, 'RESOURCE_NOT_FOUND', 'results.errorCode'],
  ['ElectLeaders', 2, 'ELECTION_NOT_NEEDED', 'replicaElectionResults.partitionResult.errorCode'],
  [
    'AlterPartitionReassignments',
    0,
    'INVALID_REPLICA_ASSIGNMENT',
    'responses.partitions.errorCode',
  ],
] as const)('%s %d has %s only in %s', async (api, version, error, path) => {
  const fields = api === 'Metadata' ? ORDERS : {}
  const response = await responseTo(await served({ topics }), [api, version], error, fields)
  expect(errorsIn(response)).toEqual([`${path}=${ERROR_CODES[error]}`])
})

test('an incremental fetch fails for the partitions of its session, which goes on', async () => {
  const broker = await served({ topics })
  const unknown = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1n }
  const partitions = [{ ...unknown, partition: 0, fetchOffset: 0n, partitionMaxBytes: 100 }]
  const plain = { replicaId: -1, maxWaitMs: 0, forgottenTopicsData: [], topics: [] }
  const full = { ...plain, sessionEpoch: 0, topics: [{ topic: 'orders', partitions }] }
  const { sessionId } = (await responseTo(broker, ['Fetch', 12], undefined, full)) as FetchResponse
  for (const [i, error] of (['OFFSET_OUT_OF_RANGE', undefined] as const).entries()) {
    const next = { ...plain, sessionId, sessionEpoch: i + 1 }
    expect(await responseTo(broker, ['Fetch', 12], error, next)).toMatchObject({
      errorCode: 0,
      sessionId,
      responses: [{ topic: 'orders', partitions: [{ errorCode: ERROR_CODES[error ?? 'NONE'] }] }],
    })
  }
})

test('a Metadata error leaves the description of the cluster as it is', async () => {
  const broker = (await clusterOf({ brokers: 2, topics })).broker(2)
  const real = (await responseTo(broker, ['Metadata', 13], undefined, ORDERS)) as MetadataResponse
  expect(await responseTo(broker, ['Metadata', 13], 'LEADER_NOT_AVAILABLE', ORDERS)).toEqual({
    ...real,
    topics: [{ ...real.topics[0], errorCode: ERROR_CODES.LEADER_NOT_AVAILABLE, partitions: [] }],
  })
})

test('failNext waits for a Metadata request that names a topic, which is not created', async () => {
  const broker = await served()
  broker.intercept('Metadata', failNext(1, 'LEADER_NOT_AVAILABLE'))
  const errorsOf = async (fields: object): Promise<string[]> =>
    errorsIn(await responseTo(broker, ['Metadata', 1], undefined, fields))
  expect(await errorsOf({ topics: [] })).toEqual([])
  expect(await errorsOf({ topics: null })).toEqual([])
  expect(await errorsOf(ORDERS)).toEqual(['topics.errorCode=5'])
  expect(broker.logs.logs.size).toBe(0)
})
