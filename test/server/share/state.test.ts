import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { runSteps } from '../../../src/base/concurrency/run-steps.ts'
import { readShareRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import { failNext } from '../../../src/server/index.ts'
import { LANES } from '../../../src/server/scheduling/lanes.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { connected, served } from '../../support/server/served.ts'
import { ACKNOWLEDGE_TYPES, ShareClient } from '../../support/server/share-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const { accept, release } = ACKNOWLEDGE_TYPES
const FIVE_MINUTES = 300_000

/** Starts a broker whose group `g` reads both partitions of `t`, without the group coordinator. */
async function setUp({ dir = temporaryDir(), startOffset = 0n, isNew = true } = {}) {
  const clock = new ManualClock()
  const broker = await served({
    dir,
    clock,
    topics: { t: { partitions: 2 } },
    brokerConfig: {
      'kafkats.max.committed.offsets': '2',
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.snapshot.update.records.per.snapshot': '2',
    },
  })
  const { metadata, replicas, topics } = broker.services
  const shares = broker.services.shares!
  const topic = metadata.image.topics.get('t')!
  const { topicId } = topic
  const key = (partition = 0) => ({ groupId: 'g', topicId, partition })
  await runSteps(LANES.background, shares.ensureStateTopic())
  if (isNew) for (const partition of [0, 1]) shares.initialize(key(partition), 1, startOffset)
  const member = new ShareClient(await connected(broker), 'g', 'a')
  const stateLog = () => {
    const partition = replicas.partition('__share_group_state', 0)
    if (typeof partition === 'string') throw new Error(partition)
    return partition.log
  }
  return {
    broker,
    clock,
    shares,
    key,
    member,
    stateLog,
    deleteTopic: () => runSteps(LANES.background, topics.deleteInSteps(topic)),
    produce: (count: number) =>
      broker.seed(
        't',
        Array.from({ length: count }, () => ({ value: 'x', partition: 0 })),
      ),
    fetch: async (fields = {}) =>
      (await member.fetch([{ topicId, partition: 0 }], fields)).partitions.flatMap(({ acquired }) =>
        acquired.map((each) => `${each.first}-${each.last}#${each.deliveryCount}`),
      ),
    acknowledge: async (first: number, ...types: number[]) => {
      const acknowledgements = [{ first, last: first + types.length - 1, types }]
      const answer = await member.acknowledge([{ topicId, partition: 0, acknowledgements }])
      return answer.partitions[0]?.acknowledgeError
    },
    records: () =>
      [...stateLog().batches()].flatMap((batch) =>
        [...batch.records()].map(({ key, value }) => {
          const record = readShareRecord({ key: key!, value })!
          const kind = record.value && ('stateEpoch' in record.value ? 'snapshot' : 'update')
          return `${record.key.partition} ${kind} ${record.value?.startOffset ?? ''}`.trim()
        }),
      ),
  }
}

describe('__share_group_state', () => {
  it('has an acknowledgement when that is answered, and a snapshot after some updates', async () => {
    const { produce, fetch, acknowledge, records, shares, key } = await setUp()
    await produce(5)
    expect(await fetch()).toEqual(['0-4#1'])
    expect(records()).toEqual(['0 snapshot 0', '1 snapshot 0'])
    await acknowledge(0, accept)
    await acknowledge(2, accept, release)
    expect(records().slice(2)).toEqual(['0 update 1', '0 update 1'])
    await acknowledge(4, accept)
    expect(records().slice(4)).toEqual(['0 snapshot 1'])
    expect(shares.summary(key())).toMatchObject({
      snapshotEpoch: 1,
      deliveryCompleteCount: 2,
      stateBatches: [
        { firstOffset: 2n, lastOffset: 2n, deliveryState: 2, deliveryCount: 1 },
        { firstOffset: 3n, lastOffset: 3n, deliveryState: 0, deliveryCount: 1 },
        { firstOffset: 4n, lastOffset: 4n, deliveryState: 2, deliveryCount: 1 },
      ],
    })
    expect(shares.lag(key())).toBe(2n)
  })

  it('keeps the start of a new partition through a kill before any acknowledgement', async () => {
    const dir = temporaryDir()
    const first = await setUp({ dir, startOffset: -1n })
    await first.produce(2)
    expect(await first.fetch()).toEqual([])
    await first.produce(3)
    await first.broker.halt('crash')
    const second = await setUp({ dir, isNew: false })
    expect(await second.fetch()).toEqual(['2-4#1'])
  })

  it('is pruned up to the oldest snapshot, which an idle partition renews', async () => {
    const dir = temporaryDir()
    const { produce, fetch, acknowledge, records, clock, broker } = await setUp({ dir })
    await produce(5)
    await fetch()
    for (const offset of [0, 1, 3]) await acknowledge(offset, accept)
    await acknowledge(2, release)
    await acknowledge(4, accept)
    clock.advance(FIVE_MINUTES)
    await vi.waitFor(() => expect(records().slice(-2)).toEqual(['0 snapshot 2', '1 snapshot 0']))
    clock.advance(FIVE_MINUTES)
    await vi.waitFor(() => expect(records()).toEqual(['0 snapshot 2', '1 snapshot 0']))
    await broker.halt('crash')
    expect(await (await setUp({ dir, isNew: false })).fetch()).toEqual(['2-2#2'])
  })

  it('loses the state of a deleted topic', async () => {
    const { deleteTopic, records, shares, key } = await setUp()
    await deleteTopic()
    expect(records().slice(2)).toEqual(['0 null', '1 null'])
    expect(shares.summary(key())).toBeUndefined()
  })

  it('refuses an older state epoch, and forgets the records in flight at a newer one', async () => {
    const { produce, fetch, shares, key } = await setUp()
    await produce(3)
    await fetch()
    expect(shares.initialize(key(), 0, 1n)).toBe('FENCED_STATE_EPOCH')
    expect(shares.initialize(key(), 2, 1n)).toBe('NONE')
    expect(await fetch()).toEqual(['1-2#1'])
  })

  it('has no more states than there may be committed offsets', async () => {
    const { shares, key } = await setUp()
    const other = { ...key(), groupId: 'other' }
    expect(shares.initialize(other, 1, 0n)).toBe('POLICY_VIOLATION')
    shares.delete(key())
    expect(shares.initialize(other, 1, 0n)).toBe('NONE')
  })

  it('changes nothing while it cannot be written, and ends an expired lock afterwards', async () => {
    const { produce, fetch, acknowledge, clock, broker } = await setUp()
    await produce(2)
    await fetch()
    const append = vi.spyOn(broker.services.replicas, 'append')
    onTestFinished(() => append.mockRestore())
    append.mockReturnValue({ errorCode: 56 } as never)
    expect(await acknowledge(0, accept)).toBe('COORDINATOR_NOT_AVAILABLE')
    clock.advance(30_000)
    expect(await fetch()).toEqual([])
    append.mockRestore()
    clock.advance(1000)
    expect(await fetch()).toEqual(['0-1#2'])
  })
})

it('an injected error fails the partitions of a request, whose session goes on', async () => {
  const { produce, fetch, acknowledge, member, broker } = await setUp()
  await produce(2)
  await fetch({ maxRecords: 1, shareAcquireMode: 1 })
  for (const api of ['ShareFetch', 'ShareAcknowledge'] as const)
    broker.intercept(api, failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
  expect((await member.fetch()).partitions).toMatchObject([{ error: 'NOT_LEADER_OR_FOLLOWER' }])
  expect(await acknowledge(0, accept)).toBe('NOT_LEADER_OR_FOLLOWER')
  expect(await acknowledge(0, accept)).toBe('NONE')
  expect(await fetch()).toEqual(['1-1#1'])
})

describe('a waiting share fetch', () => {
  it('wakes on an append, and when a lock expires', async () => {
    const { produce, fetch, clock, broker } = await setUp()
    const { purgatory } = broker.services.replicas
    for (const [event, expected] of [
      [() => produce(1), '0-0#1'],
      [() => clock.advance(30_000), '0-0#2'],
    ] as const) {
      const waiting = fetch({ maxWaitMs: 60_000 })
      await vi.waitFor(() => expect(purgatory.size).toBe(1))
      await event()
      expect(await waiting).toEqual([expected])
    }
  })
})
