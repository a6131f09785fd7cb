import { describe, expect, it } from 'vitest'
import type { ShareGroupHeartbeatResponse } from '../../../../src/kafka/protocol/messages/share-group-heartbeat-response.ts'
import { errorsOf } from '../../../support/protocol/json-requests.ts'
import { errorIn, firstOf, ShareBroker } from '../../../support/server/share-groups.ts'

const JOINING = { subscribedTopicNames: ['jobs'] }

const partitionsIn = ({ assignment }: ShareGroupHeartbeatResponse): number[] | undefined =>
  assignment?.topicPartitions.flatMap(({ partitions }) => partitions)

describe('a member of a share group', () => {
  it('gets its partitions with its first heartbeat, and again only if they change or it asks', async () => {
    const shares = await ShareBroker.start()
    const a = await shares.member('a')
    expect(await a.heartbeat(JOINING)).toMatchObject({
      ...{ errorCode: 0, memberId: 'a', memberEpoch: 2, heartbeatIntervalMs: 5000 },
      assignment: { topicPartitions: [{ topicId: shares.topicId(), partitions: [0, 1] }] },
    })
    const written = shares.groupRecords().length
    expect(await a.heartbeat()).toMatchObject({ memberEpoch: 2, assignment: null })
    expect(partitionsIn(await a.heartbeat(JOINING))).toEqual([0, 1])
    expect(shares.groupRecords()).toHaveLength(written)
  })

  it('does not wait for another to give a partition up, and shares it if there are too few', async () => {
    const shares = await ShareBroker.start()
    const a = await shares.joined('a')
    expect(partitionsIn(await (await shares.member('b')).heartbeat(JOINING))).toEqual([1])
    expect(partitionsIn(await a.heartbeat())).toEqual([0])
    expect(partitionsIn(await (await shares.member('c')).heartbeat(JOINING))).not.toEqual([])
  })

  it('takes over from one that leaves or falls silent', async () => {
    const shares = await ShareBroker.start()
    const [a, b, c] = [await shares.joined('a'), await shares.joined('b'), await shares.joined('c')]
    expect(await b.heartbeat({ memberEpoch: -1 })).toMatchObject({ errorCode: 0, memberEpoch: -1 })
    shares.clock.advance(44_000)
    expect(partitionsIn(await a.heartbeat(JOINING))).toHaveLength(1)
    shares.clock.advance(1000)
    expect(partitionsIn(await a.heartbeat())).toEqual([0, 1])
    expect(errorIn(await c.heartbeat())).toBe('UNKNOWN_MEMBER_ID')
  })

  it('may repeat its previous epoch, but no other', async () => {
    const shares = await ShareBroker.start()
    const a = await shares.joined('a')
    await shares.joined('b')
    await a.heartbeat()
    expect(await a.heartbeat({ memberEpoch: 2 })).toMatchObject({ errorCode: 0, memberEpoch: 3 })
    for (const memberEpoch of [1, 4])
      expect(errorIn(await a.heartbeat({ memberEpoch }))).toBe('FENCED_MEMBER_EPOCH')
  })

  it('continues after a restart, and expires if it does not', async () => {
    const shares = await ShareBroker.start()
    await shares.joined('a')
    await shares.joined('b')
    const before = await shares.describe()
    await shares.restart()
    expect(await shares.describe()).toEqual(before)
    shares.clock.advance(44_000)
    const b = await shares.member('b')
    expect(await b.heartbeat({ memberEpoch: 3 })).toMatchObject({
      memberEpoch: 3,
      assignment: null,
    })
    shares.clock.advance(1000)
    expect(await shares.describe()).toMatchObject({ members: [{ memberId: 'b' }] })
  })

  it.each([
    [{ memberId: '' }, 'INVALID_REQUEST', 'Invalid member id in the request.'],
    [{ memberId: 'm'.repeat(37) }, 'INVALID_REQUEST', 'Invalid member id in the request.'],
    [{ groupId: ' ' }, 'INVALID_REQUEST', "GroupId can't be empty."],
    [{ rackId: '' }, 'INVALID_REQUEST', "RackId can't be empty."],
    [{ memberEpoch: -2 }, 'INVALID_REQUEST', 'MemberEpoch is invalid.'],
    [
      { subscribedTopicNames: [] },
      'INVALID_REQUEST',
      'SubscribedTopicNames must be set in first request.',
    ],
    [{ memberEpoch: 1 }, 'GROUP_ID_NOT_FOUND', 'Share group g not found.'],
    [{ memberEpoch: -1 }, 'GROUP_ID_NOT_FOUND', 'Group g not found.'],
  ])('is refused with %o, and nothing is written', async (fields, error, message) => {
    const shares = await ShareBroker.start()
    const response = await (await shares.member('a')).heartbeat({ ...JOINING, ...fields })
    expect([errorIn(response), response.errorMessage]).toEqual([error, message])
    expect(shares.groupRecords()).toEqual([])
  })

  it.each(['group.share.max.size', 'kafkats.max.group.members'])(
    'is refused beyond %s',
    async (name) => {
      const shares = await ShareBroker.start({ brokerConfig: { [name]: '1' } })
      await shares.joined('a')
      await expect(shares.joined('b')).rejects.toThrow('GROUP_MAX_SIZE_REACHED')
    },
  )

  it('is refused in a directory for Kafka 4.1, until the feature is enabled', async () => {
    const shares = await ShareBroker.start({ releaseVersion: '4.1' })
    await expect(shares.joined('a')).rejects.toThrow('UNSUPPORTED_VERSION')
    const featureUpdates = [{ feature: 'share.version', maxVersionLevel: 1, upgradeType: 1 }]
    await shares.call('UpdateFeatures', 1, { timeoutMs: 1000, featureUpdates, validateOnly: false })
    await shares.joined('a')
  })
})

