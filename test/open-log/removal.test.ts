import { existsSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { LossNotAcceptedError, openLog, type OpenLogOptions } from '../../src/index.ts'
import { diskFileSystem, readLogDirState } from '../../src/storage/index.ts'
import { copyFixture } from '../support/fixtures.ts'
import { dirState } from '../support/dirs/state.ts'
import { processWarnings } from '../support/process-warnings.ts'
import {
  all,
  errorsOf,
  flipBit,
  killedCopy,
  logFiles,
  newDir,
  numbered,
  opened,
  valuesOf,
} from './opened.ts'

/** The files of a writer that was killed after three batches of 70 bytes. */
async function crashed() {
  const { log, dir } = await opened()
  for (const record of numbered(3)) await log.append(record)
  const copy = killedCopy(dir)
  return { dir: copy, file: logFiles(copy)[0] ?? '' }
}

describe('opening', () => {
  it.each([
    [{ readonly: true }, 'openLog has no option readonly'],
    [{ sync: 'false' }, 'true or false'],
    [{ compression: 'zip' }, 'must be one of'],
    [{ config: { retentionMs: 1 } }, 'is not a Kafka topic config'],
    [{ readOnly: true }, 'no such file'],
  ])('creates nothing with %j', async (options, message) => {
    const dir = newDir()
    await expect(openLog(dir, options as never)).rejects.toThrow(message)
    expect(existsSync(dir)).toBe(false)
  })

  it('refuses a second writer, and lets a reader change nothing', async () => {
    const { dir } = await opened()
    const before = dirState(dir)
    await expect(openLog(dir)).rejects.toMatchObject({ code: 'KAFKATS_PARTITION_LOCKED' })
    const { log } = await opened(dir, { readOnly: true })
    await expect(log.append({})).rejects.toThrow('read-only')
    await expect(log.truncate({ toOffset: 0 })).rejects.toThrow('read-only')
    await log.close()
    expect(dirState(dir)).toEqual(before)
  })

  it.each([
    [200, 2n],
    [30, 0n],
    [3, 0n],
  ])('removes a tail that is torn at byte %d, and warns', async (size, end) => {
    const { dir, file } = await crashed()
    truncateSync(file, size)
    const warnings = processWarnings()
    const { log } = await opened(dir, { onNote: undefined })
    expect(log.logEndOffset).toBe(end)
    expect(warnings).toEqual([expect.stringContaining(`now ends at offset ${end}; a backup is in`)])
  })

  it.each([76, 138])(
    'refuses damage at byte %d in the last batch of a closed log, until it is accepted',
    async (position) => {
      const { log, dir } = await opened()
      for (const record of numbered(2)) await log.append(record)
      await log.close()
      flipBit(logFiles(dir)[0], position)
      const before = dirState(dir)
      await expect(opened(dir)).rejects.toThrow(LossNotAcceptedError)
      expect(dirState(dir)).toEqual(before)
      const accepted = await opened(dir, { acceptLoss: true })
      await accepted.log.append({ value: 'new' })
      await accepted.log.close()
      await opened(dir)
    },
  )

  it('refuses a lost end, until it is accepted', async () => {
    const { log, dir } = await opened(newDir(), { config: { 'segment.bytes': 100 } })
    for (const record of numbered(3)) await log.append(record)
    await log.close()
    rmSync(logFiles(dir)[2])
    const before = dirState(dir)
    await expect(opened(dir)).rejects.toThrow('offset 2 is lost')
    expect(dirState(dir)).toEqual(before)
    await (await opened(dir, { acceptLoss: true })).log.close()
    expect((await opened(dir)).log.logEndOffset).toBe(2n)
  })

  it.each([0, 1])(
    'keeps the proof that segment %d is lost, until the loss is accepted',
    async (lost) => {
      const { log: first, dir } = await opened(newDir(), { config: { 'segment.bytes': 100 } })
      for (const record of numbered(3)) await first.append(record)
      await first.close()
      rmSync(logFiles(dir)[lost] ?? '')
      for (const acceptLoss of [false, false, true]) {
        const { log, notes } = await opened(dir, { acceptLoss })
        expect(notes).toEqual([expect.stringContaining(`offset ${lost} is lost`)])
        if (acceptLoss) expect(await all(log.read())).toHaveLength(2)
        else await expect(all(log.read())).rejects.toThrow(`offset ${lost} is lost`)
        await log.close()
      }
    },
  )

  it('refuses a file that is no log', async () => {
    const { dir, file } = await crashed()
    writeFileSync(file, 'some text\n'.repeat(20))
    await expect(openLog(dir)).rejects.toThrow('no batch of Kafka')
  })

  it.each([68, 138])(
    'removes valid records after damage at byte %d only with acceptLoss',
    async (position) => {
      const { dir, file } = await crashed()
      flipBit(file, position)
      const before = dirState(dir)
      await expect(openLog(dir)).rejects.toMatchObject({
        code: 'KAFKATS_LOSS_NOT_ACCEPTED',
        hint: expect.stringContaining('acceptLoss: true') as string,
      })
      expect(dirState(dir)).toEqual(before)
      const { log, notes } = await opened(dir, { acceptLoss: true })
      expect(await valuesOf(log.read())).toEqual(position < 70 ? [] : ['v0'])
      expect(notes).toEqual([expect.stringContaining('valid record')])
    },
  )
})

describe('truncate', () => {
  it.each([
    [{ toOffset: 3 }, 'inside the batch from offset 2 to 4'],
    [{ toOffset: -1 }, 'begins at 0'],
    [{ toEpoch: 1 }, 'leader epoch 1 is not known'],
    [{}, 'either toOffset or toEpoch'],
    [{ toOffset: 0, toEpoch: 0 }, 'either toOffset or toEpoch'],
  ])('refuses %j', async (options, message) => {
    const { log } = await opened()
    await Promise.all([log.append(numbered(2)), log.append(numbered(3))])
    await expect(log.truncate(options as never)).rejects.toThrow(message)
    expect(await log.append({})).toMatchObject({ firstOffset: 5n })
  })

  it('keeps the checkpoints and the clean marker of a log directory right', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const { log, dir } = await opened(join(logDir, 'payments-0'))
    const state = () => readLogDirState(diskFileSystem, dir)
    await log.truncate({ toEpoch: 2 })
    expect(state()).toMatchObject({
      recoveryPoint: 1762n,
      highWatermark: 1762n,
      cleanShutdown: false,
    })
    await log.append({ value: 'new' })
    expect(await valuesOf(log.read({ offset: 1762, isolation: 'read_committed' }))).toEqual(['new'])
    await log.close()
    expect(state()).toMatchObject({
      recoveryPoint: 1763n,
      highWatermark: 1763n,
      cleanShutdown: true,
    })
    expect(errorsOf(logDir)).toEqual([])
    await expect(openLog(join(dirname(dir), '__cluster_metadata-0'))).rejects.toThrow(
      'metadata log',
    )
  })
})

