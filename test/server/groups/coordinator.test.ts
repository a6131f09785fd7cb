import { afterEach, describe, expect, it, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import type { ErrorName } from '../../../src/base/error-codes.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { ClassicGroup } from '../../../src/server/groups/classic-group.ts'
import type { HeartbeatAnswer } from '../../../src/server/groups/consumer/modern-membership.ts'
import type { MemberProtocol } from '../../../src/server/groups/classic-member.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { offsetRecord } from '../../../src/kafka/internal-topics/groups/offset-record.ts'
import { expireOffsets, fetchOffsets } from '../../support/whole-steps.ts'

const DAY_MS = 86_400_000

const opened: GroupHarness[] = []
afterEach(() => {
  for (const each of opened.splice(0)) {
    each.close()
    expect(each.failures).toEqual([])
  }
})

function harness(options: ConstructorParameters<typeof GroupHarness>[0] = {}): GroupHarness {
  const made = new GroupHarness(options)
  opened.push(made)
  return made
}

function commit(
  { coordinator }: GroupHarness,
  groupId: string,
  offset: bigint,
  options: {
    readonly topic?: string
    readonly metadata?: string
    readonly retentionMs?: bigint
    readonly memberId?: string
    readonly generation?: number
    readonly apiVersion?: number
  } = {},
): ErrorName | readonly ErrorName[] {
  return runToCompletion(
    coordinator.commitOffsets({
      groupId,
      memberId: options.memberId ?? '',
      groupInstanceId: null,
      generation: options.generation ?? -1,
      retentionMs: options.retentionMs ?? -1n,
      apiVersion: options.apiVersion ?? 8,
      offsets: [
        {
          topic: options.topic ?? 'orders',
          partition: 0,
          offset,
          leaderEpoch: 3,
          metadata: options.metadata ?? 'note',
          topicId: ZERO_UUID,
        },
      ],
    }),
  )
}

/** The offset of partition 0 of a topic; its error if it has one. */
function fetched(
  { coordinator }: GroupHarness,
  groupId: string,
  topic = 'orders',
  requireStable = false,
): bigint | string {
  const answer = fetchOffsets(coordinator, groupId, [{ topic, partition: 0 }], requireStable)
  if (typeof answer === 'string') return answer
  const [one] = answer
  return one?.error === 'NONE' ? one.offset : String(one?.error)
}

describe('offsets', () => {
  it('are read when the log of their partition is back', () => {
    const groups = harness()
    commit(groups, 'g', 42n)
    groups.restart()
    const offline = vi.spyOn(groups.replicas, 'partition').mockReturnValue('KAFKA_STORAGE_ERROR')
    const wanted = [{ topic: 'orders', partition: 0 }]
    expect(fetchOffsets(groups.coordinator, 'g', wanted, true)).toBe('NOT_COORDINATOR')
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
    offline.mockRestore()
    expect(fetchOffsets(groups.coordinator, 'g', wanted, true)).toMatchObject([{ offset: 42n }])
  })

  it('are kept with what was said, also by another coordinator afterwards', () => {
    const groups = harness()
    expect(commit(groups, 'g', 42n)).toEqual(['NONE'])
    expect(commit(groups, 'g', 43n)).toEqual(['NONE'])
    expect(commit(groups, 'h', 7n)).toEqual(['NONE'])
    const wanted = [
      { topic: 'orders', partition: 0 },
      { topic: 'orders', partition: 1 },
    ]
    const expected = [
      { ...wanted[0], error: 'NONE', offset: 43n, leaderEpoch: 3, metadata: 'note' },
      { ...wanted[1], error: 'NONE', offset: -1n, leaderEpoch: -1, metadata: '' },
    ]
    expect(fetchOffsets(groups.coordinator, 'g', wanted, true)).toEqual(expected)
    groups.restart()
    expect(fetchOffsets(groups.coordinator, 'g', wanted, true)).toEqual(expected)
    expect(fetchOffsets(groups.coordinator, 'g', undefined, true)).toEqual([expected[0]])
    expect(fetchOffsets(groups.coordinator, 'nobody', undefined, true)).toEqual([])
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([
      expect.objectContaining({ groupId: 'g', protocolType: '', state: 'Empty' }),
      expect.objectContaining({ groupId: 'h', protocolType: '', state: 'Empty' }),
    ])
  })

  it('with too much metadata are refused one by one', () => {
    const groups = harness()
    expect(commit(groups, 'g', 1n, { metadata: 'x'.repeat(4096) })).toEqual(['NONE'])
    expect(commit(groups, 'g', 2n, { metadata: 'x'.repeat(4097) })).toEqual([
      'OFFSET_METADATA_TOO_LARGE',
    ])
    expect(fetched(groups, 'g')).toBe(1n)
  })

  it('are committed by members of the generation', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    expect(commit(groups, 'g', 1n, { memberId, generation: 1 })).toEqual(['NONE'])
    expect(commit(groups, 'g', 1n, { memberId, generation: 2 })).toBe('ILLEGAL_GENERATION')
    expect(commit(groups, 'g', 1n, { memberId: 'x', generation: 1 })).toBe('UNKNOWN_MEMBER_ID')
    expect(commit(groups, 'g', 1n)).toBe('UNKNOWN_MEMBER_ID')
    expect(commit(groups, 'h', 1n, { memberId, generation: 1 })).toBe('ILLEGAL_GENERATION')
    expect(commit(groups, 'h', 1n, { memberId, generation: 1, apiVersion: 9 })).toBe(
      'GROUP_ID_NOT_FOUND',
    )
    // The commit was a sign of life.
    groups.clock.advance(9999)
    commit(groups, 'g', 1n, { memberId, generation: 1 })
    groups.clock.advance(9999)
    expect(groups.coordinator.describe('g')).toMatchObject({ state: 'Stable' })
    // Joined, and not yet synced.
    groups.join('g', { memberId })
    expect(commit(groups, 'g', 1n, { memberId, generation: 2 })).toBe('REBALANCE_IN_PROGRESS')
  })

  it('of an old client expire when it said', () => {
    const groups = harness()
    commit(groups, 'g', 1n, { retentionMs: 5000n })
    groups.restart()
    groups.clock.advance(4999)
    expireOffsets(groups.coordinator)
    expect(fetched(groups, 'g')).toBe(1n)
    groups.clock.advance(1)
    expireOffsets(groups.coordinator)
    expect(fetched(groups, 'g')).toBe(-1n)
  })

  it('are committed even if an old client wants them kept for ever', () => {
    const groups = harness()
    expect(commit(groups, 'g', 1n, { retentionMs: 0x7fffffffffffffffn })).toEqual(['NONE'])
    expect(fetched(groups, 'g')).toBe(1n)
  })

  it('have metadata up to a bound together, and those without are always committed', () => {
    const groups = harness({ maxMetadataChars: 10 })
    const metadata = 'eight ch'
    expect(commit(groups, 'a', 1n, { metadata })).toEqual(['NONE'])
    expect(commit(groups, 'a', 2n, { metadata })).toEqual(['NONE'])
    expect(commit(groups, 'b', 1n, { metadata })).toEqual(['OFFSET_METADATA_TOO_LARGE'])
    expect(commit(groups, 'b', 1n, { metadata: '' })).toEqual(['NONE'])
    expect(runToCompletion(groups.coordinator.delete('a'))).toBe('NONE')
    expect(commit(groups, 'b', 2n, { metadata })).toEqual(['NONE'])
  })

  it('are bounded in number', () => {
    const groups = harness({ config: { 'kafkats.max.committed.offsets': '2' } })
    expect(commit(groups, 'a', 1n)).toEqual(['NONE'])
    expect(commit(groups, 'b', 1n)).toEqual(['NONE'])
    expect(commit(groups, 'b', 1n, { topic: 'other' })).toEqual(['POLICY_VIOLATION'])
    expect(groups.failures.splice(0).map(String)).toEqual([
      expect.stringContaining('groups have committed 2 offsets, and new ones are refused'),
    ])
    expect(commit(groups, 'b', 2n)).toEqual(['NONE'])
    expect(runToCompletion(groups.coordinator.delete('a'))).toBe('NONE')
    expect(commit(groups, 'b', 1n, { topic: 'other' })).toEqual(['NONE'])
  })

  it('expire in steps, and the group is asked once for each topic', () => {
    const groups = harness()
    const one = { topic: 'orders', offset: 1n, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID }
    const offsets = Array.from({ length: 2500 }, (_, partition) => ({ ...one, partition }))
    const who = { groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 }
    runToCompletion(
      groups.coordinator.commitOffsets({ ...who, retentionMs: -1n, apiVersion: 8, offsets }),
    )
    const asked = vi.spyOn(ClassicGroup.prototype, 'isSubscribedTo')
    groups.clock.advance(8 * DAY_MS)
    expireOffsets(groups.coordinator)
    expect(asked).toHaveBeenCalledTimes(3)
    expect(groups.batches().map(({ count }) => count)).toEqual([2500, 1000, 1000, 500, 1])
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
  })

  it('of a group without members expire after their retention, and the group with them', () => {
    const groups = harness()
    groups.coordinator.start()
    commit(groups, 'g', 1n)
    groups.clock.advance(DAY_MS)
    commit(groups, 'g', 2n, { topic: 'other' })
    groups.clock.advance(6 * DAY_MS + 600_000)
    expect([fetched(groups, 'g'), fetched(groups, 'g', 'other')]).toEqual([-1n, 2n])
    groups.clock.advance(DAY_MS)
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
    groups.restart()
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
  })

  it('of members do not expire, nor those of who has just left', () => {
    const groups = harness()
    const memberId = groups.stable('g', { sessionTimeoutMs: 1_800_000 })
    // The member subscribes to a topic `orde`.
    commit(groups, 'g', 1n, { memberId, generation: 1, topic: 'orde' })
    commit(groups, 'g', 1n, { memberId, generation: 1, topic: 'other' })
    for (let at = 0; at < 8 * DAY_MS; at += 1_728_000) {
      groups.clock.advance(1_728_000)
      const beat = { memberId, groupInstanceId: null, generation: 1 }
      expect(groups.coordinator.heartbeat('g', beat)).toBe('NONE')
    }
    expireOffsets(groups.coordinator)
    expect([fetched(groups, 'g', 'orde'), fetched(groups, 'g', 'other')]).toEqual([1n, -1n])
    groups.coordinator.leave('g', [{ memberId, groupInstanceId: null }])
    groups.clock.advance(7 * DAY_MS - 1)
    expireOffsets(groups.coordinator)
    expect(fetched(groups, 'g', 'orde')).toBe(1n)
    groups.clock.advance(1)
    expireOffsets(groups.coordinator)
    expect(runToCompletion(groups.coordinator.listInSteps())).toEqual([])
  })

  it('of a deleted topic are removed, in groups that were never used, too', () => {
    const groups = harness()
    for (const group of ['a', 'b', 'c', 'd']) {
      commit(groups, group, 1n)
      commit(groups, group, 2n, { topic: 'other' })
    }
    groups.restart()
    expect([...groups.coordinator.topicsDeleted(['orders'])]).not.toEqual([])
    for (const restarted of [false, true]) {
      if (restarted) groups.restart()
      for (const group of ['a', 'b', 'c', 'd']) {
        expect([fetched(groups, group), fetched(groups, group, 'other')]).toEqual([-1n, 2n])
      }
    }
  })

  it('are deleted unless a member is subscribed to them', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    // The member subscribes to a topic `orde`.
    commit(groups, 'g', 1n, { memberId, generation: 1, topic: 'orde' })
    commit(groups, 'g', 1n, { memberId, generation: 1, topic: 'other' })
    const all = ['orde', 'other', 'never'].map((topic) => ({ topic, partition: 0 }))
    expect(runToCompletion(groups.coordinator.deleteOffsets('g', all))).toEqual([
      'GROUP_SUBSCRIBED_TO_TOPIC',
      'NONE',
      'NONE',
    ])
    groups.restart()
    expect([fetched(groups, 'g', 'orde'), fetched(groups, 'g', 'other')]).toEqual([1n, -1n])
    expect(runToCompletion(groups.coordinator.deleteOffsets('nobody', all))).toBe(
      'GROUP_ID_NOT_FOUND',
    )
    expect(runToCompletion(groups.coordinator.deleteOffsets('', all))).toBe('INVALID_GROUP_ID')
  })
})

