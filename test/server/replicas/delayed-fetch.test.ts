import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, vi } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { SCHEDULER } from '../../../src/concurrency/scheduler.ts'
import {
  DelayedFetch,
  readFetch,
  type FetchPart,
} from '../../../src/server/replicas/delayed-fetch.ts'
import type { ReadResult, ReplicaManager } from '../../../src/server/replicas/replica-manager.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const PARTITIONS = 50

function batch(bytes: number): Buffer {
  const builder = new BatchBuilder({})
  builder.append(0n, { key: null, value: Buffer.alloc(bytes) })
  return builder.build() ?? expect.fail('no batch')
}

async function servedParts(count: number): Promise<{
  readonly replicas: ReplicaManager
  readonly parts: readonly FetchPart[]
  readonly partitionOf: (index: number) => Partition
}> {
  const broker = await served({ topics: { orders: { partitions: count } } })
  const { replicas } = broker.services
  const partitionOf = (index: number): Partition => {
    const partition = replicas.partition('orders', index)
    return typeof partition === 'string' ? expect.fail(partition) : partition
  }
  const parts = Array.from({ length: count }, (_, index): FetchPart => {
    return {
      target: {
        ...{ topic: 'orders', topicId: '', partition: index, fetchOffset: 0n },
        ...{ partitionMaxBytes: 1_000_000, currentLeaderEpoch: -1, lastFetchedEpoch: -1 },
        logStartOffset: -1n,
      },
      partition: partitionOf(index),
    }
  })
  return { replicas, parts, partitionOf }
}

it('an append reads the one partition that it changed, and others only when there is enough and they have records', async () => {
  const { replicas, parts, partitionOf } = await servedParts(PARTITIONS)
  let results: Promise<readonly ReadResult[]> | undefined
  const limits = { minBytes: 2000, maxBytes: 1_000_000, isolation: 'read_uncommitted' } as const
  const connection = { lane: SCHEDULER.lane('test') }
  const found = await readFetch({ replicas, connection }, parts, limits, ({ results: all }) => all)
  const operation = new DelayedFetch({
    ...{ replicas, connection, parts, found },
    limits,
    complete: (found) => {
      results = Promise.resolve(found)
    },
    fail: (error) => expect.fail(String(error)),
  })
  replicas.fetches.tryCompleteElseWatch(operation, 60_000, { lane: { run: (work) => work() } })
  const reads = vi.spyOn(replicas, 'read')
  for (let i = 0; i < 10; i++) {
    replicas.append(partitionOf(7), batch(50))
    await Promise.resolve()
  }
  expect(results).toBeUndefined()
  expect(reads).toHaveBeenCalledTimes(10)
  // The sum of what two partitions have is enough.
  replicas.append(partitionOf(3), batch(1500))
  await Promise.resolve()
  const answer = await results
  expect(reads).toHaveBeenCalledTimes(11 + 2)
  expect(answer?.filter(({ data }) => (data?.slice?.length ?? 0) > 0)).toHaveLength(2)
})

it('many partitions are read in turns, and what is appended between them is found', async () => {
  const { replicas, parts, partitionOf } = await servedParts(1001)
  const limits = { minBytes: 1, maxBytes: 1_000_000, isolation: 'read_uncommitted' } as const
  const waiting: (() => void)[] = []
  const lane = { defer: (work: () => void): void => void waiting.push(work) }
  const connection = { lane }
  const read = readFetch({ replicas, connection }, parts, limits, (all) => all)
  // All are read in these turns, and the last one, in which the answer is made, is still to come.
  const reads = vi.spyOn(replicas, 'read')
  while (reads.mock.calls.length < parts.length) waiting.shift()?.()
  replicas.append(partitionOf(7), batch(50))
  while (waiting.length > 0) waiting.shift()?.()
  const { results, isComplete } = await read
  expect(isComplete).toBe(true)
  expect(results.map(({ data }) => data?.slice !== undefined).indexOf(true)).toBe(7)
})

