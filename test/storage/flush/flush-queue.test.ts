import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { FlushQueue } from '../../../src/storage/flush/flush-queue.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

it('runs three jobs at once, lets topics take turns, and continues after failures', async () => {
  const queue = new FlushQueue()
  let order = ''
  let running = 0
  let most = 0
  const run = (topic: string): Promise<void> =>
    queue.run(topic, async () => {
      order += topic
      most = Math.max(most, ++running)
      await nextTurn()
      running--
      throw new Error('EIO')
    })
  await Promise.allSettled([...'aaaaaaabb'].map(run))
  expect([order, most]).toEqual(['aaaababaa', 3])
})

it('works beside a test that has stopped the timers', async () => {
  useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const queue = new FlushQueue()
  const jobs = Array.from({ length: 5 }, () => queue.run('a', () => Promise.resolve()))
  await expect(Promise.all(jobs)).resolves.toHaveLength(5)
})

it('the coordinators pass a crowd of topics, and share every second turn', async () => {
  const queue = new FlushQueue()
  const names: Record<string, string> = { O: '__consumer_offsets', T: '__transaction_state' }
  let order = ''
  const run = (letter: string): Promise<void> =>
    queue.run(names[letter] ?? letter, () => Promise.resolve(void (order += letter)))
  await Promise.all([...'abcdefghOOT'].map(run))
  expect(order).toBe('abcOdTeOfgh')
})
