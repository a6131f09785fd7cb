import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { ConsumerGroup } from '../../../src/server/groups/consumer/group.ts'
import { newMember, type ConsumerMember } from '../../../src/server/groups/consumer/member.ts'
import { memberRecord, memberTombstones } from '../../../src/server/groups/consumer/records.ts'
import {
  isHomogeneous,
  membershipWith,
  metadataHashOf,
} from '../../../src/server/groups/consumer/subscriptions.ts'
import { applyChange, emptyImage } from '../../../src/server/metadata/apply-change.ts'

const TOPICS = ['orders', 'pay', 'mail']
const IMAGE = TOPICS.reduce(
  (image, name) =>
    applyChange(image, {
      ...{ kind: 'create-topic', name, topicId: randomUuid(), partitionCount: 2 },
      configs: new Map(),
    }),
  emptyImage(randomUuid(), 1),
)

const names = fc.subarray([...TOPICS, 'none', 'neither'])
const member = fc
  .record({ memberId: fc.constantFrom('a', 'b', 'c'), topicNames: names })
  .map((said): ConsumerMember => ({ ...newMember(said.memberId), ...said }))

function groupOf(members: readonly ConsumerMember[]): ConsumerGroup {
  const group = new ConsumerGroup('g')
  for (const each of members) group.replay(memberRecord('g', each))
  return group
}

it('a group as it will be has the subscriptions of a group that was always so', async () => {
  const change = fc.record({ gone: fc.subarray(['a', 'b', 'c']), updated: fc.option(member) })
  await fc.assert(
    fc.property(fc.array(member), fc.subarray(['a', 'b']), change, (members, left, next) => {
      const group = groupOf(members)
      for (const memberId of left) {
        for (const record of memberTombstones('g', memberId)) group.replay(record)
      }
      const { updated } = next
      const gone = new Set(next.gone)
      const membership = membershipWith(group, { gone, ...(updated !== null && { updated }) })
      const plain = membershipWith(groupOf(membership.members), {})
      expect(metadataHashOf(membership, IMAGE)).toBe(metadataHashOf(plain, IMAGE))
      const lists = new Set(
        membership.members.map(({ topicNames }) => [...topicNames].sort().join()),
      )
      expect(isHomogeneous(membership)).toBe(lists.size <= 1)
      for (const topic of [...TOPICS, 'none']) {
        const count = membership.members.filter(({ topicNames }) =>
          topicNames.includes(topic),
        ).length
        expect(membership.subscribersOf(topic)).toBe(count)
        expect(groupOf(membership.members).isSubscribedTo(topic)).toBe(count > 0)
      }
    }),
  )
})

it('members with the same topics have one list of them', () => {
  const of = (memberId: string, ...topicNames: string[]): ConsumerMember => {
    return { ...newMember(memberId), topicNames }
  }
  const group = groupOf([of('a', 'orders', 'pay'), of('b', 'pay', 'orders'), of('c', 'pay')])
  const [a, b, c] = ['a', 'b', 'c'].map((memberId) => group.members.get(memberId)?.topicNames)
  expect(a).toBe(b)
  expect(c).toEqual(['pay'])
})
