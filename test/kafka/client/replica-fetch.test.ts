import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { FetchSessionHandler } from '../../../src/kafka/client/replica-fetcher/fetch-session-handler.ts'
import { fetchCopies } from '../../../src/kafka/client/replica-fetcher/replica-fetch.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import type { FetchResponse } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { FetchSessionCache } from '../../../src/server/replicas/fetch-session.ts'

/** Fetches a partition for each letter, which is its topic, and checks that each gets its answer. */
async function topicsAsked(letters: string): Promise<FetchRequest['topics']> {
  let asked: FetchRequest['topics'] = []
  const send = vi.fn().mockImplementation((_leader, _exchange, { topics }: FetchRequest) => {
    asked = topics
    const responses = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partitionIndex: partition })),
    }))
    return { responses }
  })
  const end = { leaderEpoch: 0, fetchOffset: 0n, lastFetchedEpoch: -1, logStartOffset: 0n }
  const copies = Array.from(letters, (topicId, partition) => ({ ...end, topicId, partition }))
  const cluster = { bootstrap: '', send, close: vi.fn() }
  const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
  const answers = await fetchCopies(cluster, 1, copies, limits)
  expect(answers.map((data) => data?.partitionIndex)).toEqual([...copies.keys()])
  return asked
}

test('a fetch keeps the order of the copies, and names a topic twice for that', async () => {
  const topics = await topicsAsked('abaa')
  expect(topics.map(({ topicId }) => topicId)).toEqual(['a', 'b', 'a'])
})

test('topics without ids are kept apart by their names', async () => {
  const send = vi.fn().mockResolvedValue({ responses: [] })
  const end = { leaderEpoch: 0, fetchOffset: 0n, lastFetchedEpoch: -1, logStartOffset: 0n }
  const copies = ['a', 'b'].map((topicName) => ({ ...end, topicName, topicId: '', partition: 0 }))
  const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
  await fetchCopies({ bootstrap: '', send, close: vi.fn() }, 1, copies, limits)
  expect(send.mock.calls[0]?.[2]).toMatchObject({ topics: [{ topic: 'a' }, { topic: 'b' }] })
})

test('the order does not give a fetch more elements than a broker takes', async () => {
  expect(await topicsAsked('ab'.repeat(10_000))).toHaveLength(5000)
})

/** A leader with sessions, whose answer for a partition shows all that it knows of the copy. */
class Leader {
  sessions = Leader.newSessions(10)
  losesAnswer = false
  named = 0
  highWatermarks = [0n, 0n, 0n, 0n]

  static newSessions(slots: number): FetchSessionCache {
    return new FetchSessionCache({ slots, maxPartitions: 100, maxSessionPartitions: 100 })
  }

  answer(request: FetchRequest): FetchResponse {
    const targets = request.topics.flatMap((topic) =>
      topic.partitions.map((each) => ({ ...topic, ...each })),
    )
    const forgotten = request.forgottenTopicsData.flatMap((topic) =>
      topic.partitions.map((partition) => ({ ...topic, partition })),
    )
    this.named = targets.length
    const context = this.sessions.open({ ...request, targets, forgotten, usesTopicIds: true })
    if (typeof context === 'string') return { errorCode: ERROR_CODES[context], responses: [] }
    const found = context.targets.map((each) => ({
      partitionIndex: each.partition,
      errorCode: each.currentLeaderEpoch % 2,
      highWatermark:
        each.currentLeaderEpoch % 2 === 0 ? (this.highWatermarks[each.partition] ?? 0n) : -1n,
      logStartOffset: each.fetchOffset + each.logStartOffset + BigInt(each.lastFetchedEpoch),
      records: null,
    }))
    const { sessionId, answered } = context.conclude(
      found.map((data) => ({ ...data, recordsBytes: 0, isDiverging: false })),
    )
    if (this.losesAnswer) throw new Error('lost')
    const responses = answered.map((i) => ({
      topicId: context.targets[i]?.topicId ?? '',
      partitions: found.slice(i, i + 1),
    }))
    return { sessionId, responses }
  }
}

test('a session changes no answer, and names only what has changed', async () => {
  const ofCopy = ['fetchOffset', 'logStartOffset', 'leaderEpoch', 'lastFetchedEpoch'] as const
  const event = fc.tuple(fc.constantFrom(...ofCopy, 'append', 'pause', 'evict', 'lose'), fc.nat(3))
  const property = fc.property(fc.array(event, { size: 'medium' }), async (events) => {
    const [leader, session] = [new Leader(), new FetchSessionHandler()]
    const send = (_id: number, _exchange: unknown, request: unknown): Promise<never> =>
      Promise.resolve(leader.answer(request as FetchRequest) as never)
    const cluster = { bootstrap: '', send, close: vi.fn() }
    const end = { leaderEpoch: 0, fetchOffset: 0n, lastFetchedEpoch: -1, logStartOffset: 0n }
    const copies = Array.from('abab', (topicId, partition) => ({ ...end, topicId, partition }))
    const paused = new Set<number>()
    const fetch = (within?: FetchSessionHandler): Promise<unknown> => {
      const due = structuredClone(copies).filter(({ partition }) => !paused.has(partition))
      const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
      return fetchCopies(cluster, 1, due, limits, undefined, within)
    }
    for (const [what, place] of events) {
      const copy = copies[place] ?? end
      if (what === 'evict') leader.sessions = Leader.newSessions(place)
      else if (what === 'pause') {
        if (!paused.delete(place)) paused.add(place)
      } else if (what === 'append' || what === 'lose') {
        leader.highWatermarks[place] = (leader.highWatermarks[place] ?? 0n) + 1n
      } else copy[what]++
      leader.losesAnswer = what === 'lose'
      if (leader.losesAnswer) await expect(fetch(session)).rejects.toThrow('lost')
      else expect(await fetch(session)).toEqual(await fetch())
    }
    Object.assign(leader, { losesAnswer: false, sessions: Leader.newSessions(1) })
    for (const copy of copies) copy.leaderEpoch = 0
    paused.clear()
    await fetch(session)
    paused.add(0)
    await fetch(session)
    expect([leader.named, leader.sessions.partitionCount]).toEqual([0, 3])
  })
  await fc.assert(property)
})
