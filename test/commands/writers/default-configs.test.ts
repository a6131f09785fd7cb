import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Retain from '../../../src/commands/retain.ts'
import { NodeLayout } from '../../../src/kafka/internal-topics/placement/node-layout.ts'
import { TopicConfigs } from '../../../src/kafka/internal-topics/placement/topic-configs.ts'
import { expiryTimeOf } from '../../../src/sources/start-checks/expiry.ts'
import { settingsFrom } from '../../../src/sources/locate/partition/topic-settings.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { KraftMetadataStore } from '../../../src/server/metadata/kraft-metadata-store.ts'
import {
  type ConfigProperties,
  diskFileSystem,
  PartitionWriter,
} from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { newStateDirectory, newTarget } from '../../support/restore.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const WRITTEN_MS = 1_767_225_600_000n
const LATER = ['--now', String(WRITTEN_MS + 60_000n)]
const COMPACTED = { 'cleanup.policy': 'compact' }
const LAG = { 'log.cleaner.min.compaction.lag.ms': '3600000' }

type Layers = Partial<Record<'topic' | 'broker' | 'cluster', ConfigProperties>>

const mapOf = (values: ConfigProperties = {}): Map<string, string> =>
  new Map(Object.entries(values))

/** A partition in a log directory, with three closed segments that each have one record of the same key. */
function partitionWith({ topic, broker, cluster }: Layers): string {
  const logDir = temporaryDir()
  const topicId = randomUuid()
  const store = KraftMetadataStore.open(logDir, {})
  const name = String(store.image.nodeId)
  store.apply([
    { kind: 'create-topic', name: 'events', topicId, partitionCount: 1, configs: mapOf(topic) },
    { kind: 'configure', resource: { type: 'broker', name }, values: mapOf(broker) },
    { kind: 'configure', resource: { type: 'broker', name: '' }, values: mapOf(cluster) },
  ])
  store.close()
  const dir = join(logDir, 'events-0')
  const writer = PartitionWriter.open(dir, { topicId, now: () => WRITTEN_MS })
  for (const value of 'abc') {
    const builder = new BatchBuilder()
    builder.append(WRITTEN_MS, { key: Buffer.from('key'), value: Buffer.from(value) })
    writer.log.appendAsLeader(builder.build() ?? expect.unreachable(), { leaderEpoch: 0 })
    writer.log.roll()
  }
  writer.close({ flush: true, isOnlyReplica: true })
  return dir
}

const countIn = async (dir: string): Promise<number> => Number(await succeeds(Read, dir, '--count'))
const oneLine = (text: string): string => text.replace(/\s+/g, ' ')

function lineOf(bytes: number): string {
  const file = join(temporaryDir(), 'line')
  writeFileSync(file, 'x'.repeat(bytes))
  return file
}

test('each config comes from the strongest origin that sets it', () => {
  const broker = { 'log.roll.ms': '3', 'message.max.bytes': '3', 'log.retention.ms': '3' }
  const cluster = { ...broker, 'log.retention.ms': '4', 'log.retention.bytes': '4' }
  const topic = { 'segment.ms': '2', 'max.message.bytes': '2' }
  const logDir = join(partitionWith({ topic, broker, cluster }), '..')
  const node = new NodeLayout([logDir], { fs: diskFileSystem })
  const configs = node.effectiveConfigsOf('events', { 'segment.ms': '1' })
  const names = ['segment.ms', 'max.message.bytes', 'retention.ms', 'retention.bytes', 'flush.ms']
  expect(names.map((name) => configs.get(name))).toMatchObject([
    { value: '1', origin: 'given' },
    { value: '2', origin: 'topic' },
    { value: '3', origin: 'broker' },
    { value: '4', origin: 'cluster' },
    { value: undefined, origin: 'unknown' },
  ])
  expect(expiryTimeOf(node, 'events', 10n)).toBe(7n)
  expect(node.effectiveConfigsOf('other').get('retention.ms').origin).toBe('unknown')
})

test.each([
  ['log.cleaner.delete.retention.ms', '999999999', '0'],
  ['log.cleaner.min.compaction.lag.ms', '100', '101'],
  ['log.segment.bytes', '2000000', '1000'],
  ['log.index.size.max.bytes', '20000000', '100'],
  ['log.message.timestamp.after.max.ms', '999999999', '0'],
  ['compression.type', 'lz4', 'uncompressed'],
])('the default %s is applied as %s and withheld as %s', (name, ...values) => {
  const given = { 'max.compaction.lag.ms': '100' }
  const [mild, strict] = values.map((value) =>
    settingsFrom(new TopicConfigs({ given, clusterConfigs: mapOf({ [name]: value }) })),
  )
  expect(Object.values(mild?.applied ?? {})).toEqual(['100', values[0]])
  expect(strict?.applied).toEqual(given)
  expect(strict?.withheld).toMatchObject([{ value: values[1] }])
})

