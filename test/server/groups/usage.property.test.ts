import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { GroupRefusal } from '../../../src/server/groups/consumer/refusal.ts'
import { GroupTable } from '../../../src/server/groups/table.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

type Act = (groups: GroupHarness, groupId: string, n: number) => unknown

const ACTS: readonly Act[] = [
  (groups, id) => groups.join(id),
  (groups, id) => groups.join(id, { apiVersion: 9 }),
  (groups, id, n) =>
    groups.join(id, {
      groupInstanceId: 'i',
      protocols: [{ name: 'range', metadata: Buffer.alloc(3000 * n) }],
    }),
  (groups, id) => groups.coordinator.describe(id) ?? groups.stable(id),
  (groups, id, n) =>
    groups.heartbeat(id, `m${n}`, 0, {
      rebalanceTimeoutMs: 1000,
      subscribedTopicNames: [`t${n}`],
      topicPartitions: [],
    }),
  (groups, id, n) => groups.heartbeat(id, `m${n}`, -1),
  ({ clock }, _, n) => clock.advance(6000 * n),
  ({ coordinator }, id) => coordinator.leaderChanged(coordinator.partitionFor(id)),
]

it('the running sums of members and bytes are those of all groups', async () => {
  const step = fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom('a', 'b', 'c'), fc.nat(3))
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), (steps) => {
    using find = vi.spyOn(GroupTable.prototype, 'find')
    const groups = new GroupHarness()
    try {
      groups.stable('first')
      const table = find.mock.contexts[0] as GroupTable
      const sums = table.usage
      for (const [act, groupId, n] of steps) {
        try {
          act(groups, groupId, n)
        } catch (error) {
          if (!(error instanceof GroupRefusal)) throw error
        }
        let [places, bytes] = [0, 0]
        for (const group of table.loaded) {
          // A group counts when its partition has been read to its end.
          if (table.completedLoadOf(table.log.partitionFor(group.groupId)) === undefined) continue
          const { size } = group.members
          const isClassic = group.type === 'classic'
          const own = isClassic
            ? Math.max(size + group.pendingCount, group.recordedMemberCount)
            : size
          places += own
          if (own > 0) bytes += isClassic ? group.countedBytes : group.protocolBytes
        }
        expect([sums.memberCount, sums.protocolBytes]).toEqual([places, bytes])
      }
    } finally {
      groups.close()
    }
  })
  await fc.assert(property, { numRuns: 25 })
})