it("a share group has Kafka's records, and its tombstones have the order that Kafka can load", async () => {
  const shares = await ShareBroker.start()
  await (await shares.joined('a')).heartbeat({ memberEpoch: -1 })
  expect(await shares.deleteGroup()).toBe('NONE')
  const topicId = shares.topicId()
  const partitions = [0, 1]
  const jobs = [{ topicId, topicName: 'jobs', partitions }]
  const none = { initializingTopics: [], initializedTopics: [], deletingTopics: [] }
  const records = shares.groupRecords().map(({ type, value }) => [type.slice(10), value])
  expect(records).toEqual([
    ['StatePartitionMetadata', { ...none, initializingTopics: jobs }],
    ['StatePartitionMetadata', { ...none, initializedTopics: jobs }],
    [
      'MemberMetadata',
      { rackId: null, clientId: 'raw', clientHost: '/127.0.0.1', subscribedTopicNames: ['jobs'] },
    ],
    ['Metadata', { epoch: 2, metadataHash: expect.any(BigInt) as bigint }],
    ['TargetAssignmentMember', { topicPartitions: [{ topicId, partitions }] }],
    ['TargetAssignmentMetadata', { assignmentEpoch: 2, assignmentTimestamp: 0n }],
    [
      'CurrentMemberAssignment',
      {
        ...{ memberEpoch: 2, previousMemberEpoch: 0, state: 0 },
        assignedPartitions: [{ topicId, partitions }],
      },
    ],
    ['CurrentMemberAssignment', null],
    ['TargetAssignmentMember', null],
    ['MemberMetadata', null],
    ['Metadata', { epoch: 3, metadataHash: 0n }],
    ['TargetAssignmentMetadata', { assignmentEpoch: 3, assignmentTimestamp: 0n }],
    ['StatePartitionMetadata', { ...none, deletingTopics: [{ topicId, topicName: 'jobs' }] }],
    ['StatePartitionMetadata', none],
    ['TargetAssignmentMetadata', null],
    ['StatePartitionMetadata', null],
    ['Metadata', null],
  ])
})

describe('a group id has one type', () => {
  const commit = {
    ...{ groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null },
    topics: [
      {
        name: 'jobs',
        partitions: [
          {
            partitionIndex: 0,
            committedOffset: 1,
            committedLeaderEpoch: -1,
            committedMetadata: '',
          },
        ],
      },
    ],
  }

  it('so an empty share group takes no consumers and no offsets', async () => {
    const shares = await ShareBroker.start()
    await (await shares.joined('a')).heartbeat({ memberEpoch: -1 })
    const join = await shares.call('JoinGroup', 5, {
      ...{ groupId: 'g', sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 1000, memberId: '' },
      ...{ groupInstanceId: null, protocolType: 'p', protocols: [{ name: 'p', metadata: '' }] },
    })
    expect(errorIn(join)).toBe('INCONSISTENT_GROUP_PROTOCOL')
    const heartbeat = await shares.call('ConsumerGroupHeartbeat', 1, {
      ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 1000 },
      ...{ instanceId: null, rackId: null, subscribedTopicRegex: null, serverAssignor: null },
      ...{ ...JOINING, topicPartitions: [] },
    })
    expect(heartbeat['errorMessage']).toBe('Group g is not a consumer group.')
    const fetch = { groups: [{ groupId: 'g', topics: null }], requireStable: false }
    const describe = { groups: ['g'], groupIds: ['g'], includeAuthorizedOperations: false }
    const refusals = [
      { errorCode: errorsOf(await shares.call('OffsetCommit', 9, commit)).get('jobs-0') },
      firstOf(await shares.call('OffsetFetch', 8, fetch), 'groups'),
      await shares.call('OffsetDelete', 0, { groupId: 'g', topics: [] }),
      firstOf(await shares.call('DescribeGroups', 6, describe), 'groups'),
      firstOf(await shares.call('ConsumerGroupDescribe', 1, describe), 'groups'),
    ]
    expect(refusals.map(errorIn)).toEqual(Array(5).fill('GROUP_ID_NOT_FOUND'))
    const listed = await shares.call('ListGroups', 5, { statesFilter: [], typesFilter: ['Share'] })
    expect(listed['groups']).toEqual([
      { groupId: 'g', protocolType: 'share', groupState: 'Empty', groupType: 'share' },
    ])
  })

  it('so a group with offsets does not become a share group', async () => {
    const shares = await ShareBroker.start()
    await shares.call('OffsetCommit', 9, commit)
    const refusal = { errorMessage: 'Group g is not a share group.' }
    expect(await (await shares.member('a')).heartbeat(JOINING)).toMatchObject(refusal)
    expect(await shares.alter([0])).toMatchObject(refusal)
    expect(await shares.describe()).toMatchObject(refusal)
  })
})
