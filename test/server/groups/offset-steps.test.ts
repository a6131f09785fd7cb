import { expect, it, onTestFinished, vi } from 'vitest'
import { randomUuid, ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { OffsetStore } from '../../../src/kafka/internal-topics/groups/offset-store.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { GroupLog } from '../../../src/server/groups/log.ts'
import type { CommitRequest } from '../../../src/server/groups/offset-manager.ts'
import { commitValidOffsets } from '../../../src/server/handlers/commit-valid-offsets.ts'
import { emptyImage } from '../../../src/server/metadata/apply-change.ts'
import { MemoryMetadataStore } from '../../../src/server/metadata/memory-metadata-store.ts'
import { groupMetrics } from '../../../src/server/metrics/broker.ts'
import { ALL_RIGHTS } from '../../../src/server/security/authorizer.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

function harness(maxOffsets = 10_000): GroupHarness {
  const config = { 'transaction.partition.verification.enable': 'false' }
  const groups = new GroupHarness({
    config: { ...config, 'kafkats.max.committed.offsets': String(maxOffsets) },
  })
  onTestFinished(() => groups.close())
  return groups
}

function request(length: number, topic = 'orders'): CommitRequest {
  const said = { topic, offset: 7n, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID }
  return {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 },
    ...{ retentionMs: -1n, apiVersion: 8 },
    offsets: Array.from({ length }, (_, partition) => ({ ...said, partition })),
  }
}

/** @param meanwhile runs in the first pause */
function interrupted<Result>(steps: Steps<Result>, meanwhile: () => unknown): Result {
  expect(steps.next().done).toBe(false)
  meanwhile()
  return runToCompletion(steps)
}

/** Now and after a restart. */
function expectOffsets(groups: GroupHarness, count: number): void {
  expect(fetchOffsets(groups.coordinator, 'g', undefined, false)).toHaveLength(count)
  groups.restart()
  expect(runToCompletion(groups.coordinator.listIds())).toBeInstanceOf(Array)
  expect(fetchOffsets(groups.coordinator, 'g', undefined, false)).toHaveLength(count)
}

it('a commit is refused if the group has got a member meanwhile', () => {
  const groups = harness()
  const steps = groups.coordinator.commitOffsets(request(500))
  expect(interrupted(steps, () => groups.stable('g'))).toBe('UNKNOWN_MEMBER_ID')
  expectOffsets(groups, 0)
})

it('a commit writes only what there is still room for', () => {
  const groups = harness(500)
  const { coordinator } = groups
  const errors = interrupted(coordinator.commitOffsets(request(500)), () =>
    runToCompletion(coordinator.commitOffsets(request(1, 'pay'))),
  )
  expect(errors.slice(-2)).toEqual(['NONE', 'POLICY_VIOLATION'])
  expectOffsets(groups, 500)
})

/** A commit of 500 offsets of `orders`, and what makes or deletes a topic. */
function committing(groups: GroupHarness) {
  const metadata = new MemoryMetadataStore(emptyImage(randomUuid(), 1))
  const create = (name: string): unknown =>
    metadata.apply([
      {
        kind: 'create-topic',
        name,
        topicId: randomUuid(),
        partitionCount: 500,
        configs: new Map(),
      },
    ])
  const remove = (name: string): unknown =>
    metadata.apply([
      { kind: 'delete-topic', topicId: metadata.image.topics.get(name)?.topicId ?? '' },
    ])
  create('orders')
  const said = { committedOffset: 7n, committedLeaderEpoch: -1, committedMetadata: '' }
  const partitions = Array.from({ length: 500 }, (_, partitionIndex) => ({
    ...said,
    partitionIndex,
  }))
  const steps = commitValidOffsets(
    metadata,
    {
      topics: [{ name: 'orders', topicId: ZERO_UUID, partitions }],
      byId: false,
      rights: ALL_RIGHTS,
    },
    (offsets) => groups.coordinator.commitOffsets({ ...request(0), offsets }),
  )
  return { steps, create, remove }
}

