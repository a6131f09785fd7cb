import { join } from 'node:path'
import { expect, test } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { played, SCRIPTS } from '../support/cluster-histories/scripts.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { kafkaOf, senderOf } from '../support/kafka/test-cluster.ts'
import { succeeds } from '../support/succeeds.ts'

test('Kafka serves and continues what adopt makes of a cluster with a longer stale leader', async () => {
  const { cluster, ledger } = await played({
    topic: { partitions: 3, replicationFactor: 2 },
    async run(history) {
      await SCRIPTS['a longer stale leader'].run(history)
      for (const partition of [1, 2]) await history.send(2, { partition })
    },
  })
  const logDir = join(temporaryDir(), 'data')
  await succeeds(Adopt, cluster.dir, '--into', logDir, '--release-version=4.0')
  const settings = ['group.initial.rebalance.delay.ms=0']
  const kafka = await KafkaBroker.over(temporaryDir(), logDir, undefined, { settings })
  const clients = await KafkaOracle.start('GroupClients')
  atEndOfTest(async () => {
    await clients.close()
    await kafka.kill()
  })
  await kafka.start()
  const { bootstrap } = kafka
  const send = await senderOf(kafkaOf({ bootstrapServers: [bootstrap] }))
  expect(await send('later')).toMatchObject([{ baseOffset: '5' }])

  const name = 'reader'
  await clients.ask({
    cmd: 'start',
    bootstrap,
    name,
    group: name,
    topic: 'orders',
    protocol: 'consumer',
  })
  const read = async (): Promise<unknown> =>
    ((await clients.ask({ cmd: 'state', name }))['values'] as string[]).sort()
  // Only the stale leader had the seven records after the first three.
  const kept = ledger.toSpliced(3, 7).map(({ value }) => value)
  await expect.poll(read, { timeout: 90_000, interval: 250 }).toEqual([...kept, 'later'].sort())
  expect(kafka.complaints(['orders'])).toEqual([])
}, 400_000)
