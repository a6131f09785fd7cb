import { expect, it } from 'vitest'
import { ZERO_UUID } from '../../../../src/base/bytes/uuid.ts'
import {
  partitionOf,
  type PartitionState,
} from '../../../../src/kafka/internal-topics/metadata/partition-state.ts'

function partitionOn(replicas: readonly number[]): PartitionState {
  return partitionOf({
    ...{ topicId: ZERO_UUID, partitionId: 0, replicas, isr: [...replicas], directories: [] },
    ...{ leader: 1, leaderRecoveryState: 0, leaderEpoch: 0, partitionEpoch: 0 },
    ...{ removingReplicas: [], addingReplicas: [] },
    ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
  })
}

it('partitions share their equal lists, and no others', () => {
  const listsOf = (state: PartitionState): unknown[] => Object.values(state).filter(Array.isArray)
  const lists = [partitionOn([1, 23]), partitionOn([1, 23])].flatMap(listsOf)
  expect([...new Set(lists)]).toEqual([[1, 23], [ZERO_UUID, ZERO_UUID], []])
  for (const replicas of [[12, 3], [23, 1], [123]])
    expect(partitionOn(replicas).isr).toEqual(replicas)
})
