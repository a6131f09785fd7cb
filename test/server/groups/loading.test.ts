import { expect, it, onTestFinished } from 'vitest'
import { ZERO_UUID } from '../../../src/bytes/uuid.ts'
import { inOneGo } from '../../../src/storage/index.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

/** With a batch of so many offsets of the group `g` for each count. */
function harness(counts: readonly number[]): GroupHarness {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const said = { topic: 'orders', offset: 7n, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID }
  for (const length of counts) {
    const steps = groups.coordinator.commitOffsets({
      ...{ groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 },
      ...{ retentionMs: -1n, apiVersion: 8 },
      offsets: Array.from({ length }, (_, partition) => ({ ...said, partition })),
    })
    inOneGo(steps)
  }
  return groups
}

it('a large batch is read in slices', () => {
  const groups = harness([1200])
  groups.restart()
  const fetch = (): unknown => groups.coordinator.fetchOffsets('g', undefined, false)
  expect(fetch()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  expect(fetch()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  expect(fetch()).toHaveLength(1200)
})

it('each record is read once, also with slices that have no room', () => {
  const log = harness([5, 1, 4]).groupLog()
  const read: unknown[] = []
  let startOffset: bigint | undefined
  const next = [3, 0, 3, 0, 3, 3].map((records) => {
    startOffset = log.read(
      log.partitionFor('g'),
      { startOffset, records },
      (event) => read.push(event.kind === 'record' && event.offset),
      (error) => read.push(error),
    )
    return startOffset
  })
  expect(next).toEqual([3n, 3n, 6n, 6n, 9n, undefined])
  expect(read).toEqual(Array.from({ length: 10 }, (_, i) => BigInt(i)))
})
