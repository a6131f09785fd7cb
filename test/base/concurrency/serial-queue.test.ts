import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { SerialQueue } from '../../../src/base/concurrency/serial-queue.ts'

it('lines that are ready together share the time of a turn, and take turns', async () => {
  let nowMs = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => now.mockRestore())
  const disk = nextTurn()
  let order = ''
  const all = [...'abcdefghij'].flatMap((name) => {
    const line = new SerialQueue()
    const work = (): Promise<void> => {
      nowMs += 2
      order += name
      return Promise.resolve()
    }
    return [line.enqueue(() => disk), line.enqueue(work), line.enqueue(work)]
  })
  let longestMs = 0
  while (order.length < 20) {
    const startMs = nowMs
    await nextTurn()
    longestMs = Math.max(longestMs, nowMs - startMs)
  }
  await Promise.all(all)
  expect(longestMs).toBeLessThanOrEqual(12)
  expect(order).toBe('abcdefghij'.repeat(2))
})
