/**
 * Lets `serve` write a log directory like an operator's, and kills it. It has 96 topics with about
 * 2,000 partitions of skewed sizes, five codecs, idempotent producers, some batches of one record,
 * 20 groups, and five days of timestamps. Kafka 4.1 can start on it.
 */
import { readdirSync } from 'node:fs'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { randomNumbers } from '../../src/operations/bench/workload.ts'
import { INIT_PRODUCER_ID_REQUEST } from '../../src/kafka/protocol/messages/init-producer-id-request.ts'
import { INIT_PRODUCER_ID_RESPONSE } from '../../src/kafka/protocol/messages/init-producer-id-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../src/kafka/protocol/messages/offset-commit-response.ts'
import { PRODUCE_REQUEST } from '../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../src/kafka/protocol/messages/produce-response.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { batchAt } from '../../src/records/batches.ts'
import type { CompressionType } from '../../src/records/compression.ts'
import {
  BASE_SEQUENCE_POSITION,
  BASE_TIMESTAMP_POSITION,
  CRC_POSITION,
  MAX_TIMESTAMP_POSITION,
  PRODUCER_ID_POSITION,
} from '../../src/records/layout.ts'
import { parsePartitionDir } from '../../src/storage/index.ts'
import { kafkatsInstallation, RunningBroker } from '../serve/brokers.ts'
import { call, findCoordinator, tryConnect } from '../serve/probe.ts'

const PARTITION_COUNTS = [12, 6, 24, 48, 3, 12, 50, 8]
const CODECS = ['none', 'lz4', 'none', 'zstd', 'snappy', 'none', 'lz4', 'gzip', 'none'] as const
const RECORDS_PER_BATCH = [40, 40, 40, 8, 40, 40, 1, 40, 8, 40, 1]
const GROUP_COUNT = 20
/** Batches with so many records in all are sent again and again, because compressing each would take minutes. */
const POOL_RECORDS = 20_000
const HOUR_MS = 3_600_000
const SPAN_MS = 5 * 24 * HOUR_MS
const TIMEOUT_MS = 60_000
/** The broker checkpoints its high watermarks every five seconds. */
const CHECKPOINT_WAIT_MS = 6000

interface Topic {
  readonly name: string
  readonly partitionCount: number
  readonly codec: CompressionType
  readonly recordsPerBatch: number
  /** Its share of the bytes, before the shares are scaled to a sum of one. */
  readonly weight: number
}

const TOPICS = Array.from({ length: 96 }, (_, i): Topic => ({
  name: `topic${i}`,
  partitionCount: PARTITION_COUNTS[i % PARTITION_COUNTS.length] ?? 1,
  codec: CODECS[i % CODECS.length] ?? 'none',
  recordsPerBatch: RECORDS_PER_BATCH[i % RECORDS_PER_BATCH.length] ?? 1,
  weight: i % 12 === 11 ? 0 : (i + 1) ** -1.3,
}))

const next = randomNumbers(1)
const random = (below: number): number => Math.floor(next() * below)

/** @param run `bin/run.js` of a build */
export async function makeLogDirectory(run: string, dir: string, bytes: number): Promise<void> {
  const plain = await kafkatsInstallation(run)
  const flags = [
    '--release-version=4.1',
    `--config=segment.bytes=${Math.max(2 ** 20, Math.round(bytes / 1024))}`,
    ...TOPICS.map(({ name, partitionCount }) => `--topic=${name}:${partitionCount}`),
  ]
  plain.prepare(dir)
  const broker = await RunningBroker.start(
    { ...plain, command: (at) => [...plain.command(at), ...flags] },
    dir,
    TOPICS.at(-1)?.name,
  )
  const socket = await tryConnect(broker)
  try {
    if (socket === undefined) throw new Error('the broker takes no connection')
    const weights = TOPICS.reduce((sum, { weight }) => sum + weight, 0)
    for (const [i, topic] of TOPICS.entries()) {
      if (topic.weight === 0) continue
      const endOffset = await produce(socket, topic, (bytes * topic.weight) / weights)
      if (i >= GROUP_COUNT) continue
      await findCoordinator(broker, `group${i}`)
      await commit(socket, `group${i}`, topic, BigInt(endOffset >> 1))
    }
    await sleep(CHECKPOINT_WAIT_MS)
  } finally {
    socket?.destroy()
    await broker.end('SIGKILL')
  }
}

/** Appends a record to every tenth partition of a broker that has just started on `dir`, and kills it. */
export async function writeAndKill(broker: RunningBroker, dir: string): Promise<void> {
  const socket = await tryConnect(broker)
  try {
    if (socket === undefined) throw new Error('the broker takes no connection')
    const partitions = readdirSync(dir)
      .flatMap((name) => parsePartitionDir(name) ?? [])
      .filter(({ topic }, i) => !topic.startsWith('__') && i % 10 === 0)
    const until = Date.now() + TIMEOUT_MS
    for (const { topic, partition: index } of partitions) {
      const builder = new BatchBuilder({})
      builder.append(BigInt(Date.now()), order())
      const data = [{ index, records: Buffer.from(builder.build() ?? []) }]
      // Kafka answers before it leads all its partitions.
      let answers = await send(socket, topic, data)
      while (answers[0]?.errorCode !== 0 && Date.now() < until) {
        await sleep(100)
        answers = await send(socket, topic, data)
      }
      ensureAccepted(topic, answers)
    }
    await sleep(CHECKPOINT_WAIT_MS)
  } finally {
    socket?.destroy()
    await broker.end('SIGKILL')
  }
}

