import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { performance } from '../../src/base/platform/timers.ts'
import type { StoredRecord } from '../../src/index.ts'
import { readRecords } from '../../src/operations/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { openDescriptors, openedSince } from '../support/descriptors.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { needLinux } from '../support/linux.ts'
import {
  all,
  diskWith,
  flipBit,
  logFiles,
  newDir,
  numbered,
  offsetsOf,
  opened,
  valuesOf,
} from './opened.ts'

const nextValue = async (reader: AsyncIterator<StoredRecord, undefined>) =>
  String((await reader.next()).value?.value)

it.each(['none', 'lz4'] as const)(
  'leaves 30,000 records that a program keeps: %s',
  async (compression) => {
    const { log } = await opened(newDir(), { compression })
    const texts = Array.from({ length: 30_000 }, (_, n) => `${n}`.padEnd(50))
    for (let at = 0; at < texts.length; at += 100)
      void log.append(
        texts.slice(at, at + 100).map((text) => ({ key: text, value: text, headers: { text } })),
      )
    await log.flush()
    const records = await all(log.read())
    expect(
      records.map(({ key, value, headers }) => [key, value, headers[0]?.value].join('')),
    ).toEqual(texts.map((text) => text.repeat(3)))
  },
)

describe.each([
  'broker-4.1.0/payments-0',
  'broker-4.1.0/compacted-0',
  'broker-4.1.0/disorder-0',
  'broker-4.1.0/trimmed-0',
  'legacy/v1-gzip-0',
])('%s', (name) => {
  it('gives the records of readRecords', async () => {
    const { log, dir, notes } = await opened(join(FIXTURES, name), { readOnly: true })
    const whole = await all(log.read())
    const [from, to] = [whole[3], whole.at(-3)]
    for (const options of [
      {},
      { isolation: 'read_committed' as const },
      { offset: from?.offset, untilOffset: to?.offset },
      { timestamp: from?.timestamp, untilTimestamp: to?.timestamp },
    ]) {
      const expected = await all(
        readRecords(dir, { ...options, encoding: 'hex', onNote: () => undefined }),
      )
      const found = await all(log.read(options))
      expect(
        found.map(({ offset, timestamp, value }) => [
          offset,
          timestamp,
          value?.toString('hex') ?? null,
        ]),
      ).toEqual(expected.map(({ offset, timestamp, value }) => [offset, timestamp, value]))
    }
    expect(whole.length).toBeGreaterThan(6)
    expect(notes.filter((it) => !it.startsWith('left out'))).toEqual([])
    expect(notes.length > 0).toBe(name.endsWith('payments-0'))
  })
})

it.each([
  [{ ofset: 1 }, 'read has no option ofset'],
  [{ offset: '1' }, 'a bigint or a safe integer'],
  [{ offset: 2 }, 'outside the log'],
  [{ isolation: 'committed' }, 'must be one of'],
  [{ signal: new AbortController() }, 'an AbortSignal'],
  [1, 'must be an object'],
])('refuses the options %j', async (options, message) => {
  const { log } = await opened()
  await log.append({})
  await expect(all(log.read(options as never))).rejects.toThrow(message)
})

it.each([
  ['value', 138, false],
  ['value', 138, true],
  ['size', 79, false],
  ['size', 79, true],
])(
  'rejects at a flipped bit in the last %s, after the records before it',
  async (_, position, follow) => {
    const { log, dir } = await opened()
    for (const record of numbered(2)) await log.append(record)
    flipBit(logFiles(dir)[0], position)
    const found: StoredRecord[] = []
    await expect(all(log.read({ follow }), found)).rejects.toMatchObject({
      code: 'KAFKATS_CORRUPT_BATCH',
    })
    expect(found).toHaveLength(1)
  },
)

it.each([false, true])(
  'rejects for a lost segment after the last record, follow: %s',
  async (follow) => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    rmSync(logFiles(dir)[1] ?? '')
    const { log } = await opened(dir, { readOnly: true })
    const found: StoredRecord[] = []
    await expect(all(log.read({ follow }), found)).rejects.toThrow(/offsets .* lost/)
    expect(found.at(-1)?.offset).toBe(1999n)
  },
)

it('shows the writer a record only once it is durable', async () => {
  let finishSync: (() => void) | undefined
  const fs = diskWith(() => ({ syncAhead: () => new Promise((resolve) => (finishSync = resolve)) }))
  const { log } = await opened(newDir(), {}, fs)
  const appended = log.append({ value: 'a' })
  await expect.poll(() => finishSync).toBeDefined()
  const found: StoredRecord[] = []
  const followed = all(log.read({ follow: true, untilOffset: 1 }), found)
  expect([await all(log.read()), await all(log.read()), found, log.logEndOffset]).toEqual([
    [],
    [],
    [],
    0n,
  ])
  finishSync?.()
  await appended
  expect(await followed).toHaveLength(1)
})

