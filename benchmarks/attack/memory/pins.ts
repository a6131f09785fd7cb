// What stays in memory without being counted, and work that is counted by names and paid by characters.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, renameSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinGroupRequest } from '../../../src/protocol/messages/join-group-request.ts'
import type { JoinGroupResponse } from '../../../src/protocol/messages/join-group-response.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { MAX_TIMESTAMP_POSITION } from '../../../src/records/layout.ts'
import { memoryOf } from '../../serve/brokers.ts'
import { type Attack, batch, createTopics, fetchOf, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { alterOffsetsTopic } from '../deletions.ts'
import { begin } from '../endings.ts'
import { FETCH, LIST_OFFSETS, PRODUCE, JOIN_GROUP, LEAVE_GROUP, SYNC_GROUP } from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { searchOf } from '../node/extremes.ts'
import { EIGHT_DAYS_MS, recordOf } from '../node/rolls.ts'
import { connectAll } from '../node/waiting.ts'
import { alter } from '../settings.ts'

const namesOf = (count: number, prefix = ''): string[] =>
  range(count).map((i) => `${prefix}${i}`.padEnd(1020, 'x'))

export function largeJoin(groupId: string, byte = 1): JoinGroupRequest {
  const protocols = subscribedTo([]).map(({ name, metadata }) => ({
    name,
    metadata: Buffer.concat([metadata, Buffer.alloc(1e6, byte)]),
  }))
  return { ...staticJoin(0), groupId, protocols }
}

export async function sync(
  client: AttackClient,
  join: JoinGroupRequest,
  { memberId, generationId = 0 }: JoinGroupResponse,
): Promise<void> {
  const request = { ...join, memberId, generationId, protocolName: 'range', assignments: [] }
  await client.call(SYNC_GROUP, 5, request)
}

function leaving(members: number, names: number): Attack {
  return {
    name: `pins: LeaveGroup of ${members} members with the same ${names} topics of 1 KB`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const subscribedTopicNames = namesOf(names)
      const ids = range(members).map(String)
      for (const memberId of ids)
        assert.equal((await heartbeat(client, { memberId, subscribedTopicNames }))?.errorCode, 0)
      const answer = await client.call(LEAVE_GROUP, 5, {
        groupId: 'g',
        memberId: '',
        members: ids.map((memberId) => ({ memberId, groupInstanceId: null, reason: null })),
      })
      return `${answer?.members.filter(({ errorCode }) => errorCode === 0).length} have left`
    },
  }
}

/** V8's hash of a bigint (ComputeLongHash). */
function hashOf(value: bigint): bigint {
  let hash = BigInt.asUintN(64, value * 262_143n - 1n)
  hash = BigInt.asUintN(64, (hash ^ (hash >> 31n)) * 21n)
  hash = BigInt.asUintN(64, (hash ^ (hash >> 11n)) * 65n)
  return hash ^ (hash >> 22n)
}

/** Opens 8000 transactions in `t`. Empty records between them put their first offsets into one of 4096 buckets, or just beside. */
async function openTransactions(port: number, collide: boolean): Promise<void> {
  await createTopics(port, ['t'])
  const client = await connectToCoordinators(port)
  const fillers = range(12).map((bits) => {
    const [builder, now] = [new BatchBuilder(), BigInt(Date.now())]
    for (let i = 0; i < 1 << bits; i++) builder.append(now, { key: null, value: null })
    return builder.build() ?? assert.fail()
  })
  for (let [i, end] = [0, 0n]; i < 8000; i++) {
    let first = end
    while ((hashOf(collide ? first : first + 1n) & 4095n) !== 0n) first++
    const { transactionalId, producerId, producerEpoch } = await begin(client, 900_000, `${i}`)
    const gap = Number(first - end)
    // Larger batches would wait for a thread, and the last one would pass them.
    const batches = fillers.flatMap((filler, bits) =>
      range(bits === 11 ? gap >> bits : (gap >> bits) & 1).map(() => filler),
    )
    batches.push(recordOf(0, { producerId, producerEpoch, baseSequence: 0, isTransactional: true }))
    const request = produceTo(batches.map((records) => ({ name: 't', records })))
    const answer = await client.call(PRODUCE, 12, { ...request, transactionalId })
    assert.equal(answer?.responses.at(-1)?.partitionResponses[0]?.baseOffset, first)
    end = first + 1n
  }
}

async function untilServed(client: AttackClient): Promise<string> {
  for (const start = Date.now(); ; await sleep(100)) {
    const answer = (await client.call(FETCH, 12, fetchOf('t', [0]))) ?? assert.fail('closed')
    if (answer.responses[0]?.partitions[0]?.errorCode === 0)
      return `served after ${Date.now() - start} ms`
  }
}

function transactions(collide: boolean): Attack[] {
  const name = `pins: 8000 open transactions whose first offsets ${collide ? 'collide' : 'do not collide'}`
  return [
    {
      name: `${name}, read-only after a kill`,
      readOnly: true,
      beforeKill: async (port) => {
        await createTopics(port, ['light'])
        await openTransactions(port, collide)
        // A new segment comes with a snapshot.
        const client = await AttackClient.connect(port)
        await alter(client, 't', { 'segment.ms': '1' })
        await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(0) }]))
        await sleep(1000)
      },
      run: async (port) => untilServed(await AttackClient.connect(port)),
    },
    {
      name: `${name}, in a folder that goes and comes back`,
      run: async (port, root) => {
        await openTransactions(port, collide)
        const client = await AttackClient.connect(port)
        renameSync(`${root}/t-0`, `${root}.away`)
        await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(0) }]))
        renameSync(`${root}.away`, `${root}/t-0`)
        return untilServed(client)
      },
    },
  ]
}

