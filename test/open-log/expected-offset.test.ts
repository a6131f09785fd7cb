import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { OffsetConflictError, type RecordToAppend } from '../../src/index.ts'
import { storageIoError } from '../../src/storage/files/io-errors.ts'
import { diskWith, errorsOf, newDir, numbered, opened, valuesOf } from './opened.ts'

const SMALL = { config: { 'max.message.bytes': 200, 'segment.bytes': 400 } }

/** The first offset of an append, or what has stopped it. */
async function outcomeOf(append: Promise<{ firstOffset: bigint }>): Promise<bigint | string> {
  try {
    return (await append).firstOffset
  } catch (error) {
    if (error instanceof OffsetConflictError) return `ends at ${error.logEndOffset}`
    return (error as Error).name
  }
}

const outcomesOf = (...appends: Promise<{ firstOffset: bigint }>[]) =>
  Promise.all(appends.map(outcomeOf))

describe.each([true, false])('with sync: %s', (sync) => {
  it('exactly one of 100 concurrent appends that expect one offset succeeds', async () => {
    const { log, dir } = await opened(newDir(), { sync })
    await log.append({ value: 'first' })
    const appends = numbered(100).map((record) => log.append(record, { expectedOffset: 1n }))
    expect(await outcomesOf(...appends)).toEqual([1n, ...Array<string>(99).fill('ends at 2')])
    await log.append({ value: 'last' }, { expectedOffset: 2 })
    expect(await valuesOf(log.read())).toEqual(['first', 'v0', 'last'])
    await log.close()
    expect(errorsOf(dir)).toEqual([])
  })

  it('a conflict is reported when the append that came first can be read', async () => {
    const { log } = await opened(newDir(), { sync })
    const first = log.append({ value: 'a' })
    const end = log.append({ value: 'b' }, { expectedOffset: 0 }).catch(() => log.logEndOffset)
    expect(await end).toBe(1n)
    await first
  })
})

it.each([0, 5])(
  'a conflict with the offset %i says where the log ends, and changes no file',
  async (expectedOffset) => {
    const { log, dir } = await opened(newDir(), SMALL)
    await log.append(numbered(3))
    const files = () =>
      readdirSync(dir).map(
        (name) => name.endsWith('.lock') || readFileSync(join(dir, name), 'latin1').slice(0, 1000),
      )
    const before = files()
    await expect(log.append(numbered(100), { expectedOffset })).rejects.toMatchObject({
      code: 'KAFKATS_OFFSET_CONFLICT',
      message: `the append expects offset ${expectedOffset}, but the log ends at 3`,
      offset: BigInt(expectedOffset),
      logEndOffset: 3n,
    })
    expect(files()).toEqual(before)
  },
)

it.each<[string, RecordToAppend[], bigint | string, bigint]>([
  ['has several records', numbered(3), 0n, 3n],
  ['fills several segments', numbered(100), 0n, 100n],
  ['is empty', [], 0n, 0n],
  ['is too large', [{ value: 'x'.repeat(300) }], 'RecordTooLargeError', 0n],
  [
    'is refused for its last batch',
    [...numbered(50), { timestamp: 2n ** 60n }],
    'InvalidTimestampError',
    0n,
  ],
  ['has no valid record', [{ value: 1 as never }], 'InvalidArgumentError', 0n],
])('counts a waiting append that %s', async (_, records, outcome, end) => {
  const { log } = await opened(newDir(), SMALL)
  const outcomes = await outcomesOf(
    log.append(records),
    log.append({ value: 'no' }, { expectedOffset: end === 0n ? Math.max(1, records.length) : 0 }),
    log.append({ value: 'yes' }, { expectedOffset: end }),
    log.append({ value: 'plain' }),
  )
  expect(outcomes).toEqual([outcome, `ends at ${end}`, end, end + 1n])
  expect(await valuesOf(log.read({ offset: end }))).toEqual(['yes', 'plain'])
})

it('leaves the offset to the next append if the one that expects it is refused or empty', async () => {
  const { log } = await opened(newDir(), SMALL)
  const outcomes = await outcomesOf(
    log.append({ value: 'x'.repeat(300) }, { expectedOffset: 0 }),
    log.append([], { expectedOffset: 0 }),
    log.append({ value: 'a' }, { expectedOffset: 0 }),
    log.append([], { expectedOffset: 0 }),
  )
  expect(outcomes).toEqual(['RecordTooLargeError', 0n, 0n, 'ends at 1'])
})

it('counts a waiting truncation', async () => {
  const { log } = await opened()
  for (const record of numbered(3)) await log.append(record)
  const truncated = log.truncate({ toOffset: 1 })
  const appends = [3, 1].map((expectedOffset) => log.append({ value: 'a' }, { expectedOffset }))
  expect(await outcomesOf(...appends)).toEqual(['ends at 1', 1n])
  await truncated
})

it('reports the failure of the disk, and no conflict with the append that has failed', async () => {
  let isFull = false
  const fs = diskWith((file) => ({
    write: (...args) => {
      if (isFull && file.size() > 0)
        throw storageIoError('write', 'log', Object.assign(new Error(), { code: 'ENOSPC' }))
      return file.write(...args)
    },
  }))
  const { log, dir } = await opened(newDir(), {}, fs)
  isFull = true
  const appends = [0, 0, 1].map((expectedOffset) => log.append({ value: 'a' }, { expectedOffset }))
  expect(await outcomesOf(...appends)).toEqual(Array(3).fill('StorageIoError'))
  expect((await opened(dir)).log.logEndOffset).toBe(0n)
})

it.each([
  [{ expectedOffset: '0' }, 'a bigint or a safe integer'],
  [{ expectedOffset: null }, 'a bigint or a safe integer'],
  [{ expectedOffset: 0.5 }, 'a bigint or a safe integer'],
  [{ expectedOffset: -1 }, 'at least 0'],
  [{ expectedOffset: 0, value: 'b' }, 'append has no option value'],
  [{ expectOffset: 0 }, 'append takes'],
  [0n, 'append takes'],
])('refuses the options %o', async (options, message) => {
  const { log } = await opened()
  await expect(log.append({ value: 'a' }, options as never)).rejects.toThrow(message)
  expect(log.logEndOffset).toBe(0n)
})

it('takes options without the offset, and stays a callback', async () => {
  const { log } = await opened()
  await log.append({ value: 'a' }, {})
  await log.append({ value: 'b' }, { expectedOffset: undefined })
  await Promise.all(numbered(2).map(log.append.bind(log)))
  expect(log.logEndOffset).toBe(4n)
})
