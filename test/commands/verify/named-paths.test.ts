import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { verify } from '../../../src/operations/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  flip,
  logsOf,
  nth,
  removeSegment,
  storedBatches,
} from '../../support/dirs/written-replicas.ts'
import { logDirWith, runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const BROKER = join(FIXTURES, 'broker-4.1.0')

/** What a shell makes of a star after the directory. */
const entriesOf = (dir: string) =>
  readdirSync(dir).flatMap((name) => (name.startsWith('.') ? [] : join(dir, name)))
const resultOf = async (paths: string[]) => ({ ...(await verify(paths)), seconds: 0 })

function copyTo(to: string, name = ''): string {
  cpSync(join(BROKER, name), to, { recursive: true })
  return to
}

describe('all entries of a directory have the verdict of the directory', () => {
  it.each<[string, string, boolean, (dir: string) => unknown]>([
    ['a healthy log directory', '', true, () => undefined],
    ['one with a foreign file', '', true, (dir) => writeFileSync(join(dir, 'server.log'), 'text')],
    ['one with a foreign directory', '', false, (dir) => mkdirSync(join(dir, 'lost+found'))],
    [
      'one without a partition',
      '',
      false,
      (dir) => rmSync(join(dir, 'keyed-0'), { recursive: true }),
    ],
    ['the metadata log', '__cluster_metadata-0', true, () => undefined],
    [
      'a partition without a segment',
      'orders-none-0',
      false,
      (dir) => removeSegment(nth(logsOf(dir), 1)),
    ],
  ])('%s', async (_, name, ok, change) => {
    const dir = join(copyFixture('broker-4.1.0'), name)
    change(dir)
    expect(await resultOf(entriesOf(dir))).toEqual({ ...(await resultOf([dir])), ok })
    expect((await runCommand(Verify, entriesOf(dir))).exitStatus).toBe(ok ? 0 : 3)
  })
})

it('a path that does not exist is refused beside all entries', async () => {
  await expect(verify([...entriesOf(BROKER), join(BROKER, 'gone-0')])).rejects.toThrow(
    'no such file',
  )
})

it.each(['bootstrap.checkpoint', '__cluster_metadata-0/quorum-state'])(
  '%s is checked by itself',
  async (name) => {
    const path = join(copyFixture('broker-4.1.0'), name)
    expect(await verify(path)).toMatchObject({ ok: true, findings: [] })
    writeFileSync(path, 'damaged')
    expect(await verify(path)).toMatchObject({ ok: false, findings: [{ severity: 'fatal' }] })
  },
)

it('a file is checked with the log start offset of its log directory', async () => {
  const { findings } = await verify(join(BROKER, 'trimmed-0/leader-epoch-checkpoint'))
  expect(findings.map(({ code }) => code)).not.toContain('E3-starts-later')
})

it('a log directory that is named twice counts once', async () => {
  const link = join(temporaryDir(), 'link')
  symlinkSync(BROKER, link)
  expect(await resultOf([BROKER, `${BROKER}/`, link])).toEqual(await resultOf([BROKER]))
})

it.each<[string, () => string]>([
  ['its backup', () => copyFixture('broker-4.1.0')],
  ['another cluster', () => logDirWith(temporaryDir(), ['keyed-0'])],
  ['a directory of ZooKeeper', () => join(FIXTURES, 'releases/1.1.1')],
  ['a renamed copy of a partition', () => copyTo(join(temporaryDir(), 'copy-0'), 'keyed-0')],
  [
    'a directory with a copied partition',
    () => join(copyTo(join(temporaryDir(), 'keyed-0'), 'keyed-0'), '..'),
  ],
])('a log directory is healthy beside %s', async (_, other) => {
  const { exitStatus, output } = await runCommand(Verify, [BROKER, other()])
  expect(exitStatus, output).toBe(0)
})

it.each(['kafka-logs', 'old disk/var/kafka', 'keyed-0/saved', 'broker-1'])(
  'a log directory at %s beside a copied partition is named as not checked',
  async (path) => {
    const incident = temporaryDir()
    copyTo(join(incident, 'keyed-0'), 'keyed-0')
    flip(nth(storedBatches(join(copyTo(join(incident, path)), '__cluster_metadata-0')), 3))
    const { findings } = await verify(incident)
    const hint = findings.find(({ code }) => code === 'N11-not-checked')?.hint ?? ''
    const { message = '' } = findings.find(({ code }) => code === 'N5-unreadable') ?? {}
    expect((await runCommand(Verify, [incident])).exitStatus).toBe(1)
    for (const text of [hint, message])
      expect((await runLine(/"kafkats (.*)"/.exec(text)?.[1] ?? '')).exitStatus).toBe(3)
  },
)

it('the gaps of a compacted partition need no action if its metadata is beside it', async () => {
  const textOf = async (dir: string) => (await runCommand(Verify, [dir])).stdout
  expect(await textOf(join(BROKER, 'compacted-0'))).not.toContain('lost segment')
  expect(await textOf(copyFixture('broker-4.1.0/compacted-0'))).toContain('lost segment')
})

it('segments that are named one by one lead to the check that finds a lost one', async () => {
  const logs = logsOf(join(FIXTURES, 'damaged/missing-middle-log/before/ledger-0'))
  const { exitStatus, stderr } = await runCommand(Verify, logs)
  expect(exitStatus).toBe(0)
  expect((await runLine(/"kafkats (.*)"/.exec(stderr)?.[1] ?? '')).exitStatus).toBe(3)
})

it('the backup of a repair is not taken for a damaged partition', async () => {
  const cut = await runCommand(Truncate, [
    copyFixture('broker-4.1.0/payments-0'),
    '--to-epoch=2',
    '--json',
  ])
  const { backup } = JSON.parse(cut.stdout) as { backup: string }
  const { exitStatus, stderr } = await runCommand(Verify, [backup, '--fail-on=warning'])
  expect(exitStatus).toBe(0)
  expect((await runLine(/"kafkats (.*)"/.exec(stderr)?.[1] ?? '')).exitStatus).toBe(0)
  flip(nth(storedBatches(backup), 1))
  expect((await runCommand(Verify, [backup])).exitStatus).toBe(3)
})
