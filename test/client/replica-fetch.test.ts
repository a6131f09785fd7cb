import { expect, test, vi } from 'vitest'
import { fetchFollowing } from '../../src/client/following/replica-fetch.ts'
import type { FetchRequest } from '../../src/protocol/messages/fetch-request.ts'

/** Fetches a partition for each letter, which is its topic, and checks that each gets its answer. */
async function topicsAsked(letters: string): Promise<FetchRequest['topics']> {
  let asked: FetchRequest['topics'] = []
  const ask = vi.fn().mockImplementation((_leader, _exchange, { topics }: FetchRequest) => {
    asked = topics
    const responses = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partitionIndex: partition })),
    }))
    return { responses }
  })
  const end = { leaderEpoch: 0, fetchOffset: 0n, lastFetchedEpoch: -1, logStartOffset: 0n }
  const copies = Array.from(letters, (topicId, partition) => ({ ...end, topicId, partition }))
  const cluster = { bootstrap: '', ask, leadersOf: vi.fn(), close: vi.fn() }
  const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
  const answers = await fetchFollowing(cluster, 1, copies, limits)
  expect(answers.map((data) => data?.partitionIndex)).toEqual([...copies.keys()])
  return asked
}

test('a fetch keeps the order of the copies, and names a topic twice for that', async () => {
  const topics = await topicsAsked('abaa')
  expect(topics.map(({ topicId }) => topicId)).toEqual(['a', 'b', 'a'])
})

test('the order does not give a fetch more elements than a broker takes', async () => {
  expect(await topicsAsked('ab'.repeat(10_000))).toHaveLength(5000)
})
