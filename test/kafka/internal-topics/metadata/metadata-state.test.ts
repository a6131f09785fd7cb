import { describe, expect, it, vi } from 'vitest'
import { snapshotRecords } from '../../../../src/kafka/internal-topics/metadata/snapshot-records.ts'
import { MetadataState } from '../../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import type { MetadataRecord } from '../../../../src/kafka/protocol/messages/metadata-records.ts'
import type { PartitionChangeRecord } from '../../../../src/kafka/protocol/messages/partition-change-record.ts'

const TOPIC = 'x'.repeat(22)
const [NEAR, FAR] = ['n'.repeat(22), 'f'.repeat(22)]
const NO_DIRECTORY = 'A'.repeat(22)

const topic: MetadataRecord = { type: 'TopicRecord', value: { name: 'orders', topicId: TOPIC } }
const partition: MetadataRecord = {
  type: 'PartitionRecord',
  value: {
    partitionId: 0,
    topicId: TOPIC,
    replicas: [1, 2],
    isr: [1],
    removingReplicas: [],
    addingReplicas: [],
    leader: 1,
    leaderRecoveryState: 0,
    leaderEpoch: 3,
    partitionEpoch: 7,
    directories: [NEAR, FAR],
    eligibleLeaderReplicas: [2],
    lastKnownElr: null,
  },
}
const broker: MetadataRecord = {
  type: 'RegisterBrokerRecord',
  value: {
    brokerId: 1,
    isMigratingZkBroker: false,
    incarnationId: NEAR,
    brokerEpoch: 5n,
    endPoints: [],
    features: [],
    rack: null,
    fenced: true,
    inControlledShutdown: false,
    logDirs: [NEAR, FAR],
    cordonedLogDirs: null,
  },
}

function stateAfter(...records: readonly MetadataRecord[]): MetadataState {
  const state = new MetadataState()
  for (const record of records) state.replay(record)
  return state
}

function changed(change: Partial<PartitionChangeRecord>): MetadataRecord {
  const unchanged = {
    isr: null,
    leader: -2,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: -1,
    directories: null,
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  }
  const value = { partitionId: 0, topicId: TOPIC, ...unchanged, ...change }
  return { type: 'PartitionChangeRecord', value }
}

describe('a partition', () => {
  const after = (...records: readonly MetadataRecord[]): unknown =>
    stateAfter(topic, partition, ...records)
      .topics.get(TOPIC)
      ?.partitions.get(0)

  it('has a directory for each replica, or none for all', () => {
    const replicas = [3, 1, 2]
    expect(after(changed({ replicas: [3, 2], directories: [FAR, NEAR] }))).toMatchObject({
      replicas: [3, 2],
      directories: [FAR, NEAR],
      leaderEpoch: 3,
      partitionEpoch: 8,
    })
    expect(() => after(changed({ replicas }))).toThrow('3 replicas have 2 directories')
    expect(after(changed({ directories: [] }), changed({ replicas }))).toMatchObject({
      directories: [NO_DIRECTORY, NO_DIRECTORY, NO_DIRECTORY],
    })
  })

  it('has a new leader epoch when a leader is named, the same one too', () => {
    expect(after(changed({ leader: 1 }))).toMatchObject({ leaderEpoch: 4, partitionEpoch: 8 })
  })

  it.each(['orders', ''])('loses its eligible leaders by ClearElrRecord for %j, once', (name) => {
    const clear: MetadataRecord = { type: 'ClearElrRecord', value: { topicName: name } }
    expect(after(clear, clear)).toMatchObject({ eligibleLeaderReplicas: [], partitionEpoch: 8 })
  })

  it('cannot lose them in a topic that is not there', () => {
    const clear: MetadataRecord = { type: 'ClearElrRecord', value: { topicName: 'payments' } }
    expect(() => stateAfter(topic, clear)).toThrow('there is no topic payments')
  })
})

describe('a broker', () => {
  const change = {
    brokerId: 1,
    brokerEpoch: 5n,
    fenced: 0,
    inControlledShutdown: 0,
    logDirs: [],
    cordonedLogDirs: null,
  }

  it('is fenced and not, by records of both forms', () => {
    const isFenced = (...records: readonly MetadataRecord[]): boolean | undefined =>
      stateAfter(broker, ...records).brokers.get(1)?.fenced
    const unfence: MetadataRecord = { type: 'UnfenceBrokerRecord', value: { id: 1, epoch: 5n } }
    const fence: MetadataRecord = { type: 'FenceBrokerRecord', value: { id: 1, epoch: 5n } }
    const type = 'BrokerRegistrationChangeRecord'
    expect(isFenced(unfence)).toBe(false)
    expect(isFenced(unfence, fence)).toBe(true)
    expect(isFenced({ type, value: { ...change, fenced: -1 } })).toBe(false)
    expect(isFenced(unfence, { type, value: { ...change, fenced: 1 } })).toBe(true)
    expect(isFenced(unfence, { type, value: change })).toBe(false)
  })

  it('keeps what a change does not name', () => {
    const state = stateAfter(broker, {
      type: 'BrokerRegistrationChangeRecord',
      value: { ...change, inControlledShutdown: 1, logDirs: [FAR], cordonedLogDirs: [] },
    })
    expect(state.brokers.get(1)).toEqual({
      ...broker.value,
      inControlledShutdown: true,
      logDirs: [FAR],
      cordonedLogDirs: [],
    })
  })

  it('is not changed by a record for another epoch of it', () => {
    const late: MetadataRecord = { type: 'FenceBrokerRecord', value: { id: 1, epoch: 4n } }
    expect(() => stateAfter(broker, late)).toThrow('changes in epoch 4, but has epoch 5')
    expect(() => stateAfter(late)).toThrow('changes in epoch 4, but is not registered')
  })
})

