// Work that piles up where no limit counts it.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  CRC_POSITION,
  BASE_SEQUENCE_POSITION,
  PRODUCER_ID_POSITION,
} from '../../../src/records/layout.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, sendMany } from '../coordinators.ts'
import { DESCRIBE_GROUPS, JOIN_GROUP, FETCH, PRODUCE, SYNC_GROUP } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'
import { readSlowly } from './surprises.ts'

const KEY = Buffer.from('k')
const FORGOTTEN = range(21_000).map(() => ({ topic: '', topicId: ZERO_UUID, partitions: [] }))
const ODD_FIELDS: Record<string, (records: Buffer) => unknown> = {
  'the time -2': (records) => records.writeBigInt64BE(-2n, BASE_TIMESTAMP_POSITION),
  'the producer id -2': (records) => records.writeBigInt64BE(-2n, PRODUCER_ID_POSITION),
  'a producer id and no epoch': (records) => {
    records.writeBigInt64BE(7n, PRODUCER_ID_POSITION)
    records.writeInt32BE(0, BASE_SEQUENCE_POSITION)
  },
}

async function produce(
  client: AttackClient,
  name: string,
  records: Buffer | undefined,
): Promise<number | undefined> {
  const answer = await client.call(PRODUCE, 9, produceTo([{ name, records: records ?? null }]))
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

export const ATTACKS_BY_HEAPS: readonly Attack[] = [
  {
    name: 'heaps: 4000 fetches of slow logs that forget 21,000 topics each',
    run: async (port) => {
      await createTopics(port, ['t'], 20, { 'index.interval.bytes': '1048576' })
      const client = await AttackClient.connect(port)
      const partitionData = range(20).map((index) => ({ index, records: batch(0) }))
      const topicData = [{ name: 't', topicId: ZERO_UUID, partitionData }]
      const filling = frameOf(PRODUCE.request, 9, { ...produceTo([]), topicData })
      await sendMany(client, 15_000, () => filling)
      const request = fetchOf('t', range(20), { fetchOffset: 14_999n })
      for (let i = 0; i < 5; i++) await client.call(FETCH, 12, request)
      const frame = frameOf(FETCH.request, 12, { ...request, forgottenTopicsData: FORGOTTEN })
      const crowd = await connectAll(port, 4000)
      // These keep the lane of slow reads busy.
      for (const { socket } of await connectAll(port, 3000))
        socket.write(frameOf(FETCH.request, 12, request))
      for (const { socket } of crowd) socket.write(frame)
      await sleep(15_000)
      const startMs = performance.now()
      await client.call(FETCH, 12, fetchOf('t', [19], { fetchOffset: 14_999n }))
      const ms = Math.round(performance.now() - startMs)
      assert.ok(ms < 1000, `a fetch of another slow log took ${ms} ms`)
      await sleep(55_000)
      return `a fetch of another slow log took ${ms} ms`
    },
  },
  {
    name: 'heaps: slow readers of DescribeGroups whose 240 MB of members are replaced',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const groups = range(240).map((i) => `g${i}`)
      const protocols = [{ name: 'range', metadata: Buffer.alloc(1_000_000) }]
      let begun = 0
      for (const [round, reader] of (await connectAll(port, 4)).entries()) {
        for (const groupId of groups) {
          const join = { ...staticJoin(0), groupId, protocols }
          const {
            memberId = '',
            generationId = -1,
            errorCode,
          } = (await client.call(JOIN_GROUP, 9, join)) ?? {}
          assert.equal(errorCode, 0)
          if (round === 0)
            await client.call(SYNC_GROUP, 5, {
              ...join,
              memberId,
              generationId,
              protocolName: 'range',
              assignments: [],
            })
        }
        readSlowly(reader)
        reader.socket.once('data', () => begun++)
        reader.socket.write(
          frameOf(DESCRIBE_GROUPS.request, 5, { groups, includeAuthorizedOperations: false }),
        )
        await sleep(500)
      }
      return `${begun} answers have begun`
    },
  },
  ...Object.entries(ODD_FIELDS).map(([what, change]): Attack => ({
    name: `heaps: compaction beside a topic that has a tombstone with ${what}`,
    run: async (port, root) => {
      await createTopics(port, ['t', 'sound'], 1, COMPACTED_AT_ONCE)
      const client = await AttackClient.connect(port)
      // Kafka begins to lead a moment later.
      await sleep(1000)
      const builder = new BatchBuilder()
      builder.append(0n, { key: Buffer.from('gone'), value: null })
      const records = builder.build() ?? KEY
      change(records)
      records.writeUInt32BE(crc32c(records.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
      const code = await produce(client, 't', records)
      for (let i = 0; i < 30; i++) {
        await sleep(3)
        for (const name of ['t', 'sound']) await produce(client, name, batch(1, 'none', KEY))
      }
      await sleep(3000)
      const left = (topic: string): number =>
        readdirSync(`${root}/${topic}-0`).filter((name) => name.endsWith('.log')).length
      // Kafka, too, takes such a batch, and then cannot compact its partition.
      const outcome = `error code ${code}; that topic keeps ${left('t')} segments, the other ${left('sound')}`
      assert.ok(left('sound') < 10, outcome)
      return outcome
    },
  })),
]
