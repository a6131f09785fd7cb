import { describe, expect, it, vi } from 'vitest'
import { writeGroupRecord } from '../../../../src/kafka/protocol/coordinator-record.ts'
import type { ShareGroupStatePartitionMetadataValue } from '../../../../src/kafka/protocol/messages/share-group-state-partition-metadata-value.ts'
import type { ShareGroups } from '../../../../src/server/share/share-groups.ts'
import { errorIn, firstOf, ShareBroker } from '../../../support/server/share-groups.ts'
import { expireOffsets } from '../../../support/whole-steps.ts'

const NONE = { initializingTopics: [], initializedTopics: [], deletingTopics: [] }
const RECORDS = [0, 0, 0, 1].map((partition) => ({ partition, value: 'job' }))
const UNSTARTED = [
  ['jobs', 0, -1, -1],
  ['jobs', 1, -1, -1],
]

const stateOf = (shares: ShareBroker): ShareGroups =>
  shares.broker.services.shares ?? expect.fail('no share groups')

const listedIn = (shares: ShareBroker): unknown =>
  shares.groupRecords().findLast(({ type }) => type === 'ShareGroupStatePartitionMetadata')?.value

/** Restarts the broker as after a crash that has left this record. */
async function leave(
  shares: ShareBroker,
  topics: Partial<ShareGroupStatePartitionMetadataValue>,
): Promise<void> {
  const value = { ...NONE, ...topics }
  const record = { type: 'ShareGroupStatePartitionMetadata', key: { groupId: 'g' }, value } as const
  shares.groupLog.append(0, [writeGroupRecord(record, 0)])
  await shares.restart()
}

describe('the start offsets of a share group', () => {
  it('can be set before the group exists, and are described with their lag', async () => {
    const shares = await ShareBroker.start()
    await shares.broker.seed('jobs', RECORDS)
    expect(firstOf(await shares.alter([1, 0, 0]), 'responses')).toMatchObject({
      topicId: shares.topicId(),
      partitions: [{ errorCode: 0 }, { errorCode: 0 }, { errorCode: 3 }],
    })
    await shares.restart()
    expect(await shares.describe()).toMatchObject({ groupState: 'Empty', assignorName: 'simple' })
    await shares.joined('a')
    expect(await shares.offsets()).toEqual([
      ['jobs', 0, 1, 2],
      ['jobs', 1, 0, 1],
    ])
  })

  it('stay while the group has members', async () => {
    const shares = await ShareBroker.start()
    await shares.joined('a')
    const deletion = { groupId: 'g', topics: [{ topicName: 'jobs' }] }
    expect(errorIn(await shares.alter([0]))).toBe('NON_EMPTY_GROUP')
    expect(errorIn(await shares.call('DeleteShareGroupOffsets', 0, deletion))).toBe(
      'NON_EMPTY_GROUP',
    )
    expect(await shares.deleteGroup()).toBe('NON_EMPTY_GROUP')
    expect(await shares.offsets()).toEqual(UNSTARTED)
  })

  it('are deleted by topic, or with the group', async () => {
    const shares = await ShareBroker.start()
    const deletion = { groupId: 'g', topics: [{ topicName: 'jobs' }, { topicName: 'other' }] }
    const deleted = async (): Promise<unknown> =>
      (await shares.call('DeleteShareGroupOffsets', 0, deletion))['responses']
    await shares.alter([0, 0])
    expect(await deleted()).toMatchObject([{ errorCode: 0 }, { errorCode: 3 }])
    expect(await deleted()).toMatchObject([
      { errorMessage: 'There is no offset information to delete.' },
      { errorCode: 3 },
    ])
    const key = { groupId: 'g', topicId: shares.topicId(), partition: 1 }
    expect(stateOf(shares).summary(key)).toBeUndefined()
    await shares.alter([0, 0])
    expect(await shares.deleteGroup()).toBe('NONE')
    await shares.restart()
    expect(stateOf(shares).summary(key)).toBeUndefined()
    expect(errorIn(await shares.describe())).toBe('GROUP_ID_NOT_FOUND')
  })

  it('are described by a read-only broker, which refuses to change them', async () => {
    const shares = await ShareBroker.start()
    await shares.alter([0])
    await shares.restart({ readOnly: true })
    expect(errorIn(await shares.alter([1]))).toBe('POLICY_VIOLATION')
    expect(await shares.deleteGroup()).toBe('POLICY_VIOLATION')
    expect(await shares.offsets()).toEqual([['jobs', 0, 0, 0]])
  })

  it('do not expire', async () => {
    const shares = await ShareBroker.start()
    await shares.alter([0, 0])
    expireOffsets(shares.broker.services.groups)
    expect(await shares.offsets()).toHaveLength(2)
  })

  it('are 0 in added partitions', async () => {
    const shares = await ShareBroker.start()
    const a = await shares.joined('a')
    const topics = [{ name: 'jobs', count: 3, assignments: null }]
    await shares.call('CreatePartitions', 3, { topics, timeoutMs: 1000, validateOnly: false })
    expect((await a.heartbeat()).assignment?.topicPartitions[0]?.partitions).toEqual([0, 1, 2])
    expect(await shares.offsets()).toEqual([...UNSTARTED, ['jobs', 2, 0, 0]])
  })

  it('go with their topic', async () => {
    const shares = await ShareBroker.start()
    const a = await shares.joined('a')
    await shares.call('DeleteTopics', 5, { topicNames: ['jobs'], timeoutMs: 1000 })
    expect(listedIn(shares)).toEqual(NONE)
    expect((await a.heartbeat()).assignment).toEqual({ topicPartitions: [] })
  })

  it('are written by a later heartbeat if the share coordinator fails', async () => {
    const shares = await ShareBroker.start()
    const state = stateOf(shares)
    const initialize = state.initialize.bind(state)
    vi.spyOn(state, 'initialize')
      .mockImplementationOnce(initialize)
      .mockReturnValueOnce('COORDINATOR_LOAD_IN_PROGRESS')
    const a = await shares.joined('a')
    expect(await shares.describe()).toMatchObject({
      members: [{ assignment: { topicPartitions: [] } }],
    })
    expect((await a.heartbeat()).assignment?.topicPartitions[0]?.partitions).toEqual([0, 1])
    expect(await shares.offsets()).toEqual(UNSTARTED)
  })
})

