/** The active segment of a topic with `preallocate` ends in zeros for as long as its broker runs. */
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { usedSizesOf } from '../../../src/sources/locate/partition/used-sizes.ts'
import {
  diskFileSystem,
  Log,
  logFileName,
  type OpenFile,
  snapshotFileName,
} from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const SEGMENT_BYTES = 16_384
const ACTIVE = logFileName(10n)
const out = (name: string): string => join(temporaryDir(), name)
const run = async ([name = '', ...argv]: readonly string[]) =>
  runCommand(await commandNamed(name), argv)

/** A log of two segments and 20 records, whose writer stays open. */
function liveLog(): string {
  const dir = out('orders-0')
  const config = {
    preallocate: 'true',
    'segment.bytes': String(SEGMENT_BYTES),
    'segment.index.bytes': '1200',
    'index.interval.bytes': '1',
  }
  const log = Log.open(dir, { config, now: () => 1_767_225_600_000n })
  onTestFinished(() => log.close())
  for (let n = 0; n < 20; n++) {
    if (n === 10) log.roll()
    const builder = new BatchBuilder()
    builder.append(1_767_225_600_000n, { key: Buffer.from(`${n}`), value: Buffer.from('{"a":1}') })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'), { leaderEpoch: 0 })
  }
  log.flush()
  expect(statSync(join(dir, ACTIVE)).size).toBe(SEGMENT_BYTES)
  return dir
}

function copyOfLive(): string {
  const dir = out('orders-0')
  cpSync(liveLog(), dir, { recursive: true, filter: (path) => !path.endsWith('.lock') })
  return dir
}

const READERS: Record<string, (dir: string) => string[]> = {
  read: (dir) => ['read', dir],
  'read --last': (dir) => ['read', dir, '--last', '1'],
  'read --merge': (dir) => ['read', dir, '--merge', 'time'],
  'read --latest-per-key': (dir) => ['read', dir, '--latest-per-key'],
  'read of a file': (dir) => ['read', join(dir, ACTIVE)],
  export: (dir) => ['export', dir, '--output', out('a.parquet')],
  copy: (dir) => ['copy', dir, out('orders-0')],
  dump: (dir) => ['dump', dir],
  'dump of a range': (dir) => ['dump', dir, '--offset', '15'],
  diff: (dir) => ['diff', dir, dir],
  stream: (dir) => ['stream', dir, '--to', '-'],
}
const OTHERS: typeof READERS = {
  verify: (dir) => ['verify', dir],
  info: (dir) => ['info', dir],
  transactions: (dir) => ['transactions', dir],
  redact: (dir) => ['redact', dir, '--output', out('redacted')],
}

test.each(Object.entries({ ...READERS, ...OTHERS }))(
  '%s says nothing of the zeros beside their writer',
  async (_, line) => {
    const { stderr, stdout, exitStatus } = await run(line(liveLog()))
    expect(stderr).not.toMatch(/zeros|inside a batch/)
    expect(stdout).not.toMatch(/zero bytes|damaged|Needs recovery/)
    expect(exitStatus).toBe(0)
  },
)

