/** An answer about a directory has all its records, or its status is not 0. */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { openLog } from '../../../src/index.ts'
import { readRecords, verify } from '../../../src/operations/index.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const run = async (name: string, ...argv: string[]) => runCommand(await commandNamed(name), argv)
const newPath = (): string => join(temporaryDir(), 'new')
const valuesIn = async (...argv: string[]) => (await run('read', ...argv, '-f', '%s ')).stdout

/** Each command refuses the directory before it writes, and takes the part with its flag. */
async function expectRefused(dir: string, text: string, ...flags: string[]): Promise<void> {
  const to = newPath()
  for (const [name, ...argv] of [
    ['read', dir, '--count'],
    ['export', dir, '-o', `${to}.csv`],
    ['copy', dir, to],
  ] as const) {
    const { exitStatus, stdout, stderr } = await run(name, ...argv, ...flags)
    expect([exitStatus, stdout, stderr]).toEqual([2, '', expect.stringContaining(text)])
    expect([existsSync(to), existsSync(`${to}.csv`)]).toEqual([false, false])
  }
  await expect(readRecords(dir, { onNote: () => undefined }).next()).rejects.toThrow(text)
  expect((await run('read', dir, ...flags)).exitStatus).toBe(2)
  const part = await run('copy', dir, to, '--skip-damaged')
  expect([part.exitStatus, part.stderr]).toEqual([0, expect.stringContaining(text)])
}

describe('a partition that the metadata log places here', () => {
  function copyWith(...names: string[]): string {
    const dir = temporaryDir()
    for (const name of ['meta.properties', '__cluster_metadata-0', ...names])
      cpSync(join(FIXTURES, 'broker-4.1.0', name), join(dir, name), { recursive: true })
    return dir
  }

  test('is needed if others of its topic are read', async () => {
    const dir = copyWith('keyed-0', 'keyed-2', 'keyed-3', 'orders-none-0')
    await expectRefused(dir, 'keyed-1')
    expect((await run('adopt', dir, '--into', newPath())).exitStatus).toBe(2)
    for (const argv of [
      [dir, '--topic=orders-none'],
      [dir, '--topic=keyed', '--partition=2'],
      [join(dir, 'keyed-0'), join(dir, 'keyed-2')],
      [dir, join(FIXTURES, 'broker-4.1.0/keyed-1')],
    ])
      expect((await run('read', ...argv, '--count')).exitStatus, argv.join(' ')).toBe(0)
  })

  test('is needed beside a program that writes to another topic', async () => {
    const dir = copyWith('keyed-0', 'keyed-2', 'keyed-3', 'orders-none-0')
    await using log = await openLog(join(dir, 'orders-none-0'))
    await log.append({ value: 'v' })
    expect((await run('read', dir, '--topic=keyed', '--count')).exitStatus).toBe(2)
  })

  test('is not needed in a copy of some whole topics', async () => {
    const counted = await run('read', copyWith('orders-none-0'), '--count')
    expect(counted).toMatchObject({ exitStatus: 0, stdout: '2000\n' })
  })
})

test('a partition whose link leads nowhere is refused', async () => {
  needLinux()
  const dir = temporaryDir()
  for (const name of ['a-0', 'b-0']) await run('append', join(dir, name), '--value', name)
  symlinkSync(newPath(), join(dir, 'a-1'))
  await expectRefused(dir, 'a-1 cannot be read')
  expect((await run('read', dir, '--topic=a')).exitStatus).toBe(2)
  expect((await run('read', dir, '--topic=b')).exitStatus).toBe(0)
})

