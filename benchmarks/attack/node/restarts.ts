// What clients can leave for the next start.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import type { JoinGroupRequest } from '../../../src/protocol/messages/join-group-request.ts'
import { type Attack, connectAll, createTopics, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { DESCRIBE_GROUPS, JOIN_GROUP, LEAVE_GROUP, METADATA, SYNC_GROUP } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'
import { metadataOf } from './lanes.ts'

/** Joins as the leader and assigns, which writes the group. @returns the member's id, or '' if there is no room */
async function settle(client: AttackClient, request: JoinGroupRequest): Promise<string> {
  const joined = await client.call(JOIN_GROUP, 9, request)
  if (joined?.errorCode === ERROR_CODES.GROUP_MAX_SIZE_REACHED) return ''
  assert.equal(joined?.errorCode, 0)
  const { memberId, generationId = -1 } = joined
  const sync = { ...request, memberId, generationId, protocolName: 'range', assignments: [] }
  assert.equal((await client.call(SYNC_GROUP, 5, sync))?.errorCode, 0)
  return memberId
}

async function joinNewGroup(port: number): Promise<string> {
  const client = await AttackClient.connect(port)
  for (; ; await sleep(100)) {
    const code = (await client.call(JOIN_GROUP, 9, staticJoin(0)))?.errorCode
    if (code === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS) continue
    assert.ok(code === 0, `a new consumer gets error code ${code}`)
    return 'a new consumer has joined'
  }
}

export const ATTACKS_ON_RESTARTS: readonly Attack[] = [
  {
    name: 'restarts: Metadata that creates the topic __cluster_metadata, and a kill',
    beforeKill: async (port) => {
      const client = await AttackClient.connect(port)
      const request = metadataOf('__cluster_metadata')
      // The other topics delay its removal.
      for (const [i, { socket }] of (await connectAll(port, 200)).entries())
        socket.write(frameOf(METADATA.request, 12, i === 100 ? request : metadataOf(`t${i}`)))
      const look = { ...request, allowAutoTopicCreation: false }
      for (const end = Date.now() + 5000; Date.now() < end;) {
        if ((await client.call(METADATA, 12, look))?.topics[0]?.errorCode === 0) return
      }
    },
    run: () => Promise.resolve('it starts'),
  },
  {
    name: 'restarts: 800 members that had 1 MB of metadata at their last sync',
    beforeKill: async (port) => {
      await createTopics(port, ['__consumer_offsets'])
      const client = await AttackClient.connect(port)
      const protocols = [{ name: 'range', metadata: Buffer.alloc(1_000_000) }]
      for (const i of range(800)) {
        const request = { ...staticJoin(0), groupId: `g${i}` }
        const memberId = await settle(client, { ...request, protocols })
        if (memberId === '') return
        await client.call(JOIN_GROUP, 9, { ...request, memberId })
      }
    },
    run: joinNewGroup,
  },
  {
    name: 'restarts: 150 groups that 1000 members have left since their last sync',
    beforeKill: async (port) => {
      await createTopics(port, ['__consumer_offsets'])
      const leader = await AttackClient.connect(port)
      const others = await connectAll(port, 1000)
      const members = others.map((_, i) => ({
        memberId: '',
        groupInstanceId: `${i}`,
        reason: null,
      }))
      for (const groupId of range(150).map((i) => `g${i}`)) {
        const request = { ...staticJoin(-1), groupId }
        const memberId = await settle(leader, request)
        const joins = others.map((each, i) =>
          each.call(JOIN_GROUP, 9, { ...staticJoin(i), groupId }),
        )
        const query = { groups: [groupId], includeAuthorizedOperations: false }
        // Only a refused join is answered before the leader's.
        const refusal = Promise.race(joins).then(() => true)
        do {
          if (await Promise.race([refusal, sleep(20, false)])) return
        } while ((await leader.call(DESCRIBE_GROUPS, 5, query))?.groups[0]?.members.length !== 1001)
        await settle(leader, { ...request, memberId })
        await Promise.all(joins)
        await leader.call(LEAVE_GROUP, 5, { groupId, memberId: '', members })
      }
    },
    run: joinNewGroup,
  },
]
