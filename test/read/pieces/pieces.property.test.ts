import avro from 'avsc'
import * as fc from 'fast-check'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { Output } from '../../../src/cli/output.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { stringify } from '../../../src/render/json.ts'
import { DAMAGES, FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { mixedLog } from '../../support/dirs/mixed-log.ts'
import { FIRST_TIME } from '../../support/dirs/numbered-log.ts'
import { ownKeySuffix, seededTopic } from '../../support/dirs/seeded-topic.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, part, partOfRow, SEED } from '../../support/part.ts'
import { type PieceMode, withPieces } from '../../support/pieces.ts'
import { runLine } from '../../support/readers.ts'
import { avroRecord } from '../../support/schema-log.ts'

const OUTPUTS = [
  'read',
  'read --format ndjson --value-decoder json',
  'read --template %p:%o:%k,',
  'read -J',
  'read --format batches',
  'read --count',
  'export --format csv',
  'export -o OUT.ndjson --json',
  'export -o OUT.csv.gz',
  'export -o OUT.parquet',
  'export -o OUT.parquet --value-as decoded',
  'export -o OUT.tsv --value-as decoded',
]
const SEARCHES = [
  '--key k7',
  '--key nobody',
  '--where id>1100',
  '--where n>3',
  '--value-regex t3',
  '--producer-id 1',
]
const SELECTIONS = [
  '--isolation read_committed',
  '--latest-per-key',
  '--skip-damaged',
  '--control',
  '--offset 25',
  '--until-offset 300',
  `--until-timestamp ${FIRST_TIME + 500}`,
  `--timestamp ${FIRST_TIME + 200}`,
  '-n 9',
  '--last 4',
  '--merge time',
]

/** Starting the workers takes most of the time of a test that has them. */
const THREADS = EXHAUSTIVE ? 4 : 2

const out = temporaryDir()

async function run(line: string) {
  const { stdout, stderr, exitStatus } = await runLine(
    line.replace(/OUT(\S+)/, (_, end) => shellQuoted(join(out, `t${end}`))),
  )
  const [name] = readdirSync(out)
  const file = name === undefined ? undefined : readFileSync(join(out, name))
  if (name !== undefined) rmSync(join(out, name))
  return { stdout, stderr, exitStatus, name, file }
}

function arrayBufferOf(file: Buffer | undefined): ArrayBuffer {
  return new Uint8Array(file ?? []).buffer
}

/** Pieces end row groups and the blocks of gzip, so such a file and its size differ from those without them. */
async function contentOf(result: Awaited<ReturnType<typeof run>>) {
  const { name = '', file, stdout } = result
  if (file === undefined || !/parquet|gz/.test(name)) return result
  const rest = { ...result, stdout: stdout.replace(/[\d.,]+ (B|[KM]i?B|bytes)/, '') }
  if (name.includes('gz')) return { ...rest, file: gunzipSync(file) }
  const { schema, key_value_metadata } = parquetMetadata(arrayBufferOf(file))
  const rows = await parquetReadObjects({ file: arrayBufferOf(file) })
  return { ...rest, file: stringify({ schema, key_value_metadata, rows }) }
}

/** Runs a line without pieces, with pieces on one thread, and with pieces on several. */
async function expectSame(line: string, pieceBytes: number, mode: PieceMode = 'ahead') {
  const whole = await run(line)
  const one = await withPieces(pieceBytes, 'command', () => run(line))
  const several = await withPieces(pieceBytes, mode, () =>
    run(mode === 'workers' ? `${line} --threads ${THREADS}` : line),
  )
  expect(several.result, line).toEqual(one.result)
  expect(await contentOf(one.result), line).toEqual(await contentOf(whole))
  return { ...several.result, passedBytes: several.passedBytes }
}

const isTable = (line: string) => line.includes('--latest-per-key')

const anyLine = fc
  .tuple(
    fc.constantFrom(...OUTPUTS, 'export --format json'),
    fc.subarray(SEARCHES, { maxLength: 1 }),
    fc.subarray(SELECTIONS, { maxLength: 2 }),
  )
  .map((words) => words.flat().join(' '))

test('logs with gaps, transactions and damage give the same in pieces', async () => {
  const lines = fc.array(fc.noBias(anyLine), { minLength: 4, maxLength: 4 })
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.nat(3),
      fc.integer({ min: 3000, max: 60_000 }),
      lines,
      async (seed, harmCount, bytes, all) => {
        const hasOwnKeys = all.some(isTable)
        const logDir = shellQuoted(seededTopic(seed, { harmCount, hasOwnKeys }))
        for (const line of all) await expectSame(`${line} ${logDir}`, bytes)
      },
    ),
    { numRuns: EXHAUSTIVE ? 120 : 2, endOnFailure: true },
  )
})

