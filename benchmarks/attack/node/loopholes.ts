// Ways around the limits of groups.
import assert from 'node:assert/strict'
import { javaStringHash } from '../../../src/collections/java-order.ts'
import { ProtocolWriter } from '../../../src/protocol/writer.ts'
import { type Attack, createTopics, range } from '../attacks.ts'
import type { AttackClient } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { JOIN_GROUP, SYNC_GROUP } from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'

/** Makes a stable classic group of one member. */
async function loneGroup(
  client: AttackClient,
  groupId: string,
  protocols: ReturnType<typeof subscribedTo>,
  assignment: Buffer,
): Promise<void> {
  const join = { ...staticJoin(0), groupId, protocols }
  const { memberId = '', generationId = -1 } = (await client.call(JOIN_GROUP, 9, join)) ?? {}
  const assignments = [{ memberId, assignment }]
  const sync = { ...join, memberId, generationId, protocolName: 'range', assignments }
  assert.equal((await client.call(SYNC_GROUP, 5, sync))?.errorCode, 0)
}

const namesOf = (count: number): string[] => range(count).map((i) => i.toString(36))

function assignmentOf(topics: readonly string[], partitions: readonly number[]): Buffer {
  const writer = new ProtocolWriter().int16(0).int32(topics.length)
  for (const topic of topics) {
    writer.string(topic).int32(partitions.length)
    for (const partition of partitions) writer.int32(partition)
  }
  return Buffer.from(writer.int32(-1).view())
}

/** Makes classic groups, and then a new member upgrades each. Topics have one partition. */
function upgrades(
  { groups: count, existing, subscribed }: Record<'groups' | 'existing' | 'subscribed', number>,
  assignment: () => Buffer,
  subscribedTopicNames: readonly string[] = [],
): Attack['run'] {
  return async (port) => {
    await createTopics(port, namesOf(existing))
    const client = await connectToCoordinators(port)
    const [protocols, assigned] = [subscribedTo(namesOf(subscribed)), assignment()]
    for (const i of range(count)) await loneGroup(client, `g${i}`, protocols, assigned)
    let upgraded = 0
    for (const i of range(count)) {
      if ((await heartbeat(client, { groupId: `g${i}`, subscribedTopicNames }))?.errorCode === 0)
        upgraded++
    }
    return `${upgraded} upgraded`
  }
}

export const ATTACKS_BY_LOOPHOLES: readonly Attack[] = [
  {
    name: 'loopholes: 600 members that share 1 MB of topics, and then each drop another one',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const names = range(950).map((i) => `${i}ā`.padEnd(1000, 'x'))
      const memberOf = (i: number) => ({ groupId: `g${Math.floor(i / 30)}`, memberId: `m${i}` })
      for (const i of range(600))
        await heartbeat(client, { ...memberOf(i), subscribedTopicNames: names })
      let accepted = 0
      for (const i of range(600)) {
        const subscribedTopicNames = names.filter((_, at) => at !== i % 30)
        if ((await heartbeat(client, { ...memberOf(i), subscribedTopicNames }))?.errorCode === 0)
          accepted++
      }
      return `${accepted} have a list of their own`
    },
  },
  {
    name: 'loopholes: upgrades of 600 classic groups with 24,000 short topics each',
    run: upgrades({ groups: 600, existing: 0, subscribed: 24_000 }, () => assignmentOf([], [])),
  },
  {
    name: 'loopholes: an upgrade of a member with partition 9999 of 2000 topics that have one',
    run: upgrades(
      { groups: 1, existing: 2000, subscribed: 2000 },
      () => assignmentOf(namesOf(2000), [9999]),
      ['0'],
    ),
  },
  {
    name: 'loopholes: an upgrade of a member with 250,000 partitions that do not exist',
    run: upgrades({ groups: 1, existing: 25, subscribed: 25 }, () =>
      assignmentOf(namesOf(25), range(10_000)),
    ),
  },
  {
    name: 'loopholes: an upgrade of a member whose assignment names a topic 90,000 times',
    run: upgrades({ groups: 1, existing: 1, subscribed: 1 }, () =>
      assignmentOf(
        range(90_000).map(() => '0'),
        [0],
      ),
    ),
  },
  {
    name: 'loopholes: 100 members with 24,000 topics each whose hashes in Java end alike',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const alike = (name: string): string =>
        name + String.fromCharCode(64 + ((-31 * javaStringHash(name)) & 63))
      for (const member of range(100)) {
        const subscribedTopicNames = range(24_000).map((i) => alike(`${member}-${i}`))
        const answer = await heartbeat(client, { memberId: `m${member}`, subscribedTopicNames })
        assert.equal(answer?.errorCode, 0)
      }
      return 'all have joined'
    },
  },
]
