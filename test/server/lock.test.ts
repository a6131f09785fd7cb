import { expect, it } from 'vitest'
import { Lock } from '../../src/server/lock.ts'

it('gives its place in the order of arrival, but to the urgent first', async () => {
  const lock = new Lock()
  const order: string[] = []
  await Promise.all(
    ['first', 'second', 'urgent', 'third'].map(async (name) => {
      await lock.take(name === 'urgent')
      order.push(name)
      lock.release()
    }),
  )
  expect([order, lock.isFull]).toEqual([['first', 'urgent', 'second', 'third'], false])
})

it('who gives up waiting gets no place, and the next one does', async () => {
  const lock = new Lock()
  const leaving = new AbortController()
  await lock.take()
  const [gone, next] = [lock.take(false, leaving.signal), lock.take()]
  leaving.abort(new Error('left'))
  await expect(gone).rejects.toThrow('left')
  lock.release()
  await next
  lock.release()
  expect(lock.isFull).toBe(false)
})
