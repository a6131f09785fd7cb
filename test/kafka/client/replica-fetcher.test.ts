import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, type Mock, test, vi } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import type { Brokers } from '../../../src/kafka/client/cluster.ts'
import { LIST_OFFSETS } from '../../../src/kafka/client/exchanges.ts'
import { ReplicaFetcher } from '../../../src/kafka/client/replica-fetcher/replica-fetcher.ts'
import { PartitionCopy } from '../../../src/kafka/client/replica-fetcher/partition-copy.ts'
import type { ReplicaIdentity } from '../../../src/kafka/client/replica-fetcher/replica-fetch.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { followGlobalTimers, useFakeTimers } from '../../support/fake-timers.ts'

test('a partition that failed is followed again, also if the clock is set back meanwhile', async () => {
  let isAsked: (leader: number) => void = () => undefined
  let close: (error: unknown) => void = () => undefined
  const asked = new Promise<number>((done) => (isAsked = done))
  const closed = new Promise<never>((_, fail) => (close = fail))
  const cluster: Brokers = {
    bootstrap: 'the cluster',
    send: (leader) => {
      isAsked(leader)
      return closed
    },
    close: () => Promise.resolve(close(new BrokerUnreachableError('closed'))),
  }
  const log = Log.open(join(temporaryDir(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: randomUuid(), log })
  const following = new ReplicaFetcher({
    ...{ cluster, once: false, giveUpMs: 0, bytesPerSecond: undefined },
    ...{ onBytes: () => undefined, onStale: () => undefined },
  })
  atEndOfTest(async () => {
    await following.stop()
    log.close()
  })
  following.add(copy, false)
  following.refresh() // There is no leader.
  followGlobalTimers()
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 3_600_000)
  atEndOfTest(() => clock.mockRestore())
  copy.leader = 1
  following.refresh()
  expect(await asked).toBe(1)
}, 30_000)

test.each([
  ['is too old', () => Promise.reject(refusal('UNSUPPORTED_VERSION', 'too old'))],
  ['leaves them out', () => nextTurn({ responses: [] } as never)],
])(
  'a broker that %s costs a replica its partitions, and not those of other leaders',
  async (_, send) => {
    const cluster: Brokers = {
      bootstrap: 'the cluster',
      send,
      close: () => Promise.resolve(),
    }
    const log = Log.open(join(temporaryDir(), 'orders-0'))
    const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: randomUuid(), log })
    copy.leader = 1
    const following = new ReplicaFetcher({
      ...{ cluster, once: false, giveUpMs: 0, bytesPerSecond: undefined },
      ...{ onBytes: () => undefined, onStale: () => undefined },
      replica: { replicaId: 2, replicaEpoch: 1n },
    })
    atEndOfTest(async () => {
      await following.stop()
      log.close()
    })
    following.add(copy, false)
    following.refresh()
    await expect.poll(() => [...following.failing(0).keys()]).toEqual(['orders-0'])
    expect(following.isOver).toBe(false)
  },
)

