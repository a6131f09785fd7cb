import { expect, it, onTestFinished } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import type { DescribedConsumerGroup } from '../../../src/server/groups/description.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

const JOIN = {
  rebalanceTimeoutMs: 300_000,
  subscribedTopicNames: ['orders', 'pay'],
  topicPartitions: [],
}
const ORDERS = randomUuid()
const SESSION_MS = 45_000

/** With the member `a` in the group `g`. */
function harness(options: ConstructorParameters<typeof GroupHarness>[0] = {}): GroupHarness {
  const groups = new GroupHarness(options)
  onTestFinished(() => groups.close())
  groups.createTopic('orders', ORDERS, 4)
  groups.heartbeat('g', 'a', 0, JOIN)
  return groups
}

function described({ coordinator }: GroupHarness): DescribedConsumerGroup {
  const group = coordinator.describeConsumerGroup('g')
  if (typeof group !== 'object') throw new Error(group)
  return group
}

/** Stops the join of `b` at each of its pauses. */
function atEachPause(
  check: (groups: GroupHarness, rest: ReturnType<GroupHarness['heartbeatInSteps']>) => void,
  maxMembers = 10,
): void {
  const { length } = [...harness().heartbeatInSteps('g', 'b', 0, JOIN)]
  expect(length).toBeGreaterThan(5)
  for (let pause = 1; pause <= length; pause++) {
    const groups = harness({ config: { 'kafkats.max.group.members': String(maxMembers) } })
    const steps = groups.heartbeatInSteps('g', 'b', 0, JOIN)
    for (let i = 0; i < pause; i++) steps.next()
    check(groups, steps)
  }
}

it('a join during which a member is taken out writes what a join after that does', () => {
  const plain = harness()
  plain.clock.advance(SESSION_MS)
  const answer = plain.heartbeat('g', 'b', 0, JOIN)
  atEachPause((groups, rest) => {
    groups.clock.advance(SESSION_MS)
    expect(runToCompletion(rest)).toEqual(answer)
    expect(groups.batches()).toEqual(plain.batches())
  })
})

it('a topic that is created during a join is assigned by the next heartbeat', () => {
  atEachPause((groups, rest) => {
    const topicId = randomUuid()
    groups.createTopic('pay', topicId, 1)
    groups.heartbeat('g', 'b', runToCompletion(rest).memberEpoch)
    expect(described(groups).members.some(({ target }) => target.has(topicId))).toBe(true)
  })
})

it('a join is refused if another group has taken the last place meanwhile', () => {
  atEachPause((groups, rest) => {
    groups.heartbeat('other', 'c', 0, JOIN)
    expect(() => runToCompletion(rest)).toThrow('maximum capacity')
  }, 2)
})

it('a coordinator that is closed during a join writes nothing more', () => {
  atEachPause((groups, rest) => {
    groups.coordinator.close()
    expect(() => runToCompletion(rest)).toThrow(
      expect.objectContaining({ code: 'COORDINATOR_NOT_AVAILABLE' }),
    )
    expect(groups.batches()).toHaveLength(1)
  })
})

it('a join is refused if the group changes in every pause, and succeeds later', () => {
  const groups = harness()
  const steps = groups.heartbeatInSteps('g', 'b', 0, JOIN)
  expect(() => {
    for (let i = 0; i < 10 && steps.next().done !== true; i++) groups.coordinator.rebalance('g')
  }).toThrow(expect.objectContaining({ code: 'COORDINATOR_LOAD_IN_PROGRESS' }))
  expect(described(groups).members).toHaveLength(1)
  groups.heartbeat('g', 'b', 0, JOIN)
  expect(described(groups).members).toHaveLength(2)
})

it('a member that is refused because its group changes keeps its session', () => {
  const groups = harness()
  groups.coordinator.rebalance('g')
  groups.clock.advance(SESSION_MS - 1)
  const steps = groups.heartbeatInSteps('g', 'a', 1)
  expect(() => {
    while (steps.next().done !== true) groups.coordinator.rebalance('g')
  }).toThrow('The group is changing.')
  groups.clock.advance(SESSION_MS - 1)
  expect(described(groups).members).toHaveLength(1)
})

it('heartbeats wait in order, also behind a refused one, and keep their sessions', async () => {
  const groups = harness()
  const joining = groups.heartbeatInSteps('g', 'b', 0, JOIN)
  const unknown = groups.heartbeatInSteps('g', 'nobody', 5)
  const known = groups.heartbeatInSteps('g', 'a', 1)
  const [, second, third] = [joining, unknown, known].map((steps) => steps.next().value)
  expect([second, third]).toEqual([expect.any(Promise), expect.any(Promise)])
  groups.clock.advance(SESSION_MS)
  expect(runToCompletion(joining).memberEpoch).toBe(2)
  await second
  expect(() => runToCompletion(unknown)).toThrow('is not a member')
  await third
  expect(runToCompletion(known).assignment?.get(ORDERS)).toHaveLength(2)
})

