import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { BIN, runBin } from '../support/run-bin.ts'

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

const KEY_COUNT = 30
const EXPORT_COUNT = 50
/** Longer than the topic `short` keeps a record, and than the cleaner needs for a pass. */
const PAUSE_MS = 6000

/** Starts a broker to which every topic gets traffic until the test ends, and resolves once retention is at work. */
async function busyKafka(): Promise<string> {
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
  return folder
}

test('read-only commands are right while Kafka rolls, deletes and compacts segments', async () => {
  const folder = await busyKafka()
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
}, 600_000)

interface Row {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly key: string
}

/** The reader takes one piece, and then lets the export wait at a full pipe while the broker works. */
async function slowExport(dir: string, pauseMs: number) {
  const child = spawn(process.execPath, [BIN, 'export', dir], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [stderr, closed] = [text(child.stderr), once(child, 'close')]
  await once(child.stdout, 'readable')
  await sleep(pauseMs)
  const lines = (await text(child.stdout)).split('\n').slice(0, -1)
  const [exitStatus] = (await closed) as [number]
  return { exitStatus, stderr: await stderr, rows: lines.map((line) => JSON.parse(line) as Row) }
}

test(`${EXPORT_COUNT} slow exports of the directory are whole`, async () => {
  const dir = join(await busyKafka(), 'data')
  const exports = []
  for (let n = 0; n < EXPORT_COUNT; n++) {
    exports.push(slowExport(dir, PAUSE_MS))
    await sleep(PAUSE_MS / 5)
  }
  for (const { exitStatus, stderr, rows } of await Promise.all(exports)) {
    expect([exitStatus, stderr]).toEqual([0, ''])
    const of = (topic: string): Row[] => rows.filter((row) => row.topic === topic)
    for (const topic of ['compact', 'both'])
      expect(new Set(of(topic).map(({ key }) => key)).size, topic).toBe(KEY_COUNT)
    expect(of('kept')[0]?.offset).toBe(0)
    const uncompacted = Map.groupBy(
      [...of('kept'), ...of('short')],
      (it) => it.topic + it.partition,
    )
    expect(uncompacted.size).toBe(4)
    for (const [name, each] of uncompacted) {
      const offsets = each.map(({ offset }) => offset)
      expect(offsets, name).toEqual(offsets.map((_, n) => (offsets[0] ?? 0) + n))
    }
  }
}, 600_000)