test.each([
  ['segment', { ms: 8 * 86_400_000, epochs: 0 }, [1n, 3n, 4n, 5n]],
  ['leader epoch', { ms: 0, epochs: 1 }, [1n, 4n, 5n]],
])('a replica pauses at each new %s, and takes the whole answer', async (_, apart, pauses) => {
  const batches = [0, 0, 0, 1, 2, 2, 2].map((step, offset) => {
    const builder = new BatchBuilder({
      baseOffset: BigInt(offset),
      partitionLeaderEpoch: step * apart.epochs,
    })
    builder.append(BigInt(step * apart.ms), { key: null, value: null })
    return builder.build() ?? expect.fail('no batch')
  })
  const topicId = randomUuid()
  const data = {
    partitionIndex: 0,
    errorCode: 0,
    highWatermark: 7n,
    records: Buffer.concat(batches),
  }
  const send = vi.fn().mockResolvedValue({ responses: [{ topicId, partitions: [data] }] })
  const log = Log.open(join(temporaryDir(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId, log, endsAtSync: true })
  copy.leader = copy.leaderEpoch = 2
  const ends: bigint[] = []
  const following = new ReplicaFetcher({
    cluster: { bootstrap: '', send, close: () => Promise.resolve() },
    ...{ once: true, giveUpMs: 0, bytesPerSecond: undefined },
    ...{ onBytes: () => undefined, onStale: () => undefined },
    pause: () => void ends.push(log.logEndOffset),
  })
  atEndOfTest(async () => {
    await following.stop()
    log.close()
  })
  following.add(copy, false)
  following.refresh()
  await expect.poll(() => log.logEndOffset).toBe(7n)
  expect(ends.filter((end) => end > 0n && end < 7n)).toEqual(pauses)
  expect(send).toHaveBeenCalledOnce()
})

const DIVERGING = { divergingEpoch: { epoch: 0, endOffset: 0n } }

/** Follows two partitions with a record each. The leader gives them these answers once. */
function refused(
  answers: readonly object[],
  prepareTruncation?: () => Promise<void>,
  replica?: ReplicaIdentity,
): { following: ReplicaFetcher; log: Log | undefined; asked: string[]; send: Mock } {
  const topicId = randomUuid()
  const asked: string[] = []
  const send = vi.fn().mockImplementation(async (_, exchange, { topics }: FetchRequest) => {
    await nextTurn()
    if (exchange === LIST_OFFSETS) {
      asked.push('range')
      return {
        topics: [
          {
            name: 'orders',
            partitions: [
              { partitionIndex: 0, errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER },
              { partitionIndex: 1, errorCode: 0, offset: 7n },
            ],
          },
        ],
      }
    }
    const wanted = topics[0]?.partitions ?? []
    asked.push(wanted.map(({ partition, fetchOffset }) => `${partition}@${fetchOffset}`).join())
    const partitions = wanted.map(({ partition: partitionIndex }) => ({
      ...{ partitionIndex, errorCode: 0, highWatermark: 0n, records: null },
      ...(asked.length === 1 && answers[partitionIndex]),
    }))
    return { responses: [{ topicId, partitions }] }
  })
  const following = new ReplicaFetcher({
    cluster: { bootstrap: '', send, close: vi.fn() },
    ...{ once: false, giveUpMs: 0, bytesPerSecond: undefined },
    ...{ onBytes: () => undefined, onStale: () => undefined },
    replica,
  })
  const logs = [0, 1].map((partition) => {
    const log = Log.open(join(temporaryDir(), `orders-${partition}`))
    const builder = new BatchBuilder()
    builder.append(0n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    const copy = new PartitionCopy({ topic: 'orders', partition, topicId, log, prepareTruncation })
    copy.leader = 1
    following.add(copy, false)
    return log
  })
  atEndOfTest(async () => {
    await following.stop()
    for (const log of logs) log.close()
  })
  following.refresh()
  return { following, log: logs[0], asked, send }
}

test.each([false, true])('others are copied during a long cut (removed: %s)', async (isRemoved) => {
  let end = (): void => undefined
  const prepared = new Promise<void>((done) => (end = done))
  const { following, log, asked } = refused([DIVERGING], () => prepared)
  try {
    await expect
      .poll(() => asked.slice(0, 3), { timeout: 20_000 })
      .toEqual(['0@1,1@1', '1@1', '1@1'])
    if (isRemoved) following.remove('orders-0')
  } finally {
    end()
  }
  const count = asked.length
  await expect.poll(() => asked[count + 2]).toBe(isRemoved ? '1@1' : '0@0,1@1')
  expect(log?.logEndOffset).toBe(isRemoved ? 1n : 0n)
})

test('a short cut passes a long one', async () => {
  let end = (): void => undefined
  const long = [new Promise<void>((done) => (end = done))]
  const { asked } = refused([DIVERGING, DIVERGING], () => long.pop() ?? Promise.resolve())
  try {
    await expect.poll(() => asked[1], { timeout: 20_000 }).toBe('1@0')
  } finally {
    end()
  }
})

test('a leader is asked for all ranges together, and not again for one that it refuses', async () => {
  const lost = { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE }
  const { asked } = refused([lost, lost])
  await expect.poll(() => asked.at(-1), { timeout: 20_000 }).toBe('0@1,1@7')
  expect(asked.filter((each) => each === 'range')).toHaveLength(2)
})

test('a request for ranges that fails costs the other partitions nothing', async () => {
  const { send, asked } = refused([{ errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE }, DIVERGING])
  send.mockImplementationOnce(send.getMockImplementation() ?? expect.fail('no leader'))
  send.mockRejectedValueOnce(new BrokerUnreachableError('closed'))
  await expect.poll(() => asked.at(-1), { timeout: 20_000 }).toBe('0@1,1@0')
  expect(asked).not.toContain('range')
})

test('a replica asks for ranges in its own name', async () => {
  const lost = { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE }
  const { send, asked } = refused([lost], undefined, { replicaId: 2, replicaEpoch: 1n })
  await expect.poll(() => asked).toContain('range')
  expect(send).toHaveBeenCalledWith(1, LIST_OFFSETS, expect.objectContaining({ replicaId: 2 }))
})

test('a replica asks a leader that is down every second', async () => {
  useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  atEndOfTest(() => void vi.useRealTimers())
  const { send } = refused([], undefined, { replicaId: 2, replicaEpoch: 1n })
  send.mockRejectedValue(new BrokerUnreachableError('it is down'))
  await vi.advanceTimersByTimeAsync(20_000)
  send.mockClear()
  await vi.advanceTimersByTimeAsync(10_000)
  expect(send).toHaveBeenCalledTimes(10)
})

test('a throttled fetch is repeated, and is no failure', async () => {
  const topicId = randomUuid()
  const data = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records: null }
  const send = vi
    .fn()
    .mockResolvedValueOnce({ responses: [], throttleTimeMs: 1 })
    .mockResolvedValue({ responses: [{ topicId, partitions: [data] }] })
  const log = Log.open(join(temporaryDir(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId, log })
  copy.leader = 1
  const following = new ReplicaFetcher({
    cluster: { bootstrap: '', send, close: () => Promise.resolve() },
    ...{ once: true, giveUpMs: 0, bytesPerSecond: undefined },
    ...{ onBytes: () => undefined, onStale: () => undefined },
  })
  atEndOfTest(async () => {
    await following.stop()
    log.close()
  })
  following.add(copy, false)
  following.refresh()
  await expect.poll(() => following.isOver).toBe(true)
  expect([following.failing(0).size, copy.highWatermark]).toEqual([0, 0n])
})
