import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { nextTurn } from '../../../src/base/platform/timers.ts'
import {
  type Done,
  type Task,
  WorkAhead,
  workAhead,
} from '../../../src/base/platform/work-ahead.ts'
import { type HeldWorker, heldWorkers } from '../../support/held-workers.ts'
import { useWorkerCode } from '../../support/worker-code.ts'

const square = (index: number): Done<number> => ({ result: index ** 2, bytes: 0 })
const large = (index: number): Done<number> => ({ result: index, bytes: 10e6 })

function start(count: number, workerCount: number): WorkAhead<number> {
  const ahead = new WorkAhead<number>({ kind: 'plan', job: undefined, count, workerCount })
  onTestFinished(() => ahead.close())
  return ahead
}

/** Lets a worker do tasks until it has to wait. @returns their indexes */
function run(worker: HeldWorker<unknown> | undefined, task: Task<number>): number[] {
  const begun: number[] = []
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => expect.unreachable('waits'))
  onTestFinished(() => wait.mockRestore())
  const noted: Task<number> = (index, onProgress) => {
    begun.push(index)
    return task(index, onProgress)
  }
  const port = { postMessage: (answer: unknown) => void worker?.emit('message', answer) }
  expect(() => workAhead((worker ?? expect.fail()).order, noted, port)).toThrow('waits')
  return begun
}

describe('WorkAhead', () => {
  test('does each task in its turn without workers', async () => {
    const task = vi.fn(square)
    const ahead = start(3, 0)
    for (const index of [0, 1, 2]) {
      expect(await ahead.take(index, task)).toBe(index ** 2)
      expect(task).toHaveBeenCalledTimes(index + 1)
    }
  })

  test('does a task whose worker has died', async () => {
    useWorkerCode(
      "port.on('message', ({ board }) => { Atomics.add(board, 0, 1); process.exit(1) })",
    )
    const ahead = start(4, 1)
    while (!ahead.hasLostWorker) await nextTurn()
    const results: unknown[] = []
    for (const index of [0, 1, 2, 3]) results.push(await ahead.take(index, square))
    expect(results).toEqual([0, 1, 4, 9])
  })

  test('waits for no task once a worker has died, and still takes the results of others', async () => {
    const workers = heldWorkers()
    const ahead = start(3, 2)
    const walk = ahead.waitFor(0)
    expect(walk.next().done).toBe(false)
    workers[0]?.emit('exit', 1)
    await ahead.ready()
    expect(walk.next()).toEqual({ done: true, value: undefined })
    workers[1]?.emit('message', [1, square(7)])
    expect(ahead.waitFor(1).next()).toEqual({ done: true, value: 49 })
  })

  test('lets a worker wait while large results are not taken, and go on at the one that is needed', () => {
    const workers = heldWorkers()
    const ahead = start(100, 1)
    expect(run(workers[0], large)).toEqual([0, 1])
    expect(ahead.waitFor(0).next()).toEqual({ done: true, value: 0 })
    expect(run(workers[0], large)).toEqual([2])
    expect(ahead.waitFor(90).next().done).toBe(false)
    expect(run(workers[0], large)).toEqual([90, 91])
    expect(ahead.waitFor(2).next()).toEqual({ done: true, value: undefined })
    expect(ahead.waitFor(90).next()).toEqual({ done: true, value: 90 })
  })

  test('frees the room of a result that arrives after its task was skipped', () => {
    const workers = heldWorkers()
    const ahead = start(100, 1)
    const skipping = (index: number): Done<number> => {
      if (index === 0) ahead.waitFor(5).next()
      return large(index)
    }
    expect(run(workers[0], skipping)).toEqual([0, 5, 6])
  })

  test('leaves a task that throws to the caller, and goes on with the next', () => {
    const workers = heldWorkers()
    const ahead = start(100, 1)
    run(workers[0], (index) => (index === 0 ? expect.fail() : large(index)))
    expect(ahead.waitFor(0).next()).toEqual({ done: true, value: undefined })
    expect(ahead.waitFor(1).next()).toEqual({ done: true, value: 1 })
  })

  test('counts the progress of a task until its result is taken', () => {
    const workers = heldWorkers()
    const ahead = start(100, 1)
    run(workers[0], (index, onProgress) => {
      for (const doneBytes of [10, 30 + index]) onProgress?.(doneBytes)
      return large(index)
    })
    expect(ahead.doneBytes).toBe(61)
    ahead.waitFor(0).next()
    expect(ahead.doneBytes).toBe(31)
  })
})