it('is answered at once if what was appended between its turns takes long to read', async () => {
  const { replicas, parts, partitionOf } = await servedParts(PARTITIONS)
  const limits = { minBytes: 1e6, maxBytes: 1e6, isolation: 'read_uncommitted' } as const
  const waiting: (() => void)[] = []
  const lane = { defer: (work: () => void): void => void waiting.push(work) }
  const reads = vi.spyOn(replicas, 'read')
  const now = vi.spyOn(performance, 'now').mockImplementation(() => 6 * reads.mock.calls.length)
  const read = readFetch({ replicas, connection: { lane } }, parts, limits, (all) => all)
  while (reads.mock.calls.length < PARTITIONS) waiting.shift()?.()
  for (const index of parts.keys()) replicas.append(partitionOf(index), batch(50))
  while (waiting.length > 0) waiting.shift()?.()
  now.mockRestore()
  expect(reads).toHaveBeenCalledTimes(PARTITIONS + 2)
  expect((await read).isComplete).toBe(true)
})

/** Transactions that are all open together, and are then aborted. */
function abortMany(replicas: ReplicaManager, partition: Partition, count: number): void {
  const producers = Array.from({ length: count }, (_, i) => ({
    producerId: BigInt(i),
    producerEpoch: 0,
  }))
  for (const producer of producers) {
    const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
    builder.append(0n, { key: null, value: null })
    replicas.append(partition, builder.build() ?? expect.fail('no batch'))
  }
  for (const producer of producers) {
    const end = { type: 'ABORT', coordinatorEpoch: 0 } as const
    const marker = buildEndTransactionMarker(end, { ...producer, timestamp: 0n })
    replicas.append(partition, marker, { origin: 'coordinator' })
  }
}

it.each([1, 2])(
  'a fetch of %i partitions that finds many aborted transactions enters its lane before it keeps them',
  async (count) => {
    const { replicas, parts, partitionOf } = await servedParts(count)
    const limits = { minBytes: 1, maxBytes: 1e6, isolation: 'read_committed' } as const
    const entering: (() => void)[] = []
    const lane = {
      defer: (work: () => void): void => void setImmediate(work),
      admit: (work: () => void): void => void entering.push(work),
    }
    const connection = { lane }
    const found = await readFetch({ replicas, connection }, parts, limits, (all) => all.results)
    const answer = new Promise<readonly ReadResult[]>((complete, fail) => {
      const options = { replicas, connection, parts, found, limits, complete, fail }
      replicas.fetches.tryCompleteElseWatch(new DelayedFetch(options), 60_000)
    })
    abortMany(replicas, partitionOf(0), 101)
    await expect.poll(() => entering).toHaveLength(1)
    entering[0]?.()
    const results = await answer
    expect(results.map(({ errorCode }) => errorCode)).toEqual(parts.map(() => 0))
    expect(results[0]?.data?.abortedTransactions).toHaveLength(101)
  },
)

it.each([0, 1_000_000])(
  'a waiting fetch of %i bytes does not keep many aborted transactions',
  async (partitionMaxBytes) => {
    const broker = await served({ topics: { orders: {} } })
    const { replicas } = broker.services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    abortMany(replicas, partition, 101)
    const lists: WeakRef<object>[] = []
    const read = replicas.read.bind(replicas)
    replicas.read = (request) => {
      const result = read({ ...request, minOneMessage: false, fetchOffset: 100n })
      const aborted = result.data?.abortedTransactions ?? []
      if (aborted.length === 101) lists.push(new WeakRef(aborted))
      return result
    }
    const wanted = { partition: 0, fetchOffset: 0, partitionMaxBytes, logStartOffset: -1 }
    const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const answer = callJson(await connected(broker), 'Fetch', 12, {
      ...{ replicaId: -1, maxWaitMs: 60_000, minBytes: 1e6, maxBytes: 1e6, isolationLevel: 1 },
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      topics: [{ topic: 'orders', partitions: [{ ...wanted, ...epochs }] }],
    })
    await Promise.race([answer, vi.waitFor(() => expect(replicas.fetches.size).toBe(1), 10_000)])
    setFlagsFromString('--expose-gc')
    const collectGarbage = runInNewContext('gc') as () => void
    collectGarbage()
    expect(lists.map((list) => list.deref()?.constructor)).toEqual([undefined])
  },
)

