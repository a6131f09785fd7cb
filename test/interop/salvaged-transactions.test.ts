import { copyFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Recover from '../../src/commands/recover.ts'
import { copyFixture } from '../support/fixtures.ts'
import { hole, makeHoles } from '../support/dirs/holes.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { SEED } from '../support/part.ts'
import { succeeds } from '../support/succeeds.ts'

/** Each salvage of a damaged `payments-0` takes the place of an empty topic of a stopped Kafka, which then serves them all. */

const HOLES = (await fc.sample(hole, { seed: SEED, numRuns: 20 })).map((each, n) => ({
  ...each,
  topic: `payments${n}`,
}))

let cluster: KafkaCluster
let clients: KafkaOracle
const survivors = new Map<string, number[]>()

async function consume(topic: string): Promise<number[]> {
  const bootstrap = cluster.brokers[0]?.address
  const { records } = await clients.ask({
    cmd: 'consume',
    bootstrap,
    topic,
    isolation: 'read_committed',
  })
  return (records as { offset: number }[]).map(({ offset }) => offset)
}

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir(), { brokers: 1 })
  clients = await KafkaOracle.start('KafkaClients')
  const kafka = cluster.broker(1)
  for (const { topic } of HOLES) await cluster.createTopic(topic, [[1]], { 'retention.ms': '-1' })
  for (const { topic } of HOLES) expect(await consume(topic)).toEqual([])
  await kafka.stop()
  for (const { topic, ...made } of HOLES) {
    const [damaged, dir] = [copyFixture('broker-4.1.0/payments-0'), join(kafka.root, `${topic}-0`)]
    survivors.set(topic, makeHoles(damaged, [made]))
    copyFileSync(join(dir, 'partition.metadata'), join(damaged, 'partition.metadata'))
    const saved = join(temporaryDir(), `${topic}-0`)
    await succeeds(Recover, damaged, '--salvage', saved)
    rmSync(dir, { recursive: true })
    renameSync(saved, dir)
  }
  await kafka.start()
}, 400_000)

afterAll(async () => {
  await clients.close()
  await cluster.kill()
})

test.each(HOLES)(
  'Kafka serves the committed records that survived in $topic ($kind)',
  async ({ topic }) => {
    expect(await consume(topic)).toEqual(survivors.get(topic))
  },
)
