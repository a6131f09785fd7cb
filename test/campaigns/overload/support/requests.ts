import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { randomUuid } from '../../../../src/base/bytes/uuid.ts'
import {
  OPERATIONS,
  PATTERNS,
  RESOURCES,
} from '../../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import type { AccessControlEntryRecord } from '../../../../src/kafka/protocol/messages/access-control-entry-record.ts'
import { DELETE_RECORDS_REQUEST } from '../../../../src/kafka/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../../src/kafka/protocol/messages/delete-records-response.ts'
import type { FetchRequest } from '../../../../src/kafka/protocol/messages/fetch-request.ts'
import type { MetadataRequest } from '../../../../src/kafka/protocol/messages/metadata-request.ts'
import type { ProduceRequest } from '../../../../src/kafka/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../../../src/kafka/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../../src/records/batch-builder.ts'
import type { MiniController } from '../../../support/kafka/mini-controller.ts'
import { AttackClient } from '../client.ts'
import {
  CREATE_PARTITIONS,
  CREATE_TOPICS,
  INCREMENTAL_ALTER_CONFIGS,
  METADATA,
  PRODUCE,
} from '../exchanges.ts'

/** Just what one request may name. */
export const ELEMENTS = 24_000

/** Settings of a topic whose records are compacted as soon as another follows. */
export const COMPACTED_AT_ONCE = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '1',
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

export function batch(
  bytes: number,
  compression: 'none' | 'gzip' | 'zstd' = 'none',
  key: Buffer | null = null,
): Buffer {
  const builder = new BatchBuilder({ compressionType: compression })
  builder.append(BigInt(Date.now()), { key, value: Buffer.alloc(bytes) })
  const built = builder.build()
  if (built === undefined) throw new Error('no batch')
  return built
}

export function produceTo(
  partitions: readonly { readonly name: string; readonly records: Buffer | null }[],
): ProduceRequest {
  return {
    ...{ transactionalId: null, acks: -1, timeoutMs: 30_000 },
    topicData: partitions.map(({ name, records }) => ({
      ...{ name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] },
    })),
  }
}

export function fetchOf(
  topic: string,
  partitions: readonly number[],
  options: {
    readonly maxWaitMs?: number
    readonly sessionEpoch?: number
    readonly fetchOffset?: bigint
  } = {},
): FetchRequest {
  const { maxWaitMs = 0, sessionEpoch = -1, fetchOffset = 0n } = options
  return {
    ...{ clusterId: null, replicaId: -1, replicaState: { replicaId: -1, replicaEpoch: -1n } },
    ...{ maxWaitMs, minBytes: 1_000_000, maxBytes: 50_000_000, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch, forgottenTopicsData: [], rackId: '' },
    topics: [
      {
        ...{ topic, topicId: ZERO_UUID },
        partitions: partitions.map((partition) => ({
          ...{ partition, currentLeaderEpoch: -1, fetchOffset, lastFetchedEpoch: -1 },
          ...{ logStartOffset: -1n, partitionMaxBytes: 1_000_000, replicaDirectoryId: ZERO_UUID },
          highWatermark: 0x7fffffffffffffffn,
        })),
      },
    ],
  }
}

export async function createTopics(
  port: number,
  topics: readonly string[],
  partitions = 1,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  const client = await AttackClient.connect(port)
  await client.call(CREATE_TOPICS, 5, {
    topics: topics.map((name) => ({
      ...{ name, numPartitions: partitions, replicationFactor: 1, assignments: [] },
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    })),
    timeoutMs: 60_000,
    validateOnly: false,
  })
  client.close()
}

/** Creates the topic `wide`, and waits until it is known. Kafka refuses 10,000 partitions in one request. */
export async function createWide(port: number, count: number): Promise<void> {
  const first = Math.min(count, 9000)
  await createTopics(port, ['wide'], first)
  const client = await AttackClient.connect(port)
  const topics = [{ name: 'wide', topicId: ZERO_UUID, count, assignments: null }]
  if (first < count)
    await client.call(CREATE_PARTITIONS, 3, { topics, timeoutMs: 60_000, validateOnly: false })
  const query = {
    ...{ topics, allowAutoTopicCreation: false },
    ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
  }
  while (!client.isClosed) {
    if ((await client.call(METADATA, 12, query))?.topics[0]?.partitions.length === count) break
    await sleep(200)
  }
  client.close()
}

/** Appends a record of `bytes` to each partition. A Kafka refuses it for a while after the topic's creation. */
export async function fill(
  port: number,
  name: string,
  partitions: number,
  bytes: number,
): Promise<void> {
  const client = await AttackClient.connect(port)
  const records = batch(bytes)
  let left = range(partitions)
  for (let attempt = 0; left.length > 0; attempt++) {
    if (attempt > 0) await sleep(500)
    const partitionData = left.map((index) => ({ index, records }))
    const topicData = [{ name, topicId: ZERO_UUID, partitionData }]
    const answer = await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
    const answers = answer?.responses[0]?.partitionResponses
    if (answers === undefined || attempt === 200) throw new Error(`${name} takes no records`)
    left = answers.filter(({ errorCode }) => errorCode !== 0).map(({ index }) => index)
  }
  client.close()
}

const ALLOW = 3

/** By default the entry allows the attacker everything with all topics. */
export function grant(controller: MiniController, entry: Partial<AccessControlEntryRecord>): void {
  const value = {
    ...{ id: randomUuid(), principal: 'User:ANONYMOUS', host: '*', permissionType: ALLOW },
    ...{ resourceType: RESOURCES.topic, resourceName: '*', patternType: PATTERNS.literal },
    ...{ operation: OPERATIONS.all, ...entry },
  }
  controller.write({ type: 'AccessControlEntryRecord', value })
}

export const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }

/** @returns the error code */
export async function append(
  client: AttackClient,
  records: Buffer,
  name = 't',
): Promise<number | undefined> {
  const answer = await client.call(PRODUCE, 9, requestOf(name, [0], records))
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

export function metadataOf(name: string | null, topicId = ZERO_UUID): MetadataRequest {
  return {
    ...{ topics: [{ name, topicId }], allowAutoTopicCreation: true },
    ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
  }
}

export function recordOf(ageMs: number, producer: BatchBuilderOptions = {}): Buffer {
  const builder = new BatchBuilder(producer)
  builder.append(BigInt(Date.now() - ageMs), { key: Buffer.from('k'), value: null })
  return builder.build() ?? assert.fail('no batch')
}

export async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now()
  await work()
  return Math.round(performance.now() - startedAt)
}

export function requestOf(
  name: string,
  partitions: readonly number[],
  records: Buffer,
): ProduceRequest {
  const partitionData = partitions.map((index) => ({ index, records }))
  return { ...produceTo([]), topicData: [{ name, topicId: ZERO_UUID, partitionData }] }
}

/** Of the topic `t`, or of the broker. */
export function alter(
  client: AttackClient,
  resourceName: 't' | '',
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  return alterEach(client, resourceName === '' ? 4 : 2, [resourceName], settings)
}

/** Fails if the last resource is refused. */
export async function alterEach(
  client: AttackClient,
  resourceType: number,
  names: readonly string[],
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => {
    return { name, configOperation: 0, value }
  })
  const resources = names.map((resourceName) => ({ resourceType, resourceName, configs }))
  const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  const last = answer?.responses.at(-1)
  assert.equal(last?.errorCode, 0, last?.errorMessage?.slice(0, 200))
}
