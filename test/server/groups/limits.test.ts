import { expect, it, onTestFinished, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { CONSUMER_PROTOCOL_SUBSCRIPTION } from '../../../src/kafka/protocol/messages/consumer-protocol-subscription.ts'
import { assignUniformly } from '../../../src/kafka/assignors/uniform.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import { ClassicGroup } from '../../../src/server/groups/classic-group.ts'
import { ConsumerGroup } from '../../../src/server/groups/consumer/group.ts'
import { newMember } from '../../../src/server/groups/consumer/member.ts'
import { memberRecord } from '../../../src/server/groups/consumer/records.ts'
import { membershipWith } from '../../../src/server/groups/consumer/subscriptions.ts'
import { computeTargets } from '../../../src/server/groups/consumer/target-assignment.ts'
import { emptyImage } from '../../../src/server/metadata/apply-change.ts'
import { topicsIn } from '../../../src/server/groups/subscribed-topics.ts'
import { ClassicGroupMember } from '../../../src/server/groups/classic-member.ts'
import type { JoinRequest } from '../../../src/server/groups/classic-membership.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { GroupLog } from '../../../src/server/groups/log.ts'
import { parseLogConfig } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'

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
      new ClassicGroupMember(identity, {
        ...said,
        clock,
        rebalanceTimeoutMs: 1,
        sessionTimeoutMs: 1,
      }),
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

it('the ids of groups are bounded, each and all together', () => {
  const groups = harness()
  groups.restart({ readOnly: true })
  const idOf = (i: number): string => String(i).padEnd(1024)
  const who = {
    memberId: '',
    groupInstanceId: null,
    generation: -1,
    retentionMs: -1n,
    apiVersion: 8,
  }
  const create = (groupId: string): unknown =>
    runToCompletion(groups.coordinator.commitOffsets({ ...who, groupId, offsets: [] }))
  expect(create(`${idOf(0)}x`)).toBe('POLICY_VIOLATION')
  for (let i = 0; i < 32_768; i++) create(idOf(i))
  expect(create('g')).toBe('POLICY_VIOLATION')
  runToCompletion(groups.coordinator.delete(idOf(0)))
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

const LONG = 'x'.repeat(1025)

function subscription(topics: readonly string[], userData = 'own'): Buffer {
  const writer = new ProtocolWriter().int16(0).int32(topics.length)
  for (const topic of topics) writer.string(topic)
  return writer.data(Buffer.from(userData)).view()
}

const names = (count: number, prefix = 't'): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/** The error with which a new member is answered at once. */
function joinError(groups: GroupHarness, says: Partial<JoinRequest>): string | undefined {
  let error: string | undefined
  const request: JoinRequest = {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, protocolType: 'consumer' },
    ...{ sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, apiVersion: 3 },
    ...{
      clientId: 'c',
      clientHost: '',
      protocols: [{ name: 'range', metadata: subscription([]) }],
    },
    ...says,
  }
  runToCompletion(groups.coordinator.join(request, (answer) => (error = answer.error)))
  return error
}

it.each<[string, Partial<JoinRequest>]>([
  ['client id', { clientId: LONG }],
  ['instance id', { groupInstanceId: LONG }],
  ['protocol type', { protocolType: 'x'.repeat(256) }],
  ['protocol name', { protocols: [{ name: LONG, metadata: Buffer.alloc(0) }] }],
])('a classic member with a long %s leaves nothing behind', (_, says) => {
  const groups = harness()
  expect(joinError(groups, says)).toBe('UNKNOWN_SERVER_ERROR')
  expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
})

const JOINING = { rebalanceTimeoutMs: 1000, subscribedTopicNames: ['t'], topicPartitions: [] }

it.each([
  ['member id', { memberId: LONG }],
  ['client id', { clientId: LONG }],
  ['instance id', { instanceId: LONG }],
  ['rack', { rackId: LONG }],
  ['topic', { subscribedTopicNames: ['t', LONG] }],
])('a member of a consumer group with a long %s is refused', (_, says) => {
  expect(() => harness().heartbeat('g', 'm', 0, { ...JOINING, ...says })).toThrow(
    'An id or a name has more than 1024 characters.',
  )
})

it('a member of a consumer group whose topics are too long together is refused', () => {
  const subscribedTopicNames = Array<string>(3073).fill('x'.repeat(1024))
  const groups = harness()
  expect(() => groups.heartbeat('g', 'm', 0, { ...JOINING, subscribedTopicNames })).toThrow(
    'The subscribed topics have more than 3145728 characters.',
  )
  groups.heartbeat('g', 'm', 0, { ...JOINING, subscribedTopicNames: subscribedTopicNames.slice(1) })
  const protocols = [{ name: 'range', metadata: subscription(subscribedTopicNames) }]
  expect(joinError(groups, { groupInstanceId: 'i', protocols })).toBe('UNKNOWN_SERVER_ERROR')
})

it('a classic member brings no long name into a consumer group', () => {
  const groups = harness()
  groups.heartbeat('g', 'm', 0, JOINING)
  expect(joinError(groups, { memberId: LONG })).toBe('UNKNOWN_MEMBER_ID')
  const protocols = [{ name: 'range', metadata: subscription([LONG]) }]
  expect(joinError(groups, { protocols })).toBe('UNKNOWN_SERVER_ERROR')
  expect(joinError(groups, {})).toBe('NONE')
})

it('the topics of a classic group are unknown if its members name too many different ones', () => {
  const same = names(100).map((member) => subscription(names(9000), member))
  expect(topicsIn(same)?.size).toBe(9000)
  const own = (members: number): Buffer[] =>
    names(members).map((member) => subscription(names(12_500, `${member}-`)))
  expect(topicsIn(own(2))?.size).toBe(25_000)
  expect(topicsIn(own(3))).toBeUndefined()
  expect(topicsIn([subscription(['t', LONG])])).toEqual(new Set(['t']))
})

it('a classic group that names too many topics for one batch is not upgraded', () => {
  const groups = harness()
  const protocols = [{ name: 'range', metadata: subscription(names(25_001)) }]
  joinError(groups, { protocols })
  expect(() => groups.heartbeat('g', 'm', 0, JOINING)).toThrow('do not fit into one batch')
})

it.each([
  [2, 400_000, 'classic'],
  [3, 400_000, 'consumer'],
  [3, 900_000, 'consumer'],
  [500, 0, 'classic'],
  [501, 0, 'consumer'],
])('%i classic members with %i bytes are left in a %s group', (count, bytes, type) => {
  const groups = harness()
  const protocols = [{ name: 'range', metadata: subscription([], 'x'.repeat(bytes)) }]
  // A join of a consumer group looks at all members, so most come before the upgrade.
  const early = bytes === 0 ? count : 0
  for (let i = 0; i < early; i++) joinError(groups, { protocols })
  groups.heartbeat('g', 'm', 0, JOINING)
  for (let i = early; i < count; i++) expect(joinError(groups, { protocols })).toBe('NONE')
  groups.heartbeat('g', 'm', -1)
  expect(runToCompletion(groups.coordinator.listInSteps())).toMatchObject([{ type }])
})

it('a classic member replaces the last consumer of a group that does not fit a batch', () => {
  const groups = harness()
  const protocols = [{ name: 'range', metadata: subscription([], 'x'.repeat(400_000)) }]
  groups.heartbeat('g', 'm', 0, { ...JOINING, instanceId: 's' })
  for (let i = 0; i < 2; i++) expect(joinError(groups, { protocols })).toBe('NONE')
  groups.heartbeat('g', 'm', -2, { instanceId: 's' })
  expect(joinError(groups, { protocols, groupInstanceId: 's' })).toBe('NONE')
  expect(runToCompletion(groups.coordinator.listInSteps())).toMatchObject([{ type: 'consumer' }])
})

it('the partitions of a group count for its downgrade', () => {
  const groups = harness()
  groups.createTopic('t', randomUuid(), 20_000)
  groups.heartbeat('g', 'm', 0, { ...JOINING, subscribedTopicNames: [] })
  const protocols = [{ name: 'range', metadata: subscription(['t'], 'x'.repeat(300_000)) }]
  for (let i = 0; i < 6; i++) expect(joinError(groups, { protocols })).toBe('NONE')
  groups.heartbeat('g', 'm', -1)
  expect(runToCompletion(groups.coordinator.listInSteps())).toMatchObject([{ type: 'consumer' }])
})

it('the protocols of many classic members of a consumer group are compared in steps', () => {
  const groups = harness()
  groups.heartbeat('g', 'm', 0, JOINING)
  const saying = (own: readonly string[]): Pick<JoinRequest, 'protocols'> => ({
    protocols: own.map((name) => ({ name, metadata: subscription([]) })),
  })
  for (let i = 0; i < 45; i++) joinError(groups, saying(names(99)))
  expect(joinError(groups, saying(['other', 't1', 't2']))).toBe('NONE')
  const request = {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, clientId: 'c', clientHost: '' },
    ...{ sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, apiVersion: 3 },
    ...{ protocolType: 'consumer', ...saying(['other', 't98']) },
  }
  const errors: string[] = []
  expect([...groups.coordinator.join(request, ({ error }) => errors.push(error))]).toHaveLength(2)
  expect(errors).toEqual(['INCONSISTENT_GROUP_PROTOCOL'])
  expect(joinError(groups, saying(['t98', 't2']))).toBe('NONE')
})

it('a member leaves a classic group without a lookup of the protocols that others have, too', () => {
  const clock = new ManualClock()
  const group = new ClassicGroup('g', clock)
  const protocolsOf = (own: readonly string[]): JoinRequest['protocols'] =>
    own.map((name) => ({ name, metadata: Buffer.alloc(0) }))
  for (const [memberId, own] of Object.entries({ a: ['x', 'y', 'y'], b: ['y', 'y', 'z'] })) {
    const identity = { memberId, groupInstanceId: null, clientId: '', clientHost: '' }
    const timeouts = { rebalanceTimeoutMs: 1, sessionTimeoutMs: 1 }
    const says = { clock, protocolType: 't', protocols: protocolsOf(own), ...timeouts }
    group.add(new ClassicGroupMember(identity, says))
  }
  group.transitionTo('PreparingRebalance')
  const common = (): string[] =>
    ['x', 'y', 'z'].filter((n) => group.supports('t', protocolsOf([n])))
  expect(common()).toEqual(['y'])
  const get = vi.spyOn(Map.prototype, 'get')
  group.remove('a')
  const keys = get.mock.calls.flat()
  get.mockRestore()
  expect(keys).not.toContain('y')
  expect(common()).toEqual(['y', 'z'])
})

it('assigned partitions count with the subscriptions', () => {
  const groups = harness({ maxProtocolBytes: 50_000 })
  groups.createTopic('t', randomUuid(), 1000)
  groups.heartbeat('a', 'm', 0, JOINING)
  expect(() => groups.heartbeat('b', 'm', 0, JOINING)).toThrow('subscribe to too many topics')
  groups.heartbeat('a', 'm', -1)
  expect(() => groups.heartbeat('b', 'm', 0, JOINING)).not.toThrow()
})

it('an assigned partition counts as 128 bytes', () => {
  const groups = harness({ maxProtocolBytes: 128_000 })
  groups.createTopic('t', randomUuid(), 500)
  for (const groupId of ['a', 'b']) groups.heartbeat(groupId, 'm', 0, JOINING)
  expect(() => groups.heartbeat('c', 'm', 0, JOINING)).toThrow('subscribe to too many topics')
})

it('without room a member gets no new partitions of its topic, and stays until there is some', () => {
  const groups = harness({ maxProtocolBytes: 50_000 })
  const topicId = randomUuid()
  groups.createTopic('t', topicId, 1)
  for (const groupId of ['a', 'b']) groups.heartbeat(groupId, 'm', 0, JOINING)
  groups.addPartitions(topicId, 1000)
  const { memberEpoch } = groups.heartbeat('a', 'm', 1)
  for (let i = 0; i < 2; i++) {
    groups.clock.advance(30_000)
    groups.heartbeat('a', 'm', memberEpoch)
    expect(() => groups.heartbeat('b', 'm', 1)).toThrow('too many partitions')
  }
  expect(groups.failures).toHaveLength(1)
  groups.heartbeat('a', 'm', -1)
  expect(groups.heartbeat('b', 'm', 1).assignment?.get(topicId)).toHaveLength(1000)
})

it('a regular expression matches no more topics than there is room for', async () => {
  const groups = harness({ maxProtocolBytes: 1000 })
  for (const name of names(100)) groups.createTopic(name, randomUuid(), 1)
  const says = { ...JOINING, subscribedTopicNames: [], subscribedTopicRegex: '.*' }
  for (const step of groups.heartbeatInSteps('g', 'm', 0, says)) await step
  await expect.poll(() => groups.failures.length).toBe(1)
  expect(String(groups.failures[0])).toContain('regular expressions match no new ones')
})

it('a member that comes back with another instance id gives up the old one', () => {
  const groups = harness()
  for (const instanceId of ['old', 'new']) groups.heartbeat('g', 'm', 0, { ...JOINING, instanceId })
  expect(groups.heartbeat('g', 'other', 0, { ...JOINING, instanceId: 'old' }).memberId).toBe(
    'other',
  )
})

it('a commit makes no batch above 8 MiB, whatever the topic allows', () => {
  const groups = harness()
  const groupId = 'g'.repeat(1000)
  const served = groups.replicas.partition(OFFSETS_TOPIC, groups.coordinator.partitionFor(groupId))
  if (typeof served === 'string') return expect.fail(served)
  served.log.updateConfig(parseLogConfig({ 'max.message.bytes': '2000000000' }))
  const who = { groupId, memberId: '', groupInstanceId: null, generation: -1, retentionMs: -1n }
  const offset = { topic: 't', partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }
  const commit = (length: number): unknown => {
    const offsets = Array.from({ length }, () => ({ ...offset, topicId: randomUuid() }))
    return runToCompletion(groups.coordinator.commitOffsets({ ...who, apiVersion: 8, offsets }))
  }
  expect(commit(2000)).toEqual(Array.from({ length: 2000 }, () => 'NONE'))
  expect(commit(9000)).toBe('UNKNOWN_SERVER_ERROR')
})

it('many protocols count, even if they say nothing', () => {
  const groups = harness({ maxProtocolBytes: 100_000 })
  const join = (count: number): unknown => {
    const protocols = names(count).map((name) => ({ name, metadata: Buffer.alloc(0) }))
    return groups.join(`g${count}`, { protocolType: 'x', protocols })?.error
  }
  expect([join(30), join(20), join(8)]).toEqual(['NONE', 'GROUP_MAX_SIZE_REACHED', 'NONE'])
})

it("a classic group's record has 16 MiB at most, whatever the topic allows", () => {
  const groups = harness()
  const served = groups.replicas.partition(OFFSETS_TOPIC, groups.coordinator.partitionFor('g'))
  if (typeof served === 'string') return expect.fail(served)
  served.log.updateConfig(parseLogConfig({ 'max.message.bytes': '2000000000' }))
  const sync = (bytes: number): unknown => {
    const { memberId = '', generation = 0 } = groups.join('g', { groupInstanceId: 'i' }) ?? {}
    const assignments = new Map([[memberId, Buffer.alloc(bytes)]])
    const who = {
      memberId,
      generation,
      groupInstanceId: 'i',
      protocolType: null,
      protocolName: null,
    }
    let error
    groups.coordinator.sync('g', { ...who, assignments }, (answer) => (error = answer.error))
    return error
  }
  // With the ids.
  expect(sync(16 * 1024 * 1024 - 30)).toBe('UNKNOWN_SERVER_ERROR')
  expect(sync(10_000_000)).toBe('NONE')
})

const FULL = 'GROUP_MAX_SIZE_REACHED'

it.each([false, true])('a group counts with the bytes of its record; loaded: %s', (isLoaded) => {
  const groups = harness({ maxProtocolBytes: 1008 })
  const protocols = [{ name: 'range', metadata: Buffer.alloc(1000) }]
  const memberId = groups.stable('g', { protocols })
  if (isLoaded) groups.restart()
  groups.join('g', { memberId })
  expect(groups.join('other')?.error).toBe(FULL)
  groups.stable('g', { memberId, protocols })
  groups.stable('g', { memberId })
  expect(groups.join('other')?.error).toBe('NONE')
})

it('assignments that a failed generation has dropped count while the record has them', () => {
  const groups = harness({ maxProtocolBytes: 44 })
  const memberId = groups.stable('g')
  groups.join('g', { memberId })
  groups.coordinator.rebalance('g')
  expect(groups.join('other')?.error).toBe(FULL)
})

it('the place of a member that has left is kept for its group until that is written', () => {
  const groups = harness({ config: { 'kafkats.max.group.members': '2' } })
  const memberId = groups.stable('g')
  groups.join('g', { groupInstanceId: 'i' })
  groups.stable('g', { memberId })
  groups.coordinator.leave('g', [{ memberId: '', groupInstanceId: 'i' }])
  expect(groups.join('other')?.error).toBe(FULL)
  expect(groups.join('g', { apiVersion: 4 })?.error).toBe('MEMBER_ID_REQUIRED')
  // To take that id back would make no room.
  expect(groups.join('other')?.error).toBe(FULL)
  groups.clock.advance(10_000)
  for (const groupId of ['a', 'b']) expect(groups.join(groupId)?.error).toBe('NONE')
})

it('a static member comes back at the limits', () => {
  const groups = harness({ config: { 'kafkats.max.group.members': '1' }, maxProtocolBytes: 24 })
  groups.stable('g', { groupInstanceId: 'i' })
  expect(groups.join('g', { groupInstanceId: 'i' })?.error).toBe('NONE')
})

it.each(['deleted', 'written again'])(
  'a group that could not be written empty counts until it is %s',
  (end) => {
    const groups = harness({ config: { 'kafkats.max.group.members': '1' } })
    const memberId = groups.stable('g')
    const append = vi.spyOn(GroupLog.prototype, 'append').mockReturnValue('NOT_COORDINATOR')
    groups.coordinator.leave('g', [{ memberId, groupInstanceId: null }])
    append.mockRestore()
    expect(groups.join('other')?.error).toBe(FULL)
    if (end === 'deleted') runToCompletion(groups.coordinator.delete('g'))
    else groups.clock.advance(5000)
    expect(groups.join('other')?.error).toBe('NONE')
  },
)

const naming = (subscribedTopicNames: string[]) => ({ ...JOINING, subscribedTopicNames })

it('members that shared their topics get no lists of their own without room', () => {
  const groups = harness({ maxProtocolBytes: 20_000 })
  for (const memberId of names(20)) groups.heartbeat('g', memberId, 0, naming(names(100)))
  const dropEach = (): void => {
    for (const [i, memberId] of names(20).entries())
      groups.heartbeat('g', memberId, 0, naming(names(100).toSpliced(i, 1)))
  }
  expect(dropEach).toThrow('too many')
  expect(groups.coordinator.memberBytes('g')).toBeLessThan(24_000)
})

it('equal lists count once in any order, wide characters twice, and nothing after all have left', () => {
  const groups = harness()
  const counted = ['a', 'ā', 'a', 'ā'].map((letter, i) => {
    groups.heartbeat('g', `m${i}`, 0, naming([letter.repeat(912)]))
    return groups.coordinator.memberBytes('g')
  })
  expect(counted).toEqual([1000, 2912, 2912, 2912])
  for (const i of counted.keys()) groups.heartbeat('g', `m${i}`, -1)
  expect(groups.coordinator.memberBytes('g')).toBe(0)
})

it('targets count although their members do not take them up', () => {
  const groups = harness({ maxProtocolBytes: 10_000 })
  const topicId = randomUuid()
  groups.createTopic('t', topicId, 1)
  for (const groupId of ['a', 'b']) groups.heartbeat(groupId, 'silent', 0, JOINING)
  groups.addPartitions(topicId, 1000)
  groups.heartbeat('a', 'm', 0, naming([]))
  expect(() => groups.heartbeat('b', 'm', 0, naming([]))).toThrow('too many partitions')
})

/** Makes a classic group whose one member has these partitions of each topic. */
function loneMember(
  groups: GroupHarness,
  groupId: string,
  topics: string[],
  partitions: number[],
): void {
  const subscription = new ProtocolWriter().int16(0).int32(topics.length)
  const assignment = new ProtocolWriter().int16(0).int32(topics.length)
  for (const topic of topics) {
    subscription.string(topic)
    assignment.string(topic).int32(partitions.length)
    for (const partition of partitions) assignment.int32(partition)
  }
  const says = { groupInstanceId: 'i', protocolType: 'consumer' }
  const protocols = [{ name: 'range', metadata: subscription.int32(-1).view() }]
  const { memberId = '', generation = 0 } = groups.join(groupId, { ...says, protocols }) ?? {}
  const assignments = new Map([[memberId, assignment.int32(-1).view()]])
  const synced = vi.fn()
  groups.coordinator.sync(
    groupId,
    { ...says, memberId, generation, protocolName: null, assignments },
    synced,
  )
  expect(synced).toHaveBeenCalledWith(expect.objectContaining({ error: 'NONE' }))
}

it('no group is upgraded without room', () => {
  const groups = harness({ maxProtocolBytes: 8000 })
  for (const groupId of ['a', 'b']) loneMember(groups, groupId, names(100), [])
  groups.heartbeat('a', 'm', 0, naming([]))
  expect(() => groups.heartbeat('b', 'm', 0, naming([]))).toThrow('too many')
})

it('no group is upgraded whose member has more than 25,000 topics and partitions', () => {
  const groups = harness()
  loneMember(groups, 'g', names(5), [...Array(5000).keys()])
  expect(() => groups.heartbeat('g', 'm', 0, naming([]))).toThrow('Cannot upgrade')
})

it('a partition that does not exist is in no target of members with different topics', () => {
  const member = {
    memberId: 'm',
    instanceId: null,
    topics: ['t'],
    assigned: new Map([['t', [9999]]]),
  }
  const group = { members: [member], isHomogeneous: false, partitionCounts: new Map([['t', 1]]) }
  expect(assignUniformly(group).get('m')).toEqual(new Map([['t', [0]]]))
})

it('partitions of an earlier topic take the place of none after an upgrade', () => {
  const groups = harness()
  const topicId = randomUuid()
  groups.createTopic('t', topicId, 2)
  loneMember(groups, 'g', ['t'], [2, 3])
  groups.heartbeat('g', 'm', 0, JOINING)
  const described = groups.coordinator.describeConsumerGroup('g')
  if (typeof described !== 'object') return expect.fail(described)
  expect(described.members.flatMap(({ target }) => target.get(topicId)).sort()).toEqual([0, 1])
})

it('without room a member that gets no more continues after another has left', () => {
  const groups = harness({ maxProtocolBytes: 10_000 })
  groups.createTopic('t', randomUuid(), 10)
  groups.createTopic('wide', randomUuid(), 1000)
  for (const memberId of ['m', 'gone']) groups.heartbeat('g', memberId, 0, JOINING)
  groups.heartbeat('other', 'm', 0, naming(['wide']))
  groups.heartbeat('g', 'gone', -1)
  expect(groups.heartbeat('g', 'm', 1).memberEpoch).toBe(3)
})

it('without room no member gets a list of its own by taking the place of a static one', () => {
  const groups = harness({ maxProtocolBytes: 20_000 })
  for (const memberId of names(20)) groups.heartbeat('g', memberId, 0, naming(names(100)))
  const replaceEach = (): void => {
    for (const [i, instanceId] of names(20).entries()) {
      groups.heartbeat('g', 'static', 0, { ...naming([]), instanceId })
      groups.heartbeat('g', 'static', -2, { instanceId })
      groups.heartbeat('g', instanceId, 0, { ...naming(names(100).toSpliced(i, 1)), instanceId })
    }
  }
  expect(replaceEach).toThrow('too many')
})

it('no targets are computed for more than ten million subscriptions that are not alike', () => {
  const matched = names(10_000)
  const topics = new Map(
    matched.map((name) => [name, { name, topicId: randomUuid(), partitions: [] }]),
  )
  const group = new ConsumerGroup('g')
  for (const id of names(1001))
    group.replay(memberRecord('g', { ...newMember(id), topicPattern: '.*' }))
  const updated = newMember('different')
  const membership = { ...membershipWith(group, { updated }), topicsOf: () => matched }
  const image = { ...emptyImage('', 1), topics }
  const options = { updated, replaced: undefined, epoch: 1, image, fallbackAssignor: 'uniform' }
  expect(() => runToCompletion(computeTargets(group, membership, options))).toThrow(
    'not all to the same',
  )
})

it('a large subscription counts beside the one that replaces it, until its generation ends', () => {
  const groups = harness({ maxProtocolBytes: 35_000 })
  const saying = (byte: number) => ({
    groupInstanceId: 'i',
    protocols: [{ name: 'range', metadata: Buffer.alloc(10_000).fill(byte, 10) }],
  })
  for (const groupId of ['a', 'b']) groups.stable(groupId, saying(1))
  const append = vi.spyOn(GroupLog.prototype, 'append').mockReturnValue('NOT_COORDINATOR')
  expect(groups.join('a', saying(2))?.error).toBe('NOT_COORDINATOR')
  append.mockRestore()
  for (const byte of [2, 3]) expect(groups.join('a', saying(byte))?.error).toBe('NONE')
  expect(groups.join('b', saying(1))?.error).toBe('NONE')
  expect(groups.join('b', saying(2))?.error).toBe(FULL)
  groups.coordinator.rebalance('a')
  groups.stable('a', saying(3))
  expect(groups.join('b', saying(2))?.error).toBe('NONE')
})

it('an expression counts with two bytes a character, for each member and for the group', () => {
  const group = new ConsumerGroup('g')
  for (const id of ['a', 'b'])
    group.replay(memberRecord('g', { ...newMember(id), topicPattern: '€'.repeat(100) }))
  expect(group.protocolBytes).toBe(600)
})

it('the record of a classic group is bounded in a mount, too', () => {
  const groups = harness()
  groups.restart({ readOnly: true })
  const { memberId = '', generation = 0 } = groups.join('g') ?? {}
  const answered = vi.fn()
  groups.coordinator.sync(
    'g',
    {
      ...{ memberId, generation, groupInstanceId: null, protocolType: null, protocolName: null },
      assignments: new Map([[memberId, Buffer.alloc(17 * 1024 * 1024)]]),
    },
    answered,
  )
  expect(answered.mock.calls).toMatchObject([[{ error: 'UNKNOWN_SERVER_ERROR' }]])
})
