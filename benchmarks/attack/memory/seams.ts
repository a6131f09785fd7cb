// Where producing, fetching and transactions meet work that was meant for the background.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { DESCRIBE_PRODUCERS_REQUEST } from '../../../src/protocol/messages/describe-producers-request.ts'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import * as layout from '../../../src/records/layout.ts'
import { memoryOf } from '../../serve/brokers.ts'
import { type Attack, batch, createTopics, fetchOf, fill, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, sendMany } from '../coordinators.ts'
import { begin } from '../endings.ts'
import {
  ALTER_CLIENT_QUOTAS,
  FETCH,
  INIT_PRODUCER_ID,
  LIST_OFFSETS,
  PRODUCE,
  WRITE_TXN_MARKERS,
} from '../exchanges.ts'
import { searchOf } from '../node/extremes.ts'
import { longestWait } from '../node/hostages.ts'
import { open, recordOf } from '../node/rolls.ts'
import { connectAll, requestOf } from '../node/waiting.ts'
import { alter, alterEach } from '../settings.ts'

const STATE = '__transaction_state'

/** `root` begins with /proc/PID/root. */
export const processOf = (root: string): string => root.split('/').slice(0, 3).join('/')

function residentMb(root: string): number {
  const status = readFileSync(join(processOf(root), 'status'), 'utf8')
  return Math.round(memoryOf(status, 'VmRSS') / 1e6)
}

/** A batch from each of `count` producers to a partition of `t`. */
function ofProducers(index: number, first: number, count: number): ProduceRequest {
  const partitionData = range(count).map((i) => ({
    index,
    records: recordOf(0, { producerId: BigInt(first + i), producerEpoch: 0, baseSequence: 0 }),
  }))
  return { ...produceTo([]), topicData: [{ name: 't', topicId: ZERO_UUID, partitionData }] }
}

async function acceptedOf(client: AttackClient, request: ProduceRequest): Promise<number> {
  const answer = await client.call(PRODUCE, 9, request)
  return answer?.responses[0]?.partitionResponses.filter((each) => each.errorCode === 0).length ?? 0
}

function whileLoading(records: number): Attack {
  return {
    name: `seams: 300 transactional producers whose coordinator reads ${records} records after a kill`,
    beforeKill: async (port) => {
      await createTopics(port, ['t'])
      const frame = frameOf(INIT_PRODUCER_ID.request, 4, {
        transactionalId: 'id',
        transactionTimeoutMs: 60_000,
        producerId: -1n,
        producerEpoch: -1,
        enable2Pc: false,
        keepPreparedTxn: false,
      })
      await sendMany(await connectToCoordinators(port), records, () => frame)
    },
    run: async (port) => {
      const producer = { producerId: 0n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
      const request = { ...requestOf('t', [0], recordOf(0, producer)), transactionalId: 'id' }
      const codes = new Set<number | undefined>()
      const clients = await Promise.all(range(300).map(() => AttackClient.connect(port)))
      await Promise.all(
        clients.map((client) => client.call(PRODUCE, 9, requestOf('t', [0], batch(0)))),
      )
      const retry = async (client: AttackClient): Promise<void> => {
        for (const end = Date.now() + 4000; Date.now() < end; await sleep(100)) {
          const answer = await client.call(PRODUCE, 9, request)
          codes.add(answer?.responses[0]?.partitionResponses[0]?.errorCode)
        }
      }
      await Promise.all(clients.map(retry))
      return `error codes ${[...codes].join(', ')}`
    },
  }
}

function behindMarkers(partitions: number): Attack {
  return {
    name: `seams: 3000 transactions of 500 partitions end, and another produces to ${partitions}`,
    run: async (port) => {
      await createTopics(port, ['t', 'other'], 500)
      await fill(port, 't', 500, 1)
      await fill(port, 'other', partitions, 1)
      const client = await connectToCoordinators(port)
      const { producerId, producerEpoch } = await begin(client, 600_000)
      let baseSequence = 0
      const send = async (): Promise<void> => {
        const producer = {
          producerId,
          producerEpoch,
          baseSequence: baseSequence++,
          isTransactional: true,
        }
        const request = requestOf('other', range(partitions), recordOf(0, producer))
        const answer = await client.call(PRODUCE, 12, { ...request, transactionalId: 'id' })
        assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
      }
      await send()
      const commits = []
      for (const [i, each] of (await connectAll(port, 3000)).entries())
        commits.push(await open(each, `id${i}`, 500))
      await Promise.all(commits.map((commit) => commit()))
      return longestWait(send)
    },
  }
}

function rollsOfState(producers: number): Attack {
  return {
    name: `seams: transactions that begin segments of their coordinator, which has ${producers} producers`,
    run: async (port) => {
      await createTopics(port, ['t', STATE])
      const client = await connectToCoordinators(port)
      const topics = [{ name: STATE, partitionIndexes: [0] }]
      for (let first = 0; first < producers; first += 5000) {
        const markers = range(5000).map((i) => ({
          producerId: BigInt(1e6 + first + i),
          producerEpoch: 0,
          coordinatorEpoch: 0,
          topics,
          transactionResult: true,
          transactionVersion: 0,
        }))
        await client.call(WRITE_TXN_MARKERS, 1, { markers })
      }
      await alterEach(client, 2, [STATE], { 'segment.ms': '1' })
      const transact = async (each: AttackClient, i: number): Promise<number | undefined> =>
        (await open(each, `id${i}`, 1))()
      const codes = await Promise.all((await connectAll(port, 10)).map(transact))
      return `error codes ${[...new Set(codes)].join(', ')}`
    },
  }
}

function sameName(times: 1 | 2): Attack {
  return {
    name: `seams: fetches with a quota of 24,900 partitions that have a name of 32 KB in ${times} entries`,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const entity = [{ entityType: 'client-id', entityName: 'attack' }]
      const ops = [{ key: 'consumer_byte_rate', value: 1e9, remove: false }]
      await client.call(ALTER_CLIENT_QUOTAS, 1, { entries: [{ entity, ops }], validateOnly: false })
      const name = `€${'a'.repeat(32_700)}`
      const request = fetchOf(name, range(24_900))
      const topics = [...(times === 2 ? fetchOf(name, [-1]).topics : []), ...request.topics]
      for (let i = 0; i < 10; i++) assert(await client.call(FETCH, 12, { ...request, topics }))
      return 'answered'
    },
  }
}

