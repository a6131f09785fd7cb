import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { runSteps } from '../../../src/base/concurrency/run-steps.ts'
import { readShareRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { failNext } from '../../../src/server/index.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import { LANES } from '../../../src/server/scheduling/lanes.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { connected, served } from '../../support/server/served.ts'
import { ACKNOWLEDGE_TYPES, ShareClient } from '../../support/server/share-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const { accept, reject, release } = ACKNOWLEDGE_TYPES
const LEADER_EPOCH_POSITION = 12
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
  const shares = broker.services.shares ?? expect.fail('no share groups')
  const topic = metadata.image.topics.get('t') ?? expect.fail('no topic')
  const { topicId } = topic
  const key = (partition = 0) => ({ groupId: 'g', topicId, partition })
  await runSteps(LANES.background, shares.ensureStateTopic())
  if (isNew) for (const partition of [0, 1]) shares.initialize(key(partition), 1, startOffset)
  const member = new ShareClient(await connected(broker), 'g', 'a')
  const logOf = (name: string) => {
    const partition = replicas.partition(name, 0)
    if (typeof partition === 'string') throw new Error(partition)
    return partition.log
  }
  const stateLog = () => logOf('__share_group_state')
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
    /** Appends one batch, which may leave a gap as compaction does. */
    appendAt: (baseOffset: bigint, count: number) => {
      const builder = new BatchBuilder()
      for (let i = 0; i < count; i++) builder.append(0n, { key: null, value: null })
      const batch = builder.build() ?? expect.fail('no batch')
      batch.writeBigInt64BE(baseOffset)
      batch.writeInt32BE(0, LEADER_EPOCH_POSITION)
      const log = logOf('t')
      log.appendAsFollower(batch)
      log.updateHighWatermark(log.logEndOffset)
    },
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
          const record = (key && readShareRecord({ key, value })) ?? expect.fail('no share record')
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

  it('stays as it is in a mirror', async () => {
    const dir = temporaryDir()
    await (await setUp({ dir })).broker.close()
    writeFileSync(join(dir, 'kafkats-mirror.json'), '{"keepMs":0}')
    const { records, clock, shares, key } = await setUp({ dir, isNew: false })
    expect(shares.summary(key())).toBeDefined()
    clock.advance(FIVE_MINUTES)
    // Snapshots would be written in the same lane, ahead of these steps.
    await runInBackground(Array.from({ length: 10 }, () => undefined).values() as never)
    expect(records()).toEqual(['0 snapshot 0', '1 snapshot 0'])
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

it('a member passes a gap of more than 2^31 offsets while it holds an earlier record', async () => {
  const { appendAt, fetch } = await setUp()
  appendAt(0n, 1)
  appendAt(3_000_000_000n, 1)
  expect(await fetch()).toEqual(['0-0#1'])
  expect(await fetch()).toEqual(['3000000000-3000000000#1'])
})

it('a huge batch is acquired in parts, which can be acknowledged offset by offset', async () => {
  const { appendAt, fetch, acknowledge } = await setUp()
  appendAt(0n, 30_000)
  expect(await fetch()).toEqual(['0-9999#1'])
  const types = Array.from({ length: 10_000 }, (_, i) => (i % 2 === 0 ? accept : reject))
  expect(await acknowledge(0, ...types)).toBe('NONE')
  expect(await fetch()).toEqual(['10000-19999#1'])
})

describe('after a power loss has shortened the log', () => {
  it.each([
    ['its start offset', true, ['3-7#1']],
    ['an accepted record', false, ['0-2#1', '3-7#1']],
  ])('a group gets the new records if %s is beyond the end', async (_, acceptsAll, expected) => {
    const dir = temporaryDir()
    const file = join(dir, 't-0', '00000000000000000000.log')
    const first = await setUp({ dir })
    await first.produce(3)
    const { size } = statSync(file)
    await first.produce(3)
    await first.fetch()
    await first.acknowledge(3, accept, accept, accept)
    if (acceptsAll) await first.acknowledge(0, accept, accept, accept)
    await first.broker.halt('crash')
    truncateSync(file, size)
    const second = await setUp({ dir, isNew: false })
    await second.produce(5)
    await second.fetch()
    await second.broker.halt('crash')
    const third = await setUp({ dir, isNew: false })
    expect(await third.fetch({ batchSize: 1 })).toEqual(expected)
  })

  it('progress that was made since the start stays when the state is loaded again', async () => {
    const dir = temporaryDir()
    await (await setUp({ dir })).broker.halt('crash')
    const { produce, fetch, acknowledge, shares, key } = await setUp({ dir, isNew: false })
    await produce(4)
    shares.initialize(key(), 1, 2n)
    expect(await fetch()).toEqual(['2-3#1'])
    await acknowledge(2, accept)
    shares.reopened({ topic: '__share_group_state', partition: 0 })
    expect(await fetch()).toEqual(['3-3#1'])
  })
})

describe('a waiting share fetch', () => {
  it('leaves no timer if it acquires records while the broker closes', async () => {
    const { produce, fetch, clock, broker } = await setUp()
    await produce(1)
    const waiting = fetch({ maxWaitMs: 60_000, minBytes: 10_000 })
    await vi.waitFor(() => expect(broker.services.replicas.purgatory.size).toBe(1))
    await Promise.all([broker.close(), waiting])
    expect(clock.pending).toBe(0)
  })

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
