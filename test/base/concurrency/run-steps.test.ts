import { expect, it, vi } from 'vitest'
import { runSteps } from '../../../src/base/concurrency/run-steps.ts'
import { awaitInSteps, mapStepByStep } from '../../../src/base/concurrency/steps.ts'

/** A clock that only the work moves, and turns that come by hand. */
class Loop {
  readonly #waiting: (() => void)[] = []
  #ms = 0
  readonly now = (): number => this.#ms
  readonly defer = (work: () => void): void => void this.#waiting.push(work)

  pass(ms: number): void {
    this.#ms += ms
  }

  /** @returns whether anything waited */
  turn(): boolean {
    const work = this.#waiting.shift()
    work?.()
    return work !== undefined
  }
}

it('short work is done at once', () => {
  const loop = new Loop()
  const work = (item: number): number => {
    loop.pass(0.2)
    return item * 2
  }
  expect(runSteps(loop, mapStepByStep([1, 2, 3], work), loop.now)).toEqual([2, 4, 6])
  expect(runSteps(loop, mapStepByStep([], work), loop.now)).toEqual([])
  expect(loop.turn()).toBe(false)
})

it('steps wait for a turn after each 2 ms, and a failure is theirs', async () => {
  const loop = new Loop()
  function* steps(count: number): Generator<void, number, void> {
    for (let i = 0; i < count; i++) {
      loop.pass(0.8)
      yield
    }
    if (count === 7) throw new Error('seven')
    return count
  }
  expect(runSteps(loop, steps(2), loop.now)).toBe(2)
  const long = runSteps(loop, steps(8), loop.now)
  let turns = 0
  while (loop.turn()) turns++
  expect([await long, turns]).toEqual([8, 2])
  const failed = runSteps(loop, steps(7), loop.now)
  while (loop.turn());
  await expect(failed).rejects.toThrow('seven')
})

it('long work waits for a turn after each 2 ms, and keeps its order', async () => {
  const loop = new Loop()
  let done = 0
  const work = (item: number): number => {
    loop.pass(0.8)
    done++
    return item
  }
  const items = Array.from({ length: 10 }, (_, i) => i)
  const result = runSteps(loop, mapStepByStep(items, work), loop.now)
  const turns = [done]
  while (loop.turn()) turns.push(done)
  expect(turns).toEqual([3, 6, 9, 10])
  expect(result).toBeInstanceOf(Promise)
  expect(await result).toEqual(items)
})

it('requests that take long at the same time take turns', () => {
  const loop = new Loop()
  const done: string[] = []
  for (const name of ['a', 'b']) {
    const work = (item: number): void => {
      loop.pass(20)
      done.push(`${name}${item}`)
    }
    void runSteps(loop, mapStepByStep([1, 2, 3], work), loop.now)
  }
  while (loop.turn()) continue
  expect(done).toEqual(['a1', 'b1', 'a2', 'b2', 'a3', 'b3'])
})

it('one item that takes long is not a reason to wait', () => {
  const loop = new Loop()
  const work = (): void => loop.pass(1000)
  expect(runSteps(loop, mapStepByStep([1], work), loop.now)).toEqual([undefined])
})

it('what fails in a later slice rejects', async () => {
  const loop = new Loop()
  const work = (item: number): void => {
    loop.pass(20)
    if (item === 3) throw new Error('third')
  }
  const result = runSteps(loop, mapStepByStep([1, 2, 3], work), loop.now)
  while (loop.turn()) continue
  await expect(result).rejects.toThrow('third')
})

it('steps that yield a promise go on in their lane when it has resolved', async () => {
  const loop = new Loop()
  const result = runSteps(loop, awaitInSteps(Promise.resolve(7)), loop.now)
  expect(loop.turn()).toBe(false)
  await vi.waitUntil(() => loop.turn(), { interval: 1 })
  expect(await result).toBe(7)
})
