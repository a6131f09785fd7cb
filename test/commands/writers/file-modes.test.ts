import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import BenchWrite from '../../../src/commands/bench/write.ts'
import { runCommand } from '../../support/run-command.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { runLine } from '../../support/readers.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'

const [GROUP, OTHERS] = [0o050, 0o005]

let umask: number
beforeAll(() => void (umask = process.umask(0o022)))
afterAll(() => void process.umask(umask))

/** Whether the group or the others can get from a path to a segment with records, and read it. */
function isOpen(path: string, who: number): boolean {
  const stats = statSync(path)
  if (stats.isFile())
    return /-\d+\/\d+\.log$/.test(path) && stats.size > 0 && (stats.mode & who & 0o444) !== 0
  const names = readdirSync(path).filter((name) => !name.startsWith('__cluster'))
  return (stats.mode & who & 0o111) !== 0 && names.some((name) => isOpen(join(path, name), who))
}

/** A directory with `data/orders-0`, in which a command has changed the modes. */
function changed(change: string): string {
  needLinux()
  const top = temporaryDir()
  cpSync(join(FIXTURES, 'broker-4.1.0/orders-none-0'), join(top, 'data/orders-0'), {
    recursive: true,
  })
  mkdirSync(join(top, 'empty-0'))
  chmodSync(top, 0o755)
  execFileSync('sh', ['-c', `chmod -R u+w,go=rX data && ${change}`], { cwd: top })
  return top
}

async function runIn(top: string, line: string): Promise<void> {
  const { exitStatus, output } = await runLine(
    line.replace(/@(\S+)/g, (_, path: string) => shellQuoted(join(top, path))),
  )
  expect(exitStatus, output).toBe(0)
}

/** Copies `data/orders-0` to `to`, and tells who can read the copy. */
async function readers(line: string, change: string): Promise<[group: boolean, others: boolean]> {
  const top = changed(change)
  await runIn(top, line)
  const copy = join(top, line.includes('@empty-0') ? 'empty-0' : 'to')
  return [isOpen(copy, GROUP), isOpen(copy, OTHERS)]
}

describe('a copy of several partitions', () => {
  const SECOND = 'cp -a data/orders-0 data/orders-1'

  it('closes only those whose source is closed', async () => {
    const top = changed(`${SECOND} && chmod 700 data/orders-1`)
    await runIn(top, 'copy @data @to')
    const areOpen = ['orders-0', 'orders-1'].map((name) => isOpen(join(top, 'to', name), OTHERS))
    expect(areOpen).toEqual([true, false])
  })

  it.runIf(process.getuid?.() === 0)('by root belongs to the owner of its directory', async () => {
    const top = changed(`${SECOND} && mkdir to && chown 1234 to`)
    await runIn(top, 'copy @data @to')
    const names = readdirSync(join(top, 'to'), { recursive: true, encoding: 'utf8' })
    expect(new Set(names.map((name) => statSync(join(top, 'to', name)).uid))).toEqual(
      new Set([1234]),
    )
  })
})

describe.each([
  'copy @data/orders-0 @to',
  'copy @data/orders-0 @empty-0',
  'copy @data/orders-0 @to --topic other --partitions 2',
  'redact @data/orders-0 --output @to',
  'recover @data/orders-0 --salvage @to',
  'adopt @data --into @to',
  'adopt @data --into @to --link',
])('%s is no more readable than its source', (line) => {
  it.each([
    ['true', true, true],
    ['chmod 700 data', false, false],
    ['chmod 750 data/orders-0', true, false],
    ['chmod 600 data/orders-0/*900.log', false, false],
  ])('after %s', async (change, ...expected) => {
    expect(await readers(line, change)).toEqual(expected)
  })
})

it.each([
  ['copy @data.tar @to', 'tar cf data.tar data && chmod 600 data.tar'],
  [
    'copy @data/orders-0 @to --topic other --partitions 2',
    'mkdir to && touch to/recovery-point-offset-checkpoint && chmod 700 data',
  ],
  ['adopt @data.tar --into @to', 'tar cf data.tar data && chmod 600 data.tar'],
  [
    'copy @renamed @to --topic other --partitions 1',
    'cp data/orders-0/*900.log renamed && chmod 600 renamed',
  ],
])('%s is as private as its source', async (line, change) => {
  expect(await readers(line, change)).toEqual([false, false])
})

it('the records that a benchmark leaves in --dir are as private as their source', async () => {
  const top = changed('chmod 700 data')
  const flags = ['--dir', join(top, 'to'), '--size=64KiB', '--rounds=2']
  expect((await runCommand(BenchWrite, [join(top, 'data/orders-0'), ...flags])).exitStatus).toBe(0)
  expect(isOpen(join(top, 'to'), GROUP | OTHERS)).toBe(false)
})

const modeOf = (top: string, name: string): number => statSync(join(top, name)).mode & 0o777

describe.each(['export @data/orders-0 --output @to.csv', 'report @data --html @to.csv'])(
  '%s writes a file that is no more readable than its source',
  (line) => {
    it.each([
      ['true', 0o644],
      ['chmod 700 .', 0o644],
      ['chmod 700 data', 0o600],
      ['chmod 750 data/orders-0', 0o640],
      ['chmod 600 data/orders-0/*900.log', 0o600],
      ['chmod 700 data && touch to.csv.partial', 0o600],
    ])('after %s', async (change, mode) => {
      const top = changed(change)
      await runIn(top, change.includes('partial') ? `${line} --force` : line)
      expect(modeOf(top, 'to.csv')).toBe(mode)
    })
  },
)

it.each([
  ['@data --resume', 'chmod 700 data'],
  ['@data --resume', 'chmod 700 data && touch to.csv.partial'],
  ['@data.tgz', 'tar czf data.tgz data && chmod 600 data.tgz'],
  ['@log.gz', 'gzip -c data/orders-0/*900.log > log.gz && chmod 600 log.gz'],
  ['@link-0', 'ln -s data/orders-0 link-0 && chmod 700 data'],
])('the export of %s is private after %s', async (words, change) => {
  const top = changed(change)
  await runIn(top, `export ${words} --output @to.csv`)
  expect(modeOf(top, 'to.csv')).toBe(0o600)
})

it('the export of private tiered storage is private', async () => {
  const bucket = join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/bucket')
  const top = changed(`cp -R ${shellQuoted(bucket)} bucket && chmod -R go=rX bucket`)
  await runIn(top, 'export @bucket --topic orders --output @public.csv')
  chmodSync(join(top, 'bucket'), 0o700)
  await runIn(top, 'export @bucket --topic orders --output @private.csv')
  expect([modeOf(top, 'public.csv'), modeOf(top, 'private.csv')]).toEqual([0o644, 0o600])
})

it('a file that is replaced keeps the mode that the user gave it', async () => {
  const top = changed('chmod 700 data && touch to.csv && chmod 664 to.csv')
  await runIn(top, 'export @data --output @to.csv --force')
  expect(modeOf(top, 'to.csv')).toBe(0o664)
})

it('exportRecords keeps a private log private while it writes', async () => {
  const top = changed('chmod 700 data')
  const modes = new Set<number>()
  await exportRecords(join(top, 'data'), {
    output: join(top, 'to.csv'),
    onProgress: () => modes.add(modeOf(top, 'to.csv.partial')),
  })
  expect([...modes, modeOf(top, 'to.csv')]).toEqual([0o600, 0o600])
})
