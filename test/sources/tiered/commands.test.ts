import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import DumpIndex from '../../../src/commands/dump-index.ts'
import Dump from '../../../src/commands/dump.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Info from '../../../src/commands/info.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Segments from '../../../src/commands/segments.ts'
import Serve from '../../../src/commands/serve.ts'
import Topics from '../../../src/commands/topics.ts'
import Verify from '../../../src/commands/verify.ts'
import type { VerifyResult } from '../../../src/operations/verify/source.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { MadeBucket } from '../../support/remote/made-bucket.ts'
import { readRecords, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const set = new TieredSet('aiven-zstd-encrypted')
const logDir = set.path('broker-1')
const remote = ['--remote', set.bucket, ...set.keyFlags]

it('shows the whole of a tiered topic in every command, and changes nothing', async () => {
  const before = dirState(set.dir)
  const json = async (...args: Parameters<typeof runCommand>): Promise<unknown> => {
    const run = await runCommand(args[0], [...(args[1] ?? []), ...remote, '--json'])
    expect(run.exitStatus, run.output).toBe(0)
    expect(run.stderr).not.toContain('remote')
    return JSON.parse(run.stdout)
  }
  const orders = join(logDir, 'orders-0')
  expect(await json(Topics, [logDir])).toContainEqual(
    expect.objectContaining({ topic: 'orders', records: 1000 }),
  )
  expect(await json(Info, [orders])).toMatchObject({
    facts: { logStartOffset: 0, logEndOffset: 600 },
    problems: [],
  })
  expect(await json(Segments, [orders])).toContainEqual(expect.objectContaining({ baseOffset: 0 }))
  expect(await json(Offsets, [join(logDir, 'orders-1'), '--timestamp', 'max'])).toMatchObject({
    found: { offset: 100 },
  })
  expect(JSON.stringify(await json(Groups, [logDir, '--group', 'billing']))).toContain('"lag":500')
  const file = join(temporaryDir(), 'orders.ndjson')
  expect(await json(Export, [logDir, '--topic', 'orders', '--output', file])).toMatchObject({
    records: 1000,
  })
  for (const [command, flag] of [
    [Dump, '--deep-iteration'],
    [DumpIndex, '--check'],
  ] as const) {
    const run = await runCommand(command, [join(orders, '0'), flag, ...remote])
    expect(run).toMatchObject({
      exitStatus: 0,
      stderr: '',
      stdout: expect.stringContaining('00000000000000000000') as string,
    })
  }
  expect(dirState(set.dir)).toEqual(before)
})

it('takes a bucket, its prefix, a topic and a partition as paths, and partitions by their names', async () => {
  const prefixed = new TieredSet('aiven-zstd')
  const partition = dirname(prefixed.object('orders', 0, '.log'))
  const inBucket = prefixed.truth('orders-0').slice(0, 590)
  const downloaded = join(temporaryDir(), 'downloads')
  cpSync(partition, downloaded, { recursive: true })
  for (const path of [
    partition,
    downloaded,
    join(prefixed.bucket, 'orders-0'),
    join(prefixed.bucket, 'tiered/cluster-a/orders-0'),
  ]) {
    expect((await readRecords(path)).records, path).toEqual(inBucket)
  }
  for (const path of [dirname(partition), prefixed.bucket]) {
    expect((await readRecords(path, '--topic', 'orders')).of('orders-0'), path).toEqual(inBucket)
  }
  // The plug-in joins a prefix without a separator.
  renameSync(dirname(partition), join(prefixed.bucket, `prod-${basename(dirname(partition))}`))
  expect((await readRecords(join(prefixed.bucket, 'orders-0'))).records).toEqual(inBucket)
  const joined = await readRecords(
    prefixed.path('broker-1/orders-0'),
    '--remote',
    join(prefixed.bucket, 'prod-'),
  )
  expect(joined.records).toEqual(prefixed.truth('orders-0'))
})

it('decodes one object for dump, or names the key that it needs', async () => {
  const object = set.object('orders', 0, '.log')
  const run = await runCommand(Dump, [object, '--print-data-log', ...set.keyFlags])
  expect(run).toMatchObject({
    exitStatus: 0,
    stdout: expect.stringContaining('customer-39') as string,
  })
  const without = await runCommand(Dump, [object])
  expect(without.exitStatus).toBe(1)
  expect(without.stderr).toContain(`${object} is encrypted with the key test-key, which is missing`)
})

it('finds the log start of a partition directory without its log directory in the leader epochs', async () => {
  const dir = join(temporaryDir(), 'trimmed-0')
  cpSync(join(logDir, 'trimmed-0'), dir, { recursive: true })
  expect((await readRecords(dir, ...remote)).records).toEqual(set.truth('trimmed-0'))
})

it('says that a bucket goes on after the end of an older log directory', async () => {
  const dir = join(temporaryDir(), 'orders-0')
  cpSync(join(logDir, 'orders-0'), dir, { recursive: true })
  for (const name of readdirSync(dir)) if (/(515|590|600)\./.test(name)) rmSync(join(dir, name))
  const run = await readRecords(dir, ...remote)
  expect(run.records).toEqual(set.truth('orders-0').slice(0, 515))
  expect(run.stderr).toContain('offsets 515 to 589 are left out')
})

it('reads the newest of two topics of one name, and names the other', async () => {
  const dir = temporaryDir()
  new MadeBucket(dir, { valueBytes: 1, uploadedMs: 2 }).upload({ baseOffset: 0, batchCount: 1 })
  new MadeBucket(dir, { valueBytes: 1, uploadedMs: 1 }).upload({ baseOffset: 0, batchCount: 5 })
  const run = await runCommand(Read, [dir, '--count'])
  expect(run.stdout).toBe('10\n')
  expect(run.stderr).toContain('the topic events was created more than once')
})

it("cuts the segments of Pinterest's uploader where they overlap", async () => {
  const cluster = new TieredSet('aiven-cluster')
  const dir = join(temporaryDir(), 'overlap-0')
  const [plain, other] = [join(temporaryDir(), 'overlap-0'), join(temporaryDir(), 'overlap-0')]
  const from = [cluster.path('broker-1/overlap-0'), '--remote', cluster.bucket]
  await runCommand(Copy, [...from, plain])
  await runCommand(Copy, [...from, other, '--config', 'internal.segment.bytes=5000'])
  mkdirSync(dir)
  for (const source of [plain, other])
    cpSync(source, dir, {
      recursive: true,
      filter: (path) => path === source || /(log|index)$/.test(path),
    })
  writeFileSync(join(dir, 'offset.wm'), '0')
  expect(readdirSync(dir).length).toBeGreaterThan(readdirSync(plain).length)
  expect((await readRecords(dir)).records).toEqual(cluster.truth('overlap-0'))
})

it('verify --quiet leaves out the notes about a bucket', async () => {
  const argv = [set.bucket, ...set.keyFlags]
  expect((await runCommand(Verify, argv)).stderr).toMatch(/^Note: /)
  expect(await runCommand(Verify, [...argv, '-q'])).toMatchObject({ output: '', exitStatus: 0 })
})

it('names the objects that nothing needs', async () => {
  const cluster = new TieredSet('aiven-cluster')
  new MadeBucket(cluster.bucket, { valueBytes: 1 }).upload({ baseOffset: 0, batchCount: 1 })
  const run = await runCommand(Verify, [
    cluster.path('broker-1'),
    '--remote',
    cluster.bucket,
    '--json',
  ])
  const unused = (JSON.parse(run.stdout) as VerifyResult).findings
    .filter(({ code }) => code === 'R3-unused-objects')
    .map(({ file, message }) => `${file.slice(cluster.bucket.length + 1)}: ${message}`)
    .join('\n')
  expect(unused).toMatch(
    /^copied-twice.*other segments have offsets 74 to 145 too; its objects have \d+ bytes$/m,
  )
  expect(unused).toMatch(/^diverged.* to 373 were written by a leader whose log was discarded/m)
  expect(unused).toMatch(/^half-deleted.*below the log start 170/m)
  expect(unused).toMatch(/^events.*the metadata log has no topic of the id/m)
  expect(unused).not.toContain('late-follower')
  expect(run.exitStatus).toBe(0)
})

it('refuses buckets and archives wherever a command writes', async () => {
  const archive = join(FIXTURES, 'tiered/aiven-plain.tar.gz')
  const orders = join(logDir, 'orders-0')
  const runs = [
    await runCommand(Recover, [archive]),
    await runCommand(Recover, ['s3://bucket/data']),
    await runCommand(Append, [`${archive}/orders-0`]),
    await runCommand(Copy, [orders, 's3://bucket/copy']),
    await runCommand(Copy, [archive, `${archive}/copy`]),
    await runCommand(Export, [orders, '--output', 's3://bucket/orders.csv']),
    await runCommand(Serve, ['s3://bucket/data']),
    await runCommand(Groups, [archive, '--group', 'g', '--reset-offsets', '--execute']),
  ]
  for (const run of runs) {
    expect(run).toMatchObject({
      exitStatus: 2,
      stderr: expect.stringContaining('never writes to buckets or archives') as string,
    })
  }
  expect(await runCommand(Serve, [logDir, ...remote])).toMatchObject({
    exitStatus: 2,
    stderr: expect.stringContaining('--read-only') as string,
  })
  expect((await runCommand(Read, [orders, '--follow', ...remote])).exitStatus).toBe(2)
})

it.each(['backup.tar.zst', 'backup.7z'])('says that %s has to be unpacked', async (name) => {
  const archive = join(temporaryDir(), name)
  writeFileSync(archive, '')
  for (const path of [archive, join(archive, 'orders-0')]) {
    const { stderr, exitStatus } = await runCommand(Read, [path])
    expect(stderr).toContain('is a kind of archive that kafkats does not read')
    expect(exitStatus).toBe(1)
  }
})
