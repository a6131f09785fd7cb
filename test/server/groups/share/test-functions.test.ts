import { describe, expect, it } from 'vitest'
import { failNext } from '../../../../src/server/index.ts'
import { groupMetrics } from '../../../../src/server/metrics/broker.ts'
import { ACKNOWLEDGE_TYPES, type ShareClient } from '../../../support/server/share-client.ts'
import { ShareConversation } from '../../../support/server/share-conversation.ts'
import { errorIn, firstOf, ShareBroker } from '../../../support/server/share-groups.ts'

const JOB = [{ value: 'job' }]
const AT_ONCE = { timeoutMs: 0 }

/** Joins the group, and fetches from both partitions. */
async function reader(shares: ShareBroker): Promise<ShareClient> {
  const member = await shares.joined('a')
  await member.fetch([0, 1].map((partition) => ({ topicId: shares.topicId(), partition })))
  return member
}

const acquired = async (member: ShareClient): Promise<unknown[]> =>
  (await member.fetch()).partitions.flatMap((each) => each.acquired)

function accept(shares: ShareBroker, member: ShareClient, offset: number): Promise<unknown> {
  const acknowledgements = [{ first: offset, last: offset, types: [ACKNOWLEDGE_TYPES.accept] }]
  return member.acknowledge([{ topicId: shares.topicId(), partition: 0, acknowledgements }])
}

describe('with a share group', () => {
  it('groupAssigned waits for the first fetch, which fixes where the group starts', async () => {
    const shares = await ShareBroker.start()
    const member = await shares.joined('a')
    const seeded = shares.broker.groupAssigned('g').then(() => shares.broker.seed('jobs', JOB))
    await member.heartbeat()
    await member.fetch([0, 1].map((partition) => ({ topicId: shares.topicId(), partition })))
    await seeded
    expect(await acquired(member)).toEqual([{ first: 0, last: 0, deliveryCount: 1 }])
  })

  it('groupAssigned waits until every member has followed a rebalance', async () => {
    const shares = await ShareBroker.start()
    const member = await reader(shares)
    expect(shares.broker.rebalanceGroup('g')).toBe(true)
    await expect(shares.broker.groupAssigned('g', AT_ONCE)).rejects.toThrow('Reconciling')
    expect(await member.heartbeat()).toMatchObject({ memberEpoch: 3 })
    await shares.broker.groupAssigned('g', AT_ONCE)
  })

  it('groupCaughtUp and the metric of lag count a record until it is acknowledged', async () => {
    const shares = await ShareBroker.start()
    const member = await reader(shares)
    await shares.broker.seed('jobs', JOB)
    await acquired(member)
    await expect(shares.broker.groupCaughtUp('g', AT_ONCE)).rejects.toThrow(
      'jobs-0 ends at 1, with a lag of 1',
    )
    const lag = groupMetrics(shares.broker.services, ['g']).find(({ name }) => name.endsWith('lag'))
    expect([...(lag?.samples ?? [])]).toContainEqual({
      labels: { consumergroup: 'g', topic: 'jobs', partition: 0 },
      value: 1n,
    })
    await accept(shares, member, 0)
    await shares.broker.groupCaughtUp('g', AT_ONCE)
    await member.heartbeat({ memberEpoch: -1 })
    await shares.broker.groupCaughtUp('g', AT_ONCE)
  })

  it('groupCaughtUp waits for no marker, and for aborted records only if the group gets them', async () => {
    const { broker } = await ShareBroker.start()
    const target = { port: broker.address.port, wait() {}, settle() {}, maxWaitMs: 0 }
    using conversation = await ShareConversation.open(target, 'g')
    const after = async (...commands: string[]): Promise<void> => {
      for (const command of commands) await conversation.run(command)
      await broker.groupCaughtUp('g', AT_ONCE)
    }
    await after('topic t 1', 'a join t', 'a fetch t0')
    await after('produce t0 1 txn=x', 'commit x', 'produce t0 1', 'a fetch', 'a ack t0:0=A,2=X')
    await expect(after('produce t0 1 txn=x', 'abort x')).rejects.toThrow('with a lag of 3')
    await after('config share.isolation.level=read_committed')
    await expect(after('produce t0 1 txn=x')).rejects.toThrow('a transaction is open')
  })

  it('reset() deletes an empty group, and lets a member continue without the records it holds', async () => {
    const shares = await ShareBroker.start()
    const member = await reader(shares)
    await shares.broker.seed('jobs', JOB)
    await acquired(member)
    await shares.broker.reset()
    await shares.broker.groupCaughtUp('g', AT_ONCE)
    shares.clock.advance(30_000)
    await shares.broker.seed('jobs', JOB)
    expect(await acquired(member)).toEqual([{ first: 1, last: 1, deliveryCount: 1 }])
    await member.heartbeat({ memberEpoch: -1 })
    await shares.broker.reset()
    expect(errorIn(await shares.describe())).toBe('GROUP_ID_NOT_FOUND')
  })

  it('interceptors put an error where Kafka has it', async () => {
    const shares = await ShareBroker.start()
    shares.broker.intercept('ShareGroupHeartbeat', failNext(1, 'NOT_COORDINATOR'))
    await expect(shares.joined('a')).rejects.toThrow('NOT_COORDINATOR')
    shares.broker.intercept('AlterShareGroupOffsets', failNext(1, 'TOPIC_AUTHORIZATION_FAILED'))
    expect(await shares.alter([0])).toMatchObject({
      errorCode: 0,
      responses: [{ partitions: [{ errorCode: 29 }] }],
    })
    shares.broker.intercept('DescribeShareGroupOffsets', failNext(1, 'NOT_COORDINATOR'))
    const request = { groups: [{ groupId: 'g', topics: null }] }
    const described = await shares.call('DescribeShareGroupOffsets', 1, request)
    expect(errorIn(firstOf(described, 'groups'))).toBe('NOT_COORDINATOR')
  })
})
