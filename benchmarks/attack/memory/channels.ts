// Segments that compaction has emptied, work that its steps do not count, and damaged streams of all codecs.
import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import type { Message } from '../../../src/protocol/message.ts'
import { type ProtocolReader, ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../../src/records/layout.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { API_VERSIONS, FETCH, PRODUCE } from '../exchanges.ts'
import { msOf } from '../node/rolls.ts'
import { alterEach } from '../settings.ts'
import { append, endOf } from './overflows.ts'
import { batchOf, oneOf, producerOf } from './tides.ts'

const PATIENCE_MS = 75_000
const KEY = Buffer.from('k')
/** Each batch begins a segment, and compaction merges only empty ones. */
const TINY = { 'segment.index.bytes': '12' }
const USUAL = { 'segment.index.bytes': '10485760' }

function cleanedTo(root: string): bigint {
  const path = join(root, 'cleaner-offset-checkpoint')
  const text = statSync(path, { throwIfNoEntry: false }) ? readFileSync(path, 'latin1') : ''
  return BigInt(/^t 0 (\d+)$/m.exec(text)?.[1] ?? 0)
}

/** Begins a segment of `t`, and waits for one pass over those before it. */
async function compact(client: AttackClient, root: string, settings = {}): Promise<string> {
  const end = (await endOf(client)) ?? assert.fail()
  await alterEach(client, 2, ['t'], { 'segment.ms': '1', ...settings })
  await sleep(10)
  assert.equal(await append(client, batchOf({ last: 'v' })), 0)
  await alterEach(client, 2, ['t'], COMPACTED_AT_ONCE)
  const ms = await msOf(async () => {
    for (const endMs = performance.now() + PATIENCE_MS; cleanedTo(root) < end; await sleep(200))
      assert(performance.now() < endMs && !client.isClosed, 'the pass has not ended')
  })
  return `compacted in ${ms.toFixed(0)} ms`
}

function emptyCount(root: string): number {
  const dir = join(root, 't-0')
  return readdirSync(dir).filter(
    (name) => name.endsWith('.log') && statSync(join(dir, name)).size === 0,
  ).length
}

/** Leaves so many empty segments in `t`, between the records of transactions and their aborts. */
async function withEmptySegments(
  port: number,
  root: string,
  segments: number,
  aborts: number,
): Promise<void> {
  await createTopics(port, ['t'])
  const client = await connectToCoordinators(port)
  const producers = []
  for (const i of range(aborts)) producers.push(await producerOf(client, `id${i}`))
  for (const producer of producers) await producer.send({ a: 'v' })
  await alterEach(client, 2, ['t'], { ...TINY, 'segment.ms': '1' })
  await sleep(10)
  for (let i = 0; i < segments; i++) assert.equal(await append(client, batchOf({ k: 'v' })), 0)
  await alterEach(client, 2, ['t'], { ...USUAL, 'segment.ms': '3600000' })
  assert.equal(await append(client, batchOf({ k: 'v' })), 0)
  for (const producer of producers) await producer.end(false)
  await compact(client, root, TINY)
}

/** The cleaner queues the aborts again for each segment, and only a batch takes them from the queue. */
function abortsOverNothing(segments: number, aborts: number): Attack {
  return {
    name: `channels: compaction of ${segments} empty segments under ${aborts} aborted transactions`,
    beforeKill: (port, root) => withEmptySegments(port, root, segments, aborts),
    run: async (port, root) =>
      `${emptyCount(root)} are empty; ${await compact(await AttackClient.connect(port), root)}`,
  }
}

function fetchOverNothing(readOnly: boolean): Attack {
  return {
    name: `channels: a fetch across 1950 empty segments, ${readOnly ? 'read-only' : 'writable'} after a kill`,
    readOnly,
    beforeKill: async (port, root) => {
      await createTopics(port, ['light'])
      await withEmptySegments(port, root, 1950, 0)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      const fetch = async (): Promise<string> =>
        (await msOf(() => client.call(FETCH, 12, fetchOf('t', [0])))).toFixed(0)
      return `${emptyCount(root)} are empty; fetched in ${await fetch()} ms, again in ${await fetch()} ms`
    },
  }
}

/** @param fill adds the records of a zstd batch */
function compactionOf(
  what: string,
  copies: number,
  fill: (builder: BatchBuilder, now: bigint, copy: number) => void,
): Attack {
  return {
    name: `channels: compaction of ${what}`,
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 1, { 'max.message.bytes': '20000000' })
      const client = await AttackClient.connect(port)
      for (const copy of range(copies)) {
        const builder = new BatchBuilder({ compressionType: 'zstd' })
        fill(builder, BigInt(Date.now()), copy)
        assert.equal(await append(client, builder.build() ?? assert.fail()), 0)
      }
    },
    run: async (port, root) => {
      const { size } = statSync(join(root, 't-0', `${'0'.repeat(20)}.log`))
      return `${size} bytes, ${await compact(await AttackClient.connect(port), root)}`
    },
  }
}

