import {
  appendFileSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const LOG = logFileName(0n)

/** Each of ann, bob and eve has one batch, at the offsets 0 to 2. */
async function partition(codec = 'none'): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  for (const [i, name] of ['ann', 'bob', 'eve'].entries()) {
    const value = JSON.stringify({ id: 700 + i, name, note: 'x'.repeat(40) })
    await succeeds(Append, dir, `--key=${name}`, `--value=${value}`, `--compression=${codec}`)
  }
  return dir
}

const forGood = (dir: string, ...flags: string[]) =>
  runCommand(Erase, [dir, ...flags, '--no-backup'])

function backupIn(dir: string): string {
  return join(
    dir,
    readdirSync(dir).find((name) => name.startsWith('kafkats-cut-')) ?? expect.unreachable(),
  )
}

const EVE = ['--key=eve', '--where=id = 702', '--value-regex=eve', '--offset=2']
const NOBODY = ['--key=zed', '--where=id = 999', '--value-regex=zed', '--offset=9']

it.each<[string, string, (dir: string) => Promise<unknown>]>([
  ['an erasure', 'none', (dir) => succeeds(Erase, dir, '--key=eve')],
  ['an erasure', 'zstd', (dir) => succeeds(Erase, dir, '--key=eve')],
  ['a truncation', 'none', (dir) => succeeds(Truncate, dir, '--to-offset=2', '--yes')],
  ['a truncation', 'gzip', (dir) => succeeds(Truncate, dir, '--to-offset=1', '--yes')],
  ['retention', 'lz4', (dir) => succeeds(Retain, dir, '--config=retention.bytes=0', '--yes')],
])(
  'fails for the backup of %s with the codec %s, until it is deleted',
  async (_, codec, repair) => {
    const dir = await partition(codec)
    await repair(dir)
    const before = dirState(dir)
    for (const filter of EVE) {
      const { exitStatus, stderr } = await forGood(dir, filter)
      expect(stderr).toContain(`1 selected record is still in ${backupIn(dir)}: ${LOG}`)
      expect(exitStatus).toBe(1)
    }
    for (const filter of NOBODY)
      expect(await forGood(dir, filter)).toMatchObject({ exitStatus: 0, stderr: '' })
    expect((await runCommand(Erase, [dir, '--key=eve'])).exitStatus).toBe(0)
    expect(dirState(dir)).toEqual(before)
    rmSync(backupIn(dir), { recursive: true })
    expect((await forGood(dir, '--key=eve')).exitStatus).toBe(0)
  },
)

it('erases from the log although a backup has the records too, and lists it in JSON', async () => {
  const logDir = partOfLogDir('payments-0')
  await succeeds(Erase, join(logDir, 'payments-0'), '--offset=0-2000')
  const argv = ['--topic=payments', '--key=customer-38', '--json']
  for (const flags of [['--dry-run'], []]) {
    const { exitStatus, stdout } = await forGood(logDir, ...argv, ...flags)
    const [{ recordsErased, remainingCopies }] = JSON.parse(stdout) as [
      { recordsErased: number; remainingCopies: { records: number }[] },
    ]
    expect([exitStatus, recordsErased > 0]).toEqual([1, true])
    expect(
      remainingCopies.reduce((sum, { records }) => sum + records, recordsErased),
    ).toBeGreaterThanOrEqual(46)
  }
  expect(await succeeds(Read, join(logDir, 'payments-0'), '--key=customer-38', '--count')).toBe(
    '0\n',
  )
})