function order(): { readonly key: Buffer; readonly value: Buffer } {
  const hex = (words: number): string =>
    Array.from({ length: words }, () =>
      random(2 ** 24)
        .toString(16)
        .padStart(6, '0'),
    ).join('')
  const customer = `customer-${random(100_000)}`
  const items = Array.from({ length: 1 + random(5) }, () => ({
    sku: `sku-${hex(1)}`,
    count: 1 + random(4),
    price: random(10_000) / 100,
  }))
  const status = ['created', 'paid', 'shipped'][random(3)]
  const value = { id: hex(4), customer, status, items, trace: hex(5), note: 'leave at the door' }
  return { key: Buffer.from(customer), value: Buffer.from(JSON.stringify(value)) }
}

const pools = new Map<string, readonly Buffer[]>()

function poolOf({ codec, recordsPerBatch }: Topic): readonly Buffer[] {
  const name = `${codec} ${recordsPerBatch}`
  const build = (): Buffer => {
    const producer = { producerId: 1n, producerEpoch: 0, baseSequence: 0 }
    const builder = new BatchBuilder({ ...producer, compressionType: codec })
    for (let i = 0; i < recordsPerBatch; i++) builder.append(0n, order())
    return Buffer.from(builder.build() ?? [])
  }
  const pool = pools.get(name) ?? Array.from({ length: POOL_RECORDS / recordsPerBatch }, build)
  pools.set(name, pool)
  return pool
}

/** Fills all partitions of a topic alike, and returns their end offset. */
async function produce(socket: Socket, topic: Topic, bytes: number): Promise<number> {
  const { name, partitionCount, recordsPerBatch } = topic
  const pool = poolOf(topic)
  const init = { request: INIT_PRODUCER_ID_REQUEST, response: INIT_PRODUCER_ID_RESPONSE }
  const { errorCode, producerId = -1n } = await call(socket, init, 0, {
    transactionalId: null,
    transactionTimeoutMs: TIMEOUT_MS,
    producerId: -1n,
    producerEpoch: -1,
    enable2Pc: false,
    keepPreparedTxn: false,
  })
  ensureAccepted(name, [{ errorCode }])
  const meanBatchBytes = pool.reduce((sum, { length }) => sum + length, 0) / pool.length
  const rounds = Math.ceil(bytes / partitionCount / meanBatchBytes)
  const endMs = Date.now() - HOUR_MS
  for (let round = 0; round < rounds; round++) {
    const timestamp = BigInt(endMs - Math.floor(SPAN_MS * (1 - (round + 1) / rounds)))
    const partitionData = Array.from({ length: partitionCount }, (_, index) => {
      const records = Buffer.from(pool[random(pool.length)] ?? [])
      records.writeBigInt64BE(timestamp, BASE_TIMESTAMP_POSITION)
      records.writeBigInt64BE(timestamp, MAX_TIMESTAMP_POSITION)
      records.writeBigInt64BE(producerId, PRODUCER_ID_POSITION)
      records.writeInt32BE(round * recordsPerBatch, BASE_SEQUENCE_POSITION)
      records.writeUInt32BE(batchAt(records).computeCrc(), CRC_POSITION)
      return { index, records }
    })
    ensureAccepted(name, await send(socket, name, partitionData))
  }
  return rounds * recordsPerBatch
}

async function send(
  socket: Socket,
  name: string,
  partitionData: readonly { index: number; records: Buffer }[],
): Promise<readonly { errorCode: number }[]> {
  const messages = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
  const { responses } = await call(socket, messages, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: TIMEOUT_MS,
    topicData: [{ name, topicId: '', partitionData }],
  })
  return responses[0]?.partitionResponses ?? []
}

async function commit(
  socket: Socket,
  groupId: string,
  { name, partitionCount }: Topic,
  committedOffset: bigint,
): Promise<void> {
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    committedMetadata: '',
  }))
  const messages = { request: OFFSET_COMMIT_REQUEST, response: OFFSET_COMMIT_RESPONSE }
  const { topics } = await call(socket, messages, 8, {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [{ name, topicId: '', partitions }],
  })
  ensureAccepted(groupId, topics[0]?.partitions)
}

function ensureAccepted(name: string, answers: readonly { errorCode: number }[] = []): void {
  const refused = answers.find(({ errorCode }) => errorCode !== 0)
  if (refused !== undefined) throw new Error(`${name} was refused: error ${refused.errorCode}`)
}
