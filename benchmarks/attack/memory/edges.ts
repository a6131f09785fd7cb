// What waits or stays just outside of what is counted.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { type Attack, createTopics, fill, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { INCREMENTAL_ALTER_CONFIGS, JOIN_GROUP } from '../exchanges.ts'
import { heartbeat } from '../groups.ts'
import { largeJoin, sync } from './pins.ts'

function shuffled(names: readonly string[]): string[] {
  const rest = [...names]
  return names.flatMap(() => rest.splice(randomInt(rest.length), 1))
}

/** A list takes 2 MB, so the limit has room for 130. The new rack makes the broker write the member again. */
const REORDERING: Attack = {
  name: 'edges: 400 members that share their topics, and repeat them in another order',
  run: async (port) => {
    const client = await connectToCoordinators(port)
    const names = range(990).map((i) => `€${i}`.padEnd(1020, 'x'))
    const ids = range(400).map(String)
    for (const memberId of ids)
      assert.equal(
        (await heartbeat(client, { memberId, subscribedTopicNames: names }))?.errorCode,
        0,
      )
    let refused = 0
    for (const memberId of ids) {
      const subscribedTopicNames = shuffled(names)
      const answer = await heartbeat(client, { memberId, subscribedTopicNames, rackId: 'r' })
      if (answer?.errorCode !== 0) refused++
    }
    const other = await heartbeat(client, { groupId: 'other', subscribedTopicNames: ['t'] })
    return `${refused} refused; a new consumer gets error code ${other?.errorCode}`
  },
}

export const ATTACKS_AT_EDGES: readonly Attack[] = [
  REORDERING,
  ...['x', '€'].map((letter): Attack => ({
    name: `edges: 9900 members whose long expression and ids have one ${letter}`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const subscribedTopicRegex = `[${letter.padEnd(15_990, 'x')}]`
      let joined = 0
      for (const i of range(9900)) {
        const id = `${letter}${i}`.padEnd(1020, 'x')
        const ids = { groupId: `${i % 200}`, memberId: id, instanceId: id, rackId: id }
        if ((await heartbeat(client, { ...ids, subscribedTopicRegex }))?.errorCode === 0) joined++
      }
      return `${joined} have joined`
    },
  })),
  ...[1, 2].map((byte): Attack => ({
    name: `edges: twice, 260 static members that return with ${byte === 1 ? 'the same' : 'another'} 1 MB`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      let returned = 0
      for (const groupId of range(260).map(String)) {
        const join = largeJoin(groupId, 1)
        const first = (await client.call(JOIN_GROUP, 9, join)) ?? assert.fail()
        if (first.errorCode === ERROR_CODES.GROUP_MAX_SIZE_REACHED) continue
        await sync(client, join, first)
        const again = await client.call(JOIN_GROUP, 9, largeJoin(groupId, byte))
        if (again?.errorCode === 0) returned++
      }
      // With other bytes each takes twice the room.
      assert(returned >= (byte === 1 ? 260 : 130), `only ${returned} have returned`)
      return `${returned} have returned`
    },
  })),
  ...[0, 1].map((dropped): Attack => ({
    name: `edges: twice, 240 members with 990 topics of 1 KB that drop ${dropped}`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const names = range(990).map((i) => `${i}`.padEnd(1020, 'x'))
      for (const groupId of range(240).map(String)) {
        for (const subscribedTopicNames of [names, names.slice(dropped)])
          assert.equal((await heartbeat(client, { groupId, subscribedTopicNames }))?.errorCode, 0)
      }
      return 'all have joined'
    },
  })),
  {
    name: 'edges: a list that is appended to beyond the longest string, and a kill',
    beforeKill: async (port) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      for (const round of range(20)) {
        const value = range(3000)
          .map((i) => `${i}:${round}`)
          .join()
        const configs = [
          { name: 'leader.replication.throttled.replicas', configOperation: 2, value },
        ]
        const resources = [{ resourceType: 2, resourceName: 't', configs }]
        assert(await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false }))
      }
    },
    run: async (port) => {
      await fill(port, 't', 1, 1)
      return 'it starts'
    },
  },
]