const orNull = <T>(value: T): T | null => (randomInt(3) === 0 ? null : value)
const NUMBERS = [0, 0, 0, 0, 1, 1, 2, 3, 4, -1, -1, -2, 16, 32, 127]
const WORDS = [
  'a',
  'a',
  'a',
  'a',
  'b',
  'b',
  '',
  '1',
  'a-',
  'a.b',
  'a_b',
  '__proto__',
  'constructor',
  '\0',
  '\ufeffa',
  'a\n',
  '€'.repeat(1024),
  'x'.repeat(249),
  'x'.repeat(32_767),
  'consumer',
  'user',
  'ip',
  'range',
  'retention.ms',
  'group.version',
  'metadata.version',
  'transaction.version',
  'request_percentage',
  '__consumer_offsets',
  '__transaction_state',
]

/** In the place of a reader: a codec makes up a request with it. */
function inventor(): ProtocolReader {
  type Read = (reader: ProtocolReader, version: number) => unknown
  const array = (read: Read, version: number): unknown[] =>
    range(oneOf([0, 1, 1, 1, 2, 3])).map(() => read(reader, version))
  const data = (): Buffer => oneOf([KEY, Buffer.alloc(0), Buffer.alloc(32), batchOf({ k: 'v' })])
  const reader = {
    ...{ startMessage: () => 0, skipTags: () => 0, tagCount: () => 0, array, data },
    bool: () => randomInt(3) === 0,
    int8: () => oneOf([...NUMBERS, 1, 2, 2, -128]),
    int16: () => oneOf([...NUMBERS, 32_766, 32_767, -32_768]),
    int32: () => oneOf([...NUMBERS, 10_001, 10_001, 2 ** 31 - 1, -(2 ** 31)]),
    int64: () => oneOf([...NUMBERS.map(BigInt), 2n ** 63n - 1n, -(2n ** 63n)]),
    float64: () => oneOf([NaN, Infinity, -0, 1e-320, 1e9]),
    uuid: () => oneOf([ZERO_UUID, 'AAAAAAAAAAAAAAAAAAAAAQ']),
    string: () => oneOf(WORDS),
    nullableString: () => orNull(oneOf(WORDS)),
    nullableData: () => orNull(data()),
    nullableArray: (read: Read, version: number) => orNull(array(read, version)),
    nullable: (read: Read, version: number) => orNull(read(reader, version)),
  } as unknown as ProtocolReader
  return reader
}

