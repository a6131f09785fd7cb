import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join } from 'node:path'
import { afterEach, describe, expect, test, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Diff from '../../../src/commands/diff.ts'
import Dump from '../../../src/commands/dump.ts'
import Epochs from '../../../src/commands/epochs.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Import from '../../../src/commands/import.ts'
import Info from '../../../src/commands/info.ts'
import Metadata from '../../../src/commands/metadata.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Report from '../../../src/commands/report.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Topics from '../../../src/commands/topics.ts'
import Transactions from '../../../src/commands/transactions.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { loadCodecLibrary } from '../../../src/records/codec-library.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, SEED } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'

const COMMANDS = [
  Append,
  Compact,
  Copy,
  Diff,
  Dump,
  Epochs,
  Erase,
  Export,
  Groups,
  Import,
  Info,
  Metadata,
  Offsets,
  Producers,
  Read,
  Recover,
  Reindex,
  Report,
  Segments,
  Stats,
  Topics,
  Transactions,
  Truncate,
  Verify,
]
const ROOT = join(FIXTURES, 'broker-4.1.0')
const ORDERS = join(ROOT, 'orders-snappy-0')
const snappy = createRequire(import.meta.url)('snappy') as { uncompressSync(): unknown }

afterEach(() => void vi.restoreAllMocks())

/** Runs a line in which COPY is a new copy of ORDERS, and OUT a path that does not exist. */
function run(line: string, dir: string): Promise<CommandRun> {
  const [copy, out] = [join(dir, basename(ORDERS)), join(dir, 'out-0')]
  for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true })
  if (line.includes('COPY')) cpSync(ORDERS, copy, { recursive: true, preserveTimestamps: true })
  const paths: Record<string, string> = { ROOT, ORDERS, FIXTURES, COPY: copy, OUT: out }
  const [name, ...argv] = line
    .split(' ')
    .map((word) => word.replace(/^[A-Z]+/, (key) => paths[key] ?? key))
  const command = COMMANDS.find((each) => each.name.replace(/^_/, '').toLowerCase() === name)
  return runCommand(command ?? expect.fail(line), argv)
}

const untimed = ({ output }: CommandRun): string => output.replace(/ in [\d.]+ m?s\b/, '')

function logsIn(dir: string): Buffer {
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'))
  return Buffer.concat(names.sort().map((name) => readFileSync(join(dir, name))))
}

function expectFailure({ exitStatus, output }: CommandRun, cause: string): void {
  expect.soft(output).toContain(cause)
  expect.soft(output).not.toMatch(/damage|corrupt|malformed|skipped|unexpected/i)
  expect.soft(exitStatus, output).toBe(1)
}

describe.each([
  { cause: 'does not load here', fail: () => loadCodecLibrary('./no-such-codec') },
  {
    cause: 'not enough memory',
    fail: () => {
      throw new RangeError('Array buffer allocation failed')
    },
  },
])('a codec that fails with $cause', ({ cause, fail }) => {
  test.each([
    'verify ORDERS --deep',
    'read ORDERS --skip-damaged',
    'read ORDERS --skip-damaged --last 1',
    'read ORDERS --skip-damaged --key a --count',
    'dump ORDERS --deep-iteration --skip-damaged',
    'stats ORDERS',
    'report ORDERS --html OUT --samples 1',
    'export ORDERS --skip-damaged --output OUT.parquet',
    'copy ORDERS OUT --skip-damaged --compression gzip',
    'import OUT FIXTURES/parquet/pyarrow-records.parquet',
    'recover FIXTURES/legacy/v1-snappy-0 --salvage OUT',
    'erase COPY --key a --yes',
    'compact COPY --config cleanup.policy=compact --yes',
  ])('is no damage for %s', async (line) => {
    const dir = temporaryDir()
    vi.spyOn(snappy, 'uncompressSync').mockImplementation(fail)
    expectFailure(await run(line, dir), cause)
    if (line.includes('COPY')) expect(logsIn(join(dir, basename(ORDERS)))).toEqual(logsIn(ORDERS))
  })
})

test('a block that its codec refuses is damage', async () => {
  vi.spyOn(snappy, 'uncompressSync').mockImplementation(() => expect.fail('corrupt input'))
  for (const line of ['verify ORDERS --deep', 'read ORDERS --skip-damaged'])
    expect((await run(line, temporaryDir())).exitStatus).toBe(3)
})

test.each([
  'verify ORDERS',
  'verify ROOT',
  'info ROOT',
  'topics ROOT',
  'groups ROOT --now 1800000000000',
  'metadata ROOT',
  'transactions ROOT/payments-0',
  'producers ROOT/payments-0',
  'offsets ROOT --topic trimmed',
  'epochs ORDERS',
  'segments ORDERS',
  'stats ORDERS',
  'diff ORDERS COPY',
  'dump ORDERS --skip-damaged',
  'read ROOT --topic payments --isolation read_committed --skip-damaged --count',
  'copy ROOT/trimmed-0 OUT --skip-damaged',
  'append COPY --value a',
  'recover COPY',
  'recover COPY --salvage OUT',
  'reindex COPY',
  'truncate COPY --to-offset 300 --dry-run',
])('a lack of descriptors fails %s, or does not change its result', async (line) => {
  const dir = temporaryDir()
  let [calls, failing] = [0, -1]
  for (const name of ['open', 'list', 'readFile'] as const) {
    const real = diskFileSystem[name].bind(diskFileSystem) as (...args: unknown[]) => never
    vi.spyOn(diskFileSystem, name).mockImplementation((path: string, ...rest: unknown[]) => {
      if (calls++ === failing) throw storageIoError(name, path, { code: 'EMFILE' })
      return real(path, ...rest)
    })
  }
  const healthy = await run(line, dir)
  expect(healthy.exitStatus, healthy.output).toBe(0)
  const total = calls
  const step = EXHAUSTIVE ? 1 : Math.ceil(total / 3)
  for (failing = Math.abs(SEED) % step; failing < total; failing += step) {
    calls = 0
    const result = await run(line, dir)
    if (result.exitStatus === 0) expect.soft(untimed(result)).toBe(untimed(healthy))
    else expectFailure(result, 'too many files are open')
  }
})