it('a heartbeat that changes nothing takes no pause', () => {
  expect([...harness().heartbeatInSteps('g', 'a', 1)]).toEqual([])
})

it('members with thousands of topics that fall silent together are taken out a few at a time', () => {
  const groups = harness()
  const subscribedTopicNames = Array.from({ length: 6000 }, (_, i) => `topic-${i}`)
  for (const id of ['b', 'c', 'd']) groups.heartbeat('g', id, 0, { ...JOIN, subscribedTopicNames })
  groups.clock.advance(SESSION_MS)
  expect(described(groups)).toMatchObject({ members: [], epoch: 4 + 3 })
})

it('a classic member makes a classic group if the last consumer is taken out during its join', () => {
  const groups = harness()
  const metadata = Buffer.from('000000000000ffffffff', 'hex')
  const request = {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, clientId: 'c', clientHost: '' },
    ...{ protocolType: 'consumer', protocols: [{ name: 'range', metadata }] },
    ...{ sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, apiVersion: 3 },
  }
  const answers: unknown[] = []
  const steps = groups.coordinator.join(request, (answer) => answers.push(answer))
  expect(steps.next().done).toBe(false)
  groups.clock.advance(SESSION_MS)
  runToCompletion(steps)
  groups.clock.advance(0)
  expect(answers).toMatchObject([{ error: 'NONE', generation: 1 }])
  expect(groups.coordinator.describeConsumerGroup('g')).toBe('classic')
})

it('an upgrade during which a static member comes back has its new id', () => {
  const upgrading = (): [GroupHarness, ReturnType<GroupHarness['heartbeatInSteps']>] => {
    const groups = harness()
    groups.join('classic', { groupInstanceId: 'i' })
    return [groups, groups.heartbeatInSteps('classic', 'b', 0, JOIN)]
  }
  const { length } = [...upgrading()[1]]
  expect(length).toBeGreaterThan(5)
  for (let pause = 1; pause <= length; pause++) {
    const [groups, steps] = upgrading()
    for (let i = 0; i < pause; i++) steps.next()
    const { memberId } = groups.join('classic', { groupInstanceId: 'i' }) ?? {}
    runToCompletion(steps)
    const group = groups.coordinator.describeConsumerGroup('classic')
    const ids = typeof group === 'object' ? group.members.map((each) => each.memberId) : group
    expect(new Set(ids)).toEqual(new Set(['b', memberId]))
  }
})

it('a large classic group that changes in every pause is upgraded later', () => {
  const groups = harness()
  let count = 0
  const join = (): unknown => groups.join('classic', { groupInstanceId: `i${count++}` })
  while (count < 101) join()
  const steps = groups.heartbeatInSteps('classic', 'b', 0, JOIN)
  expect(() => {
    while (steps.next().done !== true) join()
  }).toThrow(expect.objectContaining({ code: 'COORDINATOR_LOAD_IN_PROGRESS' }))
  expect(groups.heartbeat('classic', 'b', 0, JOIN).memberId).toBe('b')
})

it('new partitions are assigned although a static member has gone away since', () => {
  const groups = harness()
  groups.heartbeat('g', 's', 0, { ...JOIN, instanceId: 'i' })
  groups.addPartitions(ORDERS, 8)
  groups.heartbeat('g', 's', -2, { instanceId: 'i' })
  groups.heartbeat('g', 'a', 1)
  expect(described(groups).members.flatMap(({ target }) => target.get(ORDERS))).toHaveLength(8)
})

it.each([
  [4000, 3],
  [5000, 4],
])('after a reader of %d topics has left, the next heartbeat has epoch %d', (length, epoch) => {
  const groups = harness()
  const subscribedTopicNames = Array.from({ length }, (_, i) => `topic-${i}`)
  groups.createTopics(subscribedTopicNames)
  const joining = groups.heartbeatInSteps('g', 'b', 0, { ...JOIN, subscribedTopicNames })
  expect([...joining].length).toBeGreaterThan(length / 20)
  groups.heartbeat('g', 'b', -1)
  expect(groups.heartbeat('g', 'a', 1).memberEpoch).toBe(epoch)
  // The hash is right again.
  groups.restart()
  groups.coordinator.start()
  groups.clock.advance(0)
  expect(groups.heartbeat('g', 'a', epoch).memberEpoch).toBe(epoch)
})
