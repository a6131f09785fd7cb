import { describe, expect, test, vi } from 'vitest'
import { Condition } from '../../../src/base/concurrency/condition.ts'
import { recordFeed } from '../../../src/operations/append/record-feed.ts'
import type { RecordSink } from '../../../src/operations/append/sink.ts'
import { ThroughputLimit } from '../../../src/operations/append/throughput.ts'
import { valueRecords } from '../../../src/operations/append/values.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

const wait = (ms: number) => new Condition().wait(ms)

/**
 * Appends `counts[i]` records after a pause of `pauseMs` each, on a clock that only timers move.
 * The sink's batches never become full. Returns the time at which each record was written.
 */
async function replay({
  rate = 100,
  counts = [100],
  pauseMs = 0,
  lingerMs = 0,
  flushMs = (_nth: number) => 0,
  signal = undefined as AbortSignal | undefined,
}) {
  useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  const startedAt = performance.now()
  const now = () => performance.now() - startedAt
  const written: { at: number; value: number }[] = []
  const pending: number[] = []
  let flushes = 0
  const sink: RecordSink = {
    get hasPending() {
      return pending.length > 0
    },
    add({ table, start, end }) {
      for (let row = start; row < end; row++)
        pending.push(Number(Buffer.from(table.recordAt(row).value)))
    },
    appendReady: () => undefined,
    async flush() {
      for (const value of pending.splice(0)) written.push({ at: now(), value })
      const ms = flushMs(flushes++)
      if (ms > 0) await wait(ms)
    },
  }
  async function* input() {
    let next = 0
    for (const count of counts) {
      if (next > 0 && pauseMs > 0) await wait(pauseMs)
      yield* valueRecords(Array.from({ length: count }, () => Buffer.from(String(next++))))
    }
  }
  const limit = new ThroughputLimit(rate, signal)
  const ignore = () => undefined
  const options = { limit, lingerMs, signal, now: () => 0n, onProgress: ignore, onNote: ignore }
  const state: { isDone: boolean; failure?: unknown } = { isDone: false }
  void (await recordFeed(input(), options))(sink)
    .catch((failure: unknown) => (state.failure = failure))
    .finally(() => (state.isDone = true))
  for (;;) {
    // The feed sometimes waits for a turn of the event loop, which must cost it no time.
    for (let turn = 0; turn < 4; turn++) await new Promise(setImmediate)
    if (state.isDone) break
    vi.advanceTimersToNextTimer()
  }
  limit.close()
  const timers = vi.getTimerCount()
  vi.useRealTimers()
  expect(written.map(({ value }) => value)).toEqual(written.map((_, index) => index))
  return { times: written.map(({ at }) => at), flushes, failure: state.failure, timers }
}

/** By how many milliseconds the densest stretch of records is ahead of the rate. */
function mostAheadMs(times: readonly number[], rate: number): number {
  let [most, latest] = [0, -Infinity]
  for (const [index, at] of times.entries()) {
    const lateMs = at - (index * 1000) / rate
    latest = Math.max(latest, lateMs)
    most = Math.max(most, latest - lateMs)
  }
  return most
}

describe.each([0.5, 3, 40, 1000, 7000])('at %d records a second', (rate) => {
  const total = Math.max(8, 2 * rate)

  test.each([1, 4])('each record of %d groups is written when it is due', async (groups) => {
    const counts = Array<number>(groups).fill(total / groups)
    const { times } = await replay({ rate, counts })
    expect(times).toHaveLength(total)
    const lateMs = times.map((at, index) => at - (index * 1000) / rate)
    expect(Math.min(...lateMs)).toBeGreaterThan(-1e-6)
    expect(Math.max(...lateMs)).toBeLessThanOrEqual(6)
  })

  test('a broker that takes 100 ms for each response does not lower the rate', async () => {
    const { times } = await replay({ rate, counts: [total], flushMs: () => 100 })
    expect(times).toHaveLength(total)
    expect(times.at(-1)).toBeLessThanOrEqual(((total - 1) * 1000) / rate + 210)
  })

  test.each([
    ['input', { counts: [total / 2, total / 2], pauseMs: 60_000 }],
    ['broker', { counts: [total], flushMs: (nth: number) => (nth === 1 ? 60_000 : 0) }],
  ])('no flood follows a stall of the %s', async (_, stall) => {
    const { times } = await replay({ rate, ...stall })
    expect(times).toHaveLength(total)
    expect(times.at(-1)).toBeGreaterThan(60_000)
    // One group may have been taken before the broker stalled.
    expect(mostAheadMs(times, rate)).toBeLessThanOrEqual(260 + 1000 / rate)
  })
})

test('input that is slower than the limit, but never pauses, waits for no full batch', async () => {
  const { times } = await replay({ rate: 1000, counts: Array<number>(50).fill(1), pauseMs: 2 })
  expect(Math.max(...times.map((at, index) => at - 2 * index))).toBeLessThanOrEqual(6)
})

test('a time to linger gathers the records that become due in it', async () => {
  const { times, flushes } = await replay({ rate: 100, counts: [100], lingerMs: 195 })
  expect([times.length, times[0], flushes]).toEqual([100, 195, 5])
})

test('a signal ends the wait for the next record, and leaves no timer', async () => {
  const stop = new AbortController()
  const flushMs = (nth: number) => {
    if (nth === 2) stop.abort('stopped')
    return 0
  }
  expect(await replay({ rate: 0.001, flushMs, signal: stop.signal })).toMatchObject({
    times: [1, 1_000_001, 2_000_001],
    failure: 'stopped',
    timers: 0,
  })
})

test('a failed append leaves no timer', async () => {
  const failure = new Error('refused')
  const flushMs = () => {
    throw failure
  }
  expect(await replay({ rate: 0.001, flushMs })).toMatchObject({ times: [1], failure, timers: 0 })
})