/** @param meanwhile runs in every pause */
function harassed<Result>(steps: Steps<Result>, meanwhile: () => unknown): Result {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value
    meanwhile()
  }
}

it('a commit writes nothing of a topic that was deleted meanwhile', () => {
  const groups = harness()
  const { steps, remove } = committing(groups)
  const { topics } = interrupted(steps, () => remove('orders'))
  expect(topics[0]?.partitions[0]?.errorCode).toBe(ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION)
  expectOffsets(groups, 0)
})

it('a commit goes on while other topics are created', () => {
  const groups = harness()
  const { steps, create } = committing(groups)
  let count = 0
  harassed(steps, () => create(`other-${count++}`))
  expect(count).toBe([...committing(harness()).steps].length)
  expectOffsets(groups, 500)
})

it('a commit whose topic is created again in every pause is refused for the moment', () => {
  const groups = harness()
  const { steps, create, remove } = committing(groups)
  const { topics } = harassed(steps, () => [remove('orders'), create('orders')])
  expect(topics[0]?.partitions[0]?.errorCode).toBe(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
  expectOffsets(groups, 0)
})

it.each(['delete', 'deleteOffsets'] as const)(
  '%s is refused for the moment if the group commits in every pause',
  (how) => {
    const groups = harness()
    const commit = (): unknown => runToCompletion(groups.coordinator.commitOffsets(request(500)))
    commit()
    const steps: Steps<unknown> = groups.coordinator[how]('g', request(500).offsets)
    expect(harassed(steps, commit)).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    expectOffsets(groups, 500)
  },
)

it('a commit that meets a limit is encoded again in steps', () => {
  const stepsWithRoomFor = (count: number): number => {
    const groups = harness(count)
    const { length } = [...groups.coordinator.commitOffsets(request(1000))]
    expectOffsets(groups, count)
    return length
  }
  expect(stepsWithRoomFor(999)).toBe(2 * stepsWithRoomFor(1000))
})

it('a commit whose room shrinks in every pause is refused for the moment', () => {
  const groups = harness(500)
  const { coordinator } = groups
  let count = 0
  const commit = (): unknown =>
    runToCompletion(coordinator.commitOffsets({ ...request(1), groupId: `h${count++}` }))
  expect(harassed(coordinator.commitOffsets(request(500)), commit)).toBe(
    'COORDINATOR_LOAD_IN_PROGRESS',
  )
  expectOffsets(groups, 0)
})

it('a commit with a long group id is encoded only as far as a batch reaches', () => {
  const { coordinator } = harness()
  const append = vi.spyOn(BatchBuilder.prototype, 'append')
  onTestFinished(() => append.mockRestore())
  const steps = coordinator.commitOffsets({ ...request(1000), groupId: 'g'.repeat(32_000) })
  expect(runToCompletion(steps)).toBe('POLICY_VIOLATION')
  expect(append).toHaveBeenCalledTimes(33)
})

it('the pending offsets of each transaction count against the limit', () => {
  const { coordinator } = harness(2)
  const errors = [1n, 2n, 3n, 1n].flatMap((producerId) =>
    runToCompletion(
      coordinator.commitTransactionalOffsets({ ...request(1), producerId, producerEpoch: 0 }),
    ),
  )
  expect(errors).toEqual(['NONE', 'NONE', 'POLICY_VIOLATION', 'NONE'])
})

it('transactions overlap in 20,000 offsets at most, and others go on', () => {
  const { coordinator } = harness(100_000)
  const commit = (producerId: bigint, asked = request(5000)): unknown => {
    const steps = coordinator.commitTransactionalOffsets({ ...asked, producerId, producerEpoch: 0 })
    const errors = runToCompletion(steps)
    return typeof errors === 'string' ? errors : errors[0]
  }
  for (const producerId of [1n, 2n, 3n, 4n, 5n, 5n]) expect(commit(producerId)).toBe('NONE')
  expect(commit(6n, request(1))).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  expect(commit(6n, request(1, 'pay'))).toBe('NONE')
  coordinator.transactionEnded(coordinator.partitionFor('g'), 1n, 'ABORT')
  expect(commit(6n)).toBe('NONE')
})

it('a large transaction that is aborted frees its room although nobody looks at its group', () => {
  const { coordinator, clock } = harness(500)
  runToCompletion(
    coordinator.commitTransactionalOffsets({ ...request(500), producerId: 1n, producerEpoch: 0 }),
  )
  coordinator.transactionEnded(coordinator.partitionFor('g'), 1n, 'ABORT')
  clock.advance(0)
  expect(runToCompletion(coordinator.commitOffsets({ ...request(1), groupId: 'h' }))).toEqual([
    'NONE',
  ])
})

it('the metrics read each offset of a group when its turn has come', () => {
  const { coordinator: groups, logs } = harness()
  runToCompletion(groups.commitOffsets(request(500)))
  const [, offsets] = groupMetrics({ groups, logs }, ['g'])
  const partitions: unknown[] = []
  for (const sample of offsets?.samples ?? []) {
    if (sample === undefined || partitions.push(sample.labels?.['partition']) > 1) continue
    // The first comes back, and is not there twice.
    runToCompletion(groups.deleteOffsets('g', request(499).offsets))
    runToCompletion(groups.commitOffsets(request(1)))
  }
  expect(partitions).toEqual([0, 499])
})

it('the metrics take a large transaction over in steps', () => {
  const { coordinator: groups, logs } = harness()
  runToCompletion(
    groups.commitTransactionalOffsets({ ...request(2000), producerId: 1n, producerEpoch: 0 }),
  )
  groups.transactionEnded(groups.partitionFor('g'), 1n, 'COMMIT')
  const [, offsets] = groupMetrics({ groups, logs }, ['g'])
  const counts = Array.from(offsets?.samples ?? [], () => groups.offsetCount('g'))
  expect(counts.slice(0, 3)).toEqual([200, 400, 600])
})

it('the offsets of a group that is deleted are looked up in steps', () => {
  const { coordinator } = harness()
  runToCompletion(
    coordinator.commitTransactionalOffsets({ ...request(2000), producerId: 1n, producerEpoch: 0 }),
  )
  using lookUps = vi.spyOn(OffsetStore.prototype, 'get')
  const steps = coordinator.delete('g')
  steps.next()
  expect(lookUps.mock.calls.length).toBeLessThanOrEqual(200)
  expect(runToCompletion(steps)).toBe('NONE')
})

it('the keys of a group include those that a transaction commits meanwhile', () => {
  const { offsets: asked } = request(1000)
  const store = new OffsetStore()
  const transaction = { producerId: 1n, coordinatorPartition: 0 }
  const times = { commitTimestamp: 0n, expireTimestamp: -1n, recordOffset: 0n }
  for (const each of asked)
    store.commitInTransaction(transaction, { ...each, group: 'g' }, { ...each, ...times })
  const keys = interrupted(store.keysInSteps('g'), () =>
    store.endTransaction(transaction, 'COMMIT'),
  )
  expect(new Set(keys.map(({ partition }) => partition)).size).toBe(1000)
})

it('a group is deleted with what was committed meanwhile', () => {
  const groups = harness()
  const { coordinator } = groups
  runToCompletion(coordinator.commitOffsets(request(500)))
  const commit = (): unknown => runToCompletion(coordinator.commitOffsets(request(1, 'pay')))
  expect(interrupted(coordinator.delete('g'), commit)).toBe('NONE')
  expectOffsets(groups, 0)
})

it.each(['delete', 'deleteOffsets'] as const)(
  '%s is refused if a member has joined meanwhile',
  (how) => {
    const groups = harness()
    runToCompletion(groups.coordinator.commitOffsets(request(500)))
    const steps: Steps<unknown> = groups.coordinator[how]('g', request(500).offsets)
    expect(interrupted(steps, () => groups.stable('g', { protocolType: 'connect' }))).toBe(
      'NON_EMPTY_GROUP',
    )
    expectOffsets(groups, 500)
  },
)

it('all offsets of a group show which are pending', () => {
  const { coordinator } = harness()
  const producer = { producerId: 5n, producerEpoch: 0 }
  for (const topic of ['orders', 'pay'])
    runToCompletion(coordinator.commitOffsets(request(1500, topic)))
  runToCompletion(coordinator.commitTransactionalOffsets({ ...request(1, 'pay'), ...producer }))
  const all = fetchOffsets(coordinator, 'g', undefined, true)
  expect(all.slice(1499, 1502)).toMatchObject([
    { topic: 'orders', partition: 1499, offset: 7n },
    { topic: 'pay', partition: 0, offset: -1n, error: 'UNSTABLE_OFFSET_COMMIT' },
    { topic: 'pay', partition: 1, offset: 7n },
  ])
})

it('10,000 offsets of a group are those of one moment', () => {
  const { coordinator } = harness(30_000)
  for (const topic of 'ab') runToCompletion(coordinator.commitOffsets(request(5000, topic)))
  expect(coordinator.fetchOffsetsInSteps('g', undefined, true).next().value).toHaveLength(10_000)
})

it('an expiry that takes longer than its interval comes to the last group', () => {
  const { coordinator, clock } = harness()
  for (let i = 0; i < 20; i++)
    runToCompletion(coordinator.commitOffsets({ ...request(1), groupId: `g${i}` }))
  runToCompletion(coordinator.commitOffsets({ ...request(1), retentionMs: 1n }))
  // Each step waits a minute for its turn.
  const after = clock.after.bind(clock)
  clock.after = (delayMs, run) => after(Math.max(delayMs, 60_000), run)
  coordinator.start()
  clock.advance(3_600_000)
  expect(fetchOffsets(coordinator, 'g', undefined, false)).toEqual([])
})

it('a transaction that ends while another is settled is settled in steps, too', () => {
  const { coordinator } = harness()
  const transact = (producerId: bigint): void => {
    runToCompletion(
      coordinator.commitTransactionalOffsets({
        ...request(1000, `t${producerId}`),
        producerId,
        producerEpoch: 0,
      }),
    )
    coordinator.transactionEnded(coordinator.partitionFor('g'), producerId, 'COMMIT')
  }
  transact(1n)
  interrupted(coordinator.settleOffsets('g'), () => transact(2n))
  expect([...coordinator.settleOffsets('g')]).toEqual([])
})

it('a deletion does not collect more keys than a batch could hold', () => {
  const groups = harness()
  runToCompletion(groups.coordinator.commitOffsets(request(5000)))
  using limit = vi.spyOn(GroupLog.prototype, 'maxBatchBytes').mockReturnValue(1000)
  expect(groups.coordinator.delete('g').next()).toEqual({
    done: true,
    value: 'UNKNOWN_SERVER_ERROR',
  })
  limit.mockRestore()
  expect(groups.coordinator.offsetCount('g')).toBe(5000)
  expect(runToCompletion(groups.coordinator.delete('g'))).toBe('NONE')
})

it('a fetch of more than 10,000 offsets pauses, and notices that its group has gone', () => {
  const { coordinator } = harness(30_000)
  for (const topic of 'abc') runToCompletion(coordinator.commitOffsets(request(9000, topic)))
  const fetch = (): Steps<unknown> => coordinator.fetchOffsetsInSteps('g', undefined, true)
  expect(
    interrupted(fetch(), () => runToCompletion(coordinator.commitOffsets(request(1, 'c')))),
  ).toHaveLength(27_000)
  const resign = (): void => coordinator.leaderChanged(coordinator.partitionFor('g'))
  expect(interrupted(fetch(), resign)).toBe('COORDINATOR_LOAD_IN_PROGRESS')
})
