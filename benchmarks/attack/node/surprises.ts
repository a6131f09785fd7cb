// Requests that cost more than they show.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinGroupRequest } from '../../../src/protocol/messages/join-group-request.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { MAGIC_POSITION, SIZE_POSITION } from '../../../src/records/layout.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { alterOffsetsTopic } from '../deletions.ts'
import { begin } from '../endings.ts'
import { END_TXN, FETCH, JOIN_GROUP, LEAVE_GROUP, PRODUCE, SYNC_GROUP } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'

const MB_PROTOCOLS = [{ name: 'range', metadata: Buffer.alloc(1_000_000) }]

async function timed(who: string, answer: Promise<unknown>): Promise<string> {
  const start = Date.now()
  await Promise.race([answer, sleep(40_000)])
  const ms = Date.now() - start
  assert.ok(ms < 2000, `${who} waited ${ms} ms`)
  return `${who} waited ${ms} ms`
}

/** At 2 MB/s. */
export function readSlowly({ socket }: AttackClient): void {
  socket.removeAllListeners('data').on('data', ({ length }: Buffer) => {
    socket.pause()
    setTimeout(() => socket.resume(), length / 2000)
  })
}

/** @returns the member's id, or '' if it is refused */
async function settle(client: AttackClient, request: JoinGroupRequest): Promise<string> {
  const joined = await client.call(JOIN_GROUP, 9, request)
  if (joined?.errorCode !== 0) return ''
  const { memberId, generationId } = joined
  await client.call(SYNC_GROUP, 5, {
    ...request,
    memberId,
    generationId: generationId ?? -1,
    protocolName: 'range',
    assignments: [],
  })
  return memberId
}

