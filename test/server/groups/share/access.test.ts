import { expect, it } from 'vitest'
import { STANDARD_AUTHORIZER } from '../../../../src/server/security/authorizer.ts'
import { errorIn, firstOf, ShareBroker } from '../../../support/server/share-groups.ts'

const RESOURCES = { jobs: 2, g: 3 } as const
const OPERATIONS = { all: 2, read: 3, delete: 6, describe: 8 } as const
const DELETION = { groupId: 'g', topics: [{ topicName: 'jobs' }] }

/** Starts a broker whose group has offsets, and in which the client may do all but one thing. */
async function denying(
  operation: keyof typeof OPERATIONS,
  resourceName: keyof typeof RESOURCES,
  prepare: (shares: ShareBroker) => Promise<unknown> = (shares) => shares.alter([0, 0]),
): Promise<ShareBroker> {
  const shares = await ShareBroker.start({
    brokerConfig: {
      'authorizer.class.name': STANDARD_AUTHORIZER,
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  await prepare(shares)
  const resource = { resourceType: RESOURCES[resourceName], resourceName, resourcePatternType: 3 }
  const acl = { ...resource, principal: 'User:*', host: '*' }
  const creations = [
    { ...acl, operation: OPERATIONS.all, permissionType: 3 },
    { ...acl, operation: OPERATIONS[operation], permissionType: 2 },
  ]
  await shares.call('CreateAcls', 3, { creations })
  return shares
}

it('joining a share group and setting its offsets need Read on the group', async () => {
  const shares = await denying('read', 'g')
  await expect(shares.joined('a')).rejects.toThrow('GROUP_AUTHORIZATION_FAILED')
  expect(errorIn(await shares.alter([1]))).toBe('GROUP_AUTHORIZATION_FAILED')
  expect(errorIn(await shares.call('DeleteShareGroupOffsets', 0, DELETION))).toBe('NONE')
})

it('deleting its offsets needs Delete on the group', async () => {
  const shares = await denying('delete', 'g')
  const deleted = await shares.call('DeleteShareGroupOffsets', 0, DELETION)
  expect(errorIn(deleted)).toBe('GROUP_AUTHORIZATION_FAILED')
})

it('describing it needs Describe on the group', async () => {
  const shares = await denying('describe', 'g')
  const request = { groups: [{ groupId: 'g', topics: null }] }
  const offsets = firstOf(await shares.call('DescribeShareGroupOffsets', 1, request), 'groups')
  expect([offsets, await shares.describe()].map(errorIn)).toEqual(
    Array(2).fill('GROUP_AUTHORIZATION_FAILED'),
  )
})

it('changing the offsets of a topic needs Read on the topic', async () => {
  const shares = await denying('read', 'jobs')
  const before = await shares.offsets()
  const altered = firstOf(firstOf(await shares.alter([1]), 'responses'), 'partitions')
  const deleted = firstOf(await shares.call('DeleteShareGroupOffsets', 0, DELETION), 'responses')
  expect([altered, deleted].map(errorIn)).toEqual(Array(2).fill('TOPIC_AUTHORIZATION_FAILED'))
  expect(await shares.offsets()).toEqual(before)
})

it('a topic is hidden without Describe on it', async () => {
  const shares = await denying('describe', 'jobs', (each) => each.joined('a'))
  await expect(shares.joined('b')).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
  expect(errorIn(await shares.describe())).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(await shares.offsets()).toEqual([])
  const request = { groups: [{ groupId: 'g', topics: [{ topicName: 'jobs', partitions: [0] }] }] }
  expect(await shares.call('DescribeShareGroupOffsets', 1, request)).toMatchObject({
    groups: [{ topics: [{ partitions: [{ errorCode: 29, startOffset: -1 }] }] }],
  })
})
