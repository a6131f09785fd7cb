import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Worker } from 'node:worker_threads'
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { WriterThread } from '../../../src/storage/files/writer-thread.ts'
import { performance } from '../../../src/base/platform/timers.ts'
import { workerEntry, workerFiles } from '../../../src/base/platform/worker-entry.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE } from '../../support/part.ts'

const KIB = 1024

async function started(slotCount: number): Promise<WriterThread> {
  const thread = new WriterThread(slotCount)
  for (thread.noteWrite(1000); !thread.shouldTake(4 * KIB); thread.noteWrite(1000)) await sleep(5)
  return thread
}

function opened(flags = 'w+'): { path: string; fd: number } {
  const path = join(temporaryDir(), 'file')
  closeSync(openSync(path, 'w'))
  const fd = openSync(path, flags)
  onTestFinished(() => closeSync(fd))
  return { path, fd }
}

it('writes what was not stopped in time, and holds few descriptors', async () => {
  const thread = await started(4)
  const write = fc.record({
    length: fc.oneof(fc.integer({ min: 4 * KIB, max: 2048 * KIB }), fc.constant(1024 * KIB)),
    isStopped: fc.boolean(),
  })
  const property = fc.property(fc.array(write, { maxLength: 16 }), async (writes) => {
    const { path, fd } = opened()
    let [held, mostHeld, end] = [0, 0, 0]
    const hold = () => {
      mostHeld = Math.max(mostHeld, ++held)
      return { fd, release: () => void held-- }
    }
    const jobs = writes.map(({ length, isStopped }, i) => {
      const [bytes, position] = [Buffer.alloc(length, i + 1), end]
      end += length
      const job = thread.write(bytes, position, hold)
      if (isStopped) job.stop()
      return { job, bytes, position, isStopped }
    })
    await Promise.all([thread.room, ...jobs.map(({ job }) => job.done)])
    const file = Buffer.concat([readFileSync(path)], end)
    for (const { job, bytes, position, isStopped } of jobs) {
      if (!isStopped) expect(job.stop()).toBe('written')
      const expected = job.stop() === 'written' ? bytes : Buffer.alloc(bytes.length)
      expect(file.subarray(position, position + bytes.length).equals(expected)).toBe(true)
    }
    expect([held, mostHeld <= 4, thread.room]).toEqual([0, true, undefined])
  })
  await fc.assert(property, { numRuns: EXHAUSTIVE ? 20 : 8 })
})

it('tells of a write that fails, and of a file that cannot be held', async () => {
  const thread = await started(4)
  const { fd } = opened('r')
  const jobs = [
    thread.write(Buffer.alloc(4 * KIB), 0, () => ({ fd, release: () => undefined })),
    thread.write(Buffer.alloc(4 * KIB), 0, () => expect.fail('no descriptor')),
  ]
  await Promise.all(jobs.map(({ done }) => done))
  expect(jobs.map((job) => job.stop())).toEqual(['failed', 'not begun'])
})

it('leaves little and tiny writes to the event loop', async () => {
  const quiet = new WriterThread(4)
  for (let i = 0; i < 100; i++) {
    expect(quiet.shouldTake(16 * KIB)).toBe(false)
    await nextTurn()
  }
  const busy = await started(4)
  expect(busy.shouldTake(4 * KIB - 1)).toBe(false)
})

