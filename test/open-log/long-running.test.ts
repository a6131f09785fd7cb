import { EventEmitter } from 'node:events'
import { linkSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import Compact from '../../src/commands/compact.ts'
import type { ReadLogOptions, RecordLog, StoredRecord } from '../../src/index.ts'
import {
  diskFileSystem,
  type FileSystem,
  type OpenFile,
  storageIoError,
} from '../../src/storage/index.ts'
import { copyFixture } from '../support/fixtures.ts'
import { part } from '../support/part.ts'
import {
  all,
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
import { runCommand } from '../support/run-command.ts'

function countingDisk() {
  const open = new Set<OpenFile>()
  const fs: FileSystem = {
    ...diskFileSystem,
    open(path, mode) {
      const file = diskFileSystem.open(path, mode)
      const close = file.close.bind(file)
      file.close = () => void (open.delete(file) && close())
      open.add(file)
      return file
    },
  }
  return { fs, open }
}

async function filled(count: number, ...args: Parameters<typeof opened>) {
  const result = await opened(...args)
  await Promise.all(numbered(count).map((record) => result.log.append(record)))
  return result
}

describe('get', () => {
  it.each(['payments-0', 'compacted-0'])(
    'agrees with read on %s of a real broker',
    async (name) => {
      const { log } = await opened(join(copyFixture('broker-4.1.0'), name))
      const records = new Map((await all(log.read())).map((each) => [Number(each.offset), each]))
      const offsets = Array.from({ length: Number(log.logEndOffset) + 2 }, (_, n) => n - 1)
      for (const offset of [...part(offsets, 37), ...part([...records.keys()], 19)])
        expect(await log.get(offset), `${offset}`).toEqual(records.get(offset))
    },
  )

  it('agrees with read whichever byte of a batch is damaged', async () => {
    const { log, dir } = await filled(6)
    const outcome = (found: Promise<unknown>) => found.catch((error: Error) => error.message)
    for (let position = 140; position < 210; position++) {
      flipBit(logFiles(dir)[0], position)
      const read = await outcome(
        all(log.read({ offset: 2, untilOffset: 3 })).then(([record]) => record),
      )
      expect(await outcome(log.get(2)), `${position}`).toEqual(read)
      flipBit(logFiles(dir)[0], position)
    }
  })

  it.each([0, 1])('rejects for the lost offset %d', async (lost) => {
    const { log, dir } = await filled(3, newDir(), { config: { 'segment.bytes': 100 } })
    await log.close()
    rmSync(logFiles(dir)[lost] ?? '')
    for (const readOnly of [true, false]) {
      const again = await opened(dir, { readOnly })
      await expect(again.log.get(lost)).rejects.toThrow('is lost')
      expect(String((await again.log.get(2))?.value)).toBe('v2')
    }
  })
})

it('last begins so many records before the end, also to follow', async () => {
  const { log } = await filled(5)
  const follower = log.read({ last: 1, follow: true })
  expect((await follower.next()).value).toMatchObject({ offset: 4n })
  await log.append(numbered(2))
  expect((await follower.next()).value).toMatchObject({ offset: 5n })
  expect(await offsetsOf(log.read({ last: 2, untilOffset: 6 }))).toEqual([4, 5])
  await expect(all(log.read({ last: -1 }))).rejects.toThrow('at least 0')
  await expect(all(log.read({ last: 1, offset: 0 }))).rejects.toThrow('without offset')
})

it('a follower continues in the copy that replaces an empty, linked segment', async () => {
  const { log, dir } = await opened()
  linkSync(logFiles(dir)[0] ?? '', newDir())
  const { fs, open } = countingDisk()
  const next = (await opened(dir, { readOnly: true }, fs)).log.read({ follow: true }).next()
  await expect.poll(() => open.size).toBeGreaterThan(0)
  await log.append({ value: 'a' })
  expect((await next).value).toMatchObject({ offset: 0n })
})

it('append refuses what it would drop, and not the arguments of a callback', async () => {
  const { log } = await opened()
  const append = log.append.bind(log) as (...args: unknown[]) => Promise<unknown>
  const record = { value: 'a' }
  class Payment {
    value = 'a'
  }
  for (const args of [
    [new Payment(), new Payment()],
    [record, Object.assign(Object.create(null) as object, record)],
    [record, runInNewContext('({ value: "b" })') as object],
    [record, record],
    [[record], [record]],
    [record, { sync: false }],
    [log.read()],
    [[record].values()],
    [Promise.resolve(record)],
  ])
    await expect(append(...args)).rejects.toMatchObject({ code: 'KAFKATS_INVALID_ARGUMENT' })
  await Promise.all([record].map(append))
  await append(record, record, new Set([record]))
  await Readable.from([record]).map(append).toArray()
  await Readable.toWeb(Readable.from([record])).pipeTo(
    new WritableStream({ write: append as () => Promise<void> }),
  )
  for (const other of [new Event('data'), new EventEmitter(), new Date(), Buffer.of(1), 'utf8'])
    await append(record, other)
  expect(await valuesOf(log.read())).toEqual(Array(9).fill('a'))
})

describe('descriptors', () => {
  it('a read holds none after its last record', async () => {
    const { fs, open } = countingDisk()
    const { log } = await filled(2000, newDir(), {}, fs)
    const before = open.size
    for (const options of [
      { last: 1 },
      { offset: 7, untilOffset: 8 },
      { untilOffset: 1, follow: true },
    ]) {
      expect((await log.read(options).next()).done).toBe(false)
      expect(open.size).toBe(before)
    }
  })

  it('segments share them, and the log stays locked', async () => {
    const { fs, open } = countingDisk()
    const { log, dir } = await filled(150, newDir(), { config: { 'segment.bytes': 100 } }, fs)
    expect(open.size).toBeLessThan(135)
    expect(String((await log.get(0))?.value)).toBe('v0')
    await expect(opened(dir)).rejects.toMatchObject({ code: 'KAFKATS_PARTITION_LOCKED' })
  })
})

it.each([
  ['a torn batch', false, (file: string) => truncateSync(file, 200)],
  ['a torn first batch', false, (file: string) => truncateSync(file, 30)],
  ['zeros', false, (file: string) => truncateSync(file, 1000)],
  ['a wrong size', true, (file: string) => flipBit(file, 150)],
  ['text', true, (file: string) => writeFileSync(file, 'some text\n'.repeat(20))],
])(
  'a read-only log that ends in %s rejects only where verify fails',
  async (_, isDamage, spoil) => {
    const { log, dir } = await filled(3)
    const killed = killedCopy(dir)
    await log.close()
    for (const each of [killed, dir]) {
      spoil(logFiles(each)[0] ?? '')
      const read = all((await opened(each, { readOnly: true })).log.read())
      expect(
        await read.then(
          () => false,
          () => true,
        ),
      ).toBe(errorsOf(each).length > 0)
    }
    expect(errorsOf(killed).length > 0).toBe(isDamage)
  },
)

describe('a read-only read that compaction overtakes', () => {
  const config = { 'cleanup.policy': 'compact', 'segment.bytes': 200_000 }
  async function putAll(log: RecordLog) {
    for (let n = 0; n < 20; n++) await log.append({ key: `${n}`, value: Buffer.alloc(40_000) })
  }
  async function keysOf(options: ReadLogOptions) {
    const { log, dir } = await opened(newDir(), { config })
    await putAll(log)
    const keys = new Set<string>()
    for await (const { key } of (await opened(dir, { readOnly: true })).log.read(options)) {
      if (keys.size === 0) await putAll(log).then(() => putAll(log))
      keys.add(String(key))
    }
    return keys.size
  }

  it('yields every key; a follower rejects if its range ends earlier', async () => {
    expect(await keysOf({})).toBe(20)
    expect(await keysOf({ untilOffset: 1000 })).toBe(20)
    expect(await keysOf({ untilOffset: 20 })).toBe(20)
    await expect(keysOf({ untilOffset: 20, follow: true })).rejects.toThrow('keys may be missing')
  })

  it('yields every key if a command compacts the log', async () => {
    const { log, dir } = await opened(newDir(), { config: { 'segment.bytes': 200_000 } })
    await putAll(log)
    const reader = (await opened(dir, { readOnly: true })).log.read()
    const { value: first } = (await reader.next()) as IteratorYieldResult<StoredRecord>
    await putAll(log)
    await log.close()
    await runCommand(Compact, [dir, '--config', 'cleanup.policy=compact'])
    expect(new Set([first, ...(await all(reader))].map(({ key }) => String(key))).size).toBe(20)
  })

  it('keeps its end if it has lost no record', async () => {
    const { log, dir } = await opened(newDir(), {
      config: { ...config, 'min.cleanable.dirty.ratio': 0 },
    })
    await putAll(log)
    for await (const record of (await opened(dir, { readOnly: true })).log.read()) {
      expect(record.offset).toBeLessThan(20)
      await log.append(record)
    }
    expect(log.logEndOffset).toBe(40n)
  })
})

describe('cleanupIntervalMs', () => {
  it.each([0, -1, NaN, 2 ** 31, '5'])('refuses %s', async (cleanupIntervalMs) => {
    await expect(opened(newDir(), { cleanupIntervalMs } as never)).rejects.toThrow(
      'a number from 1',
    )
  })

  it('rolls and deletes an expired active segment', async () => {
    const { log, notes } = await opened(newDir(), {
      config: { 'retention.ms': 1000 },
      cleanupIntervalMs: 1,
    })
    for (const end of [1n, 2n]) {
      await log.append({ value: 'old', timestamp: 1 })
      await expect.poll(() => log.logStartOffset).toBe(end)
    }
    expect(notes).toEqual([])
  })

  it('lets appends pass a compaction, which close ends', async () => {
    const first = await opened(newDir(), { config: { 'segment.bytes': 220 } })
    for (const record of numbered(9)) await first.log.append({ ...record, key: 'k' })
    await first.log.close()
    const before = logFiles(first.dir).map((file) => readFileSync(file))
    let resume: (() => void) | undefined
    const fs: FileSystem = {
      ...diskFileSystem,
      open(path, mode) {
        const file = diskFileSystem.open(path, mode)
        const syncAhead = () => new Promise<void>((resolve) => (resume = resolve))
        return path.endsWith('.log.cleaned') ? Object.assign(file, { syncAhead }) : file
      },
    }
    const { log, dir, notes } = await opened(
      first.dir,
      { config: { 'cleanup.policy': 'compact' }, cleanupIntervalMs: 1 },
      fs,
    )
    await expect.poll(() => resume).toBeDefined()
    await log.append({ key: 'k' })
    const closed = log.close()
    resume?.()
    await closed
    expect(readFileSync(logFiles(dir)[0] ?? '')).toEqual(before[0])
    expect([...notes, ...errorsOf(dir)]).toEqual([])
  })
})

it('opening on a full disk says how much room it needs', async () => {
  const { log, dir } = await filled(1)
  await log.close()
  const fs: FileSystem = {
    ...diskFileSystem,
    open(path, mode) {
      if (mode !== 'create-new') return diskFileSystem.open(path, mode)
      throw storageIoError('open', path, Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }))
    },
  }
  await expect(opened(dir, {}, fs)).rejects.toMatchObject({
    hint: expect.stringContaining('2 MiB') as string,
  })
})