it('what a record adds, the record that removes it takes away', () => {
  const endpoints = { endPoints: [], features: [] }
  const entry = { resourceType: 2, resourceName: 'orders', patternType: 3, principal: 'User:a' }
  const token = { owner: 'User:a', requester: 'User:a', renewers: [] }
  const times = { issueTimestamp: 1n, maxTimestamp: 3n, expirationTimestamp: 2n }
  const pairs: readonly (readonly [MetadataRecord, MetadataRecord])[] = [
    [broker, { type: 'UnregisterBrokerRecord', value: { brokerId: 1, brokerEpoch: 5n } }],
    [
      {
        type: 'RegisterControllerRecord',
        value: { controllerId: 9, incarnationId: NEAR, zkMigrationReady: false, ...endpoints },
      },
      { type: 'UnregisterControllerRecord', value: { controllerId: 9 } },
    ],
    [
      {
        type: 'AccessControlEntryRecord',
        value: { id: NEAR, ...entry, host: '*', operation: 3, permissionType: 3 },
      },
      { type: 'RemoveAccessControlEntryRecord', value: { id: NEAR } },
    ],
    [
      { type: 'DelegationTokenRecord', value: { ...token, ...times, tokenId: 'one' } },
      { type: 'RemoveDelegationTokenRecord', value: { tokenId: 'one' } },
    ],
    [topic, { type: 'RemoveTopicRecord', value: { topicId: TOPIC } }],
  ]
  for (const [added, removed] of pairs) {
    expect([...snapshotRecords(stateAfter(added))]).toEqual([added])
    expect([...snapshotRecords(stateAfter(added, removed))]).toEqual([])
  }
})

it('the image of a topic is made again only if its partitions have changed', () => {
  const state = stateAfter(topic, partition)
  const imageAfter = (record: MetadataRecord): unknown => {
    state.replay(record)
    return state.image('cluster', 1).topics.get('orders')
  }
  let before = imageAfter(broker)
  const other = { name: 'other', topicId: NEAR }
  expect(imageAfter({ type: 'TopicRecord', value: other })).toBe(before)
  const change: PartitionChangeRecord = {
    ...{ partitionId: 0, topicId: TOPIC, leader: 2, isr: null, replicas: null, directories: null },
    ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
    ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
  }
  for (const record of [
    partition,
    { type: 'PartitionChangeRecord', value: change },
    { type: 'ClearElrRecord', value: { topicName: '' } },
  ] as const) {
    const after = imageAfter(record)
    expect(after).not.toBe(before)
    before = after
  }
})

it('copies the settings of a resource once for each image', () => {
  const state = stateAfter(topic)
  const set = (name: string, value: string | null): unknown => {
    state.replay({
      type: 'ConfigRecord',
      value: { resourceType: 2, resourceName: 'orders', name, value },
    })
    return state.topicConfigs.get('orders')
  }
  const published = (): unknown => state.image(NEAR, 1).topicConfigs.get('orders')
  set('a', '1')
  const first = published()
  expect(published()).toBe(first)
  expect(set('b', '2')).toBe(set('a', null))
  expect([first, published()]).toEqual([new Map([['a', '1']]), new Map([['b', '2']])])
})

it('a ClearElrRecord of one topic looks at no other, and not at a deleted one', () => {
  const clear: MetadataRecord = { type: 'ClearElrRecord', value: { topicName: 'orders' } }
  const state = stateAfter(topic, partition)
  const all = vi.spyOn(state.topics, 'values')
  state.replay(clear)
  expect(all).not.toHaveBeenCalled()
  state.replay({ type: 'RemoveTopicRecord', value: { topicId: TOPIC } })
  expect(() => state.replay(clear)).toThrow('there is no topic orders')
})

it('an image takes many settings in steps, and later records leave it as it is', () => {
  const set = (name: string): MetadataRecord => ({
    type: 'ConfigRecord',
    value: { resourceType: 4, resourceName: '', name, value: '1' },
  })
  const state = stateAfter(...Array.from({ length: 5000 }, (_, i) => set(`x${i}`)))
  expect([...state.imageInSteps('', 1)]).toHaveLength(10)
  const { clusterConfigs, brokerConfigs } = state.image('', 1)
  const own = state.brokerConfigs.get('')
  state.replay(set('later'))
  expect(own?.size).toBe(5001)
  expect([clusterConfigs.size, brokerConfigs.size]).toEqual([5000, 5000])
})

it('the revisions of an image change with topics and partitions, and with nothing else', () => {
  const state = new MetadataState()
  const changedBy = (record: MetadataRecord): readonly string[] => {
    const before = state.image('', 1)
    state.replay(record)
    const after = state.image('', 1)
    return (['topicsRevision', 'creationRevision'] as const).filter(
      (name) => before[name] !== after[name],
    )
  }
  expect(changedBy(topic)).toEqual(['topicsRevision', 'creationRevision'])
  expect(changedBy(partition)).toEqual(['topicsRevision'])
  expect(changedBy(changed({ leader: 2 }))).toEqual([])
  expect(changedBy({ type: 'RemoveTopicRecord', value: { topicId: TOPIC } })).toEqual([
    'topicsRevision',
  ])
})
