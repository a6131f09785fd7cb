import {
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { create } from 'tar'
import { describe, expect, it } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import Append from '../../src/commands/append.ts'
import Compact from '../../src/commands/compact.ts'
import Copy from '../../src/commands/copy.ts'
import Erase from '../../src/commands/erase.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Reindex from '../../src/commands/reindex.ts'
import Restore from '../../src/commands/restore.ts'
import Truncate from '../../src/commands/truncate.ts'
import {
  BatchBuilder,
  Log,
  LogManager,
  parseLogConfig,
  type OpenLogOptions,
} from '../../src/index.ts'
import { diskFileSystem, readLogDirState, storageIoError } from '../../src/storage/index.ts'
import { permitWithoutCuts } from '../../src/storage/opening/consent.ts'
import { copyFixture } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { verified } from '../support/verified.ts'
import {
  all,
  diskWith,
  errorsOf,
  flipBit,
  killedCopy,
  logFiles,
  newDir,
  numbered,
  offsetsOf,
  opened,
  valuesOf,
} from './opened.ts'

const fileOf = (dir: string) => join(dir, 'kafkats-checkpoint')
const SMALL = { 'segment.bytes': 260, 'segment.index.bytes': 1200 }

/** Ten batches of two records, three in each segment. The log starts at 9, inside a batch. */
async function trimmed(config: OpenLogOptions['config'] = {}) {
  const result = await opened(newDir(), { config: { ...SMALL, ...config } })
  for (let n = 0; n < 20; n += 2)
    await result.log.append(
      numbered(2, n).map((each) => ({ ...each, key: n === 6 || n === 14 ? 'k' : each.value })),
    )
  await result.log.deleteRecords({ beforeOffset: 9 })
  return result
}

async function firstRead(path: string) {
  const { stdout, stderr, exitStatus } = await runCommand(Read, [
    path,
    '--format',
    'ndjson',
    '-n',
    '1',
  ])
  expect(exitStatus, stderr).toBe(0)
  return { offset: (JSON.parse(stdout) as { offset: number }).offset, stderr }
}

/** `Log.load` knows nothing of the file, like Kafka and the earlier releases. */
function writeAgain(dir: string, from: bigint, to: bigint) {
  const log = Log.load(dir, { permit: permitWithoutCuts() })
  log.truncateTo(from)
  while (log.logEndOffset < to) {
    const builder = new BatchBuilder()
    builder.append(1n, { key: Buffer.from('k'), value: Buffer.from('again') })
    log.appendAsLeader(builder.build() as Buffer)
  }
  log.close()
}

describe('the log start', () => {
  it('holds for the writer, a reader, and after a kill', async () => {
    const { log, dir } = await trimmed()
    expect(logFiles(dir)).toHaveLength(3)
    for (const each of [
      { log, notes: [] },
      await opened(dir, { readOnly: true }),
      await opened(killedCopy(dir)),
    ]) {
      expect(each.log.logStartOffset).toBe(9n)
      expect((await offsetsOf(each.log.read()))[0]).toBe(9)
      expect(await each.log.get(8)).toBeUndefined()
      expect(each.notes).toEqual([])
    }
  })

  it.each([
    [{ beforeOffset: 21 }, 'which ends at 20'],
    [{ beforeOffset: -1 }, 'outside the log'],
    [{}, 'beforeOffset must be'],
    [{ toOffset: 10 }, 'has no option toOffset'],
  ])('stays after the refusal of %j', async (options, message) => {
    const { log } = await trimmed()
    await expect(log.deleteRecords(options as never)).rejects.toThrow(message)
    await log.deleteRecords({ beforeOffset: 3 })
    expect(log.logStartOffset).toBe(9n)
  })

  it('moves only where the policy has delete', async () => {
    await expect(trimmed({ 'cleanup.policy': 'compact' })).rejects.toThrow('lacks delete')
    await expect(trimmed({ 'cleanup.policy': '' })).rejects.toMatchObject({
      hint: "give 'cleanup.policy': 'delete' in the option config",
    })
  })

  it('can be truncated to, although it is inside a batch', async () => {
    const { log, dir } = await trimmed()
    await log.truncate({ toOffset: 9 })
    await log.append({ value: 'new' })
    expect(await offsetsOf((await opened(killedCopy(dir))).log.read())).toEqual([9])
  })

  it('goes into the checkpoint of a log directory', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const { log, dir } = await opened(join(logDir, 'payments-0'))
    await log.deleteRecords({ beforeOffset: 1001 })
    expect(readLogDirState(diskFileSystem, dir)?.logStartOffset).toBe(1001n)
    await log.close()
    expect(existsSync(fileOf(dir))).toBe(false)
    expect(errorsOf(logDir)).toEqual([])
  })

  it.each([
    ['append', Append, '--value x'],
    ['recover', Recover, ''],
    ['reindex', Reindex, ''],
    ['truncate', Truncate, '--to-offset 12 --yes'],
    ['compact', Compact, '--config cleanup.policy=compact'],
    ['erase', Erase, '--key k --key v18 --yes'],
  ] as const)('outlasts %s, and its undoing', async (_, command, flags) => {
    const { log, dir } = await trimmed()
    await log.close()
    const run = await runCommand(command, [dir, ...flags.split(' ').filter(Boolean)])
    expect(run.exitStatus, run.output).toBe(0)
    expect(await firstRead(dir)).toEqual({ offset: 9, stderr: '' })
    expect(verified([dir]).findings.filter(({ severity }) => severity !== 'info')).toEqual([])
    for (const name of readdirSync(dir).filter((each) => each.startsWith('kafkats-cut-'))) {
      const undone = await runCommand(Restore, [join(dir, name)])
      expect(undone.exitStatus, undone.output).toBe(0)
      expect(await firstRead(dir)).toEqual({ offset: 9, stderr: '' })
    }
  })

  it('holds in an archive, a copy and an adoption', async () => {
    const { log, dir } = await trimmed()
    await log.close()
    const [archive, copy, logDir] = [
      `${newDir()}.tar.gz`,
      newDir(),
      join(dirname(newDir()), 'data'),
    ]
    await create({ gzip: true, file: archive, cwd: dirname(dir) }, ['events-0'])
    await runCommand(Copy, [dir, copy])
    await runCommand(Adopt, [dir, '--into', logDir])
    for (const path of [archive, copy, join(logDir, 'events-0')])
      expect((await firstRead(path)).offset, path).toBe(9)
  })

  it.each([true, false])(
    'holds for a broker on the directory above, readOnly %s',
    async (readOnly) => {
      const { log, dir } = await trimmed()
      await log.close()
      const manager = LogManager.open(dirname(dir), {
        readOnly,
        configOf: () => parseLogConfig({}),
      })
      expect(manager.logs.get('events-0')?.log.logStartOffset).toBe(9n)
      manager.close()
      expect(await firstRead(dir)).toEqual({ offset: 9, stderr: '' })
    },
  )

  it('is not lowered by undoing an earlier repair', async () => {
    const { log, dir } = await trimmed()
    await log.close()
    await runCommand(Compact, [dir, '--config', 'cleanup.policy=compact'])
    const again = await opened(dir)
    await again.log.deleteRecords({ beforeOffset: 13 })
    await again.log.close()
    const backup = readdirSync(dir).find((each) => each.startsWith('kafkats-cut-')) ?? ''
    expect((await runCommand(Restore, [join(dir, backup)])).exitStatus).toBe(0)
    expect(await firstRead(dir)).toEqual({ offset: 13, stderr: '' })
  })

  it('holds for a read that has begun', async () => {
    const { log, notes } = await trimmed()
    const reader = log.read({ follow: true })
    await reader.next()
    await log.append(numbered(5))
    for (const beforeOffset of [12n, 23n]) {
      await log.deleteRecords({ beforeOffset })
      expect((await reader.next()).value).toMatchObject({ offset: beforeOffset })
    }
    expect(notes).toEqual([
      expect.stringContaining('10 to 11'),
      expect.stringContaining('13 to 22'),
    ])
  })

  it('rises on a full disk if that frees a segment', async () => {
    const first = await trimmed()
    await first.log.close()
    const fs = { ...diskFileSystem }
    const { log, dir } = await opened(first.dir, {}, fs)
    fs.open = (path, mode) => {
      if (mode !== 'create-new' || logFiles(dir).length < 3) return diskFileSystem.open(path, mode)
      throw storageIoError('open', path, Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }))
    }
    await log.deleteRecords({ beforeOffset: 13 })
    expect(await firstRead(dir)).toEqual({ offset: 13, stderr: '' })
  })

  it('counts each record once if damage below it empties the log', async () => {
    const dir = killedCopy((await trimmed()).dir)
    flipBit(logFiles(dir)[0], 70)
    await expect(opened(dir)).rejects.toThrow('damage: 12 of')
    expect((await runCommand(Append, [dir, '--value', 'x'])).exitStatus).toBe(3)
  })

  it('outlasts a truncation above it by another program', async () => {
    const { log, dir } = await trimmed()
    await log.close()
    writeAgain(dir, 10n, 30n)
    expect(await firstRead(dir)).toEqual({ offset: 9, stderr: '' })
  })

  it.each([
    ['a flipped bit', (dir: string) => flipBit(fileOf(dir), 20)],
    ['no bytes', (dir: string) => truncateSync(fileOf(dir))],
  ])('is taken from the leader epochs if the file has %s', async (_, spoil) => {
    const { log, dir } = await trimmed()
    await log.close()
    spoil(dir)
    expect(await firstRead(dir)).toEqual({ offset: 9, stderr: '' })
    const again = await opened(dir)
    expect([again.log.logStartOffset, again.notes]).toEqual([9n, []])
  })

  it.each([
    ['does not match the log', (dir: string) => writeAgain(dir, 8n, 20n)],
    ['is missing', (dir: string) => rmSync(fileOf(dir))],
  ])('hides nothing if the file %s, which is said once', async (why, spoil) => {
    const { log, dir } = await trimmed()
    await log.close()
    spoil(dir)
    const { offset, stderr } = await firstRead(dir)
    expect([offset, stderr.includes(why)]).toEqual([6, why !== 'is missing'])
    expect(errorsOf(dir)).toEqual([])
    for (const expected of [[expect.stringContaining(why)], []]) {
      const again = await opened(dir)
      expect(await all(again.log.read())).toHaveLength(14)
      expect(again.notes).toEqual(expected)
      await again.log.close()
    }
  })
})

