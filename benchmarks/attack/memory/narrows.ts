// Short requests that go through much of a coordinator's state, from one lane or from all at once.
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/bytes/uuid.ts'
import { writeGroupRecord } from '../../../src/protocol/coordinator-record.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../../src/protocol/messages/describe-transactions-request.ts'
import type { JoinGroupRequest } from '../../../src/protocol/messages/join-group-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { coordinatorPartition } from '../../../src/server/coordinator/partition.ts'
import { type Attack, connectAll, range } from '../attacks.ts'
import { type AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from '../coordinators.ts'
import {
  ADD_OFFSETS,
  ADD_PARTITIONS_TO_TXN,
  DELETE_GROUPS,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  SYNC_GROUP,
  TXN_OFFSET_COMMIT,
} from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { coordinateOnly } from '../member/peer.ts'

const PARTITIONS = 10_000
const CROWD_MS = 3000
const PATIENCE_MS = 35_000
/** How many further names of 900 characters bring a request into each lane. */
const PADDINGS = [0, 1, 4, 32, 256]

type Ask = (client: AttackClient) => Promise<{ readonly errorCode: number } | undefined>
type Work = (client: AttackClient, port: number) => Promise<string>

interface Producer {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

const namesOf = (count: number): string[] => range(count).map((i) => `t-${i}`)
const padding = (count: number): string[] => range(count).map((i) => `${i}`.padEnd(900, 'x'))

function alone(name: string, work: Work): Attack {
  return {
    name: `narrows: ${name}`,
    run: async (port) => work(await connectToCoordinators(port), port),
  }
}

/** The broker is the only coordinator, and another one has the topics. */
function among(topics: number, partitions: number, name: string, work: Work): Attack {
  return {
    ...alone(name, work),
    cluster: (controller) =>
      coordinateOnly(
        controller,
        { 'group.version': 1, 'transaction.version': 2 },
        namesOf(topics),
        partitions,
      ),
  }
}

async function beside(port: number, count: number, heavy: Ask, light: Ask): Promise<string> {
  const [neighbour, ...crowd] = await connectAll(port, count + 1)
  assert(neighbour !== undefined)
  for (const client of [neighbour, ...crowd]) await light(client)
  const codes: unknown[] = []
  const repeat = async (client: AttackClient): Promise<void> => {
    while (!client.isClosed) codes.push((await heavy(client))?.errorCode)
  }
  for (const client of crowd) void repeat(client)
  let longest = 0
  for (const end = performance.now() + CROWD_MS; performance.now() < end;) {
    await sleep(100)
    const start = performance.now()
    assert.equal((await light(neighbour))?.errorCode, 0)
    longest = Math.max(longest, Math.round(performance.now() - start))
  }
  const outcome = `the neighbour waits ${longest} ms; ${codes.length} answers with ${[...new Set(codes)].join()}`
  for (const client of crowd) client.socket.resetAndDestroy()
  assert(longest <= 100, outcome)
  return outcome
}

/** Eight clients send each frame. Four have sent `before`: a first request has lanes of its own. */
async function together(port: number, before: Buffer, frames: readonly Buffer[]): Promise<string> {
  const clients = await connectAll(port, 8 * frames.length)
  for (const client of clients.filter((_, i) => i % 2 === 0)) {
    client.socket.write(before)
    await client.receive()
  }
  let count = 0
  const answers = clients.map(async (client, i) => {
    client.socket.write(frames[i >> 3] ?? before)
    if ((await client.receive()) !== undefined) count++
  })
  await Promise.race([Promise.all(answers), sleep(PATIENCE_MS)])
  assert(count >= clients.length / 2, `only ${count} answered`)
  return `${count} of ${clients.length} answered`
}

async function commit(
  client: AttackClient,
  groupId: string,
  topics: number,
  atOnce = PARTITIONS,
): Promise<void> {
  for (const name of namesOf(topics)) {
    for (let from = 0; from < PARTITIONS; from += atOnce) {
      const offsets = offsetsOf(range(atOnce).map((i) => from + i)).map((each) => ({
        ...each,
        name,
      }))
      const answer = await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId,
        retentionTimeMs: -1n,
        topics: offsets,
      })
      assert.equal(answer?.topics[0]?.partitions[0]?.errorCode, 0)
    }
  }
}

const deletionOf = (groupsNames: string[]): Buffer =>
  frameOf(DELETE_GROUPS.request, 2, { groupsNames })

/** All offsets of the first group, and none of the others. */
function offsetFetchOf(ids: string[]): Buffer {
  const groups = ids.map((groupId, i) => ({
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics: i === 0 ? null : [],
  }))
  return frameOf(OFFSET_FETCH.request, 8, { groupId: '', topics: [], groups, requireStable: false })
}