async function sendInventions(port: number, ms: number): Promise<string> {
  await createTopics(port, ['a', 'b'], 3)
  const first = await connectToCoordinators(port)
  const served = await first.call(API_VERSIONS, 0, {
    clientSoftwareName: '',
    clientSoftwareVersion: '',
    clusterId: null,
    nodeId: -1,
  })
  const folder = new URL('../../../src/protocol/messages/', import.meta.url)
  const messages: (readonly [Message<unknown>, number])[] = []
  for (const file of readdirSync(folder).filter((name) => name.endsWith('-request.ts'))) {
    for (const each of Object.values(
      (await import(folder.href + file)) as Record<string, Message<unknown>>,
    )) {
      const api = served?.apiKeys.find(({ apiKey }) => apiKey === each.apiKey)
      if (api !== undefined) messages.push([each, api.maxVersion])
    }
  }
  const [reader, endMs] = [inventor(), performance.now() + ms]
  const closed: Record<string, number> = {}
  let count = 0
  const send = async (): Promise<void> => {
    for (let client = await AttackClient.connect(port); performance.now() < endMs; count++) {
      const [message, newest] = oneOf(messages)
      const version = randomInt(message.versions[0], newest + 1)
      client.socket.write(frameOf(message, version, message.read(reader, version)))
      const answer = await Promise.race([client.receive(), sleep(200, null)])
      if (answer) continue
      if (answer === undefined) closed[message.name] = (closed[message.name] ?? 0) + 1
      client.socket.resetAndDestroy()
      client = await AttackClient.connect(port)
    }
  }
  await Promise.all(range(20).map(send))
  return `${count} requests; closed: ${JSON.stringify(closed)}`
}

export const ATTACKS_IN_CHANNELS: readonly Attack[] = [
  abortsOverNothing(500, 9900),
  abortsOverNothing(250, 9900),
  abortsOverNothing(250, 1),
  fetchOverNothing(false),
  fetchOverNothing(true),
  ...['headers', 'values'].map((where) =>
    compactionOf(`batches with 130 MB in 240 ${where}`, 3, (builder, now, copy) => {
      const value = Buffer.alloc(540_000)
      const rest = where === 'values' ? { value } : { value: KEY, headers: [{ key: KEY, value }] }
      // A tombstone has the batch rebuilt.
      builder.append(now, { key: KEY, value: null })
      for (const i of range(240)) builder.append(now, { key: Buffer.from(`${copy}/${i}`), ...rest })
    }),
  ),
  compactionOf('a batch of 13 million records', 1, (builder, now) => {
    for (let i = 0; i < 13e6; i++) builder.append(now, { key: null, value: null })
  }),
  {
    name: 'channels: damaged streams of all codecs with right checksums, for 15 s',
    run: async (port) => {
      await createTopics(port, ['t'], 1, { ...COMPACTED_AT_ONCE, 'segment.ms': '500' })
      const client = await AttackClient.connect(port)
      const codes: Record<number, number> = {}
      for (const endMs = performance.now() + 15_000; performance.now() < endMs;) {
        const value = randomBytes(oneOf([1, 20, 300]))
          .toString('hex')
          .repeat(oneOf([1, 9, 400]))
        const compressionType = oneOf(['gzip', 'snappy', 'lz4', 'zstd'] as const)
        const sound = batchOf({ a: value, b: null }, { compressionType })
        const parts = range(50).map(() => {
          const records = Buffer.from(sound)
          const stream = records.subarray(RECORD_BATCH_OVERHEAD)
          for (let left = randomInt(1, 4); left > 0; left--) {
            const at = randomInt(Math.min(stream.length, oneOf([8, 28, Infinity])))
            stream.subarray(at, at + oneOf([1, 1, 4])).fill(oneOf([0, 0x7f, 0xff, randomInt(256)]))
          }
          records.writeUInt32BE(crc32c(records.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
          return { name: 't', records }
        })
        const answer = (await client.call(PRODUCE, 9, produceTo(parts))) ?? assert.fail('closed')
        for (const { errorCode } of answer.responses.flatMap((each) => each.partitionResponses))
          codes[errorCode] = (codes[errorCode] ?? 0) + 1
      }
      assert.equal(await append(client, batch(1, 'zstd', KEY)), 0)
      return `error codes: ${JSON.stringify(codes)}`
    },
  },
  {
    name: 'channels: requests of all apis with odd values at random, before and after a kill',
    beforeKill: async (port) => void (await sendInventions(port, 15_000)),
    run: (port) => sendInventions(port, 15_000),
  },
]