describe('the size of a preallocated log', () => {
  /** Two log directories with the same batches; only in the second does the active segment have unused space. */
  function pair(): readonly [trimmed: string, preallocated: string] {
    const [trimmed, preallocated] = [out('data'), out('data')]
    cpSync(liveLog(), join(preallocated, 'orders-0'), {
      recursive: true,
      filter: (path) => !path.endsWith('.lock'),
    })
    cpSync(join(preallocated, 'orders-0'), join(preallocated, STRAY), { recursive: true })
    cpSync(preallocated, trimmed, { recursive: true })
    for (const name of ['orders-0', STRAY]) {
      const path = join(trimmed, name, ACTIVE)
      truncateSync(path, 10 * (12 + readFileSync(path).readInt32BE(8)))
    }
    return [trimmed, preallocated]
  }
  const STRAY = `orders-0.${'a'.repeat(32)}-stray`
  const SIZES =
    /"(?:bytes|size|logBytes|excessBytes)": ?\d+|[\d.,]+ (?:B|KiB|MiB)\b|log +[\d,]+ bytes/g
  const LIMIT = ['--config', 'retention.bytes=1000', '--config', 'retention.ms=-1', '--dry-run']

  test.each([
    ['stats', '', '--json'],
    ['stats', '', '--by', 'topic'],
    ['segments', '', '--json'],
    ['segments', `orders-0/${ACTIVE}`, '--json'],
    ['info', '', '--json'],
    ['info', 'orders-0', '--json'],
    ['info', `orders-0/${ACTIVE}`, '--json'],
    ['topics', '', '--json'],
    ['topics', '', '--by', 'broker', '--json'],
    ['verify', '', '--json'],
    ['verify', `orders-0/${ACTIVE}`, '--json'],
    ['dump-index', 'orders-0'],
    ['retain', '', ...LIMIT, '--topic', 'orders', '--json'],
    ['retain', '', ...LIMIT, '--topic', 'orders'],
  ])('is that of its batches in %s %s %s', async (name, path, ...flags) => {
    const sizesIn = async (logDir: string) =>
      (await run([name, join(logDir, path), ...flags])).output.replace(/\s+/g, ' ').match(SIZES)
    const [trimmed, preallocated] = pair()
    const expected = await sizesIn(trimmed)
    expect(expected).not.toBeNull()
    expect(await sizesIn(preallocated)).toEqual(expected)
  })

  test('is that of its batches in a report', async () => {
    const file = out('report.html')
    await run(['report', pair()[1], '--output', file])
    expect(readFileSync(file, 'utf8')).toContain('2 segments with 1.5 KiB')
    expect(readFileSync(file, 'utf8')).not.toMatch(/1[67]\.\d KiB/)
  })

  test.each([
    ['a record', 70],
    ['a size', 8],
  ])('is that of its batches after damage to %s', async (_, position) => {
    const sizes = []
    for (const logDir of pair()) {
      const path = join(logDir, 'orders-0', ACTIVE)
      writeFileSync(path, readFileSync(path).fill(0xff, position, position + 1))
      const { stdout, exitStatus } = await run(['stats', join(logDir, 'orders-0'), '--json'])
      sizes.push([exitStatus, /"bytes": ?(\d+)/.exec(stdout)?.[1]])
    }
    expect(sizes).toEqual([
      [3, '1530'],
      [3, '1530'],
    ])
  })

  test('is found without reading the unused space', () => {
    const dir = join(pair()[1], 'orders-0')
    truncateSync(join(dir, ACTIVE), 2 ** 30)
    const file = diskFileSystem.open(join(dir, ACTIVE), 'read')
    const read = vi.spyOn(Object.getPrototypeOf(file) as OpenFile, 'read')
    file.close()
    onTestFinished(() => read.mockRestore())
    expect(usedSizesOf({ fs: diskFileSystem, dir }, [ACTIVE, logFileName(0n)])).toEqual([770, 760])
    const bytes = read.mock.calls.reduce((sum, [, , length]) => sum + length, 0)
    expect(bytes).toBeGreaterThan(0)
    expect(bytes).toBeLessThan(4 * 2 ** 20)
  })
})

test('a read of a copy has all records, and says what it takes the zeros for', async () => {
  const { stdout, stderr } = await run(['read', copyOfLive(), '--count'])
  expect(stdout).toBe('20\n')
  expect(stderr.match(/preallocated space/g)).toHaveLength(1)
})

test.each([
  [0, 1_048_577, 'preallocate=true', 'killed'],
  [0, 1_048_577, 'segment.bytes=1048577', 'killed'],
  [0, 1_048_576, 'retention.ms=-1', 'killed'],
  [3, 1_048_576, 'segment.bytes=1048579', 'killed'],
  [3, 1_048_576, 'preallocate=false', 'killed'],
  [3, 1_048_576, 'preallocate=true', 'closed'],
])(
  'a read exits with %i for a segment of %i bytes, if the topic has %s and its broker was %s',
  async (status, size, config, end) => {
    const logDir = out('data')
    await run([
      'adopt',
      join(FIXTURES, 'broker-4.1.0/keyed-0'),
      '--into',
      logDir,
      '--config',
      config,
    ])
    truncateSync(join(logDir, 'keyed-0', logFileName(0n)), size)
    if (end === 'killed') rmSync(join(logDir, '.kafka_cleanshutdown'))
    expect((await run(['read', logDir, '--count'])).exitStatus).toBe(status)
  },
)

test('zeros up to a page of the disk are no preallocation after a larger segment', async () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const last = join(dir, logFileName(1800n))
  truncateSync(last, Math.ceil(statSync(last).size / 4096) * 4096)
  expect((await run(['read', dir, '--count'])).exitStatus).toBe(3)
})

describe.each(Object.entries(READERS))('%s of a copy', (_, line) => {
  test('succeeds, as verify does', async () => {
    const dir = copyOfLive()
    expect((await run(['verify', dir])).exitStatus).toBe(0)
    const { exitStatus, stderr } = await run(line(dir))
    expect(exitStatus, stderr).toBe(0)
  })

  test('fails as verify does if the zeros have replaced records', async () => {
    const dir = copyOfLive()
    const bytes = readFileSync(join(dir, ACTIVE))
    const batchBytes = 12 + bytes.readInt32BE(8)
    writeFileSync(join(dir, ACTIVE), bytes.fill(0, 7 * batchBytes))
    // A snapshot shows that the log had reached this offset.
    cpSync(join(dir, snapshotFileName(10n)), join(dir, snapshotFileName(20n)))
    expect((await run(['verify', dir])).exitStatus).toBe(3)
    expect((await run(line(dir))).exitStatus).toBe(3)
  })

  test('fails for the zeros of a crash, which end anywhere', async () => {
    const dir = copyOfLive()
    truncateSync(join(dir, ACTIVE), SEGMENT_BYTES - 7)
    expect((await run(line(dir))).exitStatus).toBe(3)
  })
})