test('so do logs whose damage the checksums hide', async () => {
  await fc.assert(
    fc.property(
      mixedLog,
      anyLine,
      fc.integer({ min: 300, max: 2500 }),
      async (write, line, bytes) => {
        const dir = join(temporaryDir(), 't-0')
        write(dir)
        await expectSame(`${line} ${shellQuoted(dir)}`, bytes)
      },
    ),
    { numRuns: EXHAUSTIVE ? 400 : 15, endOnFailure: true },
  )
})

test("so do Kafka's own logs", async () => {
  const dirs = [...PARTITIONS.map(({ folder: dir }) => dir), ...DAMAGES.map(({ before }) => before)]
  await fc.assert(
    fc.property(
      fc.constantFrom(...dirs),
      anyLine,
      fc.constantFrom(4096, 20_000),
      async (dir, line, bytes) => {
        await expectSame(`${line} ${shellQuoted(dir)}`, bytes)
      },
    ),
    { numRuns: EXHAUSTIVE ? 200 : 8, endOnFailure: true },
  )
})

// A piece that is given up leaves the result right, so only this shows that the workers do their work.
const healthy = shellQuoted(seededTopic(1))
const healthyTable = shellQuoted(seededTopic(1, { hasOwnKeys: true }))
const healthyFor = (line: string) => (isTable(line) ? healthyTable : healthy)
const MUCH_BYTES = 40_000

test.each([
  ...OUTPUTS,
  'read --isolation read_committed',
  'read --where id>1100',
  'read --key k7 --merge time',
  'read --key k7 --last 99',
  'read --latest-per-key --merge time',
  'read --key k7 --latest-per-key',
  'read --key k7 --value-decoder MODULE',
  'export --key k7 -o OUT.parquet',
])('%s leaves most of a healthy log to the pieces', async (line) => {
  const module = join(temporaryDir(), 'decoder.mjs')
  writeFileSync(module, 'export default (bytes) => bytes.length')
  const { passedBytes } = await expectSame(
    `${line.replace('MODULE', shellQuoted(module))} ${healthyFor(line)}`,
    16_000,
  )
  expect(passedBytes).toBeGreaterThan(MUCH_BYTES)
})

test.each([
  'read --isolation read_committed --where id>100',
  'read --key k7 --merge time',
  'read --latest-per-key --count',
  'export -o OUT.csv.gz',
])('real threads do so for %s', async (line) => {
  expect(
    (await expectSame(`${line} ${healthyFor(line)}`, 16_000, 'workers')).passedBytes,
  ).toBeGreaterThan(MUCH_BYTES)
})

test.each(part(['-o OUT.csv.gz', '--format csv'], 2))(
  'a field after the sample gets its column with %s',
  async (output) => {
    const logDir = shellQuoted(seededTopic(SEED, { batchCount: 480 }))
    const line = `export ${output} --value-as decoded ${logDir}`
    const { file, stdout, passedBytes } = await expectSame(line, 60_000, 'workers')
    expect(file === undefined ? stdout : gunzipSync(file).toString()).toContain(',value.late,')
    expect(passedBytes).toBeGreaterThan(MUCH_BYTES)
  },
)

test('types that change after the sample widen the columns', async () => {
  const logDir = shellQuoted(seededTopic(SEED, { batchCount: 480 }))
  const { file, passedBytes } = await expectSame(
    `export -o OUT.parquet --value-as decoded ${logDir}`,
    60_000,
    'workers',
  )
  const { schema } = parquetMetadata(arrayBufferOf(file))
  expect(
    schema.filter(({ name }) => ['id', 'late'].includes(name)).map(({ type }) => type),
  ).toEqual(['DOUBLE', 'BOOLEAN'])
  expect(passedBytes).toBeGreaterThan(10 * MUCH_BYTES)
})

test('a very large batch is decoded only by the command', async () => {
  const valueAt = (n: number) => Buffer.from(JSON.stringify('x'.repeat(n === 9 ? 5_000_000 : 9)))
  const line = `read --count ${shellQuoted(seededTopic(1, { valueAt, batchCount: 5 }))}`
  expect((await expectSame(line, 16_000)).passedBytes).toBeGreaterThan(5_000_000)
  expect((await expectSame(`${line} --value-decoder json`, 16_000)).passedBytes).toBeLessThan(
    5_000_000,
  )
})

