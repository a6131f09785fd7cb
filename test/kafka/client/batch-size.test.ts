import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { alterTopicConfigs } from '../../../src/kafka/client/topic-admin.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Restore from '../../../src/commands/restore.ts'
import { BatchSize } from '../../../src/operations/cluster/batch-size.ts'
import { TopicAppender } from '../../../src/operations/cluster/topic-appender.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { InputTable } from '../../../src/records/input-table.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { newStateDirectory, newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const KIB = 1024
const VALUES = Array.from({ length: 1500 }, (_, n) => String(n).padEnd(1000, `.${n}`))

function fileOf(name: string, lines: readonly string[]): string {
  const file = join(temporaryDir(), name)
  writeFileSync(file, lines.map((line) => `${line}\n`).join(''))
  return file
}

/** A partition directory with the values in batches of 16 KiB. */
async function logOfValues(): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir, fileOf('lines', VALUES)])
  return dir
}

/** A broker with the topic `t`, and the sizes of the batches that it is sent. */
async function start(config: Record<string, string> = {}, partitions = 1) {
  const target = await newTarget({ topics: { t: { config, partitions } } })
  const sizes: number[] = []
  target.broker.intercept('Produce', ({ body }) => {
    for (const { records } of body.topicData[0]?.partitionData ?? [])
      sizes.push(records?.length ?? 0)
  })
  const argv = [...target.flags, '--topic', 't']
  return {
    ...target,
    sizes,
    argv,
    append: (flags: readonly string[] = [], lines = VALUES) =>
      runCommand(Append, [...argv, ...flags, fileOf('lines', lines)]),
    hideConfigs: () =>
      target.broker.intercept('DescribeConfigs', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' })),
    async connect() {
      const cluster = await Cluster.connect({ bootstrap: target.bootstrap })
      atEndOfTest(() => cluster.close())
      return cluster
    },
  }
}

type Target = Awaited<ReturnType<typeof start>>

const WRITERS = {
  append: (target: Target) => target.append(),
  import: ({ argv }: Target) => {
    const rows = VALUES.map((value) => JSON.stringify({ key: null, value }))
    return runCommand(Import, [...argv, fileOf('rows.ndjson', rows)])
  },
  copy: async ({ argv }: Target) => runCommand(Copy, [await logOfValues(), ...argv]),
  restore: async ({ flags }: Target) => {
    newStateDirectory()
    return runCommand(Restore, [await logOfValues(), ...flags])
  },
}

function add(appender: TopicAppender, values: readonly string[]): void {
  let table = new InputTable()
  for (const value of values) {
    if (table.isFull) table = new InputTable()
    table.add({ key: null, value: Buffer.from(value), timestamp: BigInt(Date.now()) })
    appender.add({ table, start: table.count - 1, end: table.count })
  }
}

describe.each(Object.entries(WRITERS))('%s', (_, write) => {
  it("fills large batches within the topic's limit", async () => {
    const target = await start({ 'max.message.bytes': '60000' })
    expect((await write(target)).exitStatus).toBe(0)
    expect(await target.values()).toEqual(VALUES)
    expect(Math.max(...target.sizes)).toBeGreaterThan(32 * KIB)
    expect(Math.max(...target.sizes)).toBeLessThanOrEqual(60_000)
  })

  it('splits the batches that exceed a limit which no config shows', async () => {
    const target = await start()
    let refusals = 0
    target.broker.intercept('Produce', ({ body }) => {
      const size = body.topicData[0]?.partitionData[0]?.records?.length ?? 0
      if (size <= 20_000) return 'pass'
      refusals++
      return { error: 'RECORD_LIST_TOO_LARGE' }
    })
    expect((await write(target)).exitStatus).toBe(0)
    expect(refusals).toBeGreaterThan(0)
    expect(await target.values()).toEqual(VALUES)
  })
})

it.each([
  ['none', true, {}],
  ['none', false, {}],
  ['lz4', true, { 'compression.type': 'uncompressed' }],
  ['gzip', true, { 'compression.type': 'uncompressed' }],
])(
  'with %s, idempotence %s and %j, a limit that cannot be described loses no record',
  async (codec, isIdempotent, config) => {
    const target = await start({ 'max.message.bytes': '5000', ...config })
    target.hideConfigs()
    const properties = fileOf('client.properties', [`enable.idempotence=${isIdempotent}`])
    const flags = ['--compression', codec, '--command-config', properties]
    const run = await target.append(flags, VALUES.slice(0, 400))
    expect(run.output).toMatch(/^t-0: 400 records .* offsets 0 to 399\n$/)
    expect(await target.values()).toEqual(VALUES.slice(0, 400))
  },
)

it('keeps keys, headers and timestamps when it splits', async () => {
  const target = await start({ 'max.message.bytes': '500', 'retention.ms': '-1' })
  target.hideConfigs()
  const records = Array.from({ length: 60 }, (_, n) => ({
    timestamp: Date.now() - ((n * 7919) % 100) * 1000,
    key: n % 2 === 0 ? null : `k${n}`,
    value: n % 3 === 0 ? null : `v${n}`,
    headers: [['h', String(n)]],
  }))
  const lines = records.map((each) => JSON.stringify(each))
  expect((await target.append(['--input', 'ndjson'], lines)).exitStatus).toBe(0)
  expect(target.sizes.length).toBeGreaterThan(2)
  expect(await target.records()).toMatchObject(records)
})

it('names the line of a record that is too large by itself, and keeps those before it', async () => {
  const target = await start({ 'max.message.bytes': '20000' })
  target.hideConfigs()
  const run = await target.append([], VALUES.with(70, 'x'.repeat(30_000)))
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toContain('lines, line 71: the record is too large')
  expect(await target.values()).toEqual(VALUES.slice(0, 70))
})

it('goes on when the limit is lowered with batches in flight, and when a response is lost', async () => {
  const target = await start()
  const cluster = await target.connect()
  const appender = await TopicAppender.open(cluster, 't', { compressionType: 'none' })
  add(appender, VALUES.slice(0, 10))
  await appender.flush()
  await alterTopicConfigs(cluster, 't', { 'max.message.bytes': '40000' })
  let count = 0
  target.broker.intercept('Produce', () => (++count % 7 === 1 ? 'close-after' : 'pass'))
  add(appender, VALUES.slice(10))
  await appender.flush()
  expect(Math.max(...target.sizes)).toBeGreaterThan(40_000)
  expect(target.sizes.at(-1)).toBeLessThanOrEqual(40_000)
  expect(appender.totals).toMatchObject([{ records: VALUES.length, lastOffset: 1499n }])
  expect(await target.values()).toEqual(VALUES)
})

it('holds back less than 16 KiB when the input stalls', async () => {
  const target = await start()
  const appender = await TopicAppender.open(await target.connect(), 't', {
    compressionType: 'none',
  })
  let release = (): void => undefined
  const held = new Promise<void>((resolve) => (release = resolve))
  target.broker.intercept('Produce', () => held)
  for (const from of [0, 20, 40]) {
    add(appender, VALUES.slice(from, from + 20))
    await appender.appendReady()
  }
  release()
  await vi.waitUntil(() => appender.totals[0]?.records === 60, { timeout: 20_000 })
  // The first batch has found the partition idle, and the rest has waited for its response.
  expect(appender.totals).toMatchObject([{ batches: 2 }])
})

it('spreads records without a key in runs of about 16 KiB', async () => {
  const target = await start({}, 3)
  await target.append()
  const runs = (await target.records()).filter(
    ({ value }, n, all) => parseInt(String(value)) !== parseInt(String(all[n - 1]?.value)) + 1,
  )
  // Some 90 draws change the partition 60 times on average, and large runs would give at most 3.
  expect(runs.length).toBeGreaterThan(15)
})

it('neither grows nor splits the batches of --batch-size', async () => {
  const target = await start({ 'max.message.bytes': '60000' })
  const counts: (number | undefined)[] = []
  target.broker.intercept('Produce', ({ body }) => {
    counts.push(batchAt(body.topicData[0]?.partitionData[0]?.records ?? Buffer.of()).count)
  })
  expect((await target.append(['--batch-size', '30500'])).exitStatus).toBe(0)
  expect(counts).toEqual(new Array(50).fill(30))
  const run = await target.append(['--batch-size', '100000'])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toContain('records are too large for one batch')
})

it.each([
  [{}, 1, 480 * KIB],
  [{}, 64, 64 * KIB],
  [{}, 5000, 16 * KIB],
  [{ 'max.message.bytes': '1048588', 'segment.bytes': '12064' }, 1, 10_000],
])('with %j and %i partitions a batch has at most %i bytes', (configs, partitions, bytes) => {
  expect(BatchSize.within({ configs, partitions, usesPool: false }).maxBytes).toBe(bytes)
})
