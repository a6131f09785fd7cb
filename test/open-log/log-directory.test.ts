import {
  appendFileSync,
  cpSync,
  existsSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { StorageIoError } from '../../src/base/errors.ts'
import Adopt from '../../src/commands/adopt.ts'
import Verify from '../../src/commands/verify.ts'
import { LossNotAcceptedError, PartitionLockedError, type RecordLog } from '../../src/index.ts'
import { recover } from '../../src/operations/index.ts'
import { startBroker } from '../../src/server/index.ts'
import { diskFileSystem, readLogDirState } from '../../src/storage/index.ts'
import { seededRandom } from '../support/fault-file-system.ts'
import { copyFixture } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { SEED } from '../support/part.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand, shellWords } from '../support/run-command.ts'
import { diskWith, errorsOf, logFiles, offsetsOf, opened, valuesOf } from './opened.ts'

const NAMES = ['orders-0', 'payments-0', 'jobs-0']

/** Starts and stops a broker. */
async function serve(dir: string, readOnly = false) {
  const broker = await startBroker({ dir, readOnly })
  await broker.close()
  return broker.notes
}

async function write(logDir: string, names: readonly string[]) {
  for (const name of names) {
    const { log } = await opened(join(logDir, name))
    await log.append({ value: name })
    await log.close()
  }
  return logDir
}

/** A program's directory, with a record in each log, after a broker has used it. */
async function served() {
  const logDir = await write(temporaryDir(), NAMES)
  await serve(logDir)
  return logDir
}

const isLocked = (logDir: string) => existsSync(join(logDir, '.lock'))
const isClean = (logDir: string) => existsSync(join(logDir, '.kafka_cleanshutdown'))

describe('the logs of one program in a log directory', () => {
  it('do not take its lock for a broker that explains a short log', async () => {
    const logDir = await served()
    const [segment = ''] = logFiles(join(logDir, 'payments-0'))
    truncateSync(segment, 20)
    const { log } = await opened(join(logDir, 'orders-0'))
    await expect(opened(join(logDir, 'payments-0'))).rejects.toThrow(LossNotAcceptedError)
    expect((await runCommand(Verify, [join(logDir, 'payments-0')])).exitStatus).toBe(3)
    await log.close()
    expect(statSync(segment).size).toBe(20)
  })

  it('keep its lock, marker and checkpoints right in any order of calls', async () => {
    const logDir = await served()
    const link = join(temporaryDir(), 'link')
    symlinkSync(logDir, link, 'junction')
    const random = seededRandom(SEED)
    const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T
    const models = NAMES.map((name) => ({
      ...{ name, start: 0n, end: 1n },
      log: undefined as RecordLog | undefined,
    }))
    for (let step = 0; step < 80; step++) {
      const model = pick(models)
      const { log, start, end } = model
      const open = () => opened(join(pick([logDir, link]), model.name), { sync: false })
      const call = log && pick(['append', 'delete', 'truncate', 'open', 'close', 'close'])
      if (call === undefined) model.log = (await open()).log
      if (call === 'open') await expect(open()).rejects.toThrow(`${model.name} open for writing`)
      if (call === 'append') await log?.append({ value: `${model.end++}` })
      if (call === 'delete' && start < end)
        await log?.deleteRecords({ beforeOffset: ++model.start })
      if (call === 'truncate' && start < end) await log?.truncate({ toOffset: --model.end })
      if (call === 'close') model.log = await log?.close().then(() => undefined)
      const isOpen = models.some((each) => each.log !== undefined)
      expect([isLocked(logDir), isClean(logDir)]).toEqual([isOpen, !isOpen])
      for (const { name, start, end, log } of models) {
        const state = readLogDirState(diskFileSystem, join(logDir, name))
        expect(state?.logStartOffset ?? 0n).toBe(start)
        if (log === undefined)
          expect([state?.recoveryPoint, state?.highWatermark]).toEqual([end, end])
        else expect([log.logStartOffset, log.logEndOffset]).toEqual([start, end])
      }
    }
    for (const { log } of models) await log?.close()
    expect(errorsOf(logDir)).toEqual([])
  })

  it('keep brokers, repairs and other processes out until the last is closed', async () => {
    const logDir = await served()
    const [first, ...others] = await Promise.all(NAMES.map((name) => opened(join(logDir, name))))
    await first?.log.close()
    const closed = join(logDir, 'orders-0')
    await expect(serve(logDir)).rejects.toThrow(PartitionLockedError)
    await expect(recover(closed)).rejects.toThrow(PartitionLockedError)
    const { stderr } = await runBin(['append', closed, '--value', 'x'])
    expect(stderr.replaceAll(/\s+/g, ' ')).toContain(`being written by process ${process.pid}`)
    for (const { log } of others) await log.close()
    const broker = await startBroker({ dir: logDir })
    await expect(opened(closed)).rejects.toThrow(PartitionLockedError)
    await broker.close()
  })

  it('recover one that has failed while another stays open', async () => {
    const logDir = await served()
    let isBroken = false
    const fs = diskWith((file) => ({
      write(...parts) {
        if (isBroken) throw new StorageIoError('the disk has failed')
        return file.write(...parts)
      },
    }))
    const other = await opened(join(logDir, 'orders-0'), {}, fs)
    const { log, dir } = await opened(join(logDir, 'jobs-0'), {}, fs)
    isBroken = true
    await expect(log.append({ value: 'lost' })).rejects.toThrow('the disk has failed')
    isBroken = false
    appendFileSync(logFiles(dir)[0] ?? '', Buffer.alloc(30, 1))
    expect(isLocked(logDir)).toBe(true)
    const again = await opened(dir, {}, fs)
    expect(again.notes).toEqual([expect.stringContaining('recovery has removed')])
    await again.log.append({ value: 'new' })
    expect(await valuesOf(again.log.read())).toEqual(['jobs-0', 'new'])
    await Promise.all([again.log.close(), other.log.close()])
    expect([isLocked(logDir), isClean(logDir)]).toEqual([false, false])
  })

  it('have all their records after a kill', async () => {
    const logDir = await served()
    const logs = await Promise.all(NAMES.map((name) => opened(join(logDir, name))))
    for (const { log } of logs) await log.append({ value: 'new' })
    await logs[0]?.log.close()
    const copy = temporaryDir()
    cpSync(logDir, copy, { recursive: true })
    for (const name of ['.', ...NAMES]) rmSync(join(copy, name, '.lock'), { force: true })
    appendFileSync(logFiles(join(copy, 'jobs-0'))[0] ?? '', Buffer.alloc(30, 1))
    for (const name of NAMES) {
      const { log } = await opened(join(copy, name))
      await log.append({ value: 'next' })
      expect(await offsetsOf(log.read())).toEqual([0, 1, 2])
    }
  })

  it('lock a directory anew that has taken the place of theirs', async () => {
    const [logDir, next] = [await served(), await served()]
    await opened(join(logDir, 'orders-0'))
    rmSync(logDir, { recursive: true })
    cpSync(next, logDir, { recursive: true })
    const broker = await startBroker({ dir: logDir })
    await expect(opened(join(logDir, 'jobs-0'))).rejects.toThrow(PartitionLockedError)
    await broker.close()
  })
})

describe('a broker that formats a directory', () => {
  it.each([
    [[], []],
    [['events'], ['--read-only']],
    [['orders-0'], ['--read-only']],
    [
      ['a-1', 'jobs-2', 'jobs-4', 'orders-0'],
      ['--read-only', 'created empty: a-0, jobs-0 to jobs-1, jobs-3'],
    ],
  ])('says so once if that has logs: %j', async (names, texts) => {
    const logDir = await write(temporaryDir(), names)
    const notesOf = async (readOnly?: boolean) =>
      (await serve(logDir, readOnly)).filter((note) => /formatted|created/.test(note))
    expect(await notesOf(true)).toEqual([])
    expect(await notesOf()).toEqual(texts.map((text): unknown => expect.stringContaining(text)))
    expect(await notesOf()).toEqual([])
  })
})

it.each(['refunds-0', 'orders-1', `${'long'.repeat(60)}-0`])(
  'a broker takes in a log that the program has added, with retention off: %#',
  async (name) => {
    const logDir = await served()
    const before = await opened(join(logDir, name))
    await before.log.append({ value: 'kept', timestamp: 1_500_000_000_000 })
    await before.log.close()
    const broker = await startBroker({ dir: logDir })
    const { log } = broker.logs.logs.get(name) ?? expect.unreachable()
    expect([log.config.retentionMs, broker.losses]).toEqual([-1n, []])
    await broker.close()
    expect(await serve(logDir)).toEqual([])
    const after = await opened(join(logDir, name))
    expect([await valuesOf(after.log.read()), before.notes, after.notes]).toEqual([
      ['kept'],
      [],
      [],
    ])
    await after.log.close()
    expect(errorsOf(logDir)).toEqual([])
  },
)

it('a program adds no log to a directory of Kafka, which would rename it', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'refunds-0')
  await expect(opened(dir)).rejects.toThrow('would rename it as a stray')
  expect(existsSync(dir)).toBe(false)
})

it('the command in the note on a stray brings its records back', async () => {
  const [logDir, other] = [await served(), await write(temporaryDir(), ['refunds-0'])]
  await serve(other)
  cpSync(join(other, 'refunds-0'), join(logDir, 'refunds-0'), { recursive: true })
  await expect(opened(join(logDir, 'refunds-0'))).rejects.toThrow('would rename it as a stray')
  await serve(logDir)
  const { log, dir, notes } = await opened(join(logDir, 'refunds-0'))
  await log.close()
  rmSync(dir, { recursive: true })
  const words = shellWords(/"kafkats adopt (.*)"/.exec(notes[0] ?? '')?.[1] ?? '')
  const run = await runCommand(Adopt, words)
  expect(run.exitStatus, run.output).toBe(0)
  const again = await opened(dir)
  expect([await valuesOf(again.log.read()), again.notes]).toEqual([['refunds-0'], []])
})
