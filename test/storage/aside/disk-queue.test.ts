import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { DiskQueue } from '../../../src/storage/aside/disk-queue.ts'

it('runs three jobs at once, lets topics take turns, and continues after failures', async () => {
  const queue = new DiskQueue()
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
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const queue = new DiskQueue()
  const jobs = Array.from({ length: 5 }, () => queue.run('a', () => Promise.resolve()))
  await expect(Promise.all(jobs)).resolves.toHaveLength(5)
})

it('a topic that comes after a crowd passes it, and the oldest get every second turn', async () => {
  const queue = new DiskQueue()
  let order = ''
  const run = (topic: string): Promise<void> =>
    queue.run(topic, () => Promise.resolve(void (order += topic)))
  await Promise.all([...'abcdefghZ'].map(run))
  expect(order).toBe('abcdZehfg')
})
