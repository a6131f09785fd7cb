// What slips between two limits.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { type Attack, connectAll, createTopics, fetchOf, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { FETCH, JOIN_GROUP, METADATA } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'
import { longestWait } from './hostages.ts'
import { metadataOf } from './lanes.ts'
import { readSlowly } from './surprises.ts'

function askingFor(names: readonly string[]): Buffer {
  const topics = names.map((name) => ({ name, topicId: ZERO_UUID }))
  return frameOf(METADATA.request, 4, { ...metadataOf(''), topics })
}

export const ATTACKS_BY_GAPS: readonly Attack[] = [
  {
    name: 'gaps: 11,000 clients that leave at the gate of wide requests, and a new client',
    run: async (port) => {
      for (const [i, { socket }] of (await connectAll(port, 210)).entries())
        socket.write(askingFor(range(990).map((k) => `t${i}-${k}`)))
      await sleep(3000)
      const frame = askingFor(range(101).map(() => 'x'.repeat(30)))
      for (let i = 0; i < 55; i++) {
        const crowd = await connectAll(port, 200)
        for (const { socket } of crowd) socket.write(frame)
        await sleep(200)
        for (const { socket } of crowd) socket.resetAndDestroy()
      }
      await sleep(10_000)
      const client = await AttackClient.connect(port)
      assert(await client.call(METADATA, 4, metadataOf('light')), 'refused 10 s after they left')
      return 'answered'
    },
  },
  {
    name: 'gaps: 200 slow readers of the join of a group with long ids and no metadata, and a new consumer',
    run: async (port) => {
      const leader = await connectToCoordinators(port)
      const join = { ...staticJoin(0), protocols: [{ name: '', metadata: Buffer.alloc(0) }] }
      const { memberId = '' } = (await leader.call(JOIN_GROUP, 9, join)) ?? {}
      for (const [i, client] of (await connectAll(port, 3000)).entries())
        void client.call(JOIN_GROUP, 9, { ...join, groupInstanceId: `${i}`.padEnd(1000, '€') })
      await sleep(3000)
      const joined = await leader.call(JOIN_GROUP, 9, { ...join, memberId })
      assert.equal(joined?.members.length, 3001)
      for (const client of await connectAll(port, 200)) {
        readSlowly(client)
        client.socket.write(frameOf(JOIN_GROUP.request, 9, { ...join, memberId }))
      }
      await sleep(3000)
      const first = { ...staticJoin(0), groupId: 'other', groupInstanceId: null }
      return longestWait(async () => (await AttackClient.connect(port)).call(JOIN_GROUP, 9, first))
    },
  },
  {
    name: 'gaps: 500 short fetches of a wide session that forget 101 partitions, and a new consumer of 20',
    run: async (port) => {
      await createTopics(port, ['t'], 20)
      const client = await AttackClient.connect(port)
      const first = fetchOf('t', [0], { sessionEpoch: 0 })
      const { sessionId = 0 } = (await client.call(FETCH, 12, first)) ?? {}
      await client.call(FETCH, 12, {
        ...fetchOf('u', range(24_900), { sessionEpoch: 1 }),
        sessionId,
      })
      const forgottenTopicsData = [{ topic: 'v', topicId: ZERO_UUID, partitions: range(101) }]
      const crowd = await connectAll(port, 500)
      await sleep(500)
      for (const [i, { socket }] of crowd.entries()) {
        const request = { ...first, sessionId, sessionEpoch: i + 2, forgottenTopicsData }
        socket.removeAllListeners('data').write(frameOf(FETCH.request, 12, request))
        await sleep(1)
      }
      return longestWait(async () =>
        (await AttackClient.connect(port)).call(FETCH, 12, fetchOf('t', range(20))),
      )
    },
  },
]