function described(most: number, batches: number): Attack {
  return {
    name: `seams: ${most} producers of ${batches} batches, described by requests of all sizes`,
    run: async (port, root) => {
      await createTopics(port, ['t'], 100)
      const client = await AttackClient.connect(port)
      let count = 0
      for (let first = 0, more = 1; more > 0 && count < most; first += 100, count += more) {
        for (const baseSequence of range(batches)) {
          const topicData = range(100).flatMap((i) => {
            const producer = { producerId: BigInt(first + i), producerEpoch: 0, baseSequence }
            return requestOf('t', range(100), recordOf(0, producer)).topicData
          })
          more = 100 * (await acceptedOf(client, { ...produceTo([]), topicData }))
        }
      }
      const before = residentMb(root)
      const describe = (partitions: number, names: number): Buffer => {
        const others = range(names).map(() => ({ name: 'x'.repeat(200), partitionIndexes: [] }))
        const topics = [{ name: 't', partitionIndexes: range(partitions) }, ...others]
        return frameOf(DESCRIBE_PRODUCERS_REQUEST, 0, { topics })
      }
      const frames = [describe(50, 0), ...[0, 20, 200, 700].map((names) => describe(100, names))]
      const clients = await connectAll(port, 30)
      for (const each of clients.slice(15)) {
        each.socket.write(describe(0, 0))
        await each.receive()
      }
      for (const [i, { socket }] of clients.entries()) socket.pause().write(frames[i % 5] ?? '')
      await sleep(25_000)
      return `${count} producers in ${before} MB`
    },
  }
}

function oddBatch(): Buffer {
  const pick = <T>(...all: T[]): T => all[randomInt(all.length)] as T
  const long = (): bigint => pick(-(2n ** 63n), -2n, -1n, 0n, 1n, 2n ** 53n, 2n ** 63n - 1n)
  const int = (): number => pick(-(2 ** 31), -2, -1, 0, 1, 2 ** 31 - 1)
  const bytes = batch(10, pick('none', 'gzip'), Buffer.from('k'))
  for (let left = randomInt(1, 6); left > 0; left--) {
    pick(
      () =>
        bytes.writeBigInt64BE(
          long(),
          pick(
            layout.OFFSET_POSITION,
            layout.BASE_TIMESTAMP_POSITION,
            layout.MAX_TIMESTAMP_POSITION,
          ),
        ),
      () =>
        bytes
          .fill(0, layout.PRODUCER_EPOCH_POSITION, layout.RECORDS_COUNT_POSITION)
          .writeBigInt64BE(long(), layout.PRODUCER_ID_POSITION),
      () => bytes.writeInt16BE(pick(-32768, -2, -1, 1, 32767), layout.PRODUCER_EPOCH_POSITION),
      () =>
        bytes.writeInt32BE(
          int(),
          pick(
            layout.BASE_SEQUENCE_POSITION,
            layout.PARTITION_LEADER_EPOCH_POSITION,
            layout.LAST_OFFSET_DELTA_POSITION,
          ),
        ),
      () =>
        bytes.writeUInt16BE(
          bytes.readUInt16BE(layout.ATTRIBUTES_POSITION) | pick(8, 16, 32, 64, 128, 32768),
          layout.ATTRIBUTES_POSITION,
        ),
    )()
  }
  bytes.writeUInt32BE(crc32c(bytes.subarray(layout.ATTRIBUTES_POSITION)), layout.CRC_POSITION)
  return bytes
}