test('a search that selects little has one row group for each partition', async () => {
  const { file } = await expectSame(`export -o OUT.parquet --key k7 ${healthy}`, 16_000)
  expect(parquetMetadata(arrayBufferOf(file)).row_groups).toHaveLength(3)
})

test.each([
  ['a decoder drops most of each record', '--value-decoder debezium', 1],
  ['a filter selects one record in five', '--value-regex ^.{9}[05],', 1 / 5],
])('row groups are as large where %s', async (_, flags, share) => {
  const valueAt = (n: number) => {
    const payload = { before: null, after: { id: n }, op: 'c' }
    const row = { type: 'struct', optional: true, fields: [{ type: 'int32', field: 'id' }] }
    const fields = [
      ...['before', 'after'].map((field) => ({ ...row, field })),
      { type: 'string', field: 'op' },
    ]
    const schema = { type: 'struct', name: 't.Envelope', doc: 'x'.repeat(1000), fields }
    return Buffer.from(
      JSON.stringify(share === 1 ? { schema, payload } : { id: 1000 + n, payload }),
    )
  }
  const logDir = seededTopic(1, { valueAt, batchCount: share === 1 ? 300 : 900 })
  const { file, passedBytes } = await expectSame(
    `export -o OUT.parquet ${flags} ${shellQuoted(logDir)}`,
    30_000,
  )
  const { num_rows, row_groups } = parquetMetadata(arrayBufferOf(file))
  // A full group has 50,000 rows if a piece has 8 MiB.
  const fullRows = (50_000 * 30_000) / 2 ** 23
  const meanFill = Number(num_rows) / row_groups.length / fullRows
  expect(meanFill).toBeGreaterThan(0.7)
  expect(meanFill).toBeLessThan(1.1)
  expect(passedBytes).toBeGreaterThan(5 * MUCH_BYTES)
})

test('a slow reader gets what one thread gives it, while the log changes', async () => {
  const change = fc.constantFrom('append', 'roll and append', 'compact')
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.constantFrom('read', 'read --format ndjson', 'export --format csv'),
      fc.constantFrom('--latest-per-key', '--latest-per-key', ''),
      fc.array(change, { minLength: 1, maxLength: 4 }),
      async (seed, command, flags, changes) => {
        const stalled = (mode: PieceMode) => {
          const logDir = seededTopic(seed, {
            batchCount: 40,
            hasOwnKeys: true,
            valueAt: () => Buffer.alloc(4000, 'v'),
          })
          return withPieces(30_000, mode, () =>
            withStalledReader(
              () => changeLaterPartitions(logDir, changes),
              async () => (await run(`${command} ${flags} ${shellQuoted(logDir)}`)).stdout,
            ),
          )
        }
        const [one, ahead] = [await stalled('command'), await stalled('ahead')]
        expect(ahead.result.replace(/v{99,}/g, 'v')).toBe(one.result.replace(/v{99,}/g, 'v'))
        expect(ahead.passedBytes).toBeGreaterThan(0)
      },
    ),
    {
      numRuns: EXHAUSTIVE ? 60 : 3,
      endOnFailure: true,
      examples: [
        [1, 'read', '--latest-per-key', ['append']],
        [1, 'read', '--latest-per-key', ['roll and append', 'roll and append', 'compact']],
      ],
    },
  )
})

/** The reader of stdout takes the first bytes only after something else is done. */
async function withStalledReader<T>(meanwhile: () => Promise<void>, work: () => Promise<T>) {
  const flush = vi.spyOn(Output.prototype, 'flush')
  let done: Promise<void> | undefined
  flush.mockImplementationOnce(async function (this: Output) {
    await Promise.all([this.flush(), (done = meanwhile())])
  })
  try {
    return await work()
  } finally {
    flush.mockRestore()
    expect(done).toBeDefined()
  }
}

