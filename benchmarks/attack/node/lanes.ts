// Work that keeps others out of a lane or a queue that they need.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import type { MetadataRequest } from '../../../src/protocol/messages/metadata-request.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { compress } from '../../../src/records/compression.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  RECORD_BATCH_OVERHEAD,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../../src/records/layout.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  fill,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { FETCH, METADATA, PRODUCE } from '../exchanges.ts'

const ATTACK_MS = 12_000

export function metadataOf(name: string | null, topicId = ZERO_UUID): MetadataRequest {
  return {
    ...{ topics: [{ name, topicId }], allowAutoTopicCreation: true },
    ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
  }
}

/** Each short answer brings its client back to the lane of short requests. */
async function neverRead(
  port: number,
  count: number,
  short: Buffer,
  long: Buffer,
): Promise<string> {
  const frames = Buffer.concat(range(40).flatMap(() => [short, long]))
  for (const { socket } of await connectAll(port, count)) socket.pause().write(frames)
  await sleep(ATTACK_MS)
  return 'done'
}

/** Some 90 bytes, because all records claim the same offset. */
function withoutKeys(count: number): Buffer {
  const record = batch(0).subarray(RECORD_BATCH_OVERHEAD)
  const bytes = Buffer.concat([
    batch(0, 'zstd').subarray(0, RECORD_BATCH_OVERHEAD),
    compress('zstd', Buffer.alloc(count * record.length, record)),
  ])
  bytes.writeInt32BE(bytes.length - LOG_OVERHEAD_BYTES, SIZE_POSITION)
  bytes.writeInt32BE(count - 1, LAST_OFFSET_DELTA_POSITION)
  bytes.writeInt32BE(count, RECORDS_COUNT_POSITION)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

function packed(value: Buffer): Buffer | null {
  const builder = new BatchBuilder({ compressionType: 'zstd' })
  builder.append(BigInt(Date.now()), { key: null, value })
  return builder.build() ?? null
}

function waitingForMore(count: number, intervalBytes: number): Attack {
  return {
    name: `lanes: ${count} consumers that wait for 1 MB of short records, with index.interval.bytes=${intervalBytes}`,
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'index.interval.bytes': `${intervalBytes}` })
      const producer = await AttackClient.connect(port)
      const short = { name: 't', records: batch(1) }
      await producer.call(PRODUCE, 9, produceTo(range(12_000).map(() => short)))
      const request = fetchOf('t', [0], { fetchOffset: 12_000n })
      for (const client of await connectAll(port, count)) {
        await client.call(FETCH, 12, request)
        client.socket.write(frameOf(FETCH.request, 12, { ...request, maxWaitMs: 60_000 }))
      }
      for (const end = Date.now() + ATTACK_MS; Date.now() < end; await sleep(1))
        await producer.call(PRODUCE, 9, produceTo([short]))
      return 'done'
    },
  }
}

export const ATTACKS_ON_LANES: readonly Attack[] = [
  waitingForMore(1000, 4096),
  waitingForMore(30, 1_048_576),
  {
    name: 'lanes: 300 clients that ask for a wide topic by its id and an empty name, and never read',
    run: async (port) => {
      await createWide(port, 5000)
      const client = await AttackClient.connect(port)
      const id = (await client.call(METADATA, 12, metadataOf('wide')))?.topics[0]?.topicId
      const frame = (request: MetadataRequest): Buffer => frameOf(METADATA.request, 12, request)
      return neverRead(port, 300, frame(metadataOf('light')), frame(metadataOf('', id)))
    },
  },
  {
    name: 'lanes: 200 producers of tiny batches with 10,000 refused records that never read',
    run: async (port) => {
      const name = 't'.repeat(100)
      await createTopics(port, [name], 1, { 'cleanup.policy': 'compact' })
      const frame = (records: Buffer | null): Buffer =>
        frameOf(PRODUCE.request, 9, produceTo([{ name, records }]))
      return neverRead(port, 200, frame(null), frame(withoutKeys(10_000)))
    },
  },
  {
    name: 'lanes: 400 consumers that fetch nothing and 900 KB in turns, and never read',
    run: async (port) => {
      await createTopics(port, ['t'])
      await fill(port, 't', 1, 900_000)
      const frame = (fetchOffset: bigint): Buffer =>
        frameOf(FETCH.request, 12, fetchOf('t', [0], { fetchOffset }))
      return neverRead(port, 400, frame(1n), frame(0n))
    },
  },
  {
    name: 'lanes: 20 batches that take long to pack with gzip, and a zstd batch for another topic',
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'compression.type': 'gzip' })
      await createTopics(port, ['other'])
      const honest = await AttackClient.connect(port)
      const request = produceTo([{ name: 'other', records: packed(randomBytes(100_000)) }])
      const timed = async (): Promise<number> => {
        const start = Date.now()
        await honest.call(PRODUCE, 9, request)
        return Date.now() - start
      }
      await timed()
      const beforeMs = await timed()
      const records = packed(
        Buffer.alloc(
          8_000_000,
          randomBytes(40_000).map((byte) => byte & 3),
        ),
      )
      const frame = frameOf(PRODUCE.request, 9, produceTo([{ name: 't', records }]))
      for (const { socket } of await connectAll(port, 20)) socket.write(frame)
      await sleep(300)
      const ms = await timed()
      const outcome = `behind requests of ${frame.length} bytes it waited ${ms} ms, ${beforeMs} before`
      assert.ok(ms < 2000, outcome)
      return outcome
    },
  },
]
