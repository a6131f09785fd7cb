import * as fc from 'fast-check'
import { expect, it, onTestFinished, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { randomUuid, ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { GroupCoordinator } from '../../../src/server/groups/coordinator.ts'
import { CoordinatorLogReader } from '../../../src/server/coordinator/log-reader.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { served } from '../../support/server/served.ts'
import { deleteTopic, fetchOffsets } from '../../support/whole-steps.ts'

/** One in each partition. */
const GROUPS = ['a', 'b', 'c']
const TOPICS = ['orders', 'pay']
const PLACES = GROUPS.flatMap((groupId) => TOPICS.map((topic) => [groupId, topic] as const))
const NO_SPACE = {
  errorCode: ERROR_CODES.KAFKA_STORAGE_ERROR,
  baseOffset: -1n,
  logAppendTimeMs: -1n,
  logStartOffset: -1n,
}

/** @returns whether it was taken */
function commit(groups: GroupCoordinator, groupId: string, topic: string, offset = 7n): boolean {
  const steps = groups.commitOffsets({
    ...{ groupId, memberId: '', groupInstanceId: null, generation: -1 },
    ...{ retentionMs: -1n, apiVersion: 8 },
    offsets: [{ topic, partition: 0, offset, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID }],
  })
  return runToCompletion(steps)[0] === 'NONE'
}

function committed(groups: GroupCoordinator, groupId: string, topic: string): unknown {
  const found = fetchOffsets(groups, groupId, [{ topic, partition: 0 }], false)
  return typeof found === 'string' ? found : found[0]?.offset
}

class FailingGroups extends GroupHarness {
  /** By partition. */
  readonly faults = new Map<number, 'full' | 'offline' | 'none'>()

  constructor() {
    super()
    const { replicas, faults } = this
    const [append, partition] = [replicas.append.bind(replicas), replicas.partition.bind(replicas)]
    replicas.append = (target, ...rest) =>
      faults.get(target.partition) === 'full' ? NO_SPACE : append(target, ...rest)
    replicas.partition = (topic, index) =>
      faults.get(index) === 'offline' ? 'KAFKA_STORAGE_ERROR' : partition(topic, index)
  }
}

const EVENT = fc.record({
  kind: fc.constantFrom(
    'commit',
    'delete',
    'step',
    'finish',
    'wait',
    'reopen',
    'full',
    'offline',
    'none',
  ),
  groupId: fc.constantFrom(...GROUPS),
  topic: fc.constantFrom(...TOPICS),
  choice: fc.nat(5),
})

it('a name has the offsets that were committed since its last deletion, whatever fails', async () => {
  const property = fc.property(fc.array(EVENT, { minLength: 40, maxLength: 80 }), (events) => {
    const groups = new FailingGroups()
    try {
      const { coordinator, faults, clock } = groups
      const model = new Map<string, bigint>()
      const deletions: Iterator<void>[] = []
      const compare = (groupId: string, topic: string): void => {
        if (faults.get(coordinator.partitionFor(groupId)) === 'offline') return
        expect(committed(groups.coordinator, groupId, topic)).toBe(
          model.get(groupId + topic) ?? -1n,
        )
      }
      for (const [i, { kind, groupId, topic, choice }] of events.entries()) {
        const partition = coordinator.partitionFor(groupId)
        const deletion = deletions.at(-1 - (choice % 2))
        if (kind === 'commit') {
          for (const each of GROUPS)
            if (commit(coordinator, each, topic, BigInt(i))) model.set(each + topic, BigInt(i))
        } else if (kind === 'delete') {
          deletions.push(coordinator.topicsDeleted([topic])[Symbol.iterator]())
          for (const each of GROUPS) model.delete(each + topic)
        } else if (kind === 'step') deletion?.next()
        else if (kind === 'finish') while (deletion?.next().done === false);
        else if (kind === 'wait') clock.advance(1000 * choice)
        else if (kind === 'reopen') coordinator.reopened({ topic: OFFSETS_TOPIC, partition })
        else faults.set(partition, kind)
        if (choice > 3) compare(groupId, topic)
      }
      faults.clear()
      for (const deletion of deletions) while (deletion.next().done === false);
      clock.advance(10_000)
      for (const groupId of GROUPS) {
        expect(commit(coordinator, groupId, 'pay')).toBe(true)
        model.set(`${groupId}pay`, 7n)
      }
      groups.restart()
      for (const place of PLACES) compare(...place)
    } finally {
      groups.close()
    }
  })
  await fc.assert(property, { numRuns: 60 })
})

it('a partition that fails holds up its own groups, until it has another leader', () => {
  const groups = new FailingGroups()
  onTestFinished(() => groups.close())
  const { coordinator, faults, clock } = groups
  const commitAll = (): boolean[] => GROUPS.map((groupId) => commit(coordinator, groupId, 'orders'))
  commitAll()
  faults.set(coordinator.partitionFor('a'), 'full')
  Array.from(coordinator.topicsDeleted(['orders']))
  faults.clear()
  expect(commitAll()).toEqual([false, true, true])
  coordinator.leaderChanged(coordinator.partitionFor('a'))
  expect(commitAll()).toEqual([true, true, true])
  clock.advance(10_000)
  expect(GROUPS.map((groupId) => committed(coordinator, groupId, 'orders'))).toEqual([7n, 7n, 7n])
})

it('tombstones come in batches that fit, each in a step of its own', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  groups.logs.updateConfig(OFFSETS_TOPIC, { 'max.message.bytes': '200' })
  for (let i = 0; i < 60; i++) expect(commit(groups.coordinator, `g${i}`, 'orders')).toBe(true)
  const append = vi.spyOn(groups.replicas, 'append')
  const pauses = [...groups.coordinator.topicsDeleted(['orders'])].length
  expect([append.mock.calls.length, pauses]).toEqual([21, 20])
  groups.restart()
  for (let i = 0; i < 60; i++) expect(committed(groups.coordinator, `g${i}`, 'orders')).toBe(-1n)
})

it('a tombstone that fits no batch is written all the same', () => {
  const groups = new GroupHarness({ config: { 'offsets.topic.num.partitions': '1' } })
  onTestFinished(() => groups.close())
  const { coordinator } = groups
  const long = 'g'.repeat(500)
  commit(coordinator, long, 'orders')
  groups.logs.updateConfig(OFFSETS_TOPIC, { 'max.message.bytes': '200' })
  Array.from(coordinator.topicsDeleted(['orders']))
  expect(commit(coordinator, 'a', 'orders')).toBe(true)
  expect(committed(coordinator, long, 'orders')).toBe(-1n)
  expect(commit(coordinator, long, 'orders')).toBe(false)
  groups.restart()
  expect(committed(groups.coordinator, long, 'orders')).toBe(-1n)
})

it('topics that are deleted together try a failing partition once', () => {
  const groups = new FailingGroups()
  onTestFinished(() => groups.close())
  const { coordinator } = groups
  for (const topic of TOPICS) commit(coordinator, 'a', topic)
  groups.faults.set(coordinator.partitionFor('a'), 'full')
  const append = vi.spyOn(groups.replicas, 'append')
  for (const steps of TOPICS.map((topic) => coordinator.topicsDeleted([topic]))) Array.from(steps)
  expect(append).toHaveBeenCalledOnce()
})

it('a start clears a partition while others are still being read', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  commit(groups.coordinator, 'a', 'orders')
  groups.restart()
  const { coordinator, clock } = groups
  expect(committed(coordinator, 'a', 'orders')).toBe(7n)
  // Each slice takes a while, and none is the last.
  const read = vi.spyOn(CoordinatorLogReader.prototype, 'read').mockImplementation(() => {
    clock.set(clock.now() + 10)
    return false
  })
  onTestFinished(() => read.mockRestore())
  coordinator.start(['orders'])
  clock.advance(1000)
  expect(committed(coordinator, 'a', 'orders')).toBe(-1n)
  expect(GROUPS.map((groupId) => commit(coordinator, groupId, 'orders'))).toEqual([
    true,
    false,
    false,
  ])
})

