import { createRequire } from 'node:module'
import { expect, it, onTestFinished, vi } from 'vitest'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { CodecUnavailableError } from '../../../src/base/errors.ts'
import { REQUEST_DEFAULTS } from '../../support/conversation.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import type { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'

async function join(client: RawClient, groupId: string): Promise<JsonObject> {
  await callJson(client, 'FindCoordinator', 3, { keyType: 0, key: groupId })
  return callJson(client, 'ConsumerGroupHeartbeat', 1, {
    ...REQUEST_DEFAULTS['ConsumerGroupHeartbeat'],
    groupId,
    memberId: 'm',
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: ['orders'],
    topicPartitions: [],
  })
}

it('a group has settings of its own, within the limits of the broker', async () => {
  const client = await connected(await served({ topics: { orders: {} } }))
  const set = async (name: string, value: string): Promise<unknown> => {
    const { responses } = await callJson(client, 'IncrementalAlterConfigs', 1, {
      resources: [
        { resourceType: 32, resourceName: 'g', configs: [{ name, configOperation: 0, value }] },
      ],
      validateOnly: false,
    })
    return responses
  }
  expect(await set('consumer.heartbeat.interval.ms', '7000')).toMatchObject([{ errorCode: 0 }])
  expect(await set('consumer.heartbeat.interval.ms', '4999')).toMatchObject([{ errorCode: 40 }])
  expect(await join(client, 'g')).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 7000 })
  expect(await join(client, 'other')).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 5000 })
})

it('members commit and fetch by the ids of topics', async () => {
  const broker = await served({ topics: { orders: { partitions: 2 } } })
  const client = await connected(broker)
  const topicId = broker.services.metadata.image.topics.get('orders')?.topicId ?? ''
  const unknownId = 'eM6qsVBdQ8OhtqVGLrKygA'
  await join(client, 'g')
  const commit = (memberEpoch: number): Promise<JsonObject> =>
    callJson(client, 'OffsetCommit', 10, {
      groupId: 'g',
      generationIdOrMemberEpoch: memberEpoch,
      memberId: 'm',
      topics: [topicId, unknownId].map((id) => ({
        topicId: id,
        name: '',
        partitions: [{ partitionIndex: 1, committedOffset: 5, committedMetadata: 'x' }],
      })),
    })
  const answered = (...codes: readonly number[]): unknown => ({
    topics: [topicId, unknownId].map((id, i) => ({
      topicId: id,
      partitions: [{ partitionIndex: 1, errorCode: codes[i] }],
    })),
  })
  expect(await commit(1)).toMatchObject(answered(0, 100) as object)
  expect(await commit(3)).toMatchObject(answered(113, 100) as object)
  const fetch = (memberEpoch: number): Promise<JsonObject> =>
    callJson(client, 'OffsetFetch', 10, {
      groups: [
        {
          groupId: 'g',
          memberId: 'm',
          memberEpoch,
          topics: [topicId, unknownId].map((id) => ({
            topicId: id,
            name: '',
            partitionIndexes: [1],
          })),
        },
      ],
      requireStable: false,
    })
  const { groups } = await fetch(1)
  expect(groups).toMatchObject([
    {
      errorCode: 0,
      topics: [
        { topicId, partitions: [{ committedOffset: 5, metadata: 'x', errorCode: 0 }] },
        { topicId: unknownId, partitions: [{ committedOffset: -1, errorCode: 100 }] },
      ],
    },
  ])
  expect(await fetch(7)).toMatchObject({ groups: [{ errorCode: 113, topics: [] }] })
})

it('without the feature, or the protocol in the settings, members are refused', async () => {
  const brokerConfig = { 'group.coordinator.rebalance.protocols': 'classic' }
  for (const options of [{ releaseVersion: '3.9' }, { brokerConfig }]) {
    const client = await connected(await served({ topics: { orders: {} }, ...options }))
    expect(await join(client, 'g')).toMatchObject({ errorCode: 35, errorMessage: null })
  }
})

it('the members of a group are described in turns', async () => {
  const broker = await served({ topics: { orders: {} } })
  const client = await connected(broker)
  await join(client, 'g')
  const { groups, metadata } = broker.services
  const group = groups.describeConsumerGroup('g')
  if (typeof group !== 'object') expect.fail(group)
  const members = Array.from({ length: 500 }, () => group.members).flat()
  vi.spyOn(groups, 'describeConsumerGroup').mockReturnValue({ ...group, members })
  let [time, asked, inFirstTurn] = [performance.now(), 0, 0]
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (time += 0.1))
  const topic = metadata.image.topics.get('orders')
  vi.spyOn(metadata.image.topicsById, 'get').mockImplementation(() => {
    if (asked++ === 0) setImmediate(() => (inFirstTurn = asked))
    return topic
  })
  const request = { groupIds: ['g'], includeAuthorizedOperations: false }
  const answer = await callJson(client, 'ConsumerGroupDescribe', 1, request).finally(() =>
    clock.mockRestore(),
  )
  const assignment = { topicPartitions: [{ topicName: 'orders', partitions: [0] }] }
  expect(answer).toMatchObject({ groups: [{ members: members.map(() => ({ assignment })) }] })
  expect(inFirstTurn).toBeGreaterThan(0)
  expect(inFirstTurn).toBeLessThan(asked / 4)
})

it.each([
  [1, 0],
  [2000, 1],
])('a heartbeat of a group with %i topics enters the long lane %i times', async (length, times) => {
  const client = await connected(await served({ topics: { orders: {} } }))
  using enter = vi.spyOn(SCHEDULER.lane('long ConsumerGroupHeartbeat'), 'admit')
  let answer = await join(client, 'g')
  for (const subscribedTopicNames of [Array.from({ length }, (_, i) => `t${i}`), null]) {
    answer = await callJson(client, 'ConsumerGroupHeartbeat', 1, {
      ...REQUEST_DEFAULTS['ConsumerGroupHeartbeat'],
      ...{
        groupId: 'g',
        memberId: 'm',
        memberEpoch: answer['memberEpoch'] ?? 0,
        subscribedTopicNames,
      },
    })
    expect(answer).toMatchObject({ errorCode: 0 })
  }
  expect(enter).toHaveBeenCalledTimes(times)
})

it.each([
  ['DeleteGroups', { groupsNames: ['g'] }],
  ['OffsetFetch', { groupId: 'g', topics: null }],
] as const)('%s of a group with many offsets waits among the lists', async (api, request) => {
  const broker = await served()
  const client = await connected(broker)
  using enter = vi.spyOn(SCHEDULER.lane(`lists of ${api}`, { maxBegun: 1 }), 'admit')
  for (const [times, count] of [100, 5000].entries()) {
    vi.spyOn(broker.services.groups, 'offsetCount').mockReturnValue(count)
    await callJson(client, api, 2, request)
    expect(enter).toHaveBeenCalledTimes(times)
  }
})

it('a member joins at the retry after the library for hashes has failed to load', async () => {
  const onTaskFailure = vi.fn()
  const client = await connected(await served({ topics: { orders: {} }, onTaskFailure }))
  const { xxh3 } = createRequire(import.meta.url)('@node-rs/xxhash') as {
    xxh3: { xxh64(): bigint }
  }
  const failure = new CodecUnavailableError('it does not load')
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(xxh3, 'xxh64').mockImplementationOnce(() => {
    throw failure
  })
  expect((await join(client, 'g'))['errorCode']).toBe(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
  expect(onTaskFailure.mock.calls).toEqual([['groups', failure]])
  expect((await join(client, 'g'))['errorCode']).toBe(ERROR_CODES.NONE)
})