test.each(['a-1', `a-0/${logFileName(0n)}`])(
  'an archive in which %s is a symbolic link is refused',
  async (name) => {
    needLinux()
    const [dir, moved, archive] = [temporaryDir(), newPath(), `${newPath()}.tar`]
    for (const each of ['a-0', 'a-0', 'a-1', 'b-0'])
      await run('append', join(dir, each), '--value=v', '--config=segment.bytes=100')
    renameSync(join(dir, name), moved)
    symlinkSync(moved, join(dir, name))
    // Nothing else shows that the log has had the first segment.
    for (const kind of ['index', 'timeindex'])
      rmSync(join(dir, 'a-0', logFileName(0n).replace('log', kind)))
    execFileSync('tar', ['-cf', archive, '-C', dir, '.'])
    await expectRefused(archive, basename(name))
    expect((await run('read', archive)).stderr).toContain('Hint: create the archive with "tar -h"')
    expect((await run('read', archive, '--topic=b', '--count')).exitStatus).toBe(0)
  },
)

describe.each(['readRecords', 'openLog'])('a loop over %s that is left early', (name) => {
  async function readUpTo(last: bigint): Promise<void> {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    rmSync(join(dir, logFileName(450n)))
    await using log = await openLog(dir, { readOnly: true })
    for await (const { offset } of name === 'openLog' ? log.read() : readRecords(dir))
      if (offset >= last) break
  }

  test('rejects if it has passed lost offsets', async () => {
    await expect(readUpTo(450n)).rejects.toThrow('450 to 899 are lost')
  })

  test('does not if they come later', async () => {
    await expect(readUpTo(449n)).resolves.toBeUndefined()
  })
})

describe('a freely named log', () => {
  async function logsIn(...names: string[]): Promise<string> {
    const dir = temporaryDir()
    for (const name of names) await run('append', join(dir, name), '--value', name)
    return dir
  }

  test('is read, copied and checked with its directory', async () => {
    const [dir, copy] = [await logsIn('ledger-0', 'outbox', 'cart-ab12f'), newPath()]
    expect((await run('copy', dir, copy)).exitStatus).toBe(0)
    expect(await valuesIn(copy)).toBe('ledger-0 cart-ab12f outbox ')
    expect(await valuesIn(dir, '--topic=outbox')).toBe('outbox ')
    expect(await valuesIn(dir, join(dir, 'outbox'))).toBe('ledger-0 cart-ab12f outbox ')
    const topics = []
    for await (const { topic } of readRecords(dir)) topics.push(topic)
    expect(topics).toEqual(['ledger', 'cart-ab12f', 'outbox'])
    expect(await verify(dir)).toMatchObject({ ok: true, partitions: 3, findings: [] })
    truncateSync(join(dir, 'outbox', logFileName(0n)), 70)
    expect((await run('verify', dir)).exitStatus).toBe(3)
  })

  test('is refused by a command that needs the name of a partition', async () => {
    const dir = await logsIn('ledger-0', 'outbox')
    expect((await run('adopt', dir, '--into', newPath())).exitStatus).toBe(2)
    expect((await run('adopt', dir, '--into', newPath(), '--topic=ledger')).exitStatus).toBe(0)
  })

  test('is refused further down, also if it is named like another', async () => {
    const dir = await logsIn('ledger-0', 'tenant/ledger-0')
    await expectRefused(dir, 'tenant looks like a log')
    expect((await run('verify', dir)).exitStatus).toBe(1)
    expect((await run('read', dir, join(dir, 'tenant'), '--count')).stdout).toBe('2\n')
  })

  test.each([
    ['ledger-0', 'ledger-0.bak'],
    ['ledger-0', 'spare'],
    ['ledger-0', 'old/ledger-0'],
    ['outbox', 'outbox.old'],
    ['outbox', 'bak'],
  ])('that is a copy of %s in %s keeps its note', async (original, spare) => {
    const dir = await logsIn('ledger-0', 'outbox')
    cpSync(join(dir, original), join(dir, spare), { recursive: true })
    await run('append', join(dir, original), '--value', 'later')
    const { stdout, stderr, exitStatus } = await run('read', dir, '--count')
    expect([stdout, exitStatus]).toEqual(['3\n', 0])
    expect(stderr).toMatch(/^Note: .* looks like a log/)
  })
})

