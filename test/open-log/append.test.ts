import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { describe, expect, it, vi } from 'vitest'
import { COMPRESSION_TYPES } from '../../src/records/compression.ts'
import { Log } from '../../src/index.ts'
import { storageIoError } from '../../src/storage/files/io-errors.ts'
import { all, diskWith, errorsOf, newDir, numbered, opened, valuesOf } from './opened.ts'

function batchesOf(dir: string) {
  const log = Log.open(dir, { readOnly: true })
  const batches = [...log.batches()]
  log.close()
  return batches
}

it('takes strings, bytes, nulls, times and headers in each form', async () => {
  const { log } = await opened()
  const offsets = await log.append([
    { key: 'ä', value: Uint8Array.of(255), timestamp: new Date(5), headers: { a: '1', b: null } },
    { key: '', value: null, timestamp: 6, headers: [{ key: 'a', value: '' }, ['a', Buffer.of(0)]] },
    { value: '', timestamp: -7n, headers: new Map([['m', 'x']]) },
  ])
  expect(offsets).toEqual({ firstOffset: 0n, lastOffset: 2n })
  const b = (text: string) => Buffer.from(text)
  const records = await all(log.read())
  expect(records).toEqual([
    {
      offset: 0n,
      timestamp: 5n,
      key: b('ä'),
      value: Buffer.of(255),
      headers: [
        { key: 'a', value: b('1') },
        { key: 'b', value: null },
      ],
    },
    {
      offset: 1n,
      timestamp: 6n,
      key: b(''),
      value: null,
      headers: [
        { key: 'a', value: b('') },
        { key: 'a', value: b('\0') },
      ],
    },
    { offset: 2n, timestamp: -7n, key: null, value: b(''), headers: [{ key: 'm', value: b('x') }] },
  ])
  const { log: copy } = await opened()
  await copy.append(records)
  expect(await all(copy.read())).toEqual(records)
  expect(await log.append([])).toEqual({ firstOffset: 3n, lastOffset: 2n })
})

it('gives concurrent calls a batch each in their order, one write and one background sync', async () => {
  const calls: string[] = []
  const fs = diskWith((file) => ({
    write: (...args) => (calls.push('write'), file.write(...args)),
    writev: (...args) => (calls.push('write'), file.writev(...args)),
    sync: () => (calls.push('blocking sync'), file.sync()),
    syncAhead: async () => (calls.push('sync'), file.syncAhead?.()),
  }))
  const { log, dir } = await opened(newDir(), {}, fs)
  await log.append({ value: Buffer.of(0) })
  calls.length = 0
  const value = Buffer.alloc(20_000)
  const offsets = await Promise.all(
    Array.from({ length: 99 }, (_, n) => log.append({ value: value.fill(n + 1) })),
  )
  expect(calls).toEqual(['write', 'sync'])
  const numbers = [...Array(100).keys()]
  expect(offsets.map(({ firstOffset }) => Number(firstOffset))).toEqual(numbers.slice(1))
  expect((await all(log.read())).map((record) => record.value?.at(-1))).toEqual(numbers)
  expect(batchesOf(dir)).toHaveLength(100)
})

describe.each([1, 300])('a bad record after %d good ones', (count) => {
  it.each([
    [{ key: 'k', value: { a: 1 } }, 'JSON.stringify'],
    [{ key: 1 }, 'the key of a record must be a string, bytes or null'],
    [{ key: 'k', vaule: 'x' }, 'a record has no field vaule'],
    ['text', 'a record must be an object'],
    [Buffer.from('bytes'), 'a record must be an object'],
    [Promise.resolve({ value: 'x' }), 'a record must be an object'],
    [undefined, 'a record must be an object'],
    [{ key: 'k', timestamp: 1.5 }, 'a safe integer'],
    [{ key: 'k', timestamp: new Date(Number.NaN) }, 'a valid Date'],
    [{ key: 'k', headers: 'a=b' }, 'an object or a list'],
    [{ key: 'k', headers: [{ key: 'a', val: 'b' }] }, 'a header must be'],
    [{ key: 'k', timestamp: 2n ** 60n }, 'has timestamp'],
    [{ value: 'x' }, 'has no key'],
    [{ key: 'k', value: 'x'.repeat(1500) }, 'segment.bytes'],
    [{ key: 'k', value: 'x'.repeat(2500) }, 'max.message.bytes'],
  ])('writes nothing, and affects no other call: %#', async (bad, message) => {
    const config = { 'cleanup.policy': 'compact', 'segment.bytes': 1000, 'max.message.bytes': 2000 }
    const { log } = await opened(newDir(), { config })
    const good = { key: 'k', value: 'good' }
    const before = log.append(good)
    const refused = log.append([...Array<typeof good>(count).fill(good), bad as never])
    const after = log.append(good)
    await expect(refused).rejects.toThrow(message)
    expect([await before, await after]).toEqual(
      [0n, 1n].map((n) => ({ firstOffset: n, lastOffset: n })),
    )
    expect(await valuesOf(log.read())).toEqual(['good', 'good'])
  })
})

