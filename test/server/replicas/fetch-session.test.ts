import { expect, it, vi } from 'vitest'
import {
  FetchSessionCache,
  type FetchContext,
  type FetchOutcome,
  type FetchTarget,
} from '../../../src/server/replicas/fetch-session.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

const FINE: FetchOutcome = {
  errorCode: 0,
  highWatermark: 5n,
  logStartOffset: 0n,
  recordsBytes: 0,
  isDiverging: false,
}
const UNKNOWN: FetchOutcome = { ...FINE, errorCode: 3, highWatermark: -1n, logStartOffset: -1n }

function targets(count: number, from = 0): FetchTarget[] {
  return Array.from({ length: count }, (_, i) => ({
    topic: 'orders',
    topicId: '',
    partition: from + i,
    fetchOffset: 0n,
    partitionMaxBytes: 1,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1n,
  }))
}

class Sessions {
  nowMs = 0
  readonly cache: FetchSessionCache

  constructor(maxPartitions: number) {
    this.cache = new FetchSessionCache({
      slots: 10,
      maxPartitions,
      maxSessionPartitions: 25_000,
      now: () => this.nowMs,
    })
  }

  open(
    sessionId: number,
    sessionEpoch: number,
    wanted: readonly FetchTarget[],
  ): FetchContext | string {
    return this.cache.open({
      ...{ sessionId, sessionEpoch, usesTopicIds: false, targets: wanted, forgotten: [] },
    })
  }

  /** A full fetch. @returns the session's id */
  full(count: number, outcome = FINE): number {
    const context = this.open(0, 0, targets(count))
    if (typeof context === 'string') expect.fail(context)
    return context.conclude(context.targets.map(() => outcome)).sessionId
  }
}

it('sessions share a limit of partitions, and a fetch beyond it has no session', () => {
  const sessions = new Sessions(100)
  const first = sessions.full(60)
  expect(first).not.toBe(0)
  expect(sessions.full(60)).toBe(0)
  expect(sessions.full(40)).not.toBe(0)
  expect(sessions.cache.partitionCount).toBe(100)
  // Unused for two minutes: both are evicted.
  sessions.nowMs = 130_000
  expect(sessions.full(100)).not.toBe(0)
  expect(sessions.cache).toMatchObject({ size: 1, partitionCount: 100 })
  expect(sessions.full(101)).toBe(0)
})

it('a session that grows beyond the limit ends, and the client begins a new one', () => {
  const sessions = new Sessions(100)
  const id = sessions.full(60)
  expect(typeof sessions.open(id, 1, targets(30, 60))).toBe('object')
  expect(sessions.cache.partitionCount).toBe(90)
  expect(sessions.open(id, 2, targets(30, 90))).toBe('FETCH_SESSION_ID_NOT_FOUND')
  expect(sessions.cache).toMatchObject({ size: 0, partitionCount: 0 })
})

it('a fetch of mostly unknown partitions has no session', () => {
  const sessions = new Sessions(100)
  expect(sessions.full(10, UNKNOWN)).toBe(0)
  expect(sessions.cache).toMatchObject({ size: 0, partitionCount: 0 })
})

it('closing a session returns its partitions', () => {
  const sessions = new Sessions(100)
  const id = sessions.full(60)
  sessions.open(id, -1, [])
  expect(sessions.cache).toMatchObject({ size: 0, partitionCount: 0 })
})

it('a session that nobody uses makes room, though the clock is set back', () => {
  useFakeTimers({ toFake: ['Date', 'performance'] })
  atEndOfTest(() => void vi.useRealTimers())
  const cache = new FetchSessionCache({ slots: 1, maxPartitions: 100, maxSessionPartitions: 100 })
  const full = (): number => {
    const from = { sessionId: 0, sessionEpoch: 0, usesTopicIds: false, forgotten: [] }
    const context = cache.open({ ...from, targets: targets(1) })
    if (typeof context === 'string') expect.fail(context)
    return context.conclude([FINE]).sessionId
  }
  expect([full() > 0, full()]).toEqual([true, 0])
  vi.advanceTimersByTime(130_000)
  vi.setSystemTime(0)
  expect(full()).toBeGreaterThan(0)
})

it('a session grows no larger than a full fetch can be', () => {
  const sessions = new Sessions(200_000)
  const id = sessions.full(20_000)
  expect(sessions.open(id, 1, targets(5000, 20_000))).toMatchObject({ sessionId: id })
  expect(sessions.open(id, 2, targets(1, 25_000))).toBe('FETCH_SESSION_ID_NOT_FOUND')
  expect(sessions.cache.partitionCount).toBe(0)
})

it('a session keeps no name that is too long for a topic', () => {
  const sessions = new Sessions(100)
  const wide = targets(1).map((target) => ({ ...target, topic: '€' }))
  expect(sessions.open(sessions.full(10), 1, wide)).toBe('FETCH_SESSION_ID_NOT_FOUND')
  const impossible = targets(1).map((target) => ({ ...target, topic: 'x'.repeat(250) }))
  expect(sessions.open(sessions.full(10), 1, impossible)).toBe('FETCH_SESSION_ID_NOT_FOUND')
  const full = sessions.open(0, 0, [...targets(10), ...impossible]) as FetchContext
  expect(full.conclude(full.targets.map(() => FINE)).sessionId).toBe(0)
  expect(sessions.cache.size).toBe(0)
})
