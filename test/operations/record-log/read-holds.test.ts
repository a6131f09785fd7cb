import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { setTimerSource } from '../../../src/base/platform/timers.ts'
import type { OpenLogOptions, RecordLog } from '../../../src/index.ts'
import { LONGEST_WAIT_MS } from '../../../src/operations/record-log/cleanup.ts'
import { LONG_HOLD_MS } from '../../../src/operations/record-log/read-holds.ts'
import { diskFileSystem, type FileSystem } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { all, newDir, offsetsOf, opened } from './opened.ts'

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
  const longTimers: (() => void)[] = []
  setTimerSource({
    ...{ clearInterval, clearTimeout, queueMicrotask, setInterval, Date },
    setTimeout: ((run: () => void, ms: number) => {
      if (ms === LONGEST_WAIT_MS) longTimers.push(run)
      return setTimeout(run, ms)
    }) as typeof setTimeout,
    performance: { now: () => performance.now() + skippedMs },
  })
  atEndOfTest(() => setTimerSource())
  return Object.assign(
    (ms = 24 * 60 * 60 * 1000) => {
      skippedMs += ms
      if (ms > LONGEST_WAIT_MS) for (const run of longTimers.splice(0)) run()
    },
    { longTimers },
  )
}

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
    'compaction continues after the %s of a read',
    async (way) => {
      const { log } = await filled({ cleanupIntervalMs })
      const controller = new AbortController()
      const reads = [log.read({ signal: controller.signal })]
      await reads[0]?.next()
      await putAll(log, 2)
      expect(await isCompacted(log)).toBe(false)
      if (way === 'return') await reads[0]?.return?.()
      if (way === 'abort') controller.abort()
      if (way === 'collection') reads.pop()
      const collect = way === 'collection' ? collectGarbage : nextTurn
      await expect.poll(() => collect().then(() => isCompacted(log))).toBe(true)
    },
  )

  it.each(RANGES)('a read may pause for any time, with one note: %j', async (range, from, to) => {
    const skipTime = fakeIdleTime()
    const { log, notes } = await filled({ cleanupIntervalMs })
    const offsets: number[] = []
    for await (const { offset } of log.read(range)) {
      if (offsets.push(Number(offset)) > 2) continue
      skipTime()
      await putAll(log, 2)
      // A pass that was running when the read began may have set its timer only now.
      const laterNotes = () => (skipTime(), notes)
      await expect.poll(laterNotes).toEqual([expect.stringContaining('waits for a read')])
    }
    expect(offsets).toEqual(FIRST_ROUND.slice(from, to))
    await expect.poll(() => isCompacted(log)).toBe(true)
    expect(notes).toHaveLength(1)
  })
})

async function collectGarbage() {
  setFlagsFromString('--expose-gc')
  ;(runInNewContext('gc') as () => void)()
  await nextTurn()
}

it('a dropped iterator still answers the call that waits', async () => {
  const { log } = await opened()
  const next = log.read({ follow: true }).next()
  await collectGarbage().then(collectGarbage)
  await log.append({ value: 'a' })
  expect((await next).value).toMatchObject({ offset: 0n })
})

it.each([
  ['is short', LONG_HOLD_MS / 2, 0],
  ['holds back no compaction that is due', 2 * LONG_HOLD_MS, 1],
])('a pause that %s gets no note', async (_, pausedMs, ratio) => {
  const skipTime = fakeIdleTime()
  const { log, notes } = await filled({ config: { ...config, 'min.cleanable.dirty.ratio': ratio } })
  const read = log.read()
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

describe('a read that begins during a pass, and ends before it', () => {
  /** The read begins when a pass that would remove the whole first round writes its first segment. */
  async function duringPass(cleanupIntervalMs: number | undefined) {
    let onWrite: (() => void) | undefined
    const fs: FileSystem = {
      ...diskFileSystem,
      open(path, mode) {
        if (path.endsWith('.log.cleaned')) onWrite?.()
        return diskFileSystem.open(path, mode)
      },
    }
    const { log, notes } = await opened(newDir(), { sync: false, config, cleanupIntervalMs }, fs)
    await putAll(log)
    const holder = log.read({ untilOffset: 8 })
    await holder.next()
    await putAll(log, 2)
    // A truncation ends any pass that is still running.
    await log.truncate({ toOffset: log.logEndOffset - 1n })
    const read = log.read({ untilOffset: KEYS })
    const first = new Promise((resolve) => {
      onWrite = () => {
        onWrite = undefined
        // A program cannot run inside a call of the file system, but at the next pause of the pass.
        queueMicrotask(() => resolve(read.next()))
      }
    })
    await holder.return?.()
    return { log, notes, read, first: await first }
  }

  it('waits for it without the timer', async () => {
    expect((await duringPass(undefined)).first).toMatchObject({ done: true })
  })

  it('makes it wait with the timer, while appends continue', async () => {
    const { log, read, first } = await duringPass(1)
    expect(first).toMatchObject({ value: { offset: 0n } })
    await putAll(log)
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
    await expect.poll(() => isCompacted(log)).toBe(true)
  })

  it.each(['close', 'truncate'] as const)('does not make %s wait', async (call) => {
    const { log, read } = await duringPass(1)
    await log[call]({ toOffset: 2 * KEYS })
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
  })

  it('ends it after a long pause, and keeps its records', async () => {
    const skipTime = fakeIdleTime()
    const { log, read, notes } = await duringPass(1)
    await expect.poll(() => skipTime.longTimers).toHaveLength(1)
    skipTime()
    await expect.poll(() => notes).toEqual([expect.stringContaining('waits for a read')])
    expect(await offsetsOf(read)).toEqual(FIRST_ROUND.slice(1))
    await expect.poll(() => isCompacted(log)).toBe(true)
  })
})

describe('a read that outlasts its log', () => {
  async function closedDuringRead() {
    const { log, dir } = await filled()
    for (const key of ['5', '6']) await log.append({ key, value: Buffer.alloc(95_000) })
    const read = log.read()
    await read.next()
    return { log, dir, read }
  }

  it('yields the keys that its own cleaner has left', async () => {
    const { log, read } = await closedDuringRead()
    await putAll(log, 2)
    expect(await log.get(5)).toBeUndefined()
    await log.close()
    expect(await offsetsOf(read)).toEqual([1, 2, 3, 4, 7, 8, 9, 10, 11, 12, 13])
  })

  it('rejects if the next writer compacts beyond its end', async () => {
    const { log, dir, read } = await closedDuringRead()
    await log.close()
    await putAll((await opened(dir, { config })).log, 2)
    await expect(all(read)).rejects.toThrow('keys may be missing')
  })
})
