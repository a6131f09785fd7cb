import { execFileSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { Header, Pax } from 'tar'
import { describe, expect, it, vi } from 'vitest'
import DumpIndex from '../../../src/commands/dump-index.ts'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { isTaken } from '../../support/part.ts'
import { MadeBucket } from '../../support/remote/made-bucket.ts'
import { zipEntriesOf, zipOf } from '../../support/remote/made-zip.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { readRecords, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { needLinux } from '../../support/linux.ts'

const set = new TieredSet('aiven-plain')
const truth = set.truth('payments-0', 'read_committed')

function tarOf(dir: string, name: string, ...flags: readonly string[]): string {
  const archive = join(temporaryDir(), name)
  execFileSync('tar', ['-cf', archive, ...flags, '-C', dir, '.'])
  return archive
}

function written(name: string, bytes: Buffer): string {
  const archive = join(temporaryDir(), name)
  writeFileSync(archive, bytes)
  return archive
}

let kinds = 0

describe.each([
  ['tar', () => tarOf(set.dir, 'backup.tar')],
  ['tar.gz', () => tarOf(set.dir, 'backup.tar.gz', '-z')],
  ['tgz', () => tarOf(set.dir, 'BACKUP.TGZ', '-z', '--format=pax')],
  ['stored zip', () => written('backup.zip', zipOf(zipEntriesOf(set.dir), 'stored'))],
  ['deflated zip', () => written('backup.zip', zipOf(zipEntriesOf(set.dir), 'deflated'))],
])('a %s', (_, make) => {
  const archive = make()

  it('holds a log directory and a bucket, with inner paths or without', async () => {
    for (const [partition, bucket] of [
      ['broker-1/payments-0', '/bucket'],
      ['payments-0', ''],
    ]) {
      const run = await readRecords(
        `${archive}/${partition}`,
        '--remote',
        archive + bucket,
        '--isolation',
        'read_committed',
      )
      expect(run).toMatchObject({ exitStatus: 0, stderr: '', records: truth })
    }
    expect(
      (await runCommand(Verify, [archive, '--remote', archive, '--fail-on', 'warning'])).exitStatus,
    ).toBe(0)
  })

  it.runIf(isTaken(kinds++, 3))('is read in S3', async () => {
    const buckets = temporaryDir()
    const name = archive.slice(archive.lastIndexOf('/'))
    cpSync(archive, join(buckets, 'backups', name))
    const { endpoint } = await startS3Server(buckets)
    const run = await readRecords(
      `s3://backups${name}`,
      '--topic',
      'not-tiered',
      '--s3-endpoint',
      endpoint,
    )
    expect(run.records).toEqual(set.truth('not-tiered-0'))
  })

  it('is damaged if it is cut off', async () => {
    const cut = written(
      archive.slice(archive.lastIndexOf('/')),
      readFileSync(archive).subarray(0, -20_001),
    )
    const run = await runCommand(Read, [cut])
    expect(run).toMatchObject({
      exitStatus: 3,
      stdout: '',
      stderr: expect.stringContaining(cut) as string,
    })
  })
})

it('reads a deflated entry of several megabytes, from its middle too', async () => {
  const dir = temporaryDir()
  new MadeBucket(dir, { valueBytes: 500 }).upload({ baseOffset: 0, batchCount: 1000 })
  const archive = written('bucket.zip', zipOf(zipEntriesOf(dir), 'deflated'))
  expect((await runCommand(Read, [archive, '--offset', '9000', '--count'])).stdout).toBe('1000\n')
  expect((await runCommand(Verify, [archive])).exitStatus).toBe(0)
})

it.each([
  ['--format=gnu'],
  ['--format=pax'],
  ['--sparse-version=0.1', '--format=pax'],
  ['--sparse-version=0.0', '--format=pax'],
])('expands sparse indexes below long names: %s', async (...flags) => {
  needLinux()
  const top = temporaryDir()
  const dir = join(top, 'ä'.repeat(100), 'ledger-0')
  cpSync(join(FIXTURES, 'crash/ledger-0'), dir, { recursive: true })
  const index = readdirSync(dir).find((name) => name.endsWith('.index')) ?? ''
  truncateSync(join(dir, index), 10 * 1024 * 1024)
  const archive = tarOf(top, 'sparse.tar', '-S', ...flags)
  expect(statSync(archive).size).toBeLessThan(1024 * 1024)
  const dump = async (path: string): Promise<string> =>
    (
      await runCommand(DumpIndex, [`${path}/${index}`, '--check', '--format', 'ndjson'])
    ).stdout.replace(/"file":"[^"]*"/g, '')
  expect(await dump(`${archive}/ledger-0`)).toBe(await dump(dir))
  expect(await dump(dir)).toContain('offset')
})

it('gives what is before the cut of an archive with --skip-damaged', async () => {
  const archive = tarOf(join(FIXTURES, 'broker-4.1.0/orders-none-0'), 'orders.tar')
  truncateSync(archive, statSync(archive).size - 30_001)
  const run = await runCommand(Read, [archive, '--count', '--skip-damaged'])
  expect(run).toMatchObject({
    exitStatus: 3,
    stderr: expect.stringContaining('is truncated') as string,
  })
  expect(Number(run.stdout)).toBeGreaterThan(1000)
})

it('names the log directories of an archive that has several clusters', async () => {
  const archive = tarOf(join(FIXTURES, 'releases'), 'several.tgz', '-z')
  const run = await runCommand(Read, [archive])
  expect(run).toMatchObject({
    exitStatus: 1,
    stderr: expect.stringMatching(/several\.tgz\S*\/0\.11\.0\.3/) as string,
  })
})

it('follows no link, drops .. from names, and leaves no file behind', async () => {
  const top = temporaryDir()
  cpSync(set.path('broker-1/not-tiered-0'), join(top, 'not-tiered-0'), { recursive: true })
  symlinkSync(set.path('broker-1/orders-0'), join(top, 'orders-0'))
  const linked = tarOf(top, 'linked.tgz', '-z')
  const entries = zipEntriesOf(set.path('broker-1/not-tiered-0'))
  const escaping = written(
    'out.zip',
    zipOf(
      entries.map(({ name, bytes }) => ({ name: `../out-0/${name}`, bytes })),
      'stored',
    ),
  )
  const temporary = join(temporaryDir(), 'tmp')
  mkdirSync(temporary)
  vi.stubEnv('TMPDIR', temporary)
  atEndOfTest(() => void vi.unstubAllEnvs())
  const run = await runCommand(Read, [linked, '--count', '--skip-damaged'])
  expect(run).toMatchObject({
    stdout: '30\n',
    stderr: expect.stringContaining('orders-0 is left out') as string,
  })
  expect((await runCommand(Read, [escaping, '--count'])).stdout).toBe('30\n')
  expect(readdirSync(temporary)).toEqual([])
})

it('verify warns of a link below its path, as it does on the disk', async () => {
  const top = temporaryDir()
  cpSync(set.path('broker-1/not-tiered-0'), join(top, 'not-tiered-0'), { recursive: true })
  symlinkSync(set.path('broker-1/orders-0'), join(top, 'orders-0'))
  const archive = tarOf(top, 'linked.tar')
  const whole = await runCommand(Verify, [archive, '--fail-on', 'warning', '--json'])
  expect(whole.exitStatus).toBe(3)
  expect((JSON.parse(whole.stdout) as { findings: object[] }).findings).toContainEqual(
    expect.objectContaining({ code: 'N5-not-followed', file: join(archive, 'orders-0') }),
  )
  const other = await runCommand(Verify, [join(archive, 'not-tiered-0'), '--fail-on', 'warning'])
  expect(other.exitStatus).toBe(0)
})

it('verify says that a repair needs the files on a disk', async () => {
  const damaged = join(FIXTURES, 'damaged/flip-mid-segment/before')
  const hintsOf = async (path: string): Promise<string[]> => {
    const { stdout } = await runCommand(Verify, [path, '--json'])
    const { findings } = JSON.parse(stdout) as { findings: { hint?: string }[] }
    return findings.flatMap(({ hint = '' }) => (hint.includes('kafkats recover') ? [hint] : []))
  }
  const hints = await hintsOf(tarOf(damaged, 'damaged.tar'))
  expect(hints).not.toEqual([])
  for (const hint of hints) expect(hint).toContain('unpack or download the files first')
  expect((await hintsOf(damaged)).join()).not.toContain('unpack')
})

it('verifies a file whose time no date can hold', async () => {
  const header = new Header({ path: 'orders-0/00000000000000000000.log', size: 0, type: 'File' })
  const [block, end] = [Buffer.alloc(512), Buffer.alloc(1024)]
  header.encode(block)
  const pax = Buffer.from(new Pax({ mtime: new Date(1_111_000) }).encode())
  pax.write('mtime=9e99', pax.indexOf('mtime=1111'))
  const run = await runCommand(Verify, [written('late.tar', Buffer.concat([pax, block, end]))])
  expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
})

it('reads a file with a binary extended attribute, as macOS and SELinux add them', async () => {
  const record = (text: string): string => `${text.length + 4} ${text}\n`
  const body = record('SCHILY.xattr.a=\x01\x00\xff') + record(`path=t-0/${'0'.repeat(20)}.log`)
  const blocks = Buffer.alloc(5 * 512)
  new Header({ path: 'pax', size: body.length, type: 'ExtendedHeader' }).encode(blocks)
  blocks.write(body, 512, 'latin1')
  new Header({ path: 'short', size: 0, type: 'File' }).encode(blocks, 1024)
  const run = await runCommand(Read, [written('attributes.tar', blocks), '--count'])
  expect(run.output).toBe('0\n')
})

it('limits what an entry inflates to', async () => {
  const name = 'orders-0/00000000000000000000.log'
  const header = new Header({ path: name, size: 2 ** 32, type: 'File' })
  header.encode()
  const huge = await runCommand(Read, [written('huge.tgz', gzipSync(header.block ?? ''))])
  expect(huge).toMatchObject({
    exitStatus: 1,
    stderr: expect.stringContaining('would have 4294967296 bytes') as string,
  })
  const lying = await runCommand(Read, [
    written(
      'lying.zip',
      zipOf([{ name, bytes: Buffer.alloc(1_000_000), statedSize: 100 }], 'deflated'),
    ),
  ])
  expect(lying).toMatchObject({
    exitStatus: 3,
    stderr: expect.stringContaining('does not inflate to the 100 bytes') as string,
  })
})
