import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { ConfigResourceTypes, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Mirror from '../../src/commands/mirror.ts'
import { REPLACED_TOPICS_DIR } from '../../src/storage/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { connectedTo, kafkaOf } from '../support/kafka/test-cluster.ts'
import { killedAfter } from '../support/killed-after.ts'
import { clusterAt, newStateDirectory, newTarget } from '../support/restore.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand } from '../support/run-command.ts'

const WAIT = { timeout: 90_000, interval: 300 }
const FETCH = 1
const DAY_MS = 86_400_000
const COMPACTED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
let kafka: KafkaBroker

beforeAll(async () => {
  const settings = [
    ...['log.cleaner.enable=true', 'log.cleaner.backoff.ms=200'],
    ...['log.retention.check.interval.ms=200', 'log.initial.task.delay.ms=0'],
  ]
  kafka = await KafkaBroker.format(temporaryDir(), { settings })
  await kafka.start()
}, 300_000)

afterAll(() => kafka.kill())

test('each night of a week leaves a whole backup, or fails', async () => {
  const [live, admin] = [clusterAt(kafka.bootstrap), await adminOf(kafka.bootstrap)]
  const producer = await connectedTo(
    kafkaOf({ bootstrapServers: [kafka.bootstrap] }).producer({
      createPartitioner: Partitioners.DefaultPartitioner,
    }),
  )
  const entriesOf = (configs: Record<string, string>) =>
    Object.entries({ 'segment.ms': '1000', ...configs }).map(([name, value]) => ({ name, value }))
  const configure = (name: string, configs: Record<string, string>) =>
    admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: ConfigResourceTypes.TOPIC, name, configEntries: entriesOf(configs) }],
    })
  const configs = {
    events: { 'retention.ms': '-1' },
    users: COMPACTED,
    old: { 'retention.ms': '-1' },
  }
  await admin.createTopics({
    topics: Object.entries(configs).map(([topic, own]) => ({
      topic,
      configEntries: entriesOf(own),
    })),
  })

  let timestamp = Date.now() - 2 * DAY_MS
  /** Each pair, such as `a=1`, gets a segment of its own. A pair without a value is a tombstone. */
  const put = async (topic: string, pairs: string) => {
    for (const [key, value = null] of pairs.split(' ').map((pair) => pair.split('=')))
      await producer.send({
        topic,
        messages: [{ key, value, timestamp: `${(timestamp += 2000)}` }],
      })
  }
  const pairsIn = async (cluster: typeof live, topic: string) =>
    (await cluster.records(topic)).map(({ key, value }) => [key, value] as const)
  const tableOf = (pairs: (readonly [unknown, unknown])[]): unknown =>
    Object.fromEntries([...new Map(pairs)].filter(([, value]) => value !== null))
  const expire = async () => {
    await configure('events', { 'retention.ms': `${DAY_MS}` })
    await expect.poll(() => live.records('events'), WAIT).toEqual([])
    await configure('events', configs.events)
    await expect.poll(() => live.configs('events'), WAIT).toMatchObject(configs.events)
  }
  const isCleaned = (key: string, value: string | null) =>
    expect.poll(() => pairsIn(live, 'users'), WAIT).not.toContainEqual([key, value])

  const logDir = temporaryDir()
  const argv = [logDir, ...live.flags, '--once', '--keep=30d', '--quiet']
  const aside = join(logDir, REPLACED_TOPICS_DIR, 'users')
  const night = async (events: string) => {
    const { exitStatus, output } = await runCommand(Mirror, argv)
    expect(exitStatus, output).toBe(0)
    newStateDirectory()
    const target = await newTarget()
    const restored = await target.restore(logDir, '--yes')
    expect(restored.exitStatus, restored.output).toBe(0)
    expect((await target.records('events')).map(({ key }) => key).join('')).toBe(events)
    expect(await target.values('old')).toEqual(['1'])
    const [copied, original] = [await pairsIn(target, 'users'), await pairsIn(live, 'users')]
    expect(copied).toEqual(expect.arrayContaining(original))
    expect(tableOf(copied)).toEqual(tableOf(original))
    await target.broker.close()
    return [output, existsSync(aside) ? readdirSync(aside).length : 0]
  }

  await put('events', 'a=1 b=1')
  await put('users', 'ann=1 bob=1 cy=1 dee=1')
  await put('old', 'a=1')
  expect(await night('ab')).toEqual(['', 0])

  // Retention takes what was copied, and compaction leaves the tombstone.
  await expire()
  await put('events', 'c=1')
  await put('users', 'ann=2 ann=3 bob z=1')
  await isCleaned('ann', '2')
  expect(await night('abc')).toEqual(['', 0])

  // All later runs are late for the compacted topic. This one has missed no tombstone.
  await configure('users', { ...COMPACTED, 'delete.retention.ms': '1' })
  await put('users', 'ann=4 ann=5 z=2')
  await isCleaned('ann', '4')
  expect(await night('abc')).toEqual(['', 0])

  await put('users', 'cy z=3')
  await isCleaned('cy', '1')
  // The first pass of the cleaner dates a tombstone, and a later one removes it.
  await put('users', 'z=4 z=5')
  await isCleaned('cy', null)
  await put('events', 'd=1')
  expect((await runBin(['mirror', ...argv], { env: killedAfter(FETCH, 1) })).exitStatus).not.toBe(0)

  await admin.deleteTopics({ topics: ['old'] })
  await expect.poll(() => admin.listTopics(), WAIT).not.toContain('old')
  expect(await night('abcd')).toEqual([expect.stringContaining('copied anew'), 1])

  await put('events', 'e=1')
  expect(await night('abcde')).toEqual(['', 1])

  await put('events', 'f=1')
  await expire()
  const { exitStatus, stderr } = await runCommand(Mirror, argv)
  expect([exitStatus, stderr]).toEqual([3, expect.stringContaining('offsets 5 to 5 of events-0')])
  expect(await runCommand(Mirror, argv)).toMatchObject({ exitStatus: 0, output: '' })
}, 600_000)
