import { expect, it } from 'vitest'
import type { Cluster } from '../../../src/kafka/client/cluster.ts'
import { TopicFetcher } from '../../../src/kafka/client/topic-fetcher.ts'
import { ClusterPartition } from '../../../src/kafka/client/cluster-partition.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAg'
const DATA = { partitionIndex: 0, errorCode: 0, highWatermark: 7n, records: null }
const RESPONSE = { responses: [{ topic: 'orders', topicId: TOPIC_ID, partitions: [DATA] }] }

/** Fetches from a leader in epoch 5 that serves Fetch up to a version. */
async function fetchFrom(version: number, responses: unknown[], agreedEpoch?: number) {
  const requests: FetchRequest[] = []
  const cluster = {
    settings: { requestTimeoutMs: 30_000 },
    retrying: (attempt: () => unknown) => attempt(),
    reach: () => Promise.resolve(version),
    send: (_leader: number, _exchange: unknown, request: FetchRequest) =>
      Promise.resolve(responses[requests.push(request) - 1]),
  } as unknown as Cluster
  const leaders = { topicId: TOPIC_ID, partitions: [{ leader: 1, leaderEpoch: 5 }] }
  const { data } = await new TopicFetcher(cluster, 'read_uncommitted').fetch(
    new ClusterPartition(cluster, 'orders', 0, leaders),
    { offset: 7n, lastEpoch: 3, agreedEpoch },
  )
  expect(data).toEqual(DATA)
  return requests
}

it('asks again for records that a quota holds back', async () => {
  expect(await fetchFrom(17, [{ throttleTimeMs: 20, responses: [] }, RESPONSE])).toHaveLength(2)
})

it.each([
  [17, 4, '', 5, 3],
  [17, 5, '', 5, -1],
  [12, 4, 'orders', 5, 3],
  [11, 4, 'orders', -1, -1],
])(
  'asks a leader with version %i after epoch %i only what it understands and has to compare',
  async (version, agreedEpoch, topic, currentLeaderEpoch, lastFetchedEpoch) => {
    expect(await fetchFrom(version, [RESPONSE], agreedEpoch)).toMatchObject([
      { topics: [{ topic, partitions: [{ currentLeaderEpoch, lastFetchedEpoch }] }] },
    ])
  },
)