describe('offsets of transactions that a broker has left', () => {
  function append(groups: GroupHarness, batch: Buffer | undefined): void {
    const partition = groups.replicas.partition(OFFSETS_TOPIC, coordinatorPartition('g', 3))
    if (typeof partition === 'string' || batch === undefined) throw new Error('nothing to append')
    expect(groups.replicas.append(partition, batch, { origin: 'coordinator' }).errorCode).toBe(0)
  }

  function inTransaction(producerId: bigint, offset: bigint, baseSequence = 0): Buffer | undefined {
    const options = { producerId, producerEpoch: 0, baseSequence, isTransactional: true }
    const builder = new BatchBuilder(options)
    builder.append(
      0n,
      offsetRecord(
        { group: 'g', topic: 'orders', partition: 0 },
        {
          offset,
          leaderEpoch: -1,
          metadata: '',
          commitTimestamp: 0n,
          expireTimestamp: -1n,
          topicId: ZERO_UUID,
          recordOffset: -1n,
        },
      ),
    )
    return builder.build()
  }

  function marker(producerId: bigint, type: 'COMMIT' | 'ABORT'): Buffer {
    return buildEndTransactionMarker(
      { type, coordinatorEpoch: 0 },
      { producerId, producerEpoch: 0, timestamp: 0n },
    )
  }

  it('count when they are committed, not when they are aborted', () => {
    const groups = harness()
    commit(groups, 'g', 1n)
    append(groups, inTransaction(7n, 50n))
    append(groups, marker(7n, 'ABORT'))
    append(groups, inTransaction(7n, 60n, 1))
    append(groups, marker(7n, 'COMMIT'))
    groups.restart()
    expect(fetched(groups, 'g', 'orders', true)).toBe(60n)
  })

  it('that are open keep nobody waiting in a mount', () => {
    const groups = harness()
    commit(groups, 'g', 1n)
    append(groups, inTransaction(7n, 50n))
    groups.restart({ readOnly: true })
    expect(fetched(groups, 'g', 'orders', true)).toBe(1n)
  })

  it('that are open make requests for a stable offset wait, and do not expire', () => {
    const groups = harness()
    commit(groups, 'g', 1n)
    append(groups, inTransaction(7n, 50n))
    groups.restart()
    expect(fetched(groups, 'g', 'orders', true)).toBe('UNSTABLE_OFFSET_COMMIT')
    expect(fetched(groups, 'g', 'orders', false)).toBe(1n)
    groups.clock.advance(30 * DAY_MS)
    expireOffsets(groups.coordinator)
    expect(fetched(groups, 'g', 'orders', false)).toBe(1n)
  })

  it('are older than a plain commit that came after them', () => {
    const groups = harness()
    append(groups, inTransaction(7n, 50n))
    commit(groups, 'g', 99n)
    append(groups, marker(7n, 'COMMIT'))
    groups.restart()
    expect(fetched(groups, 'g', 'orders', true)).toBe(99n)
  })
})