describe('the cleaner offset', () => {
  const config = { ...SMALL, 'cleanup.policy': 'compact' }
  async function compacted() {
    const { log, dir } = await opened(newDir(), { config })
    for (let n = 0; n < 40; n++) await log.append({ key: n % 12 < 4 ? `u${n}` : 'k', value: 'v' })
    await log.close()
    return dir
  }

  it('spares the next opening a pass, and explains the gaps to commands', async () => {
    const dir = await compacted()
    let written = 0
    const fs = { ...diskFileSystem }
    fs.open = (path, mode) => {
      if (path.endsWith('.cleaned')) written++
      return diskFileSystem.open(path, mode)
    }
    await (await opened(dir, { config }, fs)).log.close()
    expect(written).toBe(0)
    expect((await runCommand(Read, [dir, '--count'])).stderr).toBe('')
  })

  it('does not exempt records that were written again', async () => {
    const dir = await compacted()
    writeAgain(dir, 0n, 40n)
    const { log } = await opened(dir, { config })
    await log.append({ key: 'other', value: 'v' })
    expect(await valuesOf(log.read())).toEqual(['again', 'v'])
  })
})

describe('the recovery point', () => {
  const config = { 'segment.bytes': 10e6, 'segment.index.bytes': 12_000 }
  const indexesOf = (dir: string) =>
    logFiles(dir).flatMap((file) =>
      ['index', 'timeindex'].map((kind) => readFileSync(file.replace(/log$/, kind))),
    )

  /** Two segments with 18 MB. The recovery point lies inside the second, some 2 MB before its end. */
  async function killed() {
    const { log, dir } = await opened(newDir(), { config })
    for (let n = 0; n < 180; n++)
      await log.append({ value: Buffer.alloc(100_000, n), timestamp: 1 + (n % 150) })
    await expect.poll(() => existsSync(fileOf(dir))).toBe(true)
    return killedCopy(dir)
  }

  async function megabytesRead(dir: string, options: OpenLogOptions = {}) {
    let bytes = 0
    const fs = diskWith((file) => ({
      read(...args) {
        const read = file.read(...args)
        bytes += read
        return read
      },
    }))
    const { log, notes } = await opened(dir, { config, ...options }, fs)
    expect([log.logEndOffset, notes]).toEqual([180n, []])
    await log.close()
    return bytes / 1e6
  }

  const indexOf = (dir: string, n: number) => logFiles(dir)[n]?.replace(/log$/, 'timeindex') ?? ''

  it.each([
    ['what follows it, once', 2, 4.4, () => undefined],
    ['its segment if an entry has changed', 8, 15, (dir: string) => flipBit(indexOf(dir, 1), 7)],
    [
      'all after an interrupted recovery',
      18,
      30,
      (dir: string) => truncateSync(indexOf(dir, 0), 12_000),
    ],
    [
      'all if the file is damaged',
      18,
      30,
      (dir: string) => writeFileSync(fileOf(dir), 'version 1\n'),
    ],
  ])(
    'opening checks %s, and leaves the indexes of a whole recovery',
    async (_, least, most, spoil) => {
      const dir = await killed()
      const whole = killedCopy(dir)
      spoil(dir)
      const read = await megabytesRead(dir)
      expect(read).toBeGreaterThan(least)
      expect(read).toBeLessThan(most)
      expect(await megabytesRead(whole, { acceptLoss: true })).toBeGreaterThan(18)
      expect(indexesOf(dir)).toEqual(indexesOf(whole))
    },
  )

  it('opening refuses damage above it, and reading finds damage below it', async () => {
    const above = await killed()
    const below = killedCopy(above)
    flipBit(logFiles(above)[1], statSync(logFiles(above)[1] ?? '').size - 500_000)
    flipBit(logFiles(below)[1], 500)
    await expect(opened(above, { config })).rejects.toMatchObject({
      code: 'KAFKATS_LOSS_NOT_ACCEPTED',
    })
    await expect(all((await opened(below, { config })).log.read())).rejects.toThrow('crc')
  })
})
