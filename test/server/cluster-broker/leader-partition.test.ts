import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { PartitionState } from '../../../src/kafka/internal-topics/metadata/partition-state.ts'
import { LeaderPartition } from '../../../src/server/cluster-broker/leader-partition.ts'

const LEADER = 1
const MAX_LAG_MS = 100
const STATE: PartitionState = {
  replicas: [1, 2, 3],
  directories: [],
  isr: [1, 2, 3],
  removingReplicas: [],
  addingReplicas: [],
  leader: LEADER,
  leaderRecoveryState: 0,
  leaderEpoch: 4,
  partitionEpoch: 7,
  eligibleLeaderReplicas: [],
  lastKnownElr: [],
}

/** A leader on a log of numbers, with brokers whose epochs are their ids unless a test changes that. */
function leading(
  options: {
    minInsync?: number
    end?: bigint
    state?: Partial<PartitionState>
    racks?: readonly (string | null)[]
  } = {},
) {
  const world = {
    now: 0,
    end: options.end ?? 0n,
    highWatermark: 0n,
    epochs: new Map([1, 2, 3].map((id) => [id, BigInt(id)])),
  }
  const log = {
    get logEndOffset() {
      return world.end
    },
    get highWatermark() {
      return world.highWatermark
    },
    logStartOffset: 5n,
    updateHighWatermark: (offset: bigint) => (world.highWatermark = offset),
    assignEpochStartOffset: () => undefined,
  }
  const led = new LeaderPartition({
    nodeId: LEADER,
    log,
    state: { ...STATE, ...options.state },
    now: () => world.now,
    maxLagMs: MAX_LAG_MS,
    minInsyncReplicas: () => options.minInsync ?? 1,
    epochOf: (id) => world.epochs.get(id),
    ...(options.racks && { rackOf: (id: number) => options.racks?.[id - 1] ?? null }),
    onProgress: () => undefined,
    onProposal: () => undefined,
  })
  const append = (count: number): void => {
    world.end += BigInt(count)
    led.appended()
  }
  const fetch = (brokerId: number, offset: number, brokerEpoch = BigInt(brokerId)) =>
    led.fetched({ brokerId, brokerEpoch, fetchOffset: BigInt(offset), logStartOffset: 0n })
  return { led, world, append, fetch }
}

const proposed = ({ proposal }: LeaderPartition): readonly number[] | undefined =>
  proposal?.isr.map(({ brokerId }) => brokerId)

test('after its epoch neither a late fetch nor a late answer of the controllers moves the high watermark', () => {
  const { led, world, append, fetch } = leading({ state: { isr: [1, 2] } })
  append(5)
  world.now = 2 * MAX_LAG_MS
  led.checkLag()
  expect(proposed(led)).toEqual([1])
  led.resign()
  expect(proposed(led)).toBeUndefined()
  expect(fetch(2, 5)).toBe('NOT_LEADER_OR_FOLLOWER')
  led.accepted({ isr: [1], leaderEpoch: STATE.leaderEpoch, partitionEpoch: 8 })
  expect(world.highWatermark).toBe(0n)
})

test('a record is replicated when all in-sync replicas have asked for what follows it', () => {
  const { led, append, fetch } = leading()
  append(5)
  fetch(2, 5)
  expect(led.replicationOf(5n)).toBeUndefined()
  fetch(3, 4)
  expect([led.replicationOf(4n), led.replicationOf(5n)]).toEqual(['NONE', undefined])
  fetch(3, 5)
  expect(led.replicationOf(5n)).toBe('NONE')
})

test('a replica that lags leaves the set only when the controllers agree', () => {
  const { led, world, append, fetch } = leading()
  append(5)
  fetch(2, 5)
  world.now = MAX_LAG_MS + 1
  fetch(2, 5)
  led.checkLag()
  expect(proposed(led)).toEqual([1, 2])
  expect(led.replicationOf(5n)).toBeUndefined()
  led.accepted({ isr: [1, 2], leaderEpoch: 4, partitionEpoch: 8 })
  expect(led.replicationOf(5n)).toBe('NONE')
})

