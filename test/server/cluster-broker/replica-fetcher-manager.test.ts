import { join } from 'node:path'
import { expect, test } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import type { Brokers } from '../../../src/kafka/client/cluster.ts'
import { PartitionCopy } from '../../../src/kafka/client/replica-fetcher/partition-copy.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { ReplicaFetcherManager } from '../../../src/server/cluster-broker/replica-fetcher-manager.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { Log } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** A leader that answers no fetch. Its connections end when they are closed, or with `fail`. */
class SilentLeader implements Brokers {
  readonly bootstrap = 'the cluster'
  /** The partitions of each fetch. */
  readonly asked: number[][] = []
  isClosed = false
  fail = (): void => undefined

  send<A>(_leader: number, _exchange: unknown, request: unknown): Promise<A> {
    const partitions = (request as FetchRequest).topics.flatMap((topic) => topic.partitions)
    this.asked.push(partitions.map(({ partition }) => partition))
    return new Promise((_, fail) => (this.fail = () => fail(new BrokerUnreachableError('closed'))))
  }

  close(): Promise<void> {
    this.isClosed = true
    return Promise.resolve(this.fail())
  }
}

function following(): {
  fetchers: ReplicaFetcherManager
  links: SilentLeader[]
  add: (from: number, to: number) => void
} {
  const links: SilentLeader[] = []
  const fetchers = new ReplicaFetcherManager(
    { replicaId: 2, replicaEpoch: 1n },
    () => {
      const link = new SilentLeader()
      links.push(link)
      return Object.assign(link, { dropOutdated: () => undefined })
    },
    (error) => expect.fail(String(error)),
  )
  const [log, topicId] = [Log.open(join(temporaryDir(), 'orders-0')), randomUuid()]
  atEndOfTest(async () => {
    await fetchers.stop()
    log.close()
  })
  const add = (from: number, to: number): void => {
    for (let partition = from; partition < to; partition++) {
      const copy = new PartitionCopy({ topic: 'orders', partition, topicId, log })
      copy.leader = 1
      fetchers.add(copy)
    }
    fetchers.refresh()
  }
  return { fetchers, links, add }
}

test('asks for each partition once, with at most 4000 on a connection', async () => {
  const { links, add } = following()
  add(0, 9000)
  const asked = (): number[][] => links.flatMap((link) => link.asked)
  await expect.poll(() => asked().map(({ length }) => length)).toEqual([4000, 4000, 1000])
  expect(new Set(asked().flat()).size).toBe(9000)
})

test('gives the place of a partition that has gone to the next one', () => {
  const { fetchers, links, add } = following()
  add(0, 4000)
  fetchers.remove('orders-7')
  add(4000, 4001)
  expect(links).toHaveLength(1)
})

test('names what fails on any connection', async () => {
  const { fetchers, links, add } = following()
  add(0, 4001)
  await expect.poll(() => links[1]?.asked).toEqual([[4000]])
  links[1]?.fail()
  await expect.poll(() => [...fetchers.failing(0).keys()]).toEqual(['orders-4000'])
})

test('closes all connections at its end, and opens none afterwards', async () => {
  const { fetchers, links, add } = following()
  add(0, 8000)
  await fetchers.stop()
  add(8000, 8001)
  expect(links.map(({ isClosed }) => isClosed)).toEqual([true, true])
})

test('tells of an error that ends a fetcher', async () => {
  const error = new TypeError('unexpected')
  const link = Object.assign(new SilentLeader(), {
    send: () => Promise.reject(error),
    dropOutdated: () => undefined,
  })
  const told: unknown[] = []
  const fetchers = new ReplicaFetcherManager(
    { replicaId: 2, replicaEpoch: 1n },
    () => link,
    (each) => told.push(each),
  )
  const log = Log.open(join(temporaryDir(), 'orders-0'))
  atEndOfTest(() => log.close())
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: randomUuid(), log })
  copy.leader = 1
  fetchers.add(copy)
  fetchers.refresh()
  await expect.poll(() => told).toEqual([error])
  await expect(fetchers.stop()).rejects.toBe(error)
})
