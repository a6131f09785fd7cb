import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, vi } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { DelayedFetch } from '../../../src/server/replicas/delayed-fetch.ts'
import { readFetch, type FetchPart } from '../../../src/server/replicas/fetch-reader.ts'
import type { ReplicaManager } from '../../../src/server/replicas/replica-manager.ts'
import type { ReadResult } from '../../../src/server/replicas/replica-reader.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import { EXHAUSTIVE } from '../../support/part.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'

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
  let results: readonly ReadResult[] | undefined
  const fetch = { parts, minBytes: 2000, maxBytes: 1e6, isolation: 'read_uncommitted' } as const
  const operation = new DelayedFetch({
    replicas,
    fetch,
    found: runToCompletion(readFetch(replicas, fetch)).results,
    complete: (finalRead) => (results = runToCompletion(finalRead)),
    fail: (error) => expect.fail(String(error)),
  })
  replicas.purgatory.tryCompleteElseWatch(operation, 60_000, { lane: { run: (work) => work() } })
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
  expect(reads).toHaveBeenCalledTimes(11 + 2)
  expect(results?.filter(({ data }) => (data?.slice?.length ?? 0) > 0)).toHaveLength(2)
})

it('many partitions are read in turns, and what is appended between them is found', async () => {
  const { replicas, parts, partitionOf } = await servedParts(EXHAUSTIVE ? 1001 : PARTITIONS)
  const limits = { minBytes: 1, maxBytes: 1_000_000, isolation: 'read_uncommitted' } as const
  const steps = readFetch(replicas, { parts, ...limits })
  const reads = vi.spyOn(replicas, 'read')
  while (reads.mock.calls.length < parts.length - 1) steps.next()
  replicas.append(partitionOf(7), batch(50))
  const { results, isComplete } = runToCompletion(steps)
  expect(isComplete).toBe(true)
  expect(results.map(({ data }) => data?.slice !== undefined).indexOf(true)).toBe(7)
})

it('is answered at once if what was appended between its turns takes long to read', async () => {
  const { replicas, parts, partitionOf } = await servedParts(PARTITIONS)
  const limits = { minBytes: 1e6, maxBytes: 1e6, isolation: 'read_uncommitted' } as const
  const reads = vi.spyOn(replicas, 'read')
  const now = vi.spyOn(performance, 'now').mockImplementation(() => 6 * reads.mock.calls.length)
  const steps = readFetch(replicas, { parts, ...limits })
  while (reads.mock.calls.length < PARTITIONS - 1) steps.next()
  for (const index of parts.keys()) replicas.append(partitionOf(index), batch(50))
  const { isComplete } = runToCompletion(steps)
  now.mockRestore()
  expect(reads).toHaveBeenCalledTimes(PARTITIONS + 2)
  expect(isComplete).toBe(true)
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
    await Promise.race([answer, vi.waitFor(() => expect(replicas.purgatory.size).toBe(1), 10_000)])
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
  const { results, isComplete } = runToCompletion(readFetch(replicas, { parts, ...limits }))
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
])('a fetch %s many aborts in a %s log lists them all', async (when, speed) => {
  const broker = await served({ topics: { orders: {} } })
  const { replicas } = broker.services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') expect.fail(partition)
  const client = await connected(broker)
  replicas.slowReads.isSlow = () => speed === 'slow'
  if (when === 'after') abortMany(replicas, partition, 101)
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
  if (when === 'before') {
    await expect.poll(() => replicas.purgatory.size).toBe(1)
    abortMany(replicas, partition, 101)
  }
  expect(await answer).toHaveProperty('responses.0.partitions.0.abortedTransactions.length', 101)
})

it('the last step of a fetch asks no log for its last stable offset', async () => {
  const { replicas, parts, partitionOf } = await servedParts(2)
  using reads = vi.spyOn(replicas, 'read')
  using asked = vi.spyOn(partitionOf(0).log, 'lastStableOffset', 'get')
  const limits = { minBytes: 1, maxBytes: 1, isolation: 'read_committed' } as const
  runToCompletion(readFetch(replicas, { parts, ...limits }))
  expect(asked.mock.invocationCallOrder.at(-1)).toBeLessThan(reads.mock.invocationCallOrder[1] ?? 0)
})

it('looks only once at a log whose producers are being replayed', async () => {
  const { replicas, parts } = await servedParts(PARTITIONS)
  const looks = vi.spyOn(replicas.scans, 'hasProducerState').mockReturnValue(false)
  const limits = { minBytes: 1, maxBytes: 1e6, isolation: 'read_uncommitted' } as const
  expect(runToCompletion(readFetch(replicas, { parts, ...limits })).isComplete).toBe(true)
  expect(looks).toHaveBeenCalledTimes(PARTITIONS)
})
