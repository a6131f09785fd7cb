import { expect, it } from 'vitest'
import { ResponseBudget, type UnsentResponse } from '../../../src/server/memory/response-budget.ts'

const MB = 1_000_000

/** A budget of 10 MB. */
class Responses {
  readonly budget = new ResponseBudget(10 * MB)
  readonly closed: number[] = []
  stops = 0

  readonly lane = {
    pause: (): (() => void) => {
      this.stops++
      return () => this.stops--
    },
  }

  add(megabytes: number, unreadSince?: number, lane = this.lane): UnsentResponse {
    const close = (): void => void this.closed.push(megabytes)
    const response = {
      bytes: megabytes * MB,
      lane,
      unreadSince: () => unreadSince,
      close,
    }
    this.budget.add(response)
    return response
  }
}

it('a response above the limit stops its lane until there is room', () => {
  const all = new Responses()
  const first = all.add(5)
  all.add(4)
  expect(all.stops).toBe(0)
  all.add(2)
  expect(all.stops).toBe(1)
  all.budget.remove(first)
  expect(all.stops).toBe(0)
})

it('closes the largest that are not read, and none that is read or waits for the broker', () => {
  const all = new Responses()
  for (const megabytes of [0.5, 3, 4]) all.add(megabytes, 0)
  all.add(2, 4500)
  all.add(2.1)
  all.budget.sweep(5000)
  expect([all.closed, all.stops]).toEqual([[4, 3], 0])
})

it('a slow client alone keeps a response of any size', () => {
  const all = new Responses()
  all.add(200, 0)
  all.budget.sweep(50_000)
  expect([all.closed, all.stops]).toEqual([[], 0])
})

it('slow readers of one kind neither stop nor close those of another', () => {
  const all = new Responses()
  for (let i = 0; i < 3; i++) all.add(5, 4900)
  all.add(0.07, 0, { pause: () => expect.fail('stopped') })
  all.budget.sweep(5000)
  expect([all.closed, all.stops]).toEqual([[], 1])
})

it('a grown answer stops the lane of its size, and its own only far above the limit', () => {
  const stopped = new Set<string>()
  const named = (name: string) => ({
    pause: () => (stopped.add(name), () => void stopped.delete(name)),
  })
  const grown = {
    lane: named('own'),
    grownLane: named('long'),
    unreadSince: () => undefined,
    close: () => undefined,
  }
  const responses = Array.from({ length: 7 }, () => ({ ...grown, bytes: 500_000 }))
  const budget = new ResponseBudget(1_000_000)
  const states = responses.map((each) => (budget.add(each), [...stopped].join()))
  expect(states).toEqual(['', '', 'long', 'long', 'long', 'long', 'long,own'])
  for (const each of responses) budget.remove(each)
  expect(stopped.size).toBe(0)
})
