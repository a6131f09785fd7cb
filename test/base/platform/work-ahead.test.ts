import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { nextTurn } from '../../../src/base/platform/timers.ts'
import {
  type TaskResult,
  runTasks,
  type Task,
  type TaskList,
  WorkAhead,
} from '../../../src/base/platform/work-ahead.ts'
import { heldWorkers } from '../../support/manual-workers.ts'
import { useOrderCode } from '../../support/worker-code.ts'

const square = (index: number): TaskResult<number> => ({ result: index ** 2, bytes: 0 })
const large = (index: number): TaskResult<number> => ({ result: index, bytes: 10e6 })

function start(count: number, workerCount: number): TaskList<number> & { owner: WorkAhead } {
  const owner = new WorkAhead('plan')
  onTestFinished(() => owner.close())
  owner.start(workerCount)
  return Object.assign(owner.submit<number>(undefined, count), { owner })
}

/** Lets this thread do tasks as a worker does, until it has to wait. @returns their indexes */
async function run(list: TaskList<number>, task: Task<number>): Promise<number[]> {
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => expect.unreachable('waits'))
  onTestFinished(() => wait.mockRestore())
  const noted = vi.fn(task)
  const done = runTasks(list.spec, noted, { postMessage: (answer) => list.accept(answer) })
  await expect(done).rejects.toThrow('waits')
  return noted.mock.calls.map(([index]) => index)
}

/** Claims the first free task for a worker, which ends it when the returned function is called. */
function begin(list: TaskList<number>): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<TaskResult<number>>()
  const done = runTasks(list.spec, () => promise, { postMessage: (it) => list.accept(it) })
  return () => Promise.resolve(resolve(square(0))).then(() => done)
}

describe('WorkAhead', () => {
  test('does each task in its turn without workers', async () => {
    const task = vi.fn(square)
    const list = start(3, 0)
    for (const index of [0, 1, 2]) {
      expect(await list.take(index, task)).toBe(index ** 2)
      expect(task).toHaveBeenCalledTimes(index + 1)
    }
  })

  test('does a task whose worker has died', async () => {
    useOrderCode('Atomics.add(order.board, 0, 1); process.exit(1)')
    const list = start(4, 1)
    while (list.owner.workerCount > 0) await nextTurn()
    const results: unknown[] = []
    for (const index of [0, 1, 2, 3]) results.push(await list.take(index, square))
    expect(results).toEqual([0, 1, 4, 9])
  })

  test('waits for no task once a worker has died, and still takes the results of others', async () => {
    const workers = heldWorkers()
    const list = start(3, 2)
    const walk = list.waitFor(0)
    expect(walk.next().done).toBe(false)
    workers[0]?.emit('exit', 1)
    await list.ready()
    expect(walk.next()).toEqual({ done: true, value: undefined })
    workers[1]?.answer(1, square(7))
    expect(list.waitFor(1).next()).toEqual({ done: true, value: 49 })
  })

  test('lets a worker wait while large results are not taken, and go on at the one that is needed', async () => {
    heldWorkers()
    const list = start(100, 1)
    expect(await run(list, large)).toEqual([0, 1])
    expect(list.waitFor(0).next()).toEqual({ done: true, value: 0 })
    expect(await run(list, large)).toEqual([2])
    expect(list.waitFor(90).next().done).toBe(false)
    expect(await run(list, large)).toEqual([90, 91])
    expect(list.waitFor(2).next()).toEqual({ done: true, value: undefined })
    expect(list.waitFor(90).next()).toEqual({ done: true, value: 90 })
  })

  test('frees the room of a result that arrives after its task was skipped', async () => {
    heldWorkers()
    const list = start(100, 1)
    const skipping = (index: number): TaskResult<number> => {
      if (index === 0) list.waitFor(5).next()
      return large(index)
    }
    expect(await run(list, skipping)).toEqual([0, 5, 6])
  })

  test('leaves a task that throws to the pass, and goes on with the next', async () => {
    heldWorkers()
    const list = start(100, 1)
    await run(list, (index) => (index === 0 ? expect.fail() : large(index)))
    expect(list.waitFor(0).next()).toEqual({ done: true, value: undefined })
    expect(list.waitFor(1).next()).toEqual({ done: true, value: 1 })
  })

  test('counts the progress of a task until its result is taken', async () => {
    heldWorkers()
    const list = start(100, 1)
    await run(list, (index, onProgress) => {
      for (const doneBytes of [10, 30 + index]) onProgress?.(doneBytes)
      return large(index)
    })
    expect(list.doneBytes).toBe(61)
    list.waitFor(0).next()
    expect(list.doneBytes).toBe(31)
  })

  test('gives a synchronous pass a result without a turn of the event loop', () => {
    const workers = heldWorkers()
    const list = start(100, 1)
    begin(list)
    workers[0]?.answer(0, square(7))
    expect(list.takeNow(0, () => expect.unreachable())).toBe(49)
  })

  test('lets a synchronous pass do a few later tasks, and not wait for a worker that hangs', () => {
    heldWorkers()
    const list = start(100, 1)
    begin(list)
    const task = vi.fn(square)
    expect(list.takeNow(0, task)).toBeUndefined()
    expect(list.takeNow(8, task)).toBe(64)
    // The pass does a task that nobody has begun in its own way.
    expect(list.takeNow(9, task)).toBeUndefined()
    expect(task).toHaveBeenCalledTimes(8)
  })

  test('ends the wait for a list that is closed, but shows that a worker is still in its task', async () => {
    heldWorkers()
    const list = start(1, 1)
    const finish = begin(list)
    expect(list.withdraw(0)).toBe(false)
    const result = list.take(0)
    list.close()
    expect([await result, list.isRunning]).toEqual([undefined, true])
    await finish()
    expect(list.isRunning).toBe(false)
  })
})