it.each(['deleted', 'cleaned'])(
  'names a .%s file, unless the erasure removes it',
  async (suffix) => {
    const dir = await partition('gzip')
    const bytes = readFileSync(join(dir, LOG))
    const leftover = `${LOG}.${suffix}`
    writeFileSync(join(dir, leftover), bytes)
    expect((await forGood(dir, '--key=eve')).exitStatus).toBe(0)
    expect(readdirSync(dir)).not.toContain(leftover)

    writeFileSync(join(dir, leftover), bytes)
    const { exitStatus, stderr } = await forGood(dir, '--key=eve')
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(leftover)])
    expect((await runLine(/"kafkats ([^"]+)"/.exec(stderr)?.[1] ?? '')).exitStatus).toBe(0)
    expect((await forGood(dir, '--key=eve')).exitStatus).toBe(0)
  },
)

it.each<[string, (bytes: Buffer) => Buffer]>([
  [`${LOG}.bak`, (bytes) => bytes],
  [`${LOG}.tmp`, (bytes) => bytes],
  [`${LOG}.gz`, (bytes) => gzipSync(bytes)],
  ['before-repair', (bytes) => bytes],
  [join('old', LOG), (bytes) => bytes],
])('fails for the copy %s, also in the run that erases from the log', async (name, stored) => {
  const dir = await partition('lz4')
  mkdirSync(dirname(join(dir, name)), { recursive: true })
  writeFileSync(join(dir, name), stored(readFileSync(join(dir, LOG))))
  writeFileSync(join(dir, 'notes.txt'), 'eve has asked for it\n')
  expect((await forGood(dir, '--key=zed')).exitStatus).toBe(0)
  expect((await runCommand(Erase, [dir, '--key=zed'])).stdout).toContain(`searched: ${dir}`)
  for (const said of ['1 record was erased', 'No record']) {
    const { exitStatus, stdout, stderr } = await forGood(dir, '--key=eve')
    expect([exitStatus, stdout]).toEqual([1, expect.stringContaining(said)])
    expect(stderr).toContain(`1 selected record is still in ${dir}: ${name}\n`)
    expect(stderr).toContain('delete them')
  }
  rmSync(join(dir, name))
  expect((await forGood(dir, '--key=eve')).exitStatus).toBe(0)
})

it('fails for a copy that only another program can unpack', async () => {
  const dir = await partition()
  writeFileSync(join(dir, `${LOG}.zst`), zstdCompressSync(readFileSync(join(dir, LOG))))
  const { exitStatus, stderr } = await forGood(dir, '--key=eve')
  expect([exitStatus, stderr]).toEqual([1, expect.stringMatching(/may be among.*packed.*\.zst/)])
})

const UNIQUE_ID = '0123456789abcdef'.repeat(2)

it.each(['stray', 'delete', 'future'])(
  'fails for a -%s directory of the partition, until that is erased too',
  async (suffix) => {
    const logDir = partOfLogDir('payments-0')
    const [dir, aside] = [
      join(logDir, 'payments-0'),
      join(logDir, `payments-0.${UNIQUE_ID}-${suffix}`),
    ]
    cpSync(dir, aside, { recursive: true })
    cpSync(dir, join(logDir, `payments-0.eu-0.${UNIQUE_ID}-stray`), { recursive: true })
    const before = dirState(aside)
    expect((await forGood(dir, '--key=zed')).exitStatus).toBe(0)
    for (const filter of ['--offset=7', '--key=customer-38', '--key=customer-38']) {
      const { exitStatus, stdout, stderr } = await forGood(dir, filter)
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`still in ${aside}: `)])
      expect(stdout).not.toContain('not searched')
    }
    expect(dirState(aside)).toEqual(before)
    expect((await forGood(dir, aside, '--offset=7')).exitStatus).toBe(0)
    expect((await runCommand(Erase, [dir, '--key=zed'])).stdout).toContain(`searched: ${aside}`)
    expect((await forGood(aside, '--key=customer-38')).exitStatus).toBe(0)
    expect((await forGood(dir, '--key=customer-38')).exitStatus).toBe(0)
  },
)