it('an answer is full with 20,000 aborted transactions', async () => {
  const { replicas, parts, partitionOf } = await servedParts(5)
  for (const index of parts.keys()) replicas.append(partitionOf(index), batch(50))
  const abortedTransactions = Array.from({ length: 9000 }, () => ({
    producerId: 1n,
    firstOffset: 0n,
  }))
  const read = replicas.read.bind(replicas)
  replicas.read = (request) => {
    const { data, ...result } = read(request)
    return { ...result, data: data && { ...data, abortedTransactions } }
  }
  const limits = { minBytes: 1e6, maxBytes: 1e6, isolation: 'read_committed' } as const
  const connection = { lane: SCHEDULER.lane('test') }
  const { results, isComplete } = await readFetch(
    { replicas, connection },
    parts,
    limits,
    (all) => all,
  )
  expect(results.map(({ data }) => data?.abortedTransactions?.length)).toEqual([
    9000, 9000, 9000, 0, 0,
  ])
  expect(results.map(({ data }) => data?.slice?.length ?? 0).slice(3)).toEqual([0, 0])
  expect(isComplete).toBe(true)
})

it.each([
  ['before', 'quick'],
  ['after', 'quick'],
  ['before', 'slow'],
  ['after', 'slow'],
])(
  'a short fetch %s many aborts in a %s log waits behind slow readers of long answers',
  async (when, speed) => {
    const broker = await served({ topics: { orders: {} } })
    const { replicas } = broker.services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    const client = await connected(broker)
    replicas.slowReads.isSlow = () => speed === 'slow'
    if (when === 'after') abortMany(replicas, partition, 101)
    const lane = SCHEDULER.lane('aborted transactions')
    const [enter, goOn] = [vi.spyOn(lane, 'admit'), lane.pause()]
    const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const partitions = [
      { partition: 0, fetchOffset: 0, partitionMaxBytes: 1e6, logStartOffset: -1, ...epochs },
    ]
    const limits = { maxWaitMs: 60_000, minBytes: 1, maxBytes: 1e6, isolationLevel: 1 }
    const answer = callJson(client, 'Fetch', 12, {
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      ...limits,
      replicaId: -1,
      topics: [{ topic: 'orders', partitions }],
    })
    try {
      if (when === 'before') {
        await expect.poll(() => replicas.fetches.size).toBe(1)
        abortMany(replicas, partition, 101)
      }
      await expect.poll(() => enter.mock.calls.length).toBe(1)
    } finally {
      enter.mockRestore()
      goOn()
    }
    expect(await answer).toHaveProperty('responses.0.partitions.0.abortedTransactions.length', 101)
  },
)

it('the last step of a fetch asks no log for its last stable offset', async () => {
  const { replicas, parts, partitionOf } = await servedParts(2)
  using reads = vi.spyOn(replicas, 'read')
  using asked = vi.spyOn(partitionOf(0).log, 'lastStableOffset', 'get')
  const limits = { minBytes: 1, maxBytes: 1, isolation: 'read_committed' } as const
  await readFetch(
    { replicas, connection: { lane: SCHEDULER.lane('test') } },
    parts,
    limits,
    vi.fn(),
  )
  expect(asked.mock.invocationCallOrder.at(-1)).toBeLessThan(reads.mock.invocationCallOrder[1] ?? 0)
})

it('looks only once at a log whose producers are being replayed', async () => {
  const { replicas, parts } = await servedParts(PARTITIONS)
  const looks = vi.spyOn(replicas.walks, 'hasProducers').mockReturnValue(false)
  const limits = { minBytes: 1, maxBytes: 1e6, isolation: 'read_uncommitted' } as const
  const connection = { lane: SCHEDULER.lane('test') }
  expect(await readFetch({ replicas, connection }, parts, limits, (all) => all.isComplete)).toBe(
    true,
  )
  expect(looks).toHaveBeenCalledTimes(PARTITIONS)
})
