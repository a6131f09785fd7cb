import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ConfigResourceTypes, Partitioners } from 'kafkajs'
import { expect, test } from 'vitest'
import Read from '../../src/commands/read.ts'
import Verify from '../../src/commands/verify.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  diskFileSystem,
  logFileName,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  snapshotFileName,
} from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { kafkaOf } from '../support/kafka/test-cluster.ts'
import { runCommand } from '../support/run-command.ts'

const UNIQUE_KEYS = 50
/** A segment holds about 100 records, and the cleaner takes a second for it. */
const VALUE = 'x'.repeat(10_000)
const SETTINGS = [
  'log.cleaner.enable=true',
  'log.cleaner.backoff.ms=200',
  'log.cleaner.io.max.bytes.per.second=1000000',
]

const configsWith = (lagMs: number) =>
  Object.entries({
    'cleanup.policy': 'compact',
    'segment.bytes': '1048576',
    'min.cleanable.dirty.ratio': '0',
    'min.compaction.lag.ms': String(lagMs),
  }).map(([name, value]) => ({ name, value }))

test('verify and read accuse no restarted Kafka while it compacts', async () => {
  const broker = await KafkaBroker.format(temporaryDir(), { settings: SETTINGS })
  atEndOfTest(() => broker.kill())
  const dir = join(broker.root, 't-0')
  const kafka = kafkaOf({ bootstrapServers: [broker.bootstrap] })
  const admin = kafka.admin()
  const write = async (keys: readonly string[]) => {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    for (const key of keys) await producer.send({ topic: 't', messages: [{ key, value: VALUE }] })
    await producer.disconnect()
  }
  const look = async () => {
    const verified = await runCommand(Verify, [dir, '--fail-on=warning'])
    expect(verified.exitStatus, verified.output).toBe(0)
    const read = await runCommand(Read, [dir, '--latest-per-key', '--count'])
    expect(read, read.output).toMatchObject({ exitStatus: 0, stdout: `${UNIQUE_KEYS + 1}\n` })
  }
  const isPassOver = () =>
    readFileSync(join(broker.root, CLEANER_OFFSET_CHECKPOINT_NAME), 'utf8').includes('\nt 0 ')

  await broker.start()
  await admin.createTopics({ topics: [{ topic: 't', configEntries: configsWith(86_400_000) }] })
  await admin.disconnect()
  await write(Array.from({ length: UNIQUE_KEYS }, (_, n) => `key ${n}`))
  await broker.stop()
  const first = join(dir, logFileName(0n))
  const { size } = statSync(first)

  // The cleaner removes all that the first segment gets after the restart.
  await broker.start()
  await write(Array.from({ length: 800 }, () => 'hot'))
  // --latest-per-key ends at the checkpointed high watermark, which Kafka writes every 5 s.
  await expect
    .poll(() => readFileSync(join(broker.root, REPLICATION_OFFSET_CHECKPOINT_NAME), 'utf8'))
    .toContain(`\nt 0 ${UNIQUE_KEYS + 800}\n`)
  await look()
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 't', configEntries: configsWith(0) }]
  await admin.alterConfigs({ validateOnly: false, resources })
  await admin.disconnect()
  await expect.poll(() => diskFileSystem.stat(first)?.size, { interval: 20 }).toBe(size)

  broker.pause()
  expect(isPassOver()).toBe(false)
  expect(diskFileSystem.exists(join(dir, snapshotFileName(BigInt(UNIQUE_KEYS))))).toBe(true)
  await look()
  broker.resume()
  while (!isPassOver()) await look()
  await look()
})
