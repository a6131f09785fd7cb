import { join } from 'node:path'
import { Partitioners } from 'kafkajs'
import { expect, test } from 'vitest'
import Verify from '../../../src/commands/verify.ts'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import { batchesOf, logDifference } from '../../support/dirs/log-difference.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf, connectedTo, kafkaOf } from '../../support/kafka/test-cluster.ts'
import { EXHAUSTIVE, SEED } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

/** A few of the faults of `npm run test:cluster -- --embedded`, without a JVM. */
const FAULTS = EXHAUSTIVE ? 100 : 3
const PARTITIONS = [0, 1, 2]

test('acknowledged records stay at their offsets, and replicas equal, through random faults', async () => {
  const random = randomNumbers(SEED)
  const pick = <Item>(...items: Item[]): Item => items[Math.floor(random() * items.length)] as Item
  const orders = { partitions: PARTITIONS.length, config: { 'min.insync.replicas': '2' } }
  const cluster = await clusterOf({ dir: temporaryDir(), topics: { orders } })
  const createPartitioner = Partitioners.DefaultPartitioner
  const acknowledged: string[] = []
  let isOver = false
  const writers = PARTITIONS.map(async (partition) => {
    // Concurrent sends of one kafkajs producer can mix up its brokers while it reconnects, after which it sends nothing.
    const producer = await connectedTo(kafkaOf(cluster).producer({ createPartitioner }))
    for (let n = 0; !isOver; n++) {
      const messages = [{ partition, value: `record ${n}` }]
      const [sent] = await producer.send({ topic: 'orders', timeout: 200, messages })
      acknowledged.push(`${partition} ${sent?.baseOffset} record ${n}`)
    }
  })
  const progress = (): Promise<void> => {
    const before = acknowledged.length
    return expect.poll(() => acknowledged.length).toBeGreaterThan(before)
  }
  try {
    for (let fault = 0; fault < FAULTS; fault++) {
      const [id, how] = [pick(1, 2, 3), pick('kill' as const, 'stop' as const, 'isolate' as const)]
      await cluster.moveLeader('orders', pick(...PARTITIONS), id)
      await progress()
      await cluster[how](id)
      await (how === 'isolate' ? cluster.reconnect(id) : cluster.start(id))
      await cluster.settled()
    }
    await progress()
  } finally {
    isOver = true
    await Promise.all(writers)
  }
  await cluster.close()

  const stored = new Set<string>()
  for (const partition of PARTITIONS) {
    const [first = '', ...others] = cluster.brokers.map(({ dir }) =>
      join(dir, `orders-${partition}`),
    )
    expect(others.map((other) => logDifference(other, first))).toEqual([undefined, undefined])
    for (const batch of batchesOf(first)) {
      for (const { offset, value } of batch.records())
        stored.add(`${partition} ${offset} ${String(value)}`)
    }
  }
  expect(acknowledged.filter((record) => !stored.has(record))).toEqual([])
  for (const { dir } of cluster.brokers)
    expect(await runCommand(Verify, [dir])).toMatchObject({ exitStatus: 0 })
})