it.each(COMPRESSION_TYPES)(
  'divides a long call, also if %s makes it longer',
  async (compression) => {
    const { log, dir } = await opened(newDir(), {
      compression,
      config: { 'max.message.bytes': 2079 },
    })
    const values = Array.from({ length: 9 }, () => randomBytes(1000))
    expect(await log.append(values.map((value) => ({ value })))).toEqual({
      firstOffset: 0n,
      lastOffset: 8n,
    })
    expect((await all(log.read())).map(({ value }) => value)).toEqual(values)
    expect(new Set(batchesOf(dir).map((batch) => batch.compressionType))).toEqual(
      new Set([compression]),
    )
  },
)

it('closes after the appends that were made, and refuses later calls', async () => {
  const { log, dir } = await opened()
  const appended = log.append(numbered(2))
  const closed = log[Symbol.asyncDispose]()
  for (const call of [() => log.append({}), () => log.flush(), () => all(log.read())])
    await expect(call()).rejects.toMatchObject({ code: 'KAFKATS_LOG_CLOSED' })
  await Promise.all([appended, closed, log.close()])
  expect(await valuesOf((await opened(dir)).log.read())).toEqual(['v0', 'v1'])
})

it('syncs only for flush with sync: false, and does not hide its failure on closing', async () => {
  const syncAhead = vi.fn(() => Promise.resolve())
  const { log } = await opened(
    newDir(),
    { sync: false },
    diskWith(() => ({ syncAhead })),
  )
  await log.append({})
  expect(syncAhead).not.toHaveBeenCalled()
  await log.flush()
  expect(syncAhead).toHaveBeenCalledOnce()
  await log.append({})
  syncAhead.mockRejectedValue(new Error('no disk'))
  await expect(log.flush()).rejects.toThrow('no disk')
  await expect(log.close()).rejects.toThrow('no disk')
})

it.each([
  ['ENOSPC', 'writev'],
  ['EIO', 'syncAhead'],
] as const)('rejects every call after %s in %s, until it is opened again', async (code, method) => {
  const failure = storageIoError(method, 'log', Object.assign(new Error(code), { code }))
  let isFailing = false
  const fs = diskWith((file) => ({
    [method]: (...args: Parameters<typeof file.writev>) => {
      if (isFailing) throw failure
      return file[method]?.(...args)
    },
  }))
  const { log, dir } = await opened(newDir(), {}, fs)
  await log.append({ value: 'kept' })
  const followed = expect(all(log.read({ follow: true }))).rejects.toThrow('must be opened again')
  isFailing = true
  const outcomes = await Promise.allSettled([log.append({}), log.append({})])
  expect(outcomes).toEqual(Array(2).fill({ status: 'rejected', reason: failure }))
  isFailing = false
  for (const call of [() => log.append({}), () => log.flush(), () => log.truncate({ toOffset: 0 })])
    await expect(call()).rejects.toMatchObject({ code: 'KAFKATS_LOG_CLOSED', cause: failure })
  await followed
  const { log: again } = await opened(dir)
  await log.close()
  await again.append({ value: 'next' })
  expect(await valuesOf(again.read())).toEqual(['kept', 'next'])
  expect(errorsOf(dir)).toEqual([])
})

it('rejects an append to a directory that was removed', async () => {
  const { log, dir } = await opened()
  await log.append({})
  rmSync(dir, { recursive: true })
  await expect(log.append({})).rejects.toThrow('was removed')
})
