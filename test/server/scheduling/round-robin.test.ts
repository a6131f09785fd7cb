import { expect, it } from 'vitest'
import type { Work } from '../../../src/base/concurrency/scheduler.ts'
import { RoundRobin } from '../../../src/server/scheduling/round-robin.ts'

it('owners take turns in one place of the lane, also with work that adds work', () => {
  const lane: Work[] = []
  const rotation = new RoundRobin((work) => lane.push(work))
  const [crowded, quiet] = [{}, {}]
  const done: string[] = []
  for (const name of ['a', 'b']) rotation.push(crowded, () => done.push(name))
  rotation.push(crowded, () => rotation.push(crowded, () => done.push('c')))
  rotation.push(quiet, () => done.push('quiet'))
  while (lane.length === 1) lane.shift()?.()
  expect([done, lane]).toEqual([['a', 'quiet', 'b', 'c'], []])
})