describe('groups', () => {
  it('survive a restart with members, generation and assignment', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    groups.restart()
    expect(groups.coordinator.describe('g')).toMatchObject({
      state: 'Stable',
      protocolType: 'consumer',
      protocolName: 'range',
      members: [{ memberId, clientId: 'c', clientHost: '/127.0.0.1' }],
    })
    const beat = { memberId, groupInstanceId: null, generation: 1 }
    expect(groups.coordinator.heartbeat('g', beat)).toBe('NONE')
    let assignment = ''
    groups.coordinator.sync(
      'g',
      { ...beat, protocolType: null, protocolName: null, assignments: new Map() },
      (answer) => (assignment = answer.assignment.toString()),
    )
    expect(assignment).toBe('all')
    // One session to show up again.
    groups.restart()
    expect(groups.coordinator.describe('g')).toMatchObject({ state: 'Stable' })
    groups.clock.advance(10_000)
    expect(groups.coordinator.describe('g')).toMatchObject({ state: 'Empty', members: [] })
  })

  it('write a record when they begin, when the leader has assigned, and when they are empty', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    expect(groups.batches().map(({ count }) => count)).toEqual([1, 1])
    groups.coordinator.leave('g', [{ memberId, groupInstanceId: null }])
    expect(groups.batches().map(({ count }) => count)).toEqual([1, 1, 1])
    expect(groups.coordinator.describe('g')).toMatchObject({ state: 'Empty' })
  })

  it('without members are deleted, with their offsets', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    commit(groups, 'g', 1n, { memberId, generation: 1 })
    expect(runToCompletion(groups.coordinator.delete('g'))).toBe('NON_EMPTY_GROUP')
    groups.coordinator.leave('g', [{ memberId, groupInstanceId: null }])
    expect(runToCompletion(groups.coordinator.delete('g'))).toBe('NONE')
    expect(runToCompletion(groups.coordinator.delete('g'))).toBe('GROUP_ID_NOT_FOUND')
    groups.restart()
    expect([runToCompletion(groups.coordinator.listInSteps()), fetched(groups, 'g')]).toEqual([
      [],
      -1n,
    ])
  })

  it.each([
    ['an empty id', '', {}, 'INVALID_GROUP_ID'],
    ['too short a session', 'g', { sessionTimeoutMs: 5999 }, 'INVALID_SESSION_TIMEOUT'],
    ['too long a session', 'g', { sessionTimeoutMs: 1_800_001 }, 'INVALID_SESSION_TIMEOUT'],
    ['an unknown group', 'g', { memberId: 'm' }, 'UNKNOWN_MEMBER_ID'],
  ] as const)('%s is refused', (_, groupId, options, error) => {
    const groups = harness()
    expect(groups.join(groupId, options)).toMatchObject({ error, generation: -1 })
    expect(groups.batches()).toEqual([])
  })

  it('and members are bounded', () => {
    const groups = harness({
      config: { 'kafkats.max.groups': '2', 'kafkats.max.group.members': '3' },
    })
    groups.stable('a')
    groups.join('b')
    expect(groups.join('c')?.error).toBe('GROUP_MAX_SIZE_REACHED')
    expect(commit(groups, 'c', 1n)).toBe('POLICY_VIOLATION')
    expect(groups.failures.splice(0).map(String)).toEqual([
      'Error: groups have reached their limit of 2, and new ones are refused; delete some groups, or lower offsets.retention.minutes, or raise kafkats.max.groups',
    ])
    expect(groups.join('a', { apiVersion: 9 })?.error).toBe('MEMBER_ID_REQUIRED')
    expect(groups.join('a', { apiVersion: 9 })?.error).toBe('GROUP_MAX_SIZE_REACHED')
    expect(String(groups.failures.splice(0))).toContain('groups have 3 members')
    const huge = [{ name: 'range', metadata: Buffer.alloc(1_048_577) }]
    expect(groups.join('a', { protocols: huge })?.error).toBe('UNKNOWN_SERVER_ERROR')
  })

  it('count the members of a group that was empty', () => {
    const groups = harness({ config: { 'kafkats.max.group.members': '1' } })
    const memberId = groups.stable('a')
    expect(groups.join('b')?.error).toBe('GROUP_MAX_SIZE_REACHED')
    groups.coordinator.leave('a', [{ memberId, groupInstanceId: null }])
    groups.stable('b')
    expect(groups.join('a')?.error).toBe('GROUP_MAX_SIZE_REACHED')
    groups.restart()
    runToCompletion(groups.coordinator.listInSteps())
    expect(groups.join('a')?.error).toBe('GROUP_MAX_SIZE_REACHED')
    expect(groups.failures.splice(0)).toHaveLength(2)
  })

  it('are not kept out by ids that another group has asked for and never used', () => {
    const groups = harness({ config: { 'kafkats.max.group.members': '3' } })
    const [memberId = ''] = [1, 2, 3].map(() => groups.join('a', { apiVersion: 9 })?.memberId)
    expect(groups.join('b', { apiVersion: 9 })?.error).toBe('MEMBER_ID_REQUIRED')
    expect(groups.join('a', { apiVersion: 9, memberId })?.error).toBe('UNKNOWN_MEMBER_ID')
  })

  it('and what members say of their protocols is bounded', () => {
    const groups = harness({ maxProtocolBytes: 1000 })
    const of = (bytes: number): { readonly protocols: readonly MemberProtocol[] } => ({
      protocols: [{ name: 'x'.repeat(bytes - 1), metadata: Buffer.alloc(1) }],
    })
    expect(groups.join('a', of(600))?.error).not.toBe('GROUP_MAX_SIZE_REACHED')
    expect(groups.join('b', of(600))?.error).toBe('GROUP_MAX_SIZE_REACHED')
    expect(groups.join('b', of(400))?.error).not.toBe('GROUP_MAX_SIZE_REACHED')
    const huge = { protocols: [{ name: 'x'.repeat(1_048_577), metadata: Buffer.alloc(0) }] }
    expect(groups.join('c', huge)?.error).toBe('UNKNOWN_SERVER_ERROR')
  })

  it('and the topics that members of the consumer protocol name', () => {
    const groups = harness({ maxProtocolBytes: 1000 + 20 * 64 })
    const join = (memberId: string, count: number): HeartbeatAnswer =>
      groups.heartbeat('a', memberId, 0, {
        ...{ rebalanceTimeoutMs: 1000, topicPartitions: [] },
        subscribedTopicNames: Array.from({ length: count }, (_, i) => `${memberId}-${i}`),
      })
    join('x', 20)
    expect(() => join('y', 20)).toThrow('subscribe to too many topics')
    join('x', 20)
    join('y', 5)
  })

  it('take out members together that are not heard of any more', () => {
    const groups = harness()
    for (const memberId of ['x', 'y', 'z']) {
      groups.heartbeat('a', memberId, 0, {
        ...{ rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: ['orders'] },
      })
    }
    const before = groups.batches().length
    groups.clock.advance(60_000)
    expect(groups.batches()).toHaveLength(before + 1)
    expect(runToCompletion(groups.coordinator.listInSteps())).toMatchObject([
      { groupId: 'a', state: 'Empty' },
    ])
  })

  it('are answered no more when the coordinator has stopped', () => {
    const groups = harness()
    const memberId = groups.stable('g')
    const { coordinator, clock } = groups
    coordinator.close()
    expect(clock.pending).toBe(0)
    expect(groups.join('g')?.error).toBe('COORDINATOR_NOT_AVAILABLE')
    const beat = { memberId, groupInstanceId: null, generation: 1 }
    expect(coordinator.heartbeat('g', beat)).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(commit(groups, 'g', 1n)).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(fetchOffsets(coordinator, 'g', undefined, false)).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(runToCompletion(coordinator.listInSteps())).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(runToCompletion(coordinator.delete('g'))).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(coordinator.leave('g', [])).toEqual({ error: 'COORDINATOR_NOT_AVAILABLE', members: [] })
  })

  it('of a mount are read and never written', () => {
    const groups = harness()
    commit(groups, 'g', 1n)
    const before = groups.batches()
    groups.restart({ readOnly: true })
    groups.coordinator.start()
    expect(fetched(groups, 'g')).toBe(1n)
    expect(commit(groups, 'g', 5n)).toEqual(['NONE'])
    groups.stable('h')
    expect(runToCompletion(groups.coordinator.delete('h'))).toBe('NON_EMPTY_GROUP')
    // However old the backup is.
    groups.clock.advance(30 * DAY_MS)
    expect(fetched(groups, 'g')).toBe(5n)
    expect(groups.batches()).toEqual(before)
    groups.restart()
    expect(fetched(groups, 'g')).toBe(1n)
  })
})

