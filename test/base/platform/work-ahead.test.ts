import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { nextTurn } from '../../../src/base/platform/timers.ts'
import { type Done, WorkAhead, workAhead } from '../../../src/base/platform/work-ahead.ts'
import { workerFiles } from '../../../src/base/platform/worker-entry.ts'

/** Lets the workers run some code on their `order`. @returns for each worker, when it has ended */
function withWorkers(code: string): Promise<unknown>[] {
  const program = `import { parentPort as port } from 'node:worker_threads'; port.once('message', (order) => { ${code} })`
  const locate = vi.spyOn(workerFiles, 'locate')
  locate.mockReturnValue(new URL(`data:text/javascript,${encodeURIComponent(program)}`))
  const exits: Promise<unknown>[] = []
  const onWorker = (worker: Worker): void => void exits.push(once(worker, 'exit'))
  process.on('worker', onWorker)
  onTestFinished(() => {
    locate.mockRestore()
    process.off('worker', onWorker)
  })
  return exits
}

const square = (index: number): Done<number> => ({ result: index ** 2, bytes: 0 })
const workers = { kind: 'plan', job: undefined, most: 1 } as const

describe('WorkAhead', () => {
  test('does each task in its turn without workers', async () => {
    const task = vi.fn(square)
    const ahead = new WorkAhead({ count: 3, task })
    for (const index of [0, 1, 2]) {
      expect(await ahead.take(index)).toBe(index ** 2)
      expect(task).toHaveBeenCalledTimes(index + 1)
    }
  })

  test('does a task whose worker has died', async () => {
    const exits = withWorkers('Atomics.add(order.board, 0, 1); process.exit(1)')
    const ahead = new WorkAhead({ count: 4, task: square, workers, threads: 2 })
    await nextTurn()
    await Promise.all(exits)
    const results: number[] = []
    for (const index of [0, 1, 2, 3]) results.push(await ahead.take(index))
    await ahead.close()
    expect(exits).toHaveLength(1)
    expect(results).toEqual([0, 1, 4, 9])
  })

  test('lets a worker wait while large results are not taken', () => {
    const board = new Int32Array(new SharedArrayBuffer(12))
    const postMessage = vi.fn()
    const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => expect.unreachable('waits'))
    onTestFinished(() => wait.mockRestore())
    const task = (index: number): Done<number> => ({ result: index, bytes: 10e6 })
    expect(() => workAhead({ job: undefined, count: 100, board }, task, { postMessage })).toThrow(
      'waits',
    )
    expect(postMessage).toHaveBeenCalledTimes(2)
  })
})