describe('a crowd of producers with small batches', () => {
  /** Makes the thread busy and ready. Time then moves only by `pass`. */
  async function crowded(): Promise<{ thread: WriterThread; pass: (ms: number) => void }> {
    const thread = new WriterThread(4)
    let now = 0
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now)
    onTestFinished(() => clock.mockRestore())
    while (!thread.shouldTake(1024 * KIB)) await sleep(5)
    now += 200
    return { thread, pass: (ms) => void (now += ms) }
  }
  const isTaken = (thread: WriterThread): boolean =>
    Array.from({ length: 10 }, () => thread.shouldTake(16 * KIB)).includes(true)

  it('is written by the event loop, except for a while after a write has waited', async () => {
    const { thread, pass } = await crowded()
    thread.noteWrite(1)
    expect(isTaken(thread)).toBe(false)
    thread.noteWrite(5)
    expect(isTaken(thread)).toBe(true)
    pass(200)
    expect(isTaken(thread)).toBe(false)
  })

  it('is written by the thread while a sync takes its time', async () => {
    const { thread, pass } = await crowded()
    const sync = Promise.withResolvers<void>()
    thread.noteSync(sync.promise)
    expect(isTaken(thread)).toBe(false)
    pass(5)
    expect(isTaken(thread)).toBe(true)
    sync.resolve()
    await nextTurn()
    expect(isTaken(thread)).toBe(false)
  })

  it('stays with the thread during a slow write of that, and after it', async () => {
    const slow = join(temporaryDir(), 'slow.mjs')
    const gate = join(temporaryDir(), 'gate')
    // The real thread, whose writes take 30 ms once the gate is there.
    writeFileSync(
      slow,
      `import fs from 'node:fs'
      const { writeSync } = fs
      fs.writeSync = (...args) => {
        do Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
        while (!fs.existsSync(${JSON.stringify(gate)}))
        return writeSync(...args)
      }
      ;(await import('node:module')).syncBuiltinESMExports()
      await import(${JSON.stringify(workerEntry('writer'))})`,
    )
    const entry = vi.spyOn(workerFiles, 'locate').mockReturnValue(pathToFileURL(slow))
    onTestFinished(() => entry.mockRestore())
    const { thread, pass } = await crowded()
    const { fd } = opened()
    const job = thread.write(Buffer.alloc(4 * KIB), 0, () => ({ fd, release: () => undefined }))
    pass(25)
    const isTakenMeanwhile = isTaken(thread)
    writeFileSync(gate, '')
    await job.done
    pass(1000)
    expect([isTakenMeanwhile, isTaken(thread)]).toEqual([true, true])
    pass(5000)
    expect(isTaken(thread)).toBe(false)
  })
})

it('writes a batch that is larger than its memory, and others between its pieces', async () => {
  const thread = await started(4)
  const { path, fd } = opened()
  const [small, large] = [randomBytes(4 * KIB), randomBytes(9000 * KIB)]
  expect(thread.shouldTake(large.length)).toBe(true)
  const order: string[] = []
  const holdFor = (name: string) => () => (order.push(name), { fd, release: () => undefined })
  const jobs = [
    thread.write(large, small.length, holdFor('L')),
    thread.write(small, 0, holdFor('s')),
  ]
  await Promise.all(jobs.map(({ done }) => done))
  expect([order.join(''), ...jobs.map((job) => job.stop())]).toEqual([
    'LsLLLL',
    'written',
    'written',
  ])
  expect(readFileSync(path).equals(Buffer.concat([small, large]))).toBe(true)
})

it('accepts a large batch while it starts, and gives it back if that is too early', async () => {
  const thread = new WriterThread(4)
  const bytes = Buffer.alloc(16 * KIB * KIB)
  expect(thread.shouldTake(bytes.length)).toBe(true)
  const { fd } = opened()
  const job = thread.write(bytes, 0, () => ({ fd, release: () => undefined }))
  await Promise.all([job.done, once(process, 'worker')])
  expect(job.stop()).toBe('not begun')
})

it('leaves writes to the event loop if the system has no thread, and does not ask for each', () => {
  // The constructor of a worker throws then, as it does for this address.
  const entry = vi.spyOn(workerFiles, 'locate').mockReturnValue(new URL('none:'))
  onTestFinished(() => entry.mockRestore())
  const thread = new WriterThread(4)
  thread.noteWrite(1000)
  expect([thread.shouldTake(4 * KIB), thread.shouldTake(4 * KIB)]).toEqual([false, false])
  expect(entry).toHaveBeenCalledOnce()
})

it('gives its writes back if the thread dies', async () => {
  const starting = once(process, 'worker')
  const thread = await started(2)
  const [worker] = (await starting) as [Worker]
  const { fd } = opened()
  let held = 0
  const hold = () => (held++, { fd, release: () => void held-- })
  const ended = worker.terminate()
  const jobs = [0, 1, 2, 3].map((i) => thread.write(Buffer.alloc(4 * KIB), i * 4 * KIB, hold))
  await Promise.all([ended, thread.room, ...jobs.map(({ done }) => done)])
  expect(jobs.slice(2).map((job) => job.stop())).toEqual(['not begun', 'not begun'])
  expect([held, thread.shouldTake(4 * KIB)]).toEqual([0, false])
})

it('has room after a piece of each large batch, and not only after all', async () => {
  const thread = await started(1)
  const { fd } = opened()
  let pieces = 0
  const hold = () => (pieces++, { fd, release: () => undefined })
  const bytes = Buffer.alloc(8 * KIB * KIB)
  const jobs = [0, 1, 2, 3].map(() => thread.write(bytes, 0, hold))
  await thread.room
  const before = pieces
  await Promise.all(jobs.map(({ done }) => done))
  expect([before, pieces]).toEqual([4, 16])
})