describe.each([false, true])('follow, readOnly: %s', (readOnly) => {
  async function pair() {
    const writer = await opened(newDir(), { config: { 'segment.bytes': 200 } })
    return { writer: writer.log, ...(readOnly ? await opened(writer.dir, { readOnly }) : writer) }
  }

  it('continues in new segments, and after a truncation with a note', async () => {
    const { writer, log, notes } = await pair()
    const reader = log.read({ follow: true })
    for (const record of numbered(5)) {
      const next = nextValue(reader)
      await writer.append(record)
      expect(await next).toBe(record.value)
    }
    expect(log.logEndOffset).toBe(5n)
    await writer.truncate({ toOffset: 3 })
    await writer.append({ value: 'new' })
    expect(await nextValue(reader)).toBe('new')
    expect(notes).toEqual([expect.stringContaining('reading continues at offset 3')])
  })

  it.each([1, 3])('notices a truncation that calls of %d records have overgrown', async (count) => {
    const { writer, log } = await pair()
    for (const record of numbered(5)) await writer.append(record)
    const reader = log.read({ follow: true })
    for (let n = 0; n < 5; n++) await reader.next()
    await writer.truncate({ toOffset: 1 })
    for (let n = 0; n < 9; n += count) await writer.append(numbered(count, 11 + n))
    await log.close()
    expect(await valuesOf(reader)).toEqual(numbered(9, 11).map(({ value }) => value))
  })

  it('ends while it waits, by return, the signal and close, and leaves no file open', async () => {
    needLinux()
    const before = openDescriptors()
    const { writer, log } = await pair()
    await writer.append({ value: 'a' })
    const controller = new AbortController()
    const readers = [undefined, controller.signal, undefined, undefined].map((signal) =>
      log.read({ follow: true, signal }),
    )
    for (const reader of readers) expect(await nextValue(reader)).toBe('a')
    const [returned, aborted, closed] = readers.slice(0, 3).map((reader) => reader.next())
    await readers[0]?.return?.()
    expect(await returned).toMatchObject({ done: true })
    controller.abort(new Error('enough'))
    await expect(aborted).rejects.toThrow('enough')
    await Promise.all([log.close(), writer.close()])
    expect(await closed).toMatchObject({ done: true })
    expect(openedSince(before).filter((each) => each.includes('events-0'))).toEqual([])
  })
})

it('says that it cannot locate a truncation below the batches that it remembers', async () => {
  const { log: writer, dir } = await opened()
  const { log, notes } = await opened(dir, { readOnly: true })
  await Promise.all(numbered(2001).map((record) => writer.append(record)))
  const reader = log.read({ follow: true })
  for (let n = 0; n < 2001; n++) await reader.next()
  await writer.truncate({ toOffset: 1 })
  await writer.append(numbered(2000))
  await reader.next()
  expect(notes).toEqual([expect.stringContaining('earlier records may have been replaced too')])
})

describe.each(['close', 'truncate'] as const)('a slow reader beside retention and %s', (call) => {
  async function overtaken(follow: boolean) {
    const { log, notes } = await opened(newDir(), {
      config: { 'segment.bytes': 250_000, 'retention.bytes': 400_000 },
    })
    const append = (n: number) => log.append({ key: `${n % 4}`, value: Buffer.alloc(100_000) })
    for (let n = 0; n < 4; n++) await append(n)
    const reader = log.read({ follow })
    await reader.next()
    for (let n = 4; n < 14; n++) await append(n)
    await log[call]({ toOffset: 13 })
    await log.close()
    return { offsets: await offsetsOf(reader), notes }
  }

  it('gets what the log had', async () => {
    expect(await overtaken(false)).toEqual({ offsets: [1, 2, 3], notes: [] })
  })

  it('is told what it has missed if it follows', async () => {
    const { notes } = await overtaken(true)
    expect(notes).toContainEqual(expect.stringContaining('deleted before they were read'))
  })
})

it('yields what the log had when it was closed', async () => {
  const { log } = await opened()
  const followed = valuesOf(log.read({ follow: true }))
  void log.append(numbered(2))
  await log.close()
  expect(await followed).toEqual(['v0', 'v1'])
})

it('yields no truncated record, and none that has taken its place', async () => {
  const { log } = await opened()
  for (const record of numbered(4)) await log.append(record)
  const reader = log.read()
  await reader.next()
  await log.truncate({ toOffset: 2 })
  await log.append(numbered(2, 7))
  expect(await valuesOf(reader)).toEqual(['v1'])
})

it.each([{}, { untilTimestamp: 1 }])(
  'lets the event loop turn in a long read: %j',
  async (options) => {
    const { log } = await opened(newDir(), { sync: false })
    await log.append(Array(30).fill({ value: Buffer.alloc(900_000) }))
    // The clock says that a turn is due whenever it is asked before one.
    const clock = vi.spyOn(performance, 'now')
    let calls = 0
    clock.mockImplementation(() => (calls++ % 2 === 0 ? Infinity : 0))
    atEndOfTest(() => clock.mockRestore())
    let [turns, isReading] = [0, true]
    const count = () => isReading && (turns++, setImmediate(count))
    setImmediate(count)
    await all(log.read(options))
    isReading = false
    expect(turns).toBeGreaterThan(4)
  },
)
