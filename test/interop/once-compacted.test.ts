import { join } from 'node:path'
import { ConfigResourceTypes, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import Mirror from '../../src/commands/mirror.ts'
import Recover from '../../src/commands/recover.ts'
import Verify from '../../src/commands/verify.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { logsOf, nth, removeSegment } from '../support/dirs/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { connectedTo, kafkaOf } from '../support/kafka/test-cluster.ts'
import { clusterAt, newStateDirectory, recordsIn, withoutOffsets } from '../support/restore.ts'
import { succeeds } from '../support/succeeds.ts'

const WAIT = { timeout: 90_000, interval: 500 }
const HOUR_MS = 3_600_000
const CONFIGS = { 'retention.ms': '-1', 'segment.ms': '60000' }
let cluster: KafkaCluster

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir(), {
    settings: ['log.cleaner.backoff.ms=200'],
  })
}, 300_000)

afterAll(() => cluster.kill())

test('a topic that was once compacted is intact in a later replica, its mirror and their copies', async () => {
  newStateDirectory()
  const live = clusterAt(cluster.bootstrap)
  const compacted = { ...CONFIGS, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
  await cluster.createTopic('t', [[1]], compacted)
  const kafka = kafkaOf({ bootstrapServers: cluster.bootstrap.split(',') })
  const producer = await connectedTo(
    kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }),
  )
  // Each record gets its own segment, so that all gaps of a follower lie between dense segments.
  for (let n = 0; n < 12; n++) {
    const timestamp = String(Date.now() - (20 - n) * HOUR_MS)
    const messages = [{ key: n % 3 === 0 ? `key ${n}` : 'hot', value: `value ${n}`, timestamp }]
    await producer.send({ topic: 't', messages })
  }
  await expect.poll(() => live.values(), WAIT).toHaveLength(6)

  const admin = await adminOf(cluster.brokers[0]?.address ?? '')
  const configEntries = Object.entries({ ...CONFIGS, 'cleanup.policy': 'delete' }).map(
    ([name, value]) => ({ name, value }),
  )
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 't', configEntries }]
  await admin.alterConfigs({ validateOnly: false, resources })
  await cluster.reassign('t', [1, 2])
  const isr = async () =>
    (await admin.fetchTopicMetadata({ topics: ['t'] })).topics[0]?.partitions[0]?.isr
  await expect.poll(isr, WAIT).toHaveLength(2)
  const records = await live.records()

  const backup = temporaryDir()
  const night = () => succeeds(Mirror, backup, ...live.flags, '--topic=t', '--once', '--keep=0')
  await night()
  expect(await live.restore(backup, '--rename=t=back')).toMatchObject({ exitStatus: 0 })
  expect(withoutOffsets(await live.records('back'))).toEqual(withoutOffsets(records))
  removeSegment(nth(logsOf(join(backup, 't-0')), 0))
  expect(await night()).toContain('copies them again')

  for (const id of [2, 1]) await cluster.broker(id).stop()
  const [replica, adopted] = [cluster.broker(2).root, temporaryDir()]
  await succeeds(Recover, replica, '--topic=t', '--from', cluster.broker(1).root, '--dry-run')
  await succeeds(Adopt, replica, '--topic=t', '--into', adopted)
  for (const logDir of [replica, backup, adopted]) {
    await succeeds(Verify, logDir)
    expect(await recordsIn(logDir, '--topic', 't')).toEqual(records)
  }
}, 300_000)
