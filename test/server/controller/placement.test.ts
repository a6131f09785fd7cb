import { expect, test } from 'vitest'
import { placeReplicas } from '../../../src/server/controller/placement.ts'

test('leaders take turns, and the partitions of one leader fail over to different brokers', () => {
  const placed = placeReplicas(
    { unfenced: [1, 2, 3], fenced: [] },
    { first: 0, count: 6, replicationFactor: 2 },
  )
  expect(placed.map((replicas) => replicas.join(''))).toEqual(['12', '23', '31', '13', '21', '32'])
})

test('a fenced broker gets a replica only if the others are too few, and never leads', () => {
  const place = (replicationFactor: number): string[] =>
    placeReplicas({ unfenced: [2, 3], fenced: [1] }, { first: 1, count: 2, replicationFactor }).map(
      (each) => each.join(''),
    )
  expect([place(2), place(3)]).toEqual([
    ['32', '23'],
    ['321', '231'],
  ])
})