test('a replica joins the set when it has all that is replicated, and is waited for from then on', () => {
  const { led, world, append, fetch } = leading({ state: { isr: [1, 2] } })
  append(5)
  fetch(2, 5)
  world.now = MAX_LAG_MS + 1
  fetch(3, 4)
  expect(proposed(led)).toBeUndefined()
  fetch(3, 5)
  expect(proposed(led)).toEqual([1, 2, 3])
  append(1)
  fetch(2, 6)
  expect(led.replicationOf(6n)).toBeUndefined()
  led.declined()
  expect(proposed(led)).toBeUndefined()
})

test('a broker that is out of service, or has started anew, does not join', () => {
  const { led, world, fetch } = leading({ state: { isr: [1, 2] } })
  world.epochs.delete(3)
  expect(fetch(3, 0)).toBeUndefined()
  expect(proposed(led)).toBeUndefined()
  world.epochs.set(3, 9n)
  expect(fetch(3, 0, 3n)).toBe('NOT_LEADER_OR_FOLLOWER')
  expect(fetch(4, 0)).toBe('UNKNOWN_LEADER_EPOCH')
  expect(proposed(led)).toBeUndefined()
  fetch(3, 0, 9n)
  expect(proposed(led)).toEqual([1, 2, 3])
})

test('a leader that has just started does not wait for a replica that lags', () => {
  const { led, append, fetch } = leading({ state: { isr: [1] } })
  append(5)
  fetch(3, 2)
  append(1)
  expect(led.replicationOf(6n)).toBe('NONE')
})

test('with fewer in-sync replicas than are asked for nothing is replicated', () => {
  const { led, world, append, fetch } = leading({ minInsync: 2 })
  world.now = MAX_LAG_MS + 1
  append(1)
  expect(led.hasMinIsr).toBe(true)
  led.accepted({ isr: [1], leaderEpoch: 4, partitionEpoch: 8 })
  expect([led.hasMinIsr, led.replicationOf(1n)]).toEqual([false, undefined])
  fetch(2, 1)
  led.accepted({ isr: [1, 2], leaderEpoch: 4, partitionEpoch: 9 })
  expect([led.hasMinIsr, led.replicationOf(1n)]).toEqual([true, 'NONE'])
})

test('after an election the high watermark is known once it has reached the log end of then', () => {
  const { led, fetch } = leading({ end: 8n })
  expect(led.isHighWatermarkKnown).toBe(false)
  fetch(2, 8)
  fetch(3, 8)
  expect(led.isHighWatermarkKnown).toBe(true)
})

test('consumers read from the follower of their rack that has the most, if it is in sync', () => {
  const { led, world, append, fetch } = leading({ racks: ['a', 'b', 'b'] })
  append(5)
  fetch(2, 4)
  fetch(3, 5)
  expect(led.preferredReadReplica('b', 2n)).toBe(3)
  expect(led.preferredReadReplica('a', 2n)).toBeUndefined()
  expect(led.preferredReadReplica('c', 2n)).toBeUndefined()
  expect(led.preferredReadReplica('', 2n)).toBeUndefined()
  expect(led.preferredReadReplica('b', 6n)).toBeUndefined()
  world.now = 1
  fetch(2, 5)
  // Both have everything, and 2 has had it last.
  expect(led.preferredReadReplica('b', 2n)).toBe(2)
  led.accepted({ isr: [1, 3], leaderEpoch: 4, partitionEpoch: 8 })
  expect(led.preferredReadReplica('b', 2n)).toBe(3)
  led.fetched({ brokerId: 3, brokerEpoch: 3n, fetchOffset: 5n, logStartOffset: 3n })
  expect(led.preferredReadReplica('b', 2n)).toBeUndefined()
  expect(leading().led.preferredReadReplica('b', 0n)).toBeUndefined()
})