export const ATTACKS_BY_SURPRISES: readonly Attack[] = [
  {
    name: 'surprises: three slow leaders whose groups grow to 50 MB while their joins wait, and a new consumer',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const lastJoins: JoinGroupRequest[] = []
      for (const [g, leader] of (await connectAll(port, 3)).entries()) {
        const join = (i: number): JoinGroupRequest => ({ ...staticJoin(i), groupId: `g${g}` })
        const memberId = await settle(client, join(-1))
        // An id that is not used yet keeps the join phase open.
        const last = { ...join(0), groupInstanceId: null }
        lastJoins.push({
          ...last,
          memberId: (await client.call(JOIN_GROUP, 9, last))?.memberId ?? '',
        })
        readSlowly(leader)
        leader.socket.write(frameOf(JOIN_GROUP.request, 9, { ...join(-1), memberId }))
        await sleep(200)
        for (const [i, { socket }] of (await connectAll(port, 50)).entries())
          socket.write(frameOf(JOIN_GROUP.request, 9, { ...join(i), protocols: MB_PROTOCOLS }))
      }
      await sleep(2000)
      for (const last of lastJoins) await client.call(JOIN_GROUP, 9, last)
      await sleep(2000)
      return timed('it', (await AttackClient.connect(port)).call(JOIN_GROUP, 9, staticJoin(0)))
    },
  },
  {
    name: 'surprises: a short batch with 100 MB behind it, ten times',
    run: async (port) => {
      await createTopics(port, ['t'])
      const rest = Buffer.alloc(104_000_000)
      rest.writeInt32BE(rest.length, SIZE_POSITION)
      rest[MAGIC_POSITION] = 2
      const request = produceTo([{ name: 't', records: Buffer.concat([batch(1), rest]) }])
      const client = await AttackClient.connect(port)
      const codes = new Set<number | undefined>()
      for (let i = 0; i < 10; i++)
        codes.add(
          (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]?.errorCode,
        )
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'surprises: 100 short batches with four million headers, and a zstd batch of 100 KB for another topic',
    run: async (port) => {
      await createTopics(port, ['t', 'other'])
      const [dense, plain] = [
        new BatchBuilder({ compressionType: 'zstd' }),
        new BatchBuilder({ compressionType: 'zstd' }),
      ]
      const now = BigInt(Date.now())
      const headers = range(10_000).map(() => ({ key: Buffer.alloc(0), value: null }))
      for (let i = 0; i < 400; i++) dense.append(now, { key: null, value: null, headers })
      plain.append(now, { key: null, value: randomBytes(100_000) })
      const request = produceTo([{ name: 'other', records: plain.build() ?? null }])
      const honest = await AttackClient.connect(port)
      await honest.call(PRODUCE, 9, request)
      const frame = frameOf(
        PRODUCE.request,
        9,
        produceTo([{ name: 't', records: dense.build() ?? null }]),
      )
      for (const { socket } of await connectAll(port, 100)) socket.write(frame)
      await sleep(1000)
      return timed(`behind requests of ${frame.length} bytes it`, honest.call(PRODUCE, 9, request))
    },
  },
  {
    name: 'surprises: members that all leave while the records of their groups are refused, and a new consumer',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const groupIds: string[] = []
      for (const bytes of [1_000_000, 10_000, 100, 0]) {
        const protocols = [{ name: 'range', metadata: Buffer.alloc(bytes) }]
        while (
          (await settle(client, {
            ...staticJoin(0),
            groupId: `g${groupIds.length}`,
            protocols,
          })) !== ''
        )
          groupIds.push(`g${groupIds.length}`)
      }
      await alterOffsetsTopic(client, { 'max.message.bytes': '70' })
      const members = [{ memberId: '', groupInstanceId: '0', reason: null }]
      for (const groupId of groupIds) {
        const left = await client.call(LEAVE_GROUP, 5, { groupId, memberId: '', members })
        assert.equal(left?.members[0]?.errorCode, 0)
      }
      await alterOffsetsTopic(client, { 'max.message.bytes': '1048588' })
      await sleep(10_000)
      const code = (await client.call(JOIN_GROUP, 9, staticJoin(0)))?.errorCode
      assert.ok(code === 0, `10 s later it gets error code ${code}`)
      return 'it has joined'
    },
  },
  ...[3, 101].map((count): Attack => ({
    name: `surprises: 160 slow readers of 30 MB behind 29,700 aborted transactions, in ${count} partitions`,
    run: async (port) => {
      await createTopics(port, ['t'], count)
      const client = await connectToCoordinators(port)
      const produce = (indexes: number[], records: Buffer | null): Promise<unknown> => {
        const partitionData = indexes.map((index) => ({ index, records }))
        const topicData = [{ name: 't', topicId: ZERO_UUID, partitionData }]
        return client.call(PRODUCE, 12, { ...produceTo([]), transactionalId: 'id', topicData })
      }
      const { transactionalId, producerId } = await begin(client, 60_000)
      for (const producerEpoch of range(9900)) {
        const builder = new BatchBuilder({
          producerId,
          producerEpoch,
          baseSequence: 0,
          isTransactional: true,
        })
        builder.append(BigInt(Date.now()), { key: null, value: null })
        await produce(range(3), builder.build() ?? null)
        const end = { transactionalId, producerId, producerEpoch, committed: false }
        assert.equal((await client.call(END_TXN, 5, end))?.errorCode, 0)
      }
      for (let i = 0; i < 26; i++) await produce([2], batch(1_000_000))
      const request = { ...fetchOf('t', range(count)), isolationLevel: 1 }
      const topics = request.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((each) => ({ ...each, partitionMaxBytes: 50_000_000 })),
      }))
      const readers = await connectAll(port, 160)
      // With it a connection's next fetch shares the lane of idle consumers, or that of busy ones.
      const usual = fetchOf('t', [count === 3 ? 0 : 2], { fetchOffset: 19_800n })
      for (const each of [client, ...readers]) await each.call(FETCH, 12, usual)
      for (const each of readers) {
        readSlowly(each)
        each.socket.write(frameOf(FETCH.request, 12, { ...request, topics }))
      }
      await sleep(5000)
      return sleep(15_000, await timed('a consumer', client.call(FETCH, 12, usual)))
    },
  })),
]
