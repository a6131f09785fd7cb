import { expect, it, onTestFinished, vi } from 'vitest'
import { CONSUMER_PROTOCOL_SUBSCRIPTION } from '../../../src/protocol/messages/consumer-protocol-subscription.ts'
import { ProtocolWriter } from '../../../src/protocol/writer.ts'
import { ClassicGroup } from '../../../src/server/groups/classic-group.ts'
import { GroupMember } from '../../../src/server/groups/member.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { inOneGo } from '../../../src/storage/index.ts'

function harness(options: ConstructorParameters<typeof GroupHarness>[0] = {}): GroupHarness {
  const groups = new GroupHarness(options)
  onTestFinished(() => groups.close())
  return groups
}

it('subscriptions are those of the generation; they are read when asked for, equal ones once', () => {
  const read = vi.spyOn(CONSUMER_PROTOCOL_SUBSCRIPTION, 'read')
  onTestFinished(() => read.mockRestore())
  const clock = new ManualClock()
  const group = new ClassicGroup('g', clock)
  for (const [memberId, topic] of Object.entries({ a: 'orders', b: 'orders', c: 'pay' })) {
    const metadata = new ProtocolWriter().int16(0).int32(1).string(topic).int32(-1).view()
    const identity = { memberId, groupInstanceId: null, clientId: '', clientHost: '' }
    const said = { protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
    group.add(
      new GroupMember(identity, { ...said, clock, rebalanceTimeoutMs: 1, sessionTimeoutMs: 1 }),
    )
  }
  group.transitionTo('PreparingRebalance')
  group.beginGeneration()
  for (const memberId of ['a', 'b', 'c']) group.remove(memberId)
  expect(group.protocolBytes).toBe(18 + 18 + 15)
  expect(read).not.toHaveBeenCalled()
  expect(group.subscribedTopics).toEqual(new Set(['orders', 'pay']))
  expect(read).toHaveBeenCalledTimes(2)
  group.transitionTo('PreparingRebalance')
  group.beginGeneration()
  expect(group.protocolBytes).toBe(0)
})

it('assignments count with the protocols of all members', () => {
  // A member has 21 bytes of protocols, and is assigned 3.
  const groups = harness({ maxProtocolBytes: 47 })
  const memberId = groups.stable('a')
  expect(() => groups.stable('b')).toThrow('UNKNOWN_SERVER_ERROR')
  groups.coordinator.leave('a', [{ memberId, groupInstanceId: null }])
  expect(() => groups.stable('c')).not.toThrow()
})

it('the ids of all groups together are bounded', () => {
  const groups = harness()
  groups.restart({ readOnly: true })
  const idOf = (i: number): string => String(i).padEnd(4 * 1024 * 1024)
  const who = {
    memberId: '',
    groupInstanceId: null,
    generation: -1,
    retentionMs: -1n,
    apiVersion: 8,
  }
  const create = (groupId: string): unknown =>
    inOneGo(groups.coordinator.commitOffsets({ ...who, groupId, offsets: [] }))
  for (let i = 0; i < 8; i++) expect(create(idOf(i))).toEqual([])
  expect(create('g')).toBe('POLICY_VIOLATION')
  inOneGo(groups.coordinator.delete(idOf(0)))
  expect(create('g')).toEqual([])
})

it('few large records are read in slices, too', () => {
  const groups = harness()
  const subscribedTopicNames = Array.from({ length: 1000 }, (_, i) => String(i).padEnd(200, 'x'))
  const join = { rebalanceTimeoutMs: 1000, subscribedTopicNames, topicPartitions: [] }
  for (const memberId of ['a', 'b']) groups.heartbeat('g', memberId, 0, join)
  groups.restart()
  expect(groups.coordinator.describeConsumerGroup('g')).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  groups.clock.advance(0)
  expect(groups.coordinator.describeConsumerGroup('g')).toMatchObject({ epoch: 2 })
})
