import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import Import from '../../src/commands/import.ts'
import { withCluster } from '../../src/client/cluster.ts'
import { createTopic } from '../../src/client/topic-admin.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { clusterAt, offsetsIn } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

const BACKUP = join(FIXTURES, 'broker-4.1.0')
const settings = [
  'log.initial.task.delay.ms=0',
  'log.retention.check.interval.ms=200',
  'offsets.retention.check.interval.ms=200',
]

test("Kafka's checks leave the old records and offsets that were imported and adopted", async () => {
  const kafka = await KafkaBroker.format(temporaryFolder(), { settings })
  onTestFinished(() => kafka.kill())
  await kafka.start()
  const { bootstrap } = kafka
  const target = clusterAt(bootstrap)
  for (const name of ['keyed', 'existing']) {
    const topic = { name, partitions: 4, configs: {} }
    await withCluster({ bootstrap }, (cluster) => createTopic(cluster, topic))
  }
  const file = join(temporaryFolder(), 'old.parquet')
  await succeeds(Export, join(BACKUP, 'orders-none-0'), '--output', file)
  await succeeds(Import, file, ...target.flags, '--topic', 'orders')
  const refused = await runCommand(Import, [file, ...target.flags, '--topic', 'existing'])
  expect([refused.exitStatus, refused.stdout]).toEqual([2, ''])

  await kafka.stop()
  await succeeds(Adopt, BACKUP, '--topic', 'keyed', '--into', kafka.root)
  await succeeds(Adopt, BACKUP, '--topic', '__consumer_offsets', '--into', kafka.root)
  await kafka.start()
  // The deletion of this record shows that retention has run.
  const old = ['--topic', 'expiring', '--value', 'x', '--timestamp', '2020-01-01']
  await succeeds(Append, ...target.flags, ...old)
  await expect.poll(() => target.values('expiring')).toEqual([])
  expect(await target.values('orders')).toHaveLength(2000)
  expect(await target.values('keyed')).toHaveLength(400)
  const positionsIn = async (...where: string[]) =>
    (await offsetsIn(...where))
      .filter(({ topic }) => topic === 'keyed')
      .map(({ groupId, partition, offset }) => [groupId, partition, offset].join())
  expect(await positionsIn(BACKUP)).not.toEqual([])
  expect(await positionsIn(...target.flags)).toEqual(await positionsIn(BACKUP))
})
