import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { setTimerSource } from '../../src/base/platform/timers.ts'
import type { OpenLogOptions, RecordLog } from '../../src/index.ts'
import { LONG_PIN_MS } from '../../src/open-log/read-pins.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { newDir, offsetsOf, opened } from './opened.ts'

const KEYS = 12
const SEGMENTS = { 'segment.bytes': 200_000 }
const config = { ...SEGMENTS, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }
const FIRST_ROUND = Array.from({ length: KEYS }, (_, n) => n)

/** Four records fill a segment, and a read takes two ahead. */
async function putAll(log: RecordLog, rounds = 1) {
  for (let n = 0; n < rounds * KEYS; n++)
    await log.append({
      key: `${n % KEYS}`,
      value: Buffer.alloc(45_000),
      timestamp: log.logEndOffset,
    })
}

async function filled(options: OpenLogOptions = {}) {
  const result = await opened(newDir(), { sync: false, config, ...options })
  await putAll(result.log)
  return result
}

const isCompacted = async (log: RecordLog) => (await log.get(KEYS - 1)) === undefined

/** @returns a function that lets a day pass */
function fakeIdleTime() {
  let skippedMs = 0
  setTimerSource({
    ...{ clearInterval, clearTimeout, queueMicrotask, setInterval, setTimeout, Date },
    performance: { now: () => performance.now() + skippedMs },
  })
  atEndOfTest(() => setTimerSource())
  return (ms = 24 * 60 * 60 * 1000) => void (skippedMs += ms)
}

/** Only a follower with an end keeps a pass from the records that it has yet to read. */
const FOLLOWER = { untilOffset: KEYS, follow: true }

const RANGES = [
  [{}, 0, KEYS],
  [{ untilOffset: 1000 }, 0, KEYS],
  [{ untilOffset: 10 }, 0, 10],
  [{ untilOffset: 10, follow: true }, 0, 10],
  [{ untilTimestamp: 10 }, 0, 10],
  [{ last: 10 }, 2, KEYS],
] as const

describe.each([undefined, 1])('with cleanupIntervalMs %s', (cleanupIntervalMs) => {
  it.each(RANGES)(
    'a loop that appends gets what the log had, and compaction follows: %j',
    async (range, from, to) => {
      const { log, notes } = await filled({ cleanupIntervalMs })
      const offsets: number[] = []
      for await (const { offset } of log.read(range))
        if (offsets.push(Number(offset)) === 1) await putAll(log, 2)
      expect(offsets).toEqual(FIRST_ROUND.slice(from, to))
      await expect.poll(() => isCompacted(log)).toBe(true)
      expect(notes).toEqual([])
    },
  )

  it.each(['return', 'abort', 'collection'])(
    'compaction continues after the %s of a follower',
    async (way) => {
      const { log } = await filled({ cleanupIntervalMs })
      const controller = new AbortController()
      const reads = [log.read({ ...FOLLOWER, signal: controller.signal })]
      await reads[0]?.next()
      await putAll(log, 2)
      expect(await isCompacted(log)).toBe(false)
      if (way === 'return') await reads[0]?.return?.()
      if (way === 'abort') controller.abort()
      if (way === 'collection') await collected(new WeakRef(reads.pop() ?? expect.fail()))
      await expect.poll(() => isCompacted(log)).toBe(true)
    },
  )

  it.each(RANGES.filter(([range]) => !('follow' in range)))(
    'compaction does not wait for a read, which keeps its records: %j',
    async (range, from, to) => {
      const { log, notes } = await filled({ cleanupIntervalMs })
      const read = log.read(range)
      const first = read.next()
      await putAll(log, 2)
      await expect.poll(() => isCompacted(log)).toBe(true)
      expect((await first).value).toMatchObject({ offset: BigInt(from) })
      expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(from + 1, to))
      expect(notes).toEqual([])
    },
  )

  it('a follower may pause for any time, with one note', async () => {
    const skipTime = fakeIdleTime()
    const { log, notes } = await filled({ cleanupIntervalMs })
    const offsets: number[] = []
    for await (const { offset } of log.read(FOLLOWER)) {
      if (offsets.push(Number(offset)) > 2) continue
      skipTime()
      await putAll(log, 2)
      await expect.poll(() => notes).toEqual([expect.stringContaining('waits for a read')])
    }
    expect(offsets).toEqual(FIRST_ROUND)
    await expect.poll(() => isCompacted(log)).toBe(true)
    expect(notes).toHaveLength(1)
  })
})

