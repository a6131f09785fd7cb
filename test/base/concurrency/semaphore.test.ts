import { expect, it } from 'vitest'
import { Semaphore } from '../../../src/base/concurrency/semaphore.ts'

it('gives its place in the order of arrival, but to the urgent first', async () => {
  const lock = new Semaphore()
  const order: string[] = []
  await Promise.all(
    ['first', 'second', 'urgent', 'third'].map(async (name) => {
      await lock.acquire(name === 'urgent')
      order.push(name)
      lock.release()
    }),
  )
  expect([order, lock.isFull]).toEqual([['first', 'urgent', 'second', 'third'], false])
})

it('who gives up waiting gets no place, and the next one does', async () => {
  const lock = new Semaphore()
  const leaving = new AbortController()
  await lock.acquire()
  const [gone, next] = [lock.acquire(false, leaving.signal), lock.acquire()]
  leaving.abort(new Error('left'))
  await expect(gone).rejects.toThrow('left')
  lock.release()
  await next
  lock.release()
  expect(lock.isFull).toBe(false)
})