describe('a segment that is packed or renamed', () => {
  /** Three segments of ten records, and no index that would prove a loss. */
  function savedSegments(): string {
    const dir = join(temporaryDir(), 'orders-0')
    mkdirSync(dir)
    for (const base of [0n, 10n, 20n]) {
      const batches = Array.from({ length: 10 }, (_, n) => {
        const builder = new BatchBuilder({ baseOffset: base + BigInt(n) })
        builder.append(1000n + base + BigInt(n), { key: null, value: Buffer.from('v') })
        return builder.build() ?? Buffer.alloc(0)
      })
      writeFileSync(join(dir, logFileName(base)), Buffer.concat(batches))
    }
    return dir
  }
  function gzipped(dir: string, base: bigint): string {
    const path = join(dir, logFileName(base))
    writeFileSync(`${path}.gz`, gzipSync(readFileSync(path)))
    rmSync(path)
    return dir
  }

  test.each([0n, 10n, 20n])('is refused if the log lacks its offsets from %d on', async (base) => {
    const dir = gzipped(savedSegments(), base)
    await expectRefused(dir, `${logFileName(base)}.gz looks like a log`)
    const { exitStatus, stdout } = await run('verify', dir)
    expect([exitStatus, stdout]).toEqual([1, expect.stringMatching(/gunzip[^]*Not fully checked/)])
    const renamed = savedSegments()
    renameSync(join(renamed, logFileName(base)), join(renamed, 'saved.bak'))
    expect((await run('read', renamed, '--count')).exitStatus).toBe(2)
  })

  test('is also looked for in a freely named log', async () => {
    const logDir = temporaryDir()
    await run('append', join(logDir, 'ledger-0'), '--value', 'v')
    cpSync(gzipped(savedSegments(), 0n), join(logDir, 'outbox'), { recursive: true })
    writeFileSync(join(logDir, 'outbox', 'leader-epoch-checkpoint'), '0\n0\n')
    await expectRefused(logDir, '.gz looks like a log')
    expect((await run('verify', logDir)).stdout).toContain('Not fully checked')
  })

  test('is needed only by a range that reaches it', async () => {
    const dir = gzipped(savedSegments(), 10n)
    const statusOf = async (flag: string) => (await run('read', dir, '--count', flag)).exitStatus
    for (const flag of ['--offset=20', '--until-offset=10', '--last=10', '--timestamp=1020'])
      expect(await statusOf(flag), flag).toBe(0)
    for (const flag of ['--offset=5', '--until-offset=11', '--last=11', '--timestamp=1019'])
      expect(await statusOf(flag), flag).toBe(2)
  })

  test('is refused if it is only partly unpacked, but not as the backup of a truncation', async () => {
    for (const [suffix, status] of [
      ['.gz', 2],
      ['.bak', 0],
    ] as const) {
      const dir = savedSegments()
      const path = join(dir, logFileName(20n))
      const bytes = readFileSync(path)
      writeFileSync(path + suffix, suffix === '.gz' ? gzipSync(bytes) : bytes)
      truncateSync(path, bytes.length / 2)
      expect((await run('read', dir, '--count')).exitStatus, suffix).toBe(status)
    }
  })
})

test('copy --topic writes nothing of a source that has lost offsets', async () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  rmSync(join(dir, logFileName(1350n)))
  const logDir = temporaryDir()
  await run('append', join(logDir, 'replay-0'), '--value', 'earlier')
  await using broker = await startBroker({
    topics: { replay: { partitions: 1, config: { 'retention.ms': '-1' } } },
  })
  for (const to of [[logDir], ['-b', broker.bootstrapServers.join()]]) {
    const count = async () => Number((await run('read', ...to, '--topic=replay', '--count')).stdout)
    const before = await count()
    const line = ['copy', dir, ...to, '--topic=replay'] as const
    const { exitStatus, stderr } = await run(...line)
    expect([exitStatus, stderr]).toEqual([
      3,
      expect.stringMatching(/1350 to 1799[^]*--skip-damaged/),
    ])
    expect(await count()).toBe(before)
    expect((await run(...line, '--skip-damaged')).exitStatus).toBe(3)
    expect(await count()).toBe(before + 1550)
  }
})