it('a start takes away what an interrupted deletion has left, and nothing else', async () => {
  const options = { dir: temporaryDir(), topics: { orders: {}, pay: {} } }
  const first = await served(options)
  const { groups, topics, metadata } = first.services
  const remove = (name: string): void =>
    deleteTopic(topics, metadata.image.topics.get(name) ?? expect.fail(name))
  topics.create(OFFSETS_TOPIC, 2, new Map())
  remove('pay')
  topics.create('pay', 1, new Map())
  const names = ['orders', 'pay', 'never-here']
  for (const topic of names) commit(groups, 'a', topic)
  vi.spyOn(topics, 'onDelete').mockReturnValue([])
  remove('orders')
  await first.close()
  for (let start = 0; start < 2; start++) {
    const broker = await served(options)
    const { groups } = broker.services
    expect(names.map((topic) => committed(groups, 'a', topic))).toEqual([-1n, 7n, 7n])
    await expect.poll(() => commit(groups, 'c', 'orders')).toBe(true)
    await broker.close()
  }
})

it('a deletion that may read little leaves the other partitions to the background', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  for (const groupId of GROUPS) commit(groups.coordinator, groupId, 'orders')
  groups.restart()
  const append = vi.spyOn(groups.replicas, 'append')
  Array.from(groups.coordinator.topicsDeleted(['orders'], 1))
  expect(append).toHaveBeenCalledOnce()
  const found = (): unknown[] => GROUPS.map((id) => committed(groups.coordinator, id, 'orders'))
  expect(found()).toEqual([-1n, -1n, -1n])
  groups.clock.advance(10_000)
  groups.restart()
  expect(found()).toEqual([-1n, -1n, -1n])
})

it('offsets with the id of the topic that has the name now are neither hidden nor removed', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const newId = randomUuid()
  const offsets = [randomUuid(), newId, ZERO_UUID].map((topicId, partition) => {
    return { topic: 'orders', partition, offset: 7n, leaderEpoch: -1, metadata: '', topicId }
  })
  const committer = { groupId: 'a', memberId: '', groupInstanceId: null, generation: -1 }
  runToCompletion(
    groups.coordinator.commitOffsets({ ...committer, retentionMs: -1n, apiVersion: 8, offsets }),
  )
  groups.createTopic('orders', newId, 3)
  const wanted = offsets.map(({ topic, partition }) => ({ topic, partition }))
  const found = (): unknown[] =>
    [wanted, undefined].map((each) => fetchOffsets(groups.coordinator, 'a', each, false))
  const kept = { partition: 1, offset: 7n }
  const expected = [[{ offset: -1n }, kept, { offset: -1n }], [kept]]
  const steps = groups.coordinator.topicsDeleted(['orders'])
  expect(found()).toMatchObject(expected)
  Array.from(steps)
  expect(found()).toMatchObject(expected)
  groups.restart()
  expect(found()).toMatchObject(expected)
})