it('searches an earlier topic of the same name for a key, but not for an offset', async () => {
  const logDir = partOfLogDir('payments-0')
  const [dir, aside] = [join(logDir, 'payments-0'), join(logDir, `payments-0.${UNIQUE_ID}-delete`)]
  cpSync(dir, aside, { recursive: true })
  writeFileSync(join(aside, 'partition.metadata'), 'version: 0\ntopic_id: DntIhl4yQ1e6iqjoYQMLwQ')
  expect((await forGood(dir, '--offset=7')).exitStatus).toBe(0)
  expect((await forGood(dir, '--key=customer-38')).exitStatus).toBe(1)
})

it('searches the future replica in another log directory of the node', async () => {
  const [logDir, other] = [partOfLogDir('payments-0'), temporaryDir()]
  const meta = readFileSync(join(logDir, 'meta.properties'), 'utf8')
  const otherMeta = meta.replace(/directory\.id=.*/, 'directory.id=DntIhl4yQ1e6iqjoYQMLwQ')
  writeFileSync(join(other, 'meta.properties'), otherMeta)
  const future = join(other, `payments-0.${UNIQUE_ID}-future`)
  cpSync(join(logDir, 'payments-0'), future, { recursive: true })
  const { exitStatus, stderr } = await forGood(
    logDir,
    other,
    '--topic=payments',
    '--key=customer-38',
  )
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`still in ${future}: `)])
})

it('names the segment that an interrupted erasure has not yet replaced', async () => {
  const [dir, erased] = [await partition(), await partition()]
  await forGood(erased, '--key=bob')
  copyFileSync(join(erased, LOG), join(dir, `${LOG}.swap`))
  const { exitStatus, stderr } = await forGood(dir, '--key=bob')
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`${dir}: ${LOG}\n`)])
  await runLine(/"kafkats ([^"]+)"/.exec(stderr)?.[1] ?? '')
  expect((await forGood(dir, '--key=bob')).exitStatus).toBe(0)
})

it.each([
  ['none', [0, 0, 0, 0]],
  ['gzip', [1, 1, 1, 0]],
])('judges the torn tail of a batch with the codec %s by what it shows', async (codec, others) => {
  const dir = await partition(codec)
  truncateSync(join(dir, LOG), statSync(join(dir, LOG)).size - 5)
  expect((await forGood(dir, '--key=eve')).stderr).toContain(`bytes in ${dir}: ${LOG}`)
  await succeeds(Recover, dir, '--accept-loss')
  for (const filter of EVE) {
    const { exitStatus, stderr } = await forGood(dir, filter)
    expect([exitStatus, stderr]).toEqual([1, expect.stringMatching(/may be among damaged.*from-/)])
  }
  for (const [i, filter] of NOBODY.entries())
    expect((await forGood(dir, filter)).exitStatus, filter).toBe(others[i])
})

it('passes a tail that is too short for a record', async () => {
  const dir = await partition('gzip')
  appendFileSync(join(dir, LOG), readFileSync(join(dir, LOG)).subarray(0, 50))
  await succeeds(Recover, dir)
  expect((await forGood(dir, '--timestamp=2000-01-01', '--key=eve')).exitStatus).toBe(0)
})

it('searches a backup with the decoder, and does not pass it without one', async () => {
  const dir = join(temporaryDir(), 't-0')
  const schema = join(temporaryDir(), 'person.avsc')
  writeFileSync(schema, '{"type":"record","name":"P","fields":[{"name":"name","type":"string"}]}')
  await runCommand(Append, [dir], { stdin: '\0\0\0\0\x01\x06ada\n' })
  await succeeds(Erase, dir, '--offset=0')
  const decoder = ['--value-decoder=avro', '--value-schema', schema]
  expect((await forGood(dir, '--where=name = ada', ...decoder)).stderr).toContain('1 selected')
  expect((await forGood(dir, '--where=name = eve', ...decoder)).exitStatus).toBe(0)
  expect((await forGood(dir, '--where=name = ada')).exitStatus).toBe(1)
})
