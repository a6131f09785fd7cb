import { expect, it, onTestFinished, vi } from 'vitest'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { SlowReads } from '../../../src/server/scheduling/slow-reads.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

it.each([
  ['two long pauses', [500, 500], false],
  ['slow reads between quick ones', [2, 0, 2, 0, 2], true],
  [
    'many slow reads, and then quick ones',
    [...Array<number>(99).fill(2), ...Array<number>(26).fill(0)],
    false,
  ],
])('a log after %s', (_, times, isSlow) => {
  const [reads, log] = [new SlowReads(), {}]
  for (const ms of times) reads.note(log, ms)
  expect(reads.isSlow(log)).toBe(isSlow)
})

it('fetches of a slow log wait in a lane of their own, and those of others do not', async () => {
  const broker = await served({ topics: { orders: { partitions: 2 } } })
  const { replicas } = broker.services
  const read = replicas.read.bind(replicas)
  replicas.read = (request) => {
    for (const endMs = performance.now() + 2; performance.now() < endMs;);
    return read(request)
  }
  const fetch = async (partition: number, maxWaitMs = 0, replicaId = -1): Promise<unknown> => {
    const wanted = { partition, fetchOffset: 0, partitionMaxBytes: 1, logStartOffset: -1 }
    const partitions = [{ ...wanted, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }]
    return callJson(await connected(broker), 'Fetch', 12, {
      ...{ replicaId, maxWaitMs, minBytes: 1, maxBytes: 1, isolationLevel: 0 },
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      topics: [{ topic: 'orders', partitions }],
    })
  }
  const enter = vi.spyOn(SCHEDULER.lane('slow reads'), 'admit')
  onTestFinished(() => enter.mockRestore())
  const counts = []
  for (const partition of [0, 0, 0, 0, 1]) {
    expect(await fetch(partition)).toHaveProperty('responses.0.partitions.0.errorCode', 0)
    counts.push(enter.mock.calls.length)
  }
  expect(counts).toEqual([0, 0, 0, 1, 1])
  // A single node has no followers, whatever a client says.
  expect(await fetch(0, 0, 7)).toHaveProperty('responses.0.partitions.0.errorCode', 6)
  expect(enter).toHaveBeenCalledTimes(2)

  const waiting = fetch(1, 60_000)
  await expect.poll(() => replicas.purgatory.size).toBe(1)
  await fetch(1)
  const wait = vi.spyOn(SCHEDULER.lane('slow reads'), 'defer')
  onTestFinished(() => wait.mockRestore())
  const reads = vi.spyOn(replicas, 'read')
  for (const count of [1, 2]) {
    replicas.purgatory.check('orders-1')
    await expect.poll(() => reads.mock.calls.length).toBe(count)
    expect(wait).toHaveBeenCalledTimes(count)
  }
  replicas.purgatory.expireAll()
  await waiting
})

it.each([
  [1, 0],
  [1000, 1],
])(
  'the first event of a fetch for %d bytes makes %d looks in the lane of sizes',
  async (minBytes, count) => {
    const broker = await served({ topics: { orders: {} } })
    const { purgatory } = broker.services.replicas
    const wanted = { partition: 0, fetchOffset: 0, partitionMaxBytes: 1e6, logStartOffset: -1 }
    const partitions = [{ ...wanted, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }]
    const waiting = callJson(await connected(broker), 'Fetch', 12, {
      ...{ replicaId: -1, maxWaitMs: 60_000, minBytes, maxBytes: 1e6, isolationLevel: 0 },
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      topics: [{ topic: 'orders', partitions }],
    })
    await expect.poll(() => purgatory.size).toBe(1)
    using run = vi.spyOn(SCHEDULER.lane('fetch sizes'), 'runFairly')
    using retry = vi.spyOn(SCHEDULER.lane('fetch retries'), 'run')
    purgatory.check('orders-0')
    await Promise.resolve()
    expect(run).toHaveBeenCalledTimes(count)
    expect(retry).not.toHaveBeenCalled()
    purgatory.expireAll()
    await waiting
  },
)
