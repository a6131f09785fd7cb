import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import DumpIndex from '../../../src/commands/dump-index.ts'
import Dump from '../../../src/commands/dump.ts'
import Info from '../../../src/commands/info.ts'
import Verify from '../../../src/commands/verify.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { RCLONE, startRclone } from '../../support/remote/rclone.ts'
import { type S3Fault, startS3Server } from '../../support/remote/s3-server.ts'
import { readRecords, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { atEndOfTest } from '../../support/cleanup.ts'

const set = new TieredSet('aiven-plain')
const s3 = await startS3Server(set.parent)
const endpoint = ['--s3-endpoint', s3.endpoint]
const BACKUP = 's3://aiven-plain/broker-1/not-tiered-0'
const LOG = `${BACKUP}/00000000000000000000.log`

afterEach(() => void vi.unstubAllEnvs())

async function readWith(faults: readonly S3Fault[], path = BACKUP): ReturnType<typeof readRecords> {
  await s3.reset(faults)
  return readRecords(path, ...endpoint)
}

it('reads a log directory and its bucket, both in S3', async () => {
  await s3.reset()
  const flags = [
    '--remote',
    's3://aiven-plain/bucket/',
    '--isolation',
    'read_committed',
    ...endpoint,
  ]
  const run = await readRecords('s3://aiven-plain/broker-1/payments-0/', ...flags)
  expect(run.records).toEqual(set.truth('payments-0', 'read_committed'))
})

it('gives the committed records of a backup as the disk does, by its transaction indexes', async () => {
  symlinkSync(join(FIXTURES, 'broker-4.1.0'), set.path('backup'))
  const flags = ['--isolation', 'read_committed']
  const run = await readRecords('s3://aiven-plain/backup/payments-0', ...flags, ...endpoint)
  expect(run.records.length).toBeGreaterThan(100)
  expect(run.records).toEqual(
    (await readRecords(join(FIXTURES, 'broker-4.1.0/payments-0'), ...flags)).records,
  )
})

it('names files by their URLs', async () => {
  for (const command of [Info, Verify]) {
    const run = await runCommand(command, ['s3://aiven-plain/broker-1', '--json', ...endpoint])
    expect(run.exitStatus).toBe(0)
    expect(run.stdout).toContain('"s3://aiven-plain/broker-1')
    expect(run.output).not.toMatch(/s3:\/[^/]|\/s3:/)
  }
})

it('names files by their URLs in dumps', async () => {
  for (const command of [Dump, DumpIndex]) {
    const run = await runCommand(command, [BACKUP, ...endpoint])
    expect(run.stdout).toContain(LOG)
    expect(run.output).not.toMatch(/s3:\/[^/]/)
  }
})

it('repeats requests that fail, and responses that break off', async () => {
  const run = await readWith([
    { match: '\\.log', times: 1, error: [503, 'SlowDown'] },
    { match: '\\.log', times: 1, action: 'cut-body' },
    { match: 'not-tiered-0/$', times: 1, action: 'hang-up' },
  ])
  expect(run).toMatchObject({ exitStatus: 0, records: set.truth('not-tiered-0') })
})

it('reads with credentials that allow only one prefix', async () => {
  const run = await readWith([
    { match: '^aiven-plain/?\\?(broker-1/)?$', error: [403, 'AccessDenied'] },
  ])
  expect(run).toMatchObject({ exitStatus: 0, records: set.truth('not-tiered-0') })
})

it.each<[S3Fault, number, string]>([
  [
    { match: '', error: [403, 'SignatureDoesNotMatch'] },
    1,
    `cannot list ${BACKUP}: the server has refused the login`,
  ],
  [
    { match: '\\.log', error: [403, 'AccessDenied'] },
    1,
    `cannot read ${LOG}: the server has denied access`,
  ],
  [{ match: '\\.log', action: 'other-etag' }, 1, `${LOG} has changed while it was read`],
  [{ match: '\\.log', error: [404, 'NoSuchKey'] }, 3, `${LOG} is missing`],
  [{ match: '\\.log', action: 'cut-body' }, 1, `cannot read ${LOG}: `],
  [
    { match: 'log-start-offset', error: [403, 'AccessDenied'] },
    1,
    'log-start-offset-checkpoint: the server has denied access',
  ],
])('fails with %j', async (fault, exitStatus, message) => {
  expect(await readWith([fault])).toMatchObject({
    exitStatus,
    stderr: expect.stringContaining(message) as string,
  })
})

it('names a bucket or a prefix that does not exist', async () => {
  expect((await readWith([], 's3://none/data')).stderr).toContain(
    's3://none/data: the bucket does not exist',
  )
  expect((await readWith([], 's3://aiven-plain/none')).stderr).toContain(
    's3://aiven-plain/none: no such file or directory',
  )
})

it('says where credentials come from if it finds none', async () => {
  // The dummy credentials stay, and the SDK passes over them when a profile is named.
  vi.stubEnv('AWS_PROFILE', 'absent')
  expect(process.env['AWS_EC2_METADATA_DISABLED']).toBe('true')
  expect(await readWith([])).toMatchObject({
    exitStatus: 1,
    stderr: expect.stringContaining('no credentials for S3 were found') as string,
  })
})

it.runIf(RCLONE)('names a login that rclone refuses', async () => {
  const rclone = await startRclone(set.parent)
  atEndOfTest(() => rclone.stop())
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'another-dummy')
  const run = await readRecords(BACKUP, '--s3-endpoint', rclone.endpoint)
  expect(run).toMatchObject({
    exitStatus: 1,
    stderr: expect.stringContaining('refused the login') as string,
  })
})
