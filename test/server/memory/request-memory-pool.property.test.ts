import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  RequestMemoryPool,
  type Allocation,
} from '../../../src/server/memory/request-memory-pool.ts'

const LIMIT = 1000
const RESERVE = 400

it('admits what waits as soon as it fits, and every frame in the end', async () => {
  const steps = fc.array(
    fc.oneof(
      fc.record({ kind: fc.constant('admit' as const), bytes: fc.integer({ min: 1, max: 1500 }) }),
      fc.record({ kind: fc.constant('release' as const), which: fc.nat() }),
    ),
    { minLength: 1, maxLength: 100 },
  )
  await fc.assert(
    fc.property(steps, (all) => {
      const budget = new RequestMemoryPool(LIMIT, { reserveBytes: RESERVE })
      const frames: Allocation[] = []
      let told = 0
      let waited = 0
      const release = (which: number): void => {
        const [frame] = frames.splice(which % frames.length, 1)
        if (frame?.state === 'waiting') waited--
        frame?.release()
      }
      for (const step of all) {
        if (step.kind === 'admit') {
          const frame = budget.admit(step.bytes, () => told++)
          if (frame.state === 'waiting') waited++
          frames.push(frame)
        } else if (frames.length > 0) release(step.which)
        const admitted = frames.filter(({ state }) => state === 'admitted')
        const bytes = admitted.reduce((sum, frame) => sum + frame.bytes, 0)
        expect(budget.bytes).toBe(bytes)
        // Without the largest, which may be in the reserve, the rest keeps to the limit.
        const largest = Math.max(0, ...admitted.map((frame) => frame.bytes))
        expect(bytes - largest).toBeLessThanOrEqual(LIMIT - RESERVE)
        expect(frames.length - admitted.length).toBe(budget.waitingCount)
        // What waits cannot be all there is.
        if (budget.waitingCount > 0) expect(admitted.length).toBeGreaterThan(0)
      }
      while (frames.length > 0) {
        const at = frames.findIndex(({ state }) => state === 'admitted')
        expect(at).toBeGreaterThanOrEqual(0)
        release(at)
      }
      expect(told).toBe(waited)
      expect(budget.bytes).toBe(0)
    }),
  )
})

it('three frames of the largest size leave space for others', () => {
  const budget = new RequestMemoryPool(256, { reserveBytes: 100 })
  const large = [1, 2, 3].map(() => budget.admit(100, () => undefined).state)
  expect(large).toEqual(['admitted', 'waiting', 'waiting'])
  for (let i = 0; i < 100; i++) expect(budget.admit(1, () => undefined).state).toBe('admitted')
})

it('refuses what would be one frame too many to wait', () => {
  const budget = new RequestMemoryPool(10, { maxWaiting: 1 })
  const states = [10, 10, 10].map((bytes) => budget.admit(bytes, () => undefined).state)
  expect(states).toEqual(['admitted', 'waiting', 'refused'])
})

it.each([
  [4_000_000, 1_000_000],
  [70_000, 65_536],
])('no number of frames of %d bytes and more keeps those of %d out', (least, small) => {
  const budget = new RequestMemoryPool(256e6, { reserveBytes: 100e6 })
  for (let bytes = 1024 * least; bytes >= least; bytes /= 2) {
    while (budget.admit(bytes, () => undefined).state === 'admitted');
  }
  for (let i = 0; i < 15; i++) expect(budget.admit(small, () => undefined).state).toBe('admitted')
})

it('a small frame waits only for its own api, or for eight others', async () => {
  const step = fc.record({ bytes: fc.constantFrom(0, 5, 10, 400), choice: fc.nat(11) })
  const property = fc.property(fc.array(step, { minLength: 50, maxLength: 200 }), (steps) => {
    const budget = new RequestMemoryPool(1280, { reserveBytes: RESERVE, hasApiReserves: true })
    const stuck = [budget.hold(800), budget.admit(RESERVE, () => undefined)]
    const apis = new Map<Allocation, number>()
    const told = new Set<Allocation>()
    const smallOnes = (state: string): number[] =>
      [...apis].flatMap(([each, api]) => (each.state === state && each.bytes <= 10 ? [api] : []))
    for (const { bytes, choice } of steps) {
      if (bytes > 0) {
        const frame: Allocation = budget.admit(bytes, () => told.add(frame), choice)
        apis.set(frame, choice)
        if (frame.state === 'admitted') told.add(frame)
      } else [...apis.keys()].filter(({ state }) => state !== 'refused')[choice]?.release()
      const admitted = smallOnes('admitted')
      expect(new Set(admitted).size).toBe(admitted.length)
      if (admitted.length < 8)
        expect(admitted).toEqual(expect.arrayContaining(smallOnes('waiting')))
      expect(budget.bytes).toBeLessThanOrEqual(1280)
    }
    const left = [...apis.keys()].filter(({ state }) => state !== 'refused')
    for (const frame of left) expect(told.has(frame)).toBe(frame.state === 'admitted')
    for (const frame of [...stuck, ...left]) frame.release()
    expect([budget.bytes, budget.waitingCount]).toEqual([0, 0])
  })
  await fc.assert(property, { numRuns: 30 })
})

it('newcomers of any apis leave a producer that is at work its reserve', () => {
  const budget = new RequestMemoryPool(1280, { hasApiReserves: true })
  for (let i = 0; i < 1000; i++) budget.admit(10, () => undefined, i % 100, 'new')
  expect(budget.admit(10, () => undefined, 0).state).toBe('admitted')
})

it('slow producers leave the reserve of Produce to the others', () => {
  const budget = new RequestMemoryPool(1280, { hasApiReserves: true })
  for (let i = 0; i < 1000; i++) budget.admit(10, () => undefined, 0, 'slow')
  expect(budget.admit(10, () => undefined, 0).state).toBe('admitted')
})
