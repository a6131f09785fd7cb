import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import {
  readGroupRecord,
  type CoordinatorRecord,
} from '../../../src/kafka/protocol/coordinator-record.ts'
import type { HeartbeatRequest } from '../../../src/server/groups/consumer/membership.ts'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'

/**
 * The records that Kafka 4.1 wrote while members came and went (fixtures/coordinators/records.json), and those of the same
 * requests here. The coordinator is restarted after each request, so each step begins with what the log holds.
 */
const flows = JSON.parse(
  readFileSync(join(FIXTURES, 'coordinators', 'records.json'), 'utf8'),
) as readonly {
  readonly flow: string
  readonly consumerOffsets?: readonly {
    readonly records: readonly { readonly key: string; readonly value: string | null }[]
  }[]
}[]

const [A, B] = ['DqI23984ThO64B4K6MlGEg', 'IJ8MTElMTF-Qf_XMsWZSqw']
const FA = '9-rl2SEXSMeTRjV21EWK4Q'
const FB = 'eM6qsVBdQ8OhtqVGLrKygA'

const opened: GroupHarness[] = []
afterEach(() => {
  for (const each of opened.splice(0)) {
    each.close()
    expect(each.failures).toEqual([])
  }
})

function harness(): GroupHarness {
  const made = new GroupHarness({ config: { 'offsets.topic.num.partitions': '1' } })
  made.createTopic('fa84908', FA, 4)
  made.createTopic('fb84908', FB, 2)
  opened.push(made)
  return made
}

/** Without times, and with topics by their ids: their order depends on how Java's tables have grown. */
function comparable(record: CoordinatorRecord): unknown {
  const plain = (value: unknown): unknown => {
    if (Buffer.isBuffer(value)) return value.toString('base64')
    if (Array.isArray(value)) {
      return value.map(plain).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
    }
    if (typeof value === 'bigint') return String(value)
    if (typeof value !== 'object' || value === null) return value
    const fields = Object.entries(value).filter(([name]) => !/timestamp/i.test(name))
    return Object.fromEntries(fields.map(([name, field]) => [name, plain(field)]))
  }
  return plain(readGroupRecord(record))
}

function recorded(flow: string): unknown[] {
  const { consumerOffsets = [] } = flows.find((each) => each.flow === flow) ?? {}
  return consumerOffsets.map(({ records }) =>
    records.map(({ key, value }) =>
      comparable({
        key: Buffer.from(key, 'base64'),
        value: value === null ? null : Buffer.from(value, 'base64'),
      }),
    ),
  )
}

function written({ replicas }: GroupHarness): unknown[] {
  const partition = replicas.partition(OFFSETS_TOPIC, 0)
  if (typeof partition === 'string') throw new Error(partition)
  return Array.from(partition.log.batches(), (batch) =>
    Array.from(batch.records(), ({ key, value }) =>
      comparable({
        key: Buffer.from(key ?? ''),
        value: value === null ? null : Buffer.from(value),
      }),
    ),
  )
}

const JOIN: Partial<HeartbeatRequest> = { rebalanceTimeoutMs: 30_000, topicPartitions: [] }
const owned = (topics: Readonly<Record<string, readonly number[]>>): Partial<HeartbeatRequest> => ({
  topicPartitions: Object.entries(topics).map(([topicId, partitions]) => ({ topicId, partitions })),
})

it('two members share topics, and leave', () => {
  const each = harness()
  const group = 'f184908'
  const topics = { ...JOIN, subscribedTopicNames: ['fa84908', 'fb84908'] }
  const steps: readonly (readonly [string, number, Partial<HeartbeatRequest>?])[] = [
    [A, 0, topics],
    [B, 0, topics],
    [A, 1],
    [A, 1, owned({ [FA]: [0], [FB]: [0, 1] })],
    [B, 2],
    [B, 2, { rackId: 'r1' }],
    [A, -1],
    [B, 2],
    [B, -1],
  ]
  for (const [memberId, epoch, options] of steps) {
    each.heartbeat(group, memberId, epoch, options)
    each.restart()
  }
  runToCompletion(
    each.coordinator.commitOffsets({
      groupId: group,
      memberId: '',
      groupInstanceId: null,
      generation: -1,
      retentionMs: -1n,
      apiVersion: 9,
      offsets: [
        {
          topic: 'fa84908',
          partition: 0,
          offset: 5n,
          leaderEpoch: -1,
          metadata: '',
          topicId: ZERO_UUID,
        },
      ],
    }),
  )
  each.restart()
  expect(runToCompletion(each.coordinator.delete(group))).toBe('NONE')
  expect(written(each)).toEqual(recorded('two members'))
})

it('a static member leaves for a moment, and another takes its place', () => {
  const each = harness()
  const group = 'f284908'
  const topics = { ...JOIN, subscribedTopicNames: ['fa84908'], instanceId: 'I' }
  each.heartbeat(group, A, 0, topics)
  each.restart()
  each.heartbeat(group, A, -2, { instanceId: 'I' })
  each.restart()
  each.heartbeat(group, B, 0, topics)
  each.restart()
  each.heartbeat(group, B, -1, { instanceId: 'I' })
  expect(written(each)).toEqual(recorded('static member'))
})

it('time limits end with the member, and begin again at a restart', () => {
  const each = harness()
  const topics = { ...JOIN, subscribedTopicNames: ['fa84908'], rebalanceTimeoutMs: 2000 }
  each.heartbeat('g', A, 0, topics)
  each.heartbeat('g', B, 0, topics)
  expect(each.heartbeat('g', A, 1).assignment).toEqual(new Map([[FA, [0, 1]]]))
  each.clock.advance(1500)
  each.restart()
  expect(each.coordinator.describeConsumerGroup('g')).toMatchObject({ state: 'Reconciling' })
  const members = (): number => {
    const group = each.coordinator.describeConsumerGroup('g')
    return typeof group === 'object' ? group.members.length : -1
  }
  each.clock.advance(1999)
  expect(members()).toBe(2)
  each.clock.advance(1)
  expect(members()).toBe(1)
  each.clock.advance(45_000)
  expect(members()).toBe(0)
  expect(each.clock.pending).toBe(0)
})
