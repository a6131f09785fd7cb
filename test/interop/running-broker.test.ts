import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { runBin } from '../support/run-bin.ts'

const SETTINGS = [
  'log.roll.ms=1000',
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
  short: { 'retention.ms': '3000' },
  compact: { 'cleanup.policy': 'compact' },
  both: { 'cleanup.policy': 'compact,delete', 'retention.ms': '6000' },
}
const LINES = [
  ...['verify', 'read', 'read --last 3', 'read --topic compact --latest-per-key', 'export'],
  ...['stats', 'segments', 'topics', 'offsets', 'info', 'dump', 'dump-index', 'report --html OUT'],
]

test('read-only commands are right while Kafka rolls, deletes and compacts segments', async () => {
  const folder = temporaryFolder()
  const broker = await KafkaBroker.format(folder, { settings: SETTINGS })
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
        key: `k${(n + i) % 30}`,
        value: 'v'.repeat(400),
      }))
      await producer.sendBatch({
        topicMessages: Object.keys(TOPICS).map((topic) => ({ topic, messages })),
      })
      await sleep(50)
    }
    await producer.disconnect()
  })()
  const startOfShort = async (): Promise<number> =>
    Number((await admin.fetchTopicOffsets('short'))[0]?.low)
  await expect
    .poll(() => startOfShort().catch(() => 0), { timeout: 120_000, interval: 500 })
    .toBeGreaterThan(0)

  const run = (line: string) => {
    const [command = '', ...flags] = line
      .split(' ')
      .map((word) => (word === 'OUT' ? join(folder, 'report.html') : word))
    return runBin([command, join(folder, 'data'), ...flags])
  }
  for (const line of LINES) {
    const { exitStatus, stderr } = await run(line)
    expect.soft(exitStatus, `${line}: ${stderr}`).toBe(0)
    expect.soft(stderr, line).not.toMatch(/\b(are|is) (lost|damaged|corrupt)\b/)
  }
  const offsets = (await run('read --topic kept --template %o,')).stdout.split(',').slice(0, -1)
  expect(offsets.length).toBeGreaterThan(0)
  expect(offsets).toEqual(offsets.map((_, n) => String(n)))
  stop.abort()
  await traffic
}, 600_000)