describe('after a crash', () => {
  it('a group whose state is lost is named once, and continues when its offsets are set', async () => {
    const onTaskFailure = vi.fn()
    const shares = await ShareBroker.start({ onTaskFailure })
    await shares.broker.seed('jobs', RECORDS)
    const topicId = shares.topicId()
    await leave(shares, { initializedTopics: [{ topicId, topicName: 'jobs', partitions: [0, 1] }] })
    const a = await shares.joined('a')
    const { partitions } = await a.fetch([0, 1].map((partition) => ({ topicId, partition })))
    expect(partitions.flatMap(({ acquired }) => acquired)).toEqual([])
    expect(onTaskFailure.mock.calls.map(([, error]) => String(error))).toEqual([
      expect.stringMatching(/share group "g" .* --reset-offsets/),
    ])
    await a.heartbeat({ memberEpoch: -1 })
    await shares.alter([2, 1])
    expect((await a.fetch()).partitions.flatMap(({ acquired }) => acquired)).toEqual([
      { first: 2, last: 2, deliveryCount: 1 },
    ])
  })

  it('a topic that was being initialized keeps the state that was written', async () => {
    const shares = await ShareBroker.start()
    await shares.alter([0])
    const jobs = [{ topicId: shares.topicId(), topicName: 'jobs', partitions: [0, 1] }]
    await leave(shares, { initializingTopics: jobs })
    await shares.joined('a')
    expect(await shares.offsets()).toEqual([['jobs', 0, 0, 0], UNSTARTED[1]])
    expect(listedIn(shares)).toEqual({ ...NONE, initializedTopics: jobs })
  })

  it('a topic that was being deleted from the group starts afresh', async () => {
    const shares = await ShareBroker.start()
    await shares.alter([0, 0])
    await leave(shares, { deletingTopics: [{ topicId: shares.topicId(), topicName: 'jobs' }] })
    await shares.joined('a')
    expect(await shares.offsets()).toEqual(UNSTARTED)
    expect(listedIn(shares)).toMatchObject({ deletingTopics: [] })
  })

  it('a topic that no longer exists is removed from the group', async () => {
    const shares = await ShareBroker.start()
    const gone = { topicId: 'AAAAAAAAAAAAAAAAAAAABw', topicName: 'jobs', partitions: [0] }
    await leave(shares, { initializedTopics: [gone] })
    await shares.describe()
    shares.clock.advance(0)
    expect(listedIn(shares)).toEqual(NONE)
  })
})
