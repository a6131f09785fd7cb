import { expect, it } from 'vitest'
import { FrameDeadline } from '../../../src/server/network/connection-timeouts.ts'

it.each([
  ['nothing', 0, 0, 11],
  ['100 MB at once, then a byte a second', 100e6, 1, 11],
  ['4 KB a second', 0, 4000, 21],
  ['8 KB a second', 0, 8000, 61],
  ['1 MB a second', 0, 1e6, 61],
])('a frame of which comes %s is too slow at last', (_, atOnce, eachSecond, seconds) => {
  const deadline = new FrameDeadline()
  deadline.begin(0)
  deadline.received(atOnce, 0)
  let now = 0
  while (!deadline.hasPassed(now) && now < 100_000) deadline.received(eachSecond, (now += 1000))
  expect(now / 1000).toBe(seconds)
})

it.each([
  [0, 31_000],
  [64_000, 39_000],
])('a frame that has waited long, and has %i bytes ready, may rest until %i ms', (bytes, endMs) => {
  const deadline = new FrameDeadline()
  deadline.begin(30_000, 0)
  deadline.received(bytes, 30_000)
  expect([endMs, endMs + 1].map((now) => deadline.hasPassed(now))).toEqual([false, true])
})

it('bytes that the broker holds back excuse a frame until its minute is over', () => {
  const deadline = new FrameDeadline()
  deadline.begin(0)
  expect(deadline.hasPassed(20_000)).toBe(true)
  expect([20_000, 60_001].map((now) => deadline.hasPassed(now, true))).toEqual([false, true])
})