function ofLargeGroup(
  api: string,
  requestOf: (ids: string[]) => Buffer,
  paddings: number[],
): Attack {
  const name = `${api} of a group with 500,000 offsets, in requests of ${paddings.length} sizes`
  return among(50, PARTITIONS, name, async (client, port) => {
    await commit(client, 'g', 50)
    return together(
      port,
      requestOf(['none']),
      paddings.map((count) => requestOf(['g', ...padding(count)])),
    )
  })
}

async function open(
  client: AttackClient,
  transactionalId: string,
  topics: number,
  partitions: number,
): Promise<Producer> {
  const made = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
  assert(made !== undefined)
  if (made.errorCode !== 0)
    return sleep(100).then(() => open(client, transactionalId, topics, partitions))
  const { producerId = -1n } = made
  const left = namesOf(topics).map((name) => ({ name, partitions: range(partitions) }))
  while (left.length > 0) {
    const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
      ...{ transactions: [], v3AndBelowTransactionalId: transactionalId },
      ...{ v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: 0 },
      v3AndBelowTopics: left.splice(0, PARTITIONS / partitions),
    })
    assert.equal(answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode, 0)
  }
  return { transactionalId, producerId, producerEpoch: 0 }
}

function ofTransaction(api: string, topics: number, askOf: (producer: Producer) => Ask): Attack {
  return among(
    topics,
    1,
    `100 clients that repeat ${api} in a transaction of ${topics} topics`,
    async (client, port) => {
      const large = await open(client, 'large', topics, 1)
      return beside(port, 100, askOf(large), askOf(await open(client, 'small', 1, 1)))
    },
  )
}

function addOffsets(producer: Producer): Ask {
  return (each) => each.call(ADD_OFFSETS, 3, { ...producer, groupId: 'g' })
}

function commitIn(producer: Producer): Ask {
  const topics = offsetsOf([0]).map((each) => ({ ...each, name: 't-0' }))
  const request = { ...producer, ...OUTSIDER, groupId: 'g', topics }
  return async (each) => (await each.call(TXN_OFFSET_COMMIT, 5, request))?.topics[0]?.partitions[0]
}

/** Makes `g` a stable group of static members. */
async function stable(
  client: AttackClient,
  port: number,
  count: number,
  joinOf: (i: number) => JoinGroupRequest,
): Promise<void> {
  const { memberId = '' } = (await client.call(JOIN_GROUP, 9, joinOf(0))) ?? {}
  for (let from = 1; from < count; from += 100) {
    const clients = await connectAll(port, Math.min(100, count - from))
    for (const [i, { socket }] of clients.entries())
      socket.write(frameOf(JOIN_GROUP.request, 9, joinOf(from + i)))
    await sleep(100)
  }
  await sleep(2000)
  const first = { ...joinOf(0), memberId }
  const joined = await client.call(JOIN_GROUP, 9, first)
  assert.equal(joined?.members.length, count)
  const { generationId = 0, protocolName } = joined
  const synced = await client.call(SYNC_GROUP, 5, {
    ...first,
    generationId,
    protocolName,
    assignments: [],
  })
  assert.equal(synced?.errorCode, 0)
}

/** All but the first member name the chosen protocol last. */
function protocolsThatDiffer(where: 'starts' | 'ends'): Attack {
  return alone(
    `480 members with 99 protocols whose long names differ at their ${where}`,
    async (client, port) => {
      const protocols = range(99).map((i) => ({
        name: where === 'ends' ? `${i}`.padStart(1024, 'x') : `${i}`.padEnd(1024, 'x'),
        metadata: Buffer.alloc(0),
      }))
      // Strings of one and of two bytes a character are the slowest to compare.
      const last = { name: '€'.padStart(1024, 'x'), metadata: Buffer.alloc(0) }
      const joinOf = (i: number): JoinGroupRequest => ({
        ...staticJoin(i),
        protocols: i === 0 ? [last] : [...protocols.slice(1), last],
      })
      await stable(client, port, 480, joinOf)
      const start = performance.now()
      for (let i = 0; i < 10; i++)
        assert.equal((await client.call(JOIN_GROUP, 9, joinOf(0)))?.errorCode, 0)
      return `a return takes ${Math.round((performance.now() - start) / 10)} ms`
    },
  )
}

function shareGroup(records: number): Attack {
  return {
    ...alone(
      `joins and a deletion of a share group that Kafka has left with ${records} records`,
      async (client) => {
        await sleep(3000)
        const codes = []
        for (const i of range(3))
          codes.push(
            (await client.call(JOIN_GROUP, 9, { ...staticJoin(i), groupInstanceId: null }))
              ?.errorCode,
          )
        codes.push(
          (await client.call(DELETE_GROUPS, 2, { groupsNames: ['g'] }))?.results[0]?.errorCode,
        )
        return `errors ${codes.join()}`
      },
    ),
    beforeKill: async (port, root) => {
      await connectToCoordinators(port)
      const file = join(
        root,
        `__consumer_offsets-${coordinatorPartition('g', 50)}`,
        `${'0'.repeat(20)}.log`,
      )
      for (let from = 0; from < records; from += 100) {
        const builder = new BatchBuilder({})
        for (const i of range(100)) {
          const key = { groupId: 'g', memberId: `${from + i}`.padEnd(22, 'x') }
          const value = { topicPartitions: [] }
          builder.append(
            BigInt(Date.now()),
            writeGroupRecord({ type: 'ShareGroupTargetAssignmentMember', key, value }, 0),
          )
        }
        const bytes = builder.build() ?? assert.fail('no batch')
        bytes.writeBigInt64BE(BigInt(from))
        appendFileSync(file, bytes)
      }
    },
  }
}

