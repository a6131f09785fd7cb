import { hash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import { BatchSize } from '../../../src/operations/cluster/batch-size.ts'
import { PartitionSender } from '../../../src/operations/cluster/partition-sender.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { RecordBatch } from '../../../src/records/record-batch.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { interruptAfter, runHint } from '../../support/interrupted-copy.ts'
import { newTarget, storedBatches, withoutOffsets, writtenLog } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

type Target = Awaited<ReturnType<typeof newTarget>>
type Config = Record<string, string>

/** Text that no codec shrinks by more than half. */
const noise = (seed: number, length: number) =>
  hash('shake128', `${seed}`, { outputLength: length / 2 })

/** Appends records with 100 keys in zstd. Each partition gets batches that are too large to be joined. */
async function fill({ flags }: Target, topic: string, partitioner = 'crc32') {
  const file = join(temporaryDir(), 'lines')
  writeFileSync(file, Array.from({ length: 100 }, (_, n) => `k${n}:${noise(n, 400)}\n`).join(''))
  const encoding = ['--compression', 'zstd', '--partitioner', partitioner]
  await succeeds(Append, file, ...flags, '--topic', topic, '--key-separator', ':', ...encoding)
}

async function twoClusters({ from = {}, to = {} }: { from?: Config; to?: Config } = {}) {
  const source = await newTarget({
    topics: { t: { partitions: 2, config: from }, u: { partitions: 2, config: to } },
  })
  const target = await newTarget({ topics: { u: { partitions: 2, config: to } } })
  await fill(source, 't')
  const run = (...argv: string[]) => runCommand(Copy, ['--from-topic=t', ...argv])
  const copyTo = (topic: string, ...flags: string[]) =>
    run(`--from-bootstrap-server=${source.bootstrap}`, ...target.flags, '--topic', topic, ...flags)
  return {
    ...{ source, target },
    copyTo,
    copy: (...flags: string[]) => copyTo('u', ...flags),
    replay: (...flags: string[]) => run(...source.flags, '--topic=u', ...flags),
  }
}

const batchesOf = ({ broker }: Target, topic: string) =>
  [0, 1].flatMap((number) => storedBatches(broker.logs.root, `${topic}-${number}`))
const payloadsOf = (cluster: Target, topic: string) =>
  batchesOf(cluster, topic).map(({ buffer, sizeInBytes }) =>
    hash('sha1', buffer.subarray(61, sizeInBytes)),
  )
const codecsOf = (cluster: Target, topic: string) =>
  new Set(batchesOf(cluster, topic).map(({ compressionType }) => compressionType))

/** Counts the fetches of the first records of the topic `t`. */
function countReadings({ broker }: Target): () => number {
  let count = 0
  broker.intercept('Fetch', ({ body }) => {
    const asked = body.topics.flatMap(({ partitions }) => partitions)
    count += asked.filter((it) => it.partition === 0 && it.fetchOffset === 0n).length
    return 'pass'
  })
  return () => count
}

test.each<[Config]>([[{}], [{ 'cleanup.policy': 'compact' }]])(
  'the payloads of a topic with %j arrive unchanged, also in a used topic',
  async (config) => {
    const { source, target, copy } = await twoClusters({ from: config, to: config })
    for (const run of [await copy(), await copy()])
      expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
    const payloads = payloadsOf(source, 't')
    expect(payloadsOf(target, 'u').sort()).toEqual([...payloads, ...payloads].sort())
  },
)

test('records follow their keys if a used topic has them in other partitions', async () => {
  const { target, copy } = await twoClusters()
  await fill(target, 'u', 'murmur2')
  expect((await copy()).exitStatus).toBe(0)
  const places = (await target.records('u')).map((it) => `${String(it.key)} ${it.partition}`)
  expect([places.length, new Set(places).size]).toEqual([200, 100])
})

test('--compression encodes the records again', async () => {
  const { target, copy } = await twoClusters()
  await copy('--compression', 'lz4')
  expect(codecsOf(target, 'u')).toEqual(new Set(['lz4']))
})

test.each([
  [[], 'none'],
  [['--partitioner', 'exported'], 'zstd'],
])('a replay with %j reads its source once, and writes the codec %s', async (flags, codec) => {
  const { source, replay } = await twoClusters()
  const readings = countReadings(source)
  expect(await replay(...flags)).toMatchObject({ exitStatus: 0, stderr: '' })
  expect([readings(), codecsOf(source, 'u')]).toEqual([1, new Set([codec])])
  expect(await source.values('u')).toHaveLength(100)
})

test('batches are divided for a smaller max.message.bytes, and a large record is compressed', async () => {
  const { source, target, copy } = await twoClusters({ to: { 'max.message.bytes': '2000' } })
  await source.broker.seed('t', [{ partition: 1, value: 'x'.repeat(9000) }])
  expect(await copy()).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(withoutOffsets(await target.records('u'))).toEqual(
    withoutOffsets(await source.records('t')),
  )
  expect(codecsOf(target, 'u')).toEqual(new Set(['zstd', 'gzip']))
})

test.each<[Config, { key?: string; timestamp?: number }]>([
  [{ 'cleanup.policy': 'compact' }, {}],
  [{ 'message.timestamp.before.max.ms': '86400000' }, { key: 'k', timestamp: 5 }],
])('nothing is sent to a topic with %j that would refuse a late record', async (to, late) => {
  const { source, target, copy, replay } = await twoClusters({ to })
  await source.broker.seed('t', [{ partition: 1, value: 'late', ...late }])
  for (const run of [copy, replay]) expect((await run('--partitioner=exported')).exitStatus).toBe(1)
  expect([await source.values('u'), await target.values('u')]).toEqual([[], []])
})

test('a replay refuses a range that begins with a record which retention would delete', async () => {
  const { source, replay } = await twoClusters()
  await source.broker.seed('t', [{ partition: 1, value: 'late', timestamp: 5 }])
  const flags = ['--partitioner=exported', '--offset=1:earliest', '--last=1']
  expect([(await replay(...flags)).exitStatus, await source.values('u')]).toEqual([2, []])
})

test('a replay refuses a batch that begins with such a record, if --throughput may divide it', async () => {
  const { source, replay } = await twoClusters()
  const late = [{ timestamp: 5 }, {}].map((time) => ({ partition: 1, value: 'late', ...time }))
  await source.broker.seed('t', late)
  expect(batchesOf(source, 't').at(-1)).toMatchObject({ count: 2 })
  const flags = ['--partitioner=exported', '--offset=1:earliest', '--last=2', '--throughput=1e9']
  expect([(await replay(...flags)).exitStatus, await source.values('u')]).toEqual([2, []])
})

// The 100 records have 40 KB, and little more than half of that in zstd.
test.each<[Config, string[], number]>([
  [{}, ['--partitioner=exported'], 0],
  [{}, ['--partitioner=exported', '--dry-run'], 0],
  [{}, ['--partitioner=murmur2'], 2],
  [{}, ['--partitioner=exported', '--compression=none'], 2],
  [{ 'compression.type': 'uncompressed' }, ['--partitioner=exported'], 2],
  [{ 'retention.bytes': '5000' }, ['--partitioner=exported'], 2],
])(
  'retention.bytes counts the stored bytes: %j and %j give status %i',
  async (to, flags, status) => {
    const { copy } = await twoClusters({ to: { 'retention.bytes': '15000', ...to } })
    expect((await copy(...flags)).exitStatus).toBe(status)
  },
)

test.each([[[]], [['--offset', '7']], [['--last', '9']], [['--max-records', '9']]])(
  'the printed command continues a copy with %j in a partition that has not had its turn',
  async (flags) => {
    const { source, target, copy, copyTo } = await twoClusters()
    await source.purge('3', 1)
    expect((await copyTo('whole', ...flags)).exitStatus).toBe(0)
    interruptAfter(5)
    const first = await copy(...flags, '--throughput', '1e9')
    expect([first.exitStatus, (await target.values('u')).length]).toEqual([130, 5])
    expect(await runHint(first)).toMatchObject({ exitStatus: 0, stderr: '' })
    expect(await target.records('u').then(withoutOffsets)).toEqual(
      await target.records('whole').then(withoutOffsets),
    )
  },
)

test('an offset outside the last partition is refused before the first one is sent', async () => {
  const { target, copy } = await twoClusters()
  expect((await copy('--offset', '0:0,1:999')).exitStatus).not.toBe(0)
  expect(await target.values('u')).toEqual([])
})

test('a damaged batch ends the copy, or is left out with --skip-damaged', async () => {
  const log = writtenLog()
  const values = [1, 2, 3].map((seed) => noise(seed, 5000))
  for (const value of values) log.batch({ [value]: 5 })
  const bytes = readFileSync(log.file)
  writeFileSync(log.file, bytes.fill('z', bytes.length >> 1, (bytes.length >> 1) + 1))
  const target = await newTarget()
  const copy = (...flags: string[]) =>
    runCommand(Copy, [log.dir, ...target.flags, '--topic=t', ...flags])
  expect((await copy()).exitStatus).toBe(3)
  await copy('--skip-damaged')
  expect(await target.values()).toEqual([values[0], values[2]])
})

test('the sender gives no new checksum to a damaged batch that a reader has let through', () => {
  const builder = new BatchBuilder()
  builder.append(5n, { value: Buffer.alloc(5000) })
  const batch = new RecordBatch((builder.build() ?? Buffer.alloc(0)).fill(1, 100, 101))
  const sender = new PartitionSender(
    { name: 't-0', send: () => expect.fail('the batch was sent') },
    {
      ...{ producer: undefined, maxBatchBytes: Infinity, size: BatchSize.fixed(100) },
      ...{ openCount: 1, compresses: true, onAppended: () => undefined },
    },
  )
  expect(() => sender.add({ batch, whole: batch, count: 1, records: () => [] })).toThrow(
    expect.objectContaining({ code: 'KAFKATS_CORRUPT_BATCH' }),
  )
})