describe('retention and compaction', () => {
  /** Nine old records with two keys, two in each segment. */
  async function filled(config: OpenLogOptions['config']) {
    const result = await opened(newDir(), { config: { 'segment.bytes': 150, ...config } })
    for (const [n, record] of numbered(9).entries())
      await result.log.append({ ...record, key: `${n % 2}`, timestamp: n })
    return result
  }

  it.each([
    [{}, 'v0 v1 v2 v3 v4 v5 v6 v7 v8'],
    [{ 'cleanup.policy': 'delete' }, 'v0 v1 v2 v3 v4 v5 v6 v7 v8'],
    [{ 'retention.bytes': 300 }, 'v4 v5 v6 v7 v8'],
    [{ 'retention.ms': 1000 }, ''],
    [{ 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': 0 }, 'v6 v7 v8'],
  ])('%j leaves "%s", after rolls and on opening', async (config, left) => {
    const rolled = await filled(config)
    const plain = await filled({})
    await plain.log.close()
    for (const { log, dir, notes } of [rolled, await opened(plain.dir, { config })]) {
      expect((await valuesOf(log.read())).join(' ')).toBe(left)
      expect(log.logEndOffset).toBe(9n)
      await log.close()
      expect([...notes, ...errorsOf(dir)]).toEqual([])
    }
  })

  it('appends to a compacted segment after a truncation, and notes an earlier end', async () => {
    const { log, notes } = await opened(newDir(), {
      config: { 'segment.bytes': 220, 'cleanup.policy': 'compact' },
    })
    for (const key of 'abbc') await log.append({ key, value: key })
    await log.truncate({ toOffset: 2 })
    expect(notes).toEqual([expect.stringContaining('the log ends at 1, because compaction')])
    await log.append({ key: 'd', value: 'd' })
    expect(await valuesOf(log.read())).toEqual(['a', 'd'])
  })

  it("ignores a topic's own configs", async () => {
    const dir = join(copyFixture('broker-4.1.0'), 'compacted-0')
    const before = await all((await opened(dir, { readOnly: true })).log.read())
    const { log } = await opened(dir, {
      config: { 'segment.bytes': 100, 'min.cleanable.dirty.ratio': 0 },
    })
    for (let n = 0; n < 3; n++) await log.append({ key: 'same', value: 'x' })
    expect(await all(log.read())).toHaveLength(before.length + 3)
  })

  it('gives a damaged record no new checksum', async () => {
    const { log, dir } = await opened(newDir(), { config: { 'segment.bytes': 100 } })
    await log.append(numbered(2).map((record) => ({ ...record, key: 'k' })))
    await log.append({ key: 'other' })
    await log.close()
    flipBit(logFiles(dir)[0], 79)
    const again = await opened(dir, { config: { 'cleanup.policy': 'compact' } })
    expect(again.notes).toEqual([expect.stringContaining('has failed')])
    await expect(all(again.log.read())).rejects.toMatchObject({ code: 'KAFKATS_CORRUPT_BATCH' })
  })
})
