import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { randomUuid } from '../../src/bytes/uuid.ts'
import type { Brokers } from '../../src/client/cluster.ts'
import { Following } from '../../src/client/following/following.ts'
import { PartitionCopy } from '../../src/client/following/partition-copy.ts'
import { refusal } from '../../src/client/refusal.ts'
import { BrokerUnreachableError } from '../../src/errors.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { Log } from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'

test('a partition that failed is followed again, also if the clock is set back meanwhile', async () => {
  let isAsked: (leader: number) => void = () => undefined
  let close: (error: unknown) => void = () => undefined
  const asked = new Promise<number>((done) => (isAsked = done))
  const closed = new Promise<never>((_, fail) => (close = fail))
  const cluster: Brokers = {
    bootstrap: 'the cluster',
    leadersOf: () => Promise.resolve([1]),
    ask: (leader) => {
      isAsked(leader)
      return closed
    },
    close: () => Promise.resolve(close(new BrokerUnreachableError('closed'))),
  }
  const log = Log.open(join(temporaryFolder(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: randomUuid(), log })
  const following = new Following({
    ...{ cluster, once: false, giveUpMs: 0, bytesPerSecond: undefined },
    ...{ onBytes: () => undefined, onStale: () => undefined },
  })
  atEndOfTest(async () => {
    await following.stop()
    log.close()
  })
  following.add(copy, false)
  following.refresh() // There is no leader.
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 3_600_000)
  atEndOfTest(() => clock.mockRestore())
  copy.leader = 1
  following.refresh()
  expect(await asked).toBe(1)
}, 30_000)

test('a broker that is too old costs a replica its partitions, and not those of other leaders', async () => {
  const cluster: Brokers = {
    bootstrap: 'the cluster',
    leadersOf: () => Promise.resolve([1]),
    ask: () => Promise.reject(refusal('UNSUPPORTED_VERSION', 'too old')),
    close: () => Promise.resolve(),
  }
  const log = Log.open(join(temporaryFolder(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: randomUuid(), log })
  copy.leader = 1
  const following = new Following({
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
})

test.each([
  ['segment', { ms: 8 * 86_400_000, epochs: 0 }],
  ['leader epoch', { ms: 0, epochs: 1 }],
])('a replica pauses after each new %s, and takes the whole answer', async (_, apart) => {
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
  const ask = vi.fn().mockResolvedValue({ responses: [{ topicId, partitions: [data] }] })
  const log = Log.open(join(temporaryFolder(), 'orders-0'))
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId, log, endsAtSync: true })
  copy.leader = copy.leaderEpoch = 2
  const ends: bigint[] = []
  const following = new Following({
    cluster: { bootstrap: '', ask, leadersOf: vi.fn(), close: () => Promise.resolve() },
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
  expect(ends.filter((end) => end > 0n && end < 7n)).toEqual([1n, 4n, 5n])
  expect(ask).toHaveBeenCalledOnce()
})