/** An append ends the open transactions, updates every key, and adds one. */
async function changeLaterPartitions(logDir: string, changes: readonly string[]): Promise<void> {
  await setImmediate()
  for (const partition of [1, 2]) {
    const log = Log.open(join(logDir, `t-${partition}`), {
      config: { 'cleanup.policy': 'compact' },
    })
    for (const [n, change] of changes.entries()) {
      if (change !== 'append') log.roll()
      if (change === 'compact') {
        log.clean({
          firstDirtyOffset: log.logStartOffset,
          firstUncleanableOffset: log.logEndOffset,
          dedupeBufferBytes: 65_536,
        })
        continue
      }
      for (const producerId of [0n, 1n]) {
        const place = { baseOffset: log.logEndOffset, partitionLeaderEpoch: 0 }
        const marker = { ...place, producerId, producerEpoch: 0, timestamp: BigInt(FIRST_TIME) }
        log.appendAsFollower(
          buildEndTransactionMarker({ type: 'COMMIT', coordinatorEpoch: 0 }, marker),
        )
      }
      const builder = new BatchBuilder()
      for (let key = 0; key <= 60 + n; key++)
        builder.append(BigInt(FIRST_TIME), {
          key: Buffer.from(`k${key}${ownKeySuffix(partition)}`),
          value: Buffer.of(48 + n),
        })
      log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch: 0 })
    }
    log.close()
  }
}

test('the pages of a large row group end alike, whichever thread fills them', async () => {
  const dir = temporaryDir()
  const schema = avroRecord({ text: 'string', list: { type: 'array', items: 'long' } })
  const type = avro.Type.forSchema(schema as avro.Schema)
  writeFileSync(join(dir, 'a.avsc'), JSON.stringify(schema))
  const valueAt = (n: number) =>
    type.toBuffer({ text: `${n}`.repeat(500), list: Array(n % 300).fill(n) })
  const decoding = `--value-decoder avro --value-schema ${shellQuoted(join(dir, 'a.avsc'))}`
  const logDir = shellQuoted(seededTopic(1, { valueAt }))
  expect(
    (await expectSame(`export -o OUT.parquet ${decoding} ${logDir}`, 500_000)).passedBytes,
  ).toBeGreaterThan(MUCH_BYTES)
})

test.each([
  ['avro', '', 'has no schema with the id 3', 0],
  ['avro', '1.avsc', 'the schema ids 1 and 2', 1],
  ['protobuf', 'a.proto', 'a.proto lacks a field', 2],
  ['protobuf', 'b.proto', 'the schema ids 1 and 2', 3],
])('%s by "%s" tells of late records once', async (format, name, note, row) => {
  const dir = temporaryDir()
  for (const id of [1, 2])
    writeFileSync(join(dir, `${id}.avsc`), JSON.stringify(avroRecord({ [`f${id}`]: 'int' })))
  writeFileSync(join(dir, 'a.proto'), 'syntax = "proto3"; message A { int32 f1 = 1; }')
  const fields = [1, 2, 3, 4].map((n) => `int32 f${n} = ${n};`)
  writeFileSync(join(dir, 'b.proto'), `syntax = "proto3"; message A { ${fields.join(' ')} }`)
  const valueAt = (n: number) => {
    const unknownField = n > 700 ? [16 + 8 * (n % 3), 1] : []
    const body = format === 'avro' ? [n % 100] : [0, 8, n % 100, ...unknownField]
    return Buffer.of(0, 0, 0, 0, n === 1200 ? 3 : n > 600 ? 2 : 1, ...body)
  }
  const words = `--value-decoder ${format} --value-schema ${shellQuoted(join(dir, name))} ${shellQuoted(seededTopic(1, { valueAt }))}`
  for (const line of partOfRow(row, ['read --where f1>40', 'export -o OUT.parquet'], 2)) {
    const { stderr, passedBytes, exitStatus } = await expectSame(`${line} ${words}`, 16_000)
    expect(stderr.split(note)).toHaveLength(2)
    const isEnded = name === '1.avsc' || name === 'a.proto'
    const isRefused = isEnded || (name === '' && line.includes('--where'))
    expect(exitStatus).toBe(isRefused ? 1 : 0)
    // The sample of Parquet's types ends at the second id, before any piece is passed.
    if (!isEnded) expect(passedBytes).toBeGreaterThan(20_000)
  }
})

test('a search that finds nothing still names the missing decoder', async () => {
  const logDir = seededTopic(1, { hasOwnKeys: true, valueAt: (n) => Buffer.of(0, 0, 0, n % 100) })
  for (const flags of ['', '--producer-id 4', '--latest-per-key']) {
    const { stderr } = await expectSame(
      `read --value-regex paid ${flags} ${shellQuoted(logDir)}`,
      8000,
    )
    expect(stderr).toContain('--value-decoder')
  }
})

test('a worker decodes an internal topic for a search as the command does', async () => {
  const dir = shellQuoted(join(FIXTURES, 'broker-4.1.0/__cluster_metadata-0'))
  const { stdout, passedBytes } = await expectSame(`read --value-regex topicId ${dir}`, 4096)
  expect(stdout).toContain('topicId')
  expect(passedBytes).toBeGreaterThan(0)
})
