import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { writeGroupRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { GroupTable } from '../../../src/server/groups/table.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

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
    runToCompletion(steps)
  }
  return groups
}

it('a large batch is read in slices', () => {
  const groups = harness([1200])
  groups.restart()
  const fetch = (): unknown => fetchOffsets(groups.coordinator, 'g', undefined, false)
  // Retries read nothing.
  for (let i = 0; i < 1200; i++) expect(fetch()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  groups.clock.advance(100)
  expect(fetch()).toHaveLength(1200)
})

it('each record is read once, also with slices that have no room', () => {
  const log = harness([5, 1, 4]).groupLog()
  const read: unknown[] = []
  const reader = log.reader(
    log.partitionFor('g'),
    (event) => read.push(event.kind === 'record' && event.offset),
    (error) => read.push(error),
  )
  const counts = [3, 0, 3, 0, 3, 3].map((records) => (reader.read(records) ? 'end' : read.length))
  expect(counts).toEqual([3, 3, 6, 6, 9, 'end'])
  expect(read).toEqual(Array.from({ length: 10 }, (_, i) => BigInt(i)))
})

/** With 3000 offsets in a batch that unpacks to 9 MB. */
function withPackedBatch(): GroupHarness {
  const groups = harness([])
  const target = groups.replicas.partition(OFFSETS_TOPIC, groups.groupLog().partitionFor('g'))
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  const value = { offset: 7n, leaderEpoch: -1, metadata: 'x'.repeat(3000), topicId: ZERO_UUID }
  const times = { commitTimestamp: BigInt(groups.clock.now()), expireTimestamp: -1n }
  for (let partition = 0; partition < 3000; partition++) {
    const key = { group: 'g', topic: 'orders', partition }
    const record = { type: 'OffsetCommit', key, value: { ...value, ...times } } as const
    builder.append(1n, writeGroupRecord(record, 3))
  }
  if (typeof target === 'string') expect.fail(target)
  target.log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  target.log.updateHighWatermark(3000n)
  return groups
}

it('a batch that unpacks to much is unpacked once, in another thread, when the loader comes to it', async () => {
  const groups = withPackedBatch()
  const decompress = vi.spyOn(groups.replicas.codecs, 'decompress')
  const table = new GroupTable({
    ...{ log: groups.groupLog(), clock: groups.clock, maxGroups: 10, maxMembers: 10 },
    ...{ expirePending: vi.fn(), onLoaded: vi.fn(), onBackgroundWork: vi.fn() },
    onFailure: (error) => expect.fail(String(error)),
  })
  for (let i = 0; i < 300; i++) expect(table.refusal('g')).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  await setImmediate()
  expect(decompress).not.toHaveBeenCalled()
  while (table.loadNext()) await setImmediate()
  expect(decompress).toHaveBeenCalledOnce()
  expect(table.refusal('g')).toBeUndefined()
  expect(table.offsets.size).toBe(3000)
})

it('the deletion of a topic does not wait for that thread, so a stop can finish it', async () => {
  const groups = withPackedBatch()
  const { coordinator, clock } = groups
  const steps = coordinator.topicsDeleted(['orders'])[Symbol.iterator]()
  for (let i = 0; i < 100; i++) steps.next()
  expect(steps.next().done).toBe(true)
  // The loader asks again and again while the thread works, so time has to pass.
  const after = clock.after.bind(clock)
  clock.after = (delayMs, run) => after(Math.max(delayMs, 10), run)
  const later = (): unknown => {
    clock.advance(5000)
    return groups.logs.logs.get(`${OFFSETS_TOPIC}-${coordinator.partitionFor('g')}`)?.log
      .logEndOffset
  }
  await expect.poll(later).toBe(6000n)
  expect(fetchOffsets(coordinator, 'g', undefined, false)).toEqual([])
})
