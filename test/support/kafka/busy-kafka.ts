import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished } from 'vitest'
import { temporaryDir } from '../dirs/temporary.ts'
import { adminOf } from '../follower.ts'
import { KafkaBroker } from './broker.ts'

const SETTINGS = [
  'log.roll.ms=1000',
  'offsets.topic.num.partitions=1',
  'log.index.size.max.bytes=131072',
  'log.initial.task.delay.ms=500',
  'log.retention.check.interval.ms=500',
  'log.segment.delete.delay.ms=1000',
  'log.cleaner.enable=true',
  'log.cleaner.backoff.ms=500',
  'log.cleaner.dedupe.buffer.size=8388608',
  'log.cleaner.min.cleanable.ratio=0.05',
]
const TOPICS = {
  kept: {},
  short: { preallocate: 'true', 'segment.bytes': '1048576', 'retention.ms': '3000' },
  compact: { 'cleanup.policy': 'compact' },
  both: { 'cleanup.policy': 'compact,delete', 'retention.ms': '6000' },
}
export const KEY_COUNT = 30

/** Starts a broker to which every topic gets traffic until the test ends, and resolves once retention is at work. */
export async function busyKafka(): Promise<{
  readonly folder: string
  readonly bootstrap: string
}> {
  const dir = temporaryDir()
  const broker = await KafkaBroker.format(dir, { settings: SETTINGS })
  await broker.start()
  onTestFinished(async () => void (await broker.stop()))
  const admin = await adminOf(broker.bootstrap)
  await admin.createTopics({
    waitForLeaders: false,
    topics: Object.entries(TOPICS).map(([topic, configs]) => ({
      topic,
      numPartitions: topic === 'kept' ? 1 : 3,
      configEntries: Object.entries(configs).map(([name, value]) => ({ name, value })),
    })),
  })
  const producer = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  const stop = new AbortController()
  const traffic = (async () => {
    for (let n = 0; !stop.signal.aborted; n += 5) {
      const messages = [0, 1, 2, 3, 4].map((i) => ({
        key: `k${(n + i) % KEY_COUNT}`,
        value: `${n + i}`.padEnd(400),
      }))
      await producer.sendBatch({
        topicMessages: Object.keys(TOPICS).map((topic) => ({ topic, messages })),
      })
      await sleep(50)
    }
    await producer.disconnect()
  })()
  onTestFinished(() => (stop.abort(), traffic))
  const startOfShort = async (): Promise<number> =>
    Number((await admin.fetchTopicOffsets('short'))[0]?.low)
  await expect
    .poll(() => startOfShort().catch(() => 0), { timeout: 120_000, interval: 500 })
    .toBeGreaterThan(0)
  return { folder: dir, bootstrap: broker.bootstrap }
}