async function collectGarbage() {
  setFlagsFromString('--expose-gc')
  ;(runInNewContext('gc') as () => void)()
  await nextTurn()
}

/** Collects garbage only until the object is gone, because each collection of the heap is slow. */
async function collected(dropped: WeakRef<object>) {
  do await nextTurn().then(collectGarbage)
  while (dropped.deref() !== undefined)
}

it('a dropped iterator still answers the call that waits', async () => {
  const { log } = await opened()
  const next = log.read({ follow: true }).next()
  await collectGarbage().then(collectGarbage)
  await log.append({ value: 'a' })
  expect((await next).value).toMatchObject({ offset: 0n })
})

it.each([
  ['is short', LONG_PIN_MS / 2, 0],
  ['holds back no compaction that is due', 2 * LONG_PIN_MS, 1],
])('a pause that %s gets no note', async (_, pausedMs, ratio) => {
  const skipTime = fakeIdleTime()
  const { log, notes } = await filled({ config: { ...config, 'min.cleanable.dirty.ratio': ratio } })
  const read = log.read(FOLLOWER)
  await read.next()
  skipTime(pausedMs)
  await putAll(log, 2)
  expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
  expect(notes).toEqual([])
})

it('a follower gets no note for the time in which it has waited for records', async () => {
  const skipTime = fakeIdleTime()
  const { log, notes } = await filled()
  const read = log.read({ offset: KEYS - 1, untilOffset: 2 * KEYS, follow: true })
  await read.next()
  const next = read.next()
  await log.flush()
  skipTime()
  await putAll(log, 3)
  await next
  expect(await offsetsOf(read)).toHaveLength(KEYS - 1)
  expect(notes).toEqual([])
})

describe('a tombstone that expires at once', () => {
  async function beforeTombstone() {
    const result = await filled({ config: { ...config, 'delete.retention.ms': 0 } })
    await result.log.append({ key: '0' })
    const pad = async () => {
      for (let n = 0; n < 5; n++)
        await result.log.append({ key: 'other', value: Buffer.alloc(45_000) })
    }
    await result.log.append({ key: 'last', value: Buffer.alloc(1) })
    const read = result.log.read({ follow: true })
    expect((await read.next()).value).toMatchObject({ offset: 0n })
    return { ...result, read, pad }
  }

  it('stays for a follower that has yielded the value before it', async () => {
    const { log, read, pad, notes } = await beforeTombstone()
    await pad().then(pad).then(pad)
    expect(await log.get(0)).toBeUndefined()
    const offsets: bigint[] = []
    for await (const { offset } of read) if (offsets.push(offset) && offset > KEYS) break
    expect(offsets).toContain(BigInt(KEYS))
    await pad()
    expect(await log.get(KEYS)).toBeUndefined()
    expect(notes).toEqual([])
  })

  it('stays however long that follower pauses', async () => {
    const skipTime = fakeIdleTime()
    const { log, read, pad, notes } = await beforeTombstone()
    skipTime()
    await pad().then(pad).then(pad)
    await log.close()
    expect(await offsetsOf(read)).toContain(KEYS)
    expect(notes).toEqual([expect.stringContaining('waits for a read')])
  })
})

it('a follower that lags holds up no compaction before tombstones expire', async () => {
  const { log } = await filled()
  const read = log.read({ follow: true })
  await read.next()
  await putAll(log, 3)
  expect(await log.get(2 * KEYS - 1)).toBeUndefined()
  await read.return?.()
})

it.each([6, 9])(
  'a read keeps deleted records, and ends at a truncation to %d',
  async (toOffset) => {
    const { log } = await filled({ config: SEGMENTS })
    const read = log.read()
    await read.next()
    await log.deleteRecords({ beforeOffset: 5 })
    await log.truncate({ toOffset })
    await putAll(log)
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1, toOffset))
  },
)

describe('a read that the cleaner has overtaken', () => {
  async function overtaken() {
    const { log, dir } = await filled()
    const read = log.read()
    await read.next()
    await putAll(log, 2)
    expect(await isCompacted(log)).toBe(true)
    return { log, dir, read }
  }

  it('keeps its records beside a truncation beyond its end', async () => {
    const { log, read } = await overtaken()
    await log.truncate({ toOffset: 3 * KEYS - 1 })
    await putAll(log)
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
  })

  it('keeps its records beyond the close, and beside the next writer', async () => {
    const { log, dir, read } = await overtaken()
    await log.close()
    await putAll((await opened(dir, { config })).log, 2)
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
  })
})
