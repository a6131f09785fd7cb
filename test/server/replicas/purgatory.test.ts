import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Purgatory, type DelayedOperation } from '../../../src/server/replicas/purgatory.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

beforeEach(() => {
  useFakeTimers()
})
afterEach(() => {
  vi.useRealTimers()
})

/** What runs after the caller has returned, and what is due in so many milliseconds. */
const pass = (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms)

const AT_ONCE = { run: (work: () => void): void => work() }

/** Completes as soon as `ready` is set, and notes what happens. */
class Probe implements DelayedOperation {
  readonly keys: readonly string[]
  readonly events: string[] = []
  ready = false
  breaks = false

  constructor(...keys: string[]) {
    this.keys = keys
  }

  tryComplete(): boolean {
    if (this.breaks) throw new Error('broken')
    if (this.ready) this.events.push('completed')
    return this.ready
  }

  expire(): void {
    this.events.push('expired')
  }

  fail(error: unknown): void {
    this.events.push(String(error))
  }
}

it('completes at once what can be', () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a')
  probe.ready = true
  purgatory.tryCompleteElseWatch(probe, 10_000)
  expect(probe.events).toEqual(['completed'])
  expect(purgatory.size).toBe(0)
})

it('each waits for one turn, however many events come meanwhile, and none is forgotten when its time is over', async () => {
  const turns: (() => void)[] = []
  const purgatory = new Purgatory({ run: (work) => turns.push(work) })
  const probes = Array.from({ length: 50 }, () => new Probe('a', 'b'))
  for (const probe of probes) purgatory.tryCompleteElseWatch(probe, 10_000)
  for (const probe of probes) probe.ready = true
  for (const key of ['a', 'b', 'a']) {
    purgatory.check(key)
    await pass(0)
  }
  expect([purgatory.size, turns.length]).toEqual([50, 50])
  await pass(10_000)
  expect([purgatory.size, turns.length]).toEqual([50, 100])
  for (const work of turns.reverse()) work()
  expect(purgatory.size).toBe(0)
  expect(probes.flatMap(({ events }) => events)).toEqual(probes.map(() => 'completed'))
})

it('completes after the event, not inside it, and once', async () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a', 'b')
  const other = new Probe('c')
  purgatory.tryCompleteElseWatch(probe, 10_000)
  purgatory.tryCompleteElseWatch(other, 10_000)
  purgatory.check('a')
  await pass(0)
  expect(probe.events).toEqual([])
  probe.ready = true
  other.ready = true
  purgatory.check('a')
  purgatory.check('b')
  expect(probe.events).toEqual([])
  await pass(0)
  expect(probe.events).toEqual(['completed'])
  expect(other.events).toEqual([])
  expect(purgatory.size).toBe(1)
  purgatory.expireAll()
  expect(other.events).toEqual(['expired'])
})

it('expires what nothing completes', async () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a')
  purgatory.tryCompleteElseWatch(probe, 5)
  await pass(5)
  expect(probe.events).toEqual(['expired'])
  probe.ready = true
  purgatory.check('a')
  await pass(0)
  expect(probe.events).toEqual(['expired'])
})

it('drops operations whose client has gone', async () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a')
  const aborted = new AbortController()
  purgatory.tryCompleteElseWatch(probe, 5, { signal: aborted.signal })
  aborted.abort()
  expect(purgatory.size).toBe(0)
  await pass(20)
  expect(probe.events).toEqual([])
})

it('a failure ends the operation alone', async () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a')
  const sound = new Probe('a')
  purgatory.tryCompleteElseWatch(probe, 10_000)
  purgatory.tryCompleteElseWatch(sound, 10_000)
  probe.breaks = true
  sound.ready = true
  purgatory.check('a')
  await pass(0)
  expect(probe.events).toEqual(['Error: broken'])
  expect(sound.events).toEqual(['completed'])
  expect(purgatory.size).toBe(0)
})

it('nothing begins to wait after a stop', () => {
  const purgatory = new Purgatory(AT_ONCE)
  purgatory.expireAll()
  const probe = new Probe('a')
  purgatory.tryCompleteElseWatch(probe, 10_000)
  expect([probe.events, purgatory.size]).toEqual([['expired'], 0])
})

it('events that take long are tried in several turns, and those so far before the time is over', async () => {
  const turns: (() => void)[] = []
  const purgatory = new Purgatory({ run: (work) => turns.push(work) })
  const probe = new Probe('a', 'b', 'c')
  purgatory.tryCompleteElseWatch(probe, 10_000)
  let nowMs = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  probe.tryComplete = (key?: string): boolean => {
    nowMs += 10
    probe.events.push(key ?? '')
    return false
  }
  const report = async (): Promise<void> => {
    for (const key of probe.keys) purgatory.check(key)
    await pass(0)
  }
  await report()
  turns.shift()?.()
  expect(probe.events).toEqual(['a'])
  while (turns.length > 0) turns.shift()?.()
  expect(probe.events).toEqual(['a', 'b', 'c'])
  await pass(10_000)
  // Events that never end do not keep it from expiring.
  for (let i = 0; i < 10; i++) {
    await report()
    turns.shift()?.()
  }
  now.mockRestore()
  expect(probe.events.slice(3, 6)).toEqual(['a', 'b', 'c'])
  expect([probe.events.at(-1), purgatory.size]).toEqual(['expired', 0])
})

it('leaves its own lane to others after an event in vain, and when it expires', async () => {
  const purgatory = new Purgatory(AT_ONCE)
  const probe = new Probe('a')
  const named = (name: string) => ({ run: (work: () => void) => (probe.events.push(name), work()) })
  purgatory.tryCompleteElseWatch(probe, 100, {
    lane: named('own'),
    laterLane: named('later'),
    expiryLane: named('end'),
  })
  for (let i = 0; i < 3; i++) {
    purgatory.check('a')
    await pass(40)
  }
  expect(probe.events).toEqual(['own', 'later', 'later', 'end', 'expired'])
})

it('an event costs nothing while all wait to be tried for the one before, and counts again afterwards', async () => {
  const turns: (() => void)[] = []
  const [purgatory, probe] = [new Purgatory({ run: (work) => turns.push(work) }), new Probe('a')]
  purgatory.tryCompleteElseWatch(probe, 10_000)
  for (const ready of [false, true]) {
    probe.ready = ready
    purgatory.check('a')
    await pass(0)
    const walks = vi.spyOn(globalThis, 'queueMicrotask')
    purgatory.check('a')
    const { length } = walks.mock.calls
    walks.mockRestore()
    expect(length).toBe(0)
    turns.shift()?.()
  }
  expect(probe.events).toEqual(['completed'])
})
