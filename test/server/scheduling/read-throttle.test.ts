import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { ReadThrottle } from '../../../src/server/scheduling/read-throttle.ts'

function crowd(count: number) {
  const clock = { ms: 0 }
  const rush = new ReadThrottle(() => clock.ms)
  const held = new Set<number>()
  const sockets = Array.from({ length: count }, (_, i) => ({
    readAtMs: -Infinity,
    suspend: () => void held.add(i),
    release: () => expect(held.delete(i)).toBe(true),
  }))
  for (const socket of sockets) rush.add(socket)
  const read = (from: number, to: number): void => {
    for (const socket of sockets.slice(from, to)) rush.noteRead(socket)
  }
  return { clock, rush, held, sockets, read }
}

it('holds the quiet sockets when a thousand were read in a turn, and releases all of them in turns', async () => {
  const { clock, held, read } = crowd(2000)
  read(1999, 2000)
  await nextTurn()
  clock.ms = 100
  read(1998, 1999)
  await nextTurn()
  clock.ms = 110
  read(0, 1000)
  expect([held.size, held.has(1998), held.has(1999)]).toEqual([999, false, true])
  for (const size of [749, 499, 249, 0]) {
    await nextTurn()
    expect(held.size).toBe(size)
  }
})

it('holds nobody for many reads of few sockets, or for a crowd over several turns', async () => {
  const { clock, held, read } = crowd(3000)
  for (let i = 0; i < 32; i++) read(0, 999)
  expect(held.size).toBe(0)
  await nextTurn()
  clock.ms = 1
  read(1000, 1999)
  expect(held.size).toBe(0)
})

it('does not release a socket that was closed', async () => {
  const { rush, held, sockets, read } = crowd(1002)
  read(0, 1000)
  for (const socket of sockets.slice(1001)) rush.delete(socket)
  await nextTurn()
  expect([...held]).toEqual([1001])
})