async function smallGroup(client: AttackClient): Promise<Ask> {
  const { memberEpoch = -1 } = (await heartbeat(client, { groupId: 'small' })) ?? {}
  return (each) => heartbeat(each, { groupId: 'small', memberEpoch, subscribedTopicNames: null })
}

function joinsAmong(groups: number): Attack {
  return alone(`300 consumers that join and leave among ${groups} groups`, async (client, port) => {
    for (const i of range(groups)) await heartbeat(client, { groupId: `g-${i}` })
    const heavy: Ask = async (each) => {
      const groupId = `own-${each.socket.localPort}`
      await heartbeat(each, { groupId, subscribedTopicNames: ['none'] })
      return heartbeat(each, { groupId, memberEpoch: -1 })
    }
    return beside(port, 300, heavy, await smallGroup(client))
  })
}

export const ATTACKS_IN_NARROWS: readonly Attack[] = [
  ofLargeGroup('DeleteGroups', deletionOf, []),
  ofLargeGroup('DeleteGroups', deletionOf, [0]),
  ofLargeGroup('DeleteGroups', deletionOf, PADDINGS),
  among(
    99,
    PARTITIONS,
    'DeleteGroups of a group with 990,000 offsets, from all lanes',
    async (client, port) => {
      await commit(client, 'g', 99)
      const narrow = PADDINGS.map((count) => [
        'g',
        ...padding(Math.min(count, 80)).map((id) => (count > 80 ? id + id : id)),
      ])
      const wide = narrow.map((ids) => [...ids, ...range(100).map(() => '')])
      return together(port, deletionOf(['none']), [...narrow, ...wide].map(deletionOf))
    },
  ),
  ofLargeGroup('OffsetFetch', offsetFetchOf, [0]),
  ofLargeGroup('OffsetFetch', offsetFetchOf, [0, 128, 512, 2048]),
  ofTransaction('AddOffsetsToTxn', 1, addOffsets),
  ofTransaction('AddOffsetsToTxn', 12_000, addOffsets),
  ofTransaction('TxnOffsetCommit', 12_000, commitIn),
  protocolsThatDiffer('starts'),
  protocolsThatDiffer('ends'),
  shareGroup(3000),
  shareGroup(30_000),
  joinsAmong(1),
  joinsAmong(9000),
  alone('30 clients that return as a static member of a group of 8000', async (client, port) => {
    await stable(client, port, 8000, staticJoin)
    const small = { ...staticJoin(0), groupId: 'small' }
    return beside(
      port,
      30,
      (each) => each.call(JOIN_GROUP, 9, staticJoin(1)),
      (each) => each.call(JOIN_GROUP, 9, small),
    )
  }),
  alone(
    '30 short heartbeats whose upgrade of a classic group is refused at its last member',
    async (client, port) => {
      const malformed = [{ name: 'range', metadata: Buffer.alloc(1) }]
      await stable(client, port, 2, (i) => ({
        ...staticJoin(i),
        protocols: i === 0 ? subscribedTo(namesOf(24_000)) : malformed,
      }))
      return beside(port, 30, (each) => heartbeat(each, {}), await smallGroup(client))
    },
  ),
  among(
    10,
    PARTITIONS,
    'DescribeTransactions of 2.5 million partitions, in requests of 4 sizes',
    async (client, port) => {
      const ids = namesOf(25)
      for (const id of ids) await open(client, id, 10, PARTITIONS)
      const requestOf = (transactionalIds: string[]): Buffer =>
        frameOf(DESCRIBE_TRANSACTIONS_REQUEST, 0, { transactionalIds })
      return together(
        port,
        requestOf([]),
        [0, 8, 128, 2048].map((count) => requestOf([...ids, ...ids, ...padding(count)])),
      )
    },
  ),
  among(2, PARTITIONS, '20,000 named offsets of a group with an id of 3 KB', async (client) => {
    const groupId = '€'.repeat(1024)
    await commit(client, groupId, 2, 250)
    const topics = namesOf(2).map((name) => ({
      name,
      topicId: ZERO_UUID,
      partitionIndexes: range(PARTITIONS),
    }))
    const answer = await client.call(OFFSET_FETCH, 7, {
      groupId,
      topics,
      groups: [],
      requireStable: true,
    })
    return `error ${answer?.errorCode}`
  }),
]