it('many records are read a slice at a time, and who asks meanwhile waits', () => {
  const groups = harness()
  const offsets = Array.from({ length: 1000 }, (_, partition) => ({
    topic: 'orders',
    partition,
    offset: 5n,
    leaderEpoch: -1,
    metadata: '',
    topicId: ZERO_UUID,
  }))
  const request = { groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 }
  for (let i = 0; i < 45; i++) {
    runToCompletion(
      groups.coordinator.commitOffsets({ ...request, retentionMs: -1n, apiVersion: 8, offsets }),
    )
  }
  groups.restart()
  const { coordinator } = groups
  expect(fetched(groups, 'g')).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  expect(groups.join('g')?.error).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  groups.clock.advance(0)
  expect(fetched(groups, 'g')).toBe(5n)
  groups.restart()
  expect(coordinator).not.toBe(groups.coordinator)
  expect(runToCompletion(groups.coordinator.listInSteps())).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  const beat = { memberId: 'm', groupInstanceId: null, generation: 1 }
  expect(groups.coordinator.heartbeat('g', beat)).toBe('NONE')
  // In the background too.
  groups.coordinator.start()
  groups.clock.advance(0)
  expect(runToCompletion(groups.coordinator.listInSteps())).toHaveLength(1)
  expect(fetched(groups, 'g')).toBe(5n)
})

it('groups are listed 200 at a time', () => {
  const groups = harness()
  const joining = {
    rebalanceTimeoutMs: 1000,
    topicPartitions: [],
    subscribedTopicNames: ['orders'],
  }
  for (let i = 0; i < 201; i++) groups.heartbeat(`g${i}`, 'x', 0, joining)
  expect([...groups.coordinator.listInSteps()]).toHaveLength(1)
  expect(runToCompletion(groups.coordinator.listInSteps())).toHaveLength(201)
})