test.each(['broker', 'cluster'])(
  'compact keeps what the lag of the %s protects',
  async (origin) => {
    const dir = partitionWith({ topic: COMPACTED, [origin]: LAG })
    expect(oneLine(await succeeds(Compact, dir, ...LATER))).toContain(
      `min.compaction.lag.ms=3600000 (${origin} default)`,
    )
    expect(await countIn(dir)).toBe(3)
    await succeeds(Compact, dir, ...LATER, '--config', 'min.compaction.lag.ms=0')
    expect(await countIn(dir)).toBe(1)
  },
)

test.each<[string, typeof Compact | typeof Retain, Layers, number]>([
  ['compact', Compact, { cluster: { 'log.cleanup.policy': 'compact' } }, 1],
  ['retain', Retain, { cluster: { 'log.retention.ms': '1' } }, 0],
  [
    'retain with a policy',
    Retain,
    { topic: { 'cleanup.policy': 'delete' }, broker: { 'log.retention.ms': '1' } },
    0,
  ],
])(
  '%s removes records for a default only with the flag of its note',
  async (_, command, layers, left) => {
    const dir = partitionWith(layers)
    const { stderr } = await runCommand(command, [dir, ...LATER])
    expect(await countIn(dir)).toBe(3)
    const flag = /only if you give (--config \S+)/.exec(oneLine(stderr))?.[1] ?? ''
    await succeeds(command, dir, ...LATER, ...shellWords(flag))
    expect(await countIn(dir)).toBe(left)
  },
)

test.each([
  ['compact', 'delete'],
  ['delete', 'compact'],
  ['compact,delete', 'compact'],
  ['compact', 'compact,delete'],
])(
  'retain spares a topic whose broker has the policy %s, and its cluster %s',
  async (own, common) => {
    const name = 'log.cleanup.policy'
    const dir = partitionWith({ broker: { [name]: own }, cluster: { [name]: common } })
    await succeeds(Retain, dir, ...LATER, '--config', 'retention.ms=1')
    expect(await countIn(dir)).toBe(3)
  },
)

test('append takes a higher limit and the timestamp type from the cluster', async () => {
  const cluster = { 'message.max.bytes': '3000000', 'log.message.timestamp.type': 'LogAppendTime' }
  const dir = partitionWith({ cluster })
  const { stderr } = await runCommand(Append, [dir, lineOf(1_100_000)])
  expect(oneLine(stderr)).toContain('replaces the timestamps')
  const last: unknown = JSON.parse(await succeeds(Read, dir, '--last', '1', '--json'))
  expect(last).toMatchObject({ offset: 3, timestampType: 'LogAppendTime' })
})

test.each([
  [{ 'message.max.bytes': '100' }, 'max.message.bytes=1000'],
  [{ 'log.cleanup.policy': 'compact' }, 'cleanup.policy=delete'],
])('append refuses a record as a leader with the default %j does', async (cluster, wider) => {
  const dir = partitionWith({ cluster })
  expect((await runCommand(Append, [dir, lineOf(200)])).exitStatus).toBe(1)
  expect(await countIn(dir)).toBe(3)
  await succeeds(Append, dir, lineOf(200), '--config', wider)
  expect(await countIn(dir)).toBe(4)
})

test('adopt and restore copy the defaults that a topic would miss, which info leaves out', async () => {
  const dir = partitionWith({ cluster: LAG, broker: { 'log.cleanup.policy': 'compact' } })
  expect(await succeeds(Info, dir, '--json')).not.toContain('lag.ms')
  const into = join(temporaryDir(), 'new')
  await succeeds(Adopt, dir, '--into', into)
  const copied = { 'min.compaction.lag.ms': '3600000', 'retention.ms': '-1' }
  expect(new NodeLayout([into], { fs: diskFileSystem }).configsOf('events')).toEqual(
    mapOf({ ...copied, 'retention.bytes': '-1' }),
  )
  newStateDirectory()
  const target = await newTarget()
  await target.restore(dir)
  expect(await target.configs('events')).toEqual(copied)
})
