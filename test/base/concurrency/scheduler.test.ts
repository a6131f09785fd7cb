import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { TIME_SLICE_MS, Scheduler, SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { requestLane } from '../../../src/server/scheduling/lanes.ts'

/** A clock that only work moves, and an event loop that is turned by hand. */
class Loop {
  readonly done: string[] = []
  ms = 0
  readonly #next: (() => void)[] = []
  readonly #afterPromises: (() => void)[] = []
  readonly turns = new Scheduler({
    now: () => this.ms,
    nextTurn: (work) => this.#next.push(work),
    afterPromises: (work) => this.#afterPromises.push(work),
  })

  /** A request in the lane of its name's first letter. */
  arrive(name: string, { steps = 1, ms = 1 } = {}): void {
    const lane = this.turns.lane(name.charAt(0))
    const work = (): void => {
      this.ms += ms
      this.done.push(name)
      if (--steps > 0) lane.defer(work)
    }
    if (lane.canStart()) work()
    else lane.admit(work)
  }

  /** What is done in the next turn. */
  turn(): string[] {
    const before = this.done.length
    for (const work of this.#next.splice(0)) work()
    while (this.#afterPromises.length > 0) this.#afterPromises.shift()?.()
    return this.done.slice(before)
  }

  get isIdle(): boolean {
    return this.#next.length === 0
  }
}

it('a crowd is handled over several turns, in order', () => {
  const loop = new Loop()
  for (let i = 0; i < 5; i++) loop.arrive(`a${i}`)
  expect(loop.done).toEqual(['a0', 'a1'])
  expect([loop.turn(), loop.turn()]).toEqual([['a2', 'a3'], ['a4']])
  expect(loop.isIdle).toBe(true)
})

it('a request of another kind does not wait for the crowd', () => {
  const loop = new Loop()
  for (let i = 0; i < 100; i++) loop.arrive(`a${i}`)
  loop.arrive('b0')
  expect(loop.turn()).toEqual(['a2', 'b0'])
  loop.arrive('b1')
  expect(loop.done.at(-1)).toBe('b1')
})

it('lanes get equal times, and save none while they have no work', () => {
  const loop = new Loop()
  for (let i = 0; i < 100; i++) loop.arrive('a', { ms: 4 })
  for (let i = 0; i < 50; i++) loop.turn()
  for (let i = 0; i < 100; i++) loop.arrive('b')
  loop.done.length = 0
  while (loop.done.length < 20) loop.turn()
  expect(loop.done.join('')).toMatch(/^b{4,5}abbbbabbbbabbbb/)
})

it('all work is done, a few of a kind at a time, in turns that end with the first step beyond their time', async () => {
  const request = fc.record({
    lane: fc.constantFrom('a', 'b', 'c'),
    steps: fc.integer({ min: 1, max: 20 }),
    ms: fc.nat(3),
  })
  await fc.assert(
    fc.property(fc.array(request, { maxLength: 60, size: 'max' }), (requests) => {
      const loop = new Loop()
      for (const [i, { lane, ...cost }] of requests.entries()) loop.arrive(`${lane}${i}`, cost)
      let longestMs = loop.ms
      while (!loop.isIdle) {
        const before = loop.ms
        loop.turn()
        longestMs = Math.max(longestMs, loop.ms - before)
      }
      expect(longestMs).toBeLessThan(TIME_SLICE_MS + 3)
      expect(loop.done).toHaveLength(requests.reduce((sum, { steps }) => sum + steps, 0))
      const underWay = new Set<string>()
      let most = 0
      for (const [i, name] of loop.done.entries()) {
        if (name.startsWith('a')) most = Math.max(most, underWay.add(name).size)
        if (loop.done.lastIndexOf(name) === i) underWay.delete(name)
      }
      expect(most).toBeLessThanOrEqual(4)
    }),
  )
})

it('a stopped lane finishes what it has begun, and does not keep the loop busy', () => {
  const loop = new Loop()
  loop.arrive('a0', { steps: 2 })
  const goOn = loop.turns.lane('a').pause()
  loop.arrive('a1')
  expect([loop.turn(), loop.isIdle]).toEqual([['a0'], true])
  goOn()
  expect(loop.turn()).toEqual(['a1'])
})

it('connections are accepted for the time of a turn before waiting work goes on', () => {
  const loop = new Loop()
  loop.arrive('a', { steps: 100 })
  loop.turn()
  const steps = Array.from({ length: 5 }, () => {
    loop.turns.accepted()
    loop.ms += TIME_SLICE_MS / 4
    return loop.turn().length
  })
  expect(steps).toEqual([0, 0, 0, 0, 2])
})

it('what follows from a promise belongs to the work that settled it', async () => {
  const lane = SCHEDULER.lane('test')
  const done: string[] = []
  const work = async (name: string): Promise<void> => {
    await new Promise<void>((goOn) => lane.defer(goOn))
    for (let i = 0; i < 3; i++) done.push(await Promise.resolve(name))
  }
  await Promise.all([work('a'), work('b')])
  expect(done.join('')).toBe('aaabbb')
})

it('clients cannot make more than some hundred lanes', () => {
  const lanes = new Set<unknown>()
  for (let key = 0; key < 2000; key++) {
    for (let bytes = 1; bytes < 2 ** 31; bytes *= 2) lanes.add(requestLane(key, bytes))
  }
  expect(lanes.size).toBe(5 * 128)
})

it('a stop holds new work, and not what enters again', () => {
  const loop = new Loop()
  const lane = loop.turns.lane('a')
  const goOn = lane.pause()
  loop.arrive('a new one')
  lane.readmit(() => loop.done.push('again'))
  expect([...loop.turn(), ...loop.turn()]).toEqual(['again'])
  goOn()
  expect(loop.turn()).toEqual(['a new one'])
})

it('requests that arrive during a long first step need not wait for a second one', () => {
  const loop = new Loop()
  loop.arrive('a0', { steps: 2, ms: 3 })
  loop.turn()
  loop.arrive('a1', { steps: 2, ms: 40 })
  expect(loop.turn()).toEqual([])
  loop.arrive('b')
  expect(loop.turn()).toEqual(['b', 'a1'])
})

it('work whose client has gone leaves a stopped lane at once, and none is called twice', () => {
  const loop = new Loop()
  const lane = loop.turns.lane('a')
  const goOn = lane.pause()
  const clients = ['a', 'b', 'c'].map((name) => {
    const client = new AbortController()
    lane.admit(() => loop.done.push(name), client.signal)
    return client
  })
  clients[1]?.abort()
  lane.admit(() => loop.done.push('d'), AbortSignal.abort())
  expect(loop.done).toEqual(['b', 'd'])
  goOn()
  loop.turn()
  for (const client of clients) client.abort()
  expect(loop.done).toEqual(['b', 'd', 'a', 'c'])
})

it('requests that are handed over wait in their lanes, although the turn has time', () => {
  const loop = new Loop()
  loop.turns.handOver(() => loop.arrive('a0'))
  loop.arrive('b0')
  expect(loop.done).toEqual(['b0'])
  expect(loop.turn()).toEqual(['a0'])
})

it('a timer that starts itself again gets no more time than a crowd', () => {
  const loop = new Loop()
  for (let i = 0; i < 200; i++) loop.arrive('a')
  const due = [
    function load(): void {
      loop.ms += 10
      due.push(load)
    },
  ]
  while (loop.done.length < 200) {
    for (const work of due.splice(0)) loop.turns.lane('timers').runFairly(work)
    loop.turn()
  }
  expect(loop.ms).toBeLessThanOrEqual(410)
})

it('a lane with a smaller share gets so much less time', () => {
  const loop = new Loop()
  loop.turns.lane('b', { share: 1 / 4 })
  for (const name of 'ab'.repeat(100)) loop.arrive(name)
  while (loop.done.length < 52) loop.turn()
  expect(loop.done.slice(2).filter((name) => name === 'b')).toHaveLength(10)
})