/** A client reads both indexes of each segment. Its other requests use up Node's pool of buffers in between. */
const windows = (bytes: number): Attack => ({
  name: `pins: a fetch and a search in each of 15,000 segments, between names of ${bytes} bytes`,
  run: async (port, root) => {
    const names = range(10).map(String)
    await createTopics(port, names, 1, { 'index.interval.bytes': '0', 'retention.ms': '-1' })
    const client = await connectToCoordinators(port)
    const batches = range(1500).flatMap((i) =>
      range(4).map((j) => recordOf((1500 - i) * EIGHT_DAYS_MS - 1000 * j)),
    )
    for (const name of names)
      await client.call(PRODUCE, 9, produceTo(batches.map((records) => ({ name, records }))))
    const status = `${root.split('/').slice(0, 3).join('/')}/status`
    const residentMb = (): number =>
      Math.round(memoryOf(readFileSync(status, 'latin1'), 'VmRSS') / 1e6)
    const before = residentMb()
    const filler = frameOf(LIST_OFFSETS.request, 7, searchOf('x'.repeat(bytes), -1n))
    const usePool = async (): Promise<void> => {
      client.socket.write(filler)
      await client.receive()
    }
    for (const name of names) {
      for (let at = 2; at < batches.length; at += 4) {
        await client.call(FETCH, 12, fetchOf(name, [0], { fetchOffset: BigInt(at) }))
        await usePool()
        await client.call(
          LIST_OFFSETS,
          7,
          searchOf(name, batches[at]?.readBigInt64BE(MAX_TIMESTAMP_POSITION) ?? 0n),
        )
        await usePool()
      }
    }
    await sleep(2000)
    const after = residentMb()
    const outcome = `from ${before} to ${after} MB`
    assert(after - before < 100, outcome)
    return outcome
  },
})

export const ATTACKS_BY_PINS: readonly Attack[] = [
  ...transactions(true),
  ...transactions(false),
  windows(3900),
  windows(10),
  leaving(100, 990),
  ...[3000, 8000].map((count): Attack => ({
    name: `pins: a member that changes ${count} topics of 1 KB`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await alterOffsetsTopic(client, { 'max.message.bytes': '20000000' })
      const codes = new Set<number | undefined>()
      for (const i of range(5))
        codes.add(
          (await heartbeat(client, { subscribedTopicNames: namesOf(count, `€${i}-`) }))?.errorCode,
        )
      return `error codes ${[...codes].join(', ')}`
    },
  })),
  ...[false, true].map((syncs): Attack => ({
    name: `pins: 260 classic members of consumer groups with 1 MB that ${syncs ? 'sync' : 'do not sync'}`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (const groupId of range(260).map(String)) {
        await heartbeat(client, { groupId })
        const join = largeJoin(groupId)
        const joined = await client.call(JOIN_GROUP, 9, join)
        assert.equal(joined?.errorCode, 0)
        if (syncs) await sync(client, join, joined)
      }
      return 'all have joined'
    },
  })),
  {
    name: 'pins: 260 static members with 1 MB that return to their stable groups',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (const groupId of range(260).map(String)) {
        const join = largeJoin(groupId)
        const joined = (await client.call(JOIN_GROUP, 9, join)) ?? assert.fail()
        await sync(client, join, joined)
        assert.equal((await client.call(JOIN_GROUP, 9, join))?.errorCode, 0)
      }
      return 'all have returned'
    },
  },
  ...[false, true].map((isSlow): Attack => ({
    name: `pins: answered heartbeats of 3 MB whose expressions are ${isSlow ? 'slow' : 'quick'} to match`,
    run: async (port) => {
      await createTopics(
        port,
        range(400).map(() => randomBytes(120).toString('hex')),
      )
      await connectToCoordinators(port)
      const pattern = isSlow ? `.*[0-7]${'.'.repeat(40)}${'.?'.repeat(100)}\\W` : 'z'
      const subscribedTopicNames = new Array<string>(3000).fill('€'.padEnd(1020, 'x'))
      const groups = range(60).map((i) => ({
        groupId: `${i}`,
        subscribedTopicRegex: pattern + (i % 2 ? 'z{1}' : ''),
      }))
      const clients = await connectAll(port, groups.length)
      await Promise.all(clients.map((client, i) => heartbeat(client, { ...groups[i] })))
      const client = await connectToCoordinators(port)
      await sleep(11_000)
      // A crowd of checks keeps the searches waiting.
      const subscribedTopicRegex = `(?i)[${'A-\\777'.repeat(41)}](`
      for (const each of await connectAll(port, isSlow ? 3000 : 0))
        void heartbeat(each, { subscribedTopicRegex })
      for (const group of groups) await heartbeat(client, { ...group, subscribedTopicNames })
      return 'answered'
    },
  })),
]