test('records are gone when all replicas in service have deleted them', () => {
  const { led, world } = leading()
  const fetch = (brokerId: number, logStartOffset: bigint) =>
    led.fetched({ brokerId, brokerEpoch: -1n, fetchOffset: 0n, logStartOffset })
  fetch(2, 4n)
  fetch(3, 2n)
  expect(led.lowWatermark).toBe(2n)
  fetch(3, 7n)
  expect(led.lowWatermark).toBe(4n)
  world.epochs.delete(2)
  expect(led.lowWatermark).toBe(5n)
})

test('the metadata says again what the answer of the controllers has said', () => {
  const { led, world, append, fetch } = leading({ state: { isr: [1] } })
  led.accepted({ isr: [1, 2], leaderEpoch: 4, partitionEpoch: 8 })
  fetch(3, 0)
  expect(proposed(led)).toEqual([1, 2, 3])
  led.update({ ...STATE, isr: [1, 2], partitionEpoch: 8 })
  append(1)
  fetch(2, 1)
  world.now = MAX_LAG_MS + 1
  append(1)
  fetch(2, 2)
  // The controllers may have taken it in already.
  expect(led.replicationOf(1n)).toBeUndefined()
})

test('an older decision of the controllers changes nothing', () => {
  const { led } = leading()
  led.update({ ...STATE, isr: [1], partitionEpoch: 6 })
  led.accepted({ isr: [1], leaderEpoch: 3, partitionEpoch: 8 })
  expect(led.state.isr).toEqual([1, 2, 3])
})

/** What happens in a cluster, in any order: answers of the controllers may come late, or never. */
const EVENTS = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constant('append' as const), count: fc.integer({ min: 1, max: 3 }) }),
    fc.record({ kind: fc.constant('fetch' as const), id: fc.constantFrom(2, 3) }),
    fc.record({ kind: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 150 }) }),
    fc.record({ kind: fc.constantFrom('check-lag', 'decide', 'answer', 'publish') }),
  ),
  { maxLength: 60 },
)

test('whoever the controllers take for in sync has all that was acknowledged', async () => {
  await fc.assert(
    fc.property(EVENTS, (events) => {
      const { led, world, append, fetch } = leading()
      const has = new Map([2, 3].map((id) => [id, 0]))
      // What the controllers have decided, of which the leader may not know yet.
      let decided: Pick<PartitionState, 'isr' | 'leaderEpoch' | 'partitionEpoch'> = STATE
      let answer: typeof decided | undefined
      for (const event of events) {
        if (event.kind === 'append') append(event.count)
        else if (event.kind === 'wait') world.now += event.ms
        else if (event.kind === 'fetch') {
          fetch(event.id, has.get(event.id) ?? 0)
          has.set(event.id, Number(world.end))
        } else if (event.kind === 'check-lag') led.checkLag()
        else if (event.kind === 'decide') {
          const { proposal } = led
          if (proposal?.partitionEpoch === decided.partitionEpoch) {
            const isr = proposal.isr.map(({ brokerId }) => brokerId)
            decided = { ...decided, isr, partitionEpoch: decided.partitionEpoch + 1 }
            answer = decided
          }
        } else if (event.kind === 'answer') {
          if (answer !== undefined) led.accepted(answer)
          answer = undefined
        } else led.update({ ...STATE, ...decided })
        for (const id of decided.isr) {
          if (id !== LEADER)
            expect(BigInt(has.get(id) ?? 0)).toBeGreaterThanOrEqual(world.highWatermark)
        }
      }
    }),
  )
})

test('only an in-sync follower counts as behind, and until it has caught up', () => {
  const { led, world, fetch } = leading({ end: 5n, state: { isr: [1, 2] } })
  expect(led.hasLaggingFollower).toBe(false)
  world.now = 2001
  fetch(2, 0)
  expect(led.hasLaggingFollower).toBe(true)
  fetch(2, 5)
  expect(led.hasLaggingFollower).toBe(false)
})

test('the high watermark of an idle partition follows a lower min.insync.replicas', () => {
  const options = { minInsync: 2, state: { isr: [1] } }
  const { led, world, append } = leading(options)
  append(5)
  led.checkLag()
  expect(world.highWatermark).toBe(0n)
  options.minInsync = 1
  led.checkLag()
  expect(world.highWatermark).toBe(5n)
})
