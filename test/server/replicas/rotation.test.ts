import { expect, it } from 'vitest'
import type { Work } from '../../../src/server/network/turns.ts'
import { Rotation } from '../../../src/server/replicas/rotation.ts'

it('owners take turns in one place of the lane, also with work that adds work', () => {
  const lane: Work[] = []
  const rotation = new Rotation((work) => lane.push(work))
  const [crowded, quiet] = [{}, {}]
  const done: string[] = []
  for (const name of ['a', 'b']) rotation.push(crowded, () => done.push(name))
  rotation.push(crowded, () => rotation.push(crowded, () => done.push('c')))
  rotation.push(quiet, () => done.push('quiet'))
  while (lane.length === 1) lane.shift()?.()
  expect([done, lane]).toEqual([['a', 'quiet', 'b', 'c'], []])
})