export const ATTACKS_AT_SEAMS: readonly Attack[] = [
  ...[100, 800_000].map(whileLoading),
  ...[100, 101].map(behindMarkers),
  ...[0, 345_000].map(rollsOfState),
  ...([1, 2] as const).map(sameName),
  {
    name: 'seams: eight wide requests of new producers just below the limit of a partition',
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      let count = 0
      while (count < 345_000) count += await acceptedOf(client, ofProducers(0, count, 5000))
      const requests = range(8).map((i) => ofProducers(0, (i + 1) * 1e6, 24_900))
      const clients = await connectAll(port, 8)
      const more = requests.map((request, i) => acceptedOf(clients[i] ?? client, request))
      for (const each of await Promise.all(more)) count += each
      assert.equal(count, 350_000)
      return `${count} producers`
    },
  },
  described(1_000_000, 1),
  // About what a heap of 512 MB allows.
  described(290_000, 5),
  {
    name: 'seams: batches with odd headers, and a kill',
    beforeKill: async (port, root) => {
      await createTopics(port, ['t'], 200, {
        'retention.ms': '-1',
        'index.interval.bytes': '0',
        'message.timestamp.after.max.ms': String(2n ** 63n - 1n),
      })
      const client = await connectToCoordinators(port)
      await alter(client, '', { 'transaction.partition.verification.enable': 'false' })
      const ends = range(200).fill(0)
      for (const i of range(12_000)) {
        const request = { ...requestOf('t', [i % 200], oddBatch()), transactionalId: 'id' }
        const answer = (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]
        assert(
          answer,
          `closed by ${request.topicData[0]?.partitionData[0]?.records?.toString('hex')}`,
        )
        if (answer.errorCode === 0)
          ends[i % 200] = Math.max(ends[i % 200] ?? 0, Number(answer.baseOffset) + 1)
      }
      writeFileSync(join(root, '../ends'), JSON.stringify(ends))
    },
    run: async (port, root) => {
      const ends = JSON.parse(readFileSync(join(root, '../ends'), 'utf8')) as number[]
      const client = await AttackClient.connect(port)
      const answer = await client.call(LIST_OFFSETS, 7, searchOf('t', -1n, 200))
      assert.deepEqual(
        answer?.topics[0]?.partitions.map(({ offset }) => Number(offset)),
        ends,
      )
      await fill(port, 't', 200, 1)
      return `the logs end behind all ${ends.reduce((a, b) => a + b)} records`
    },
  },
  {
    name: 'seams: consumers that are reset or half closed inside their answers, for 10 s',
    run: async (port, root) => {
      await createTopics(port, ['t'], 20)
      await fill(port, 't', 20, 500_000)
      const descriptors = (): number => readdirSync(join(processOf(root), 'fd')).length
      const [before, end] = [descriptors(), Date.now() + 10_000]
      let count = 0
      const comeAndGo = async (): Promise<void> => {
        for (; Date.now() < end; count++) {
          const { socket } = await AttackClient.connect(port)
          const frame = frameOf(FETCH.request, 12, fetchOf('t', range(randomInt(1, 21))))
          socket.pause().write(Buffer.concat([frame, frame]))
          const ends = randomInt(2) === 0
          if (ends) socket.end()
          await sleep(randomInt(50))
          if (ends) socket.destroy()
          else socket.resetAndDestroy()
        }
      }
      await Promise.all(range(40).map(comeAndGo))
      await sleep(2000)
      const outcome = `${descriptors() - before} more descriptors after ${count} clients`
      assert(descriptors() - before < 30, outcome)
      return outcome
    },
  },
]
