import { APIS, type ApiName } from '../../../src/kafka/protocol/api-keys.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { protocolMessages } from './messages.ts'
import type { RawClient } from '../server/raw-client.ts'

export type Json = null | boolean | number | string | readonly Json[] | JsonObject
export interface JsonObject {
  readonly [name: string]: Json
}

const messages = await protocolMessages()

/** Fields of 64 bits, by name: JSON has numbers only. */
const INT64 = new Set([
  'producerId',
  'v3AndBelowProducerId',
  'producerIdFilters',
  'durationFilter',
  'committedOffset',
  'timestamp',
  'fetchOffset',
  'logStartOffset',
  'startOffset',
  'offset',
  'maxLifetimeMs',
  'renewPeriodMs',
  'expiryTimePeriodMs',
])

/** Fields of bytes, which are base64 in JSON. */
const BYTES = new Set(['metadata', 'assignment', 'hmac', 'authBytes'])

/** Names that Kafka has changed since the recording. */
const NEW_NAMES: Readonly<Record<string, string>> = { generationId: 'generationIdOrMemberEpoch' }

/** What a field is if a request leaves it out. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  groupId: '',
  topics: [],
  groups: [],
  requireStable: false,
  reason: null,
  topicId: ZERO_UUID,
  retentionTimeMs: -1n,
  timeoutMs: 0,
  transactions: [],
  v3AndBelowTransactionalId: '',
  v3AndBelowProducerId: 0n,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: [],
  producerId: -1n,
  producerEpoch: -1,
  enable2Pc: false,
  keepPreparedTxn: false,
  generationIdOrMemberEpoch: -1,
  memberId: '',
  groupInstanceId: null,
  committedLeaderEpoch: -1,
  stateFilters: [],
  producerIdFilters: [],
  durationFilter: -1n,
  transactionalIdPattern: null,
  key: '',
  coordinatorKeys: [],
  transactionalId: null,
  clusterId: null,
  replicaState: { replicaId: -1, replicaEpoch: -1n },
  replicaDirectoryId: ZERO_UUID,
  highWatermark: 0x7fffffffffffffffn,
}

/** A request in JSON as the codecs take it. */
function decoded(value: Json, name = ''): unknown {
  if (Array.isArray(value)) return (value as readonly Json[]).map((item) => decoded(item, name))
  if (typeof value === 'string' && BYTES.has(name)) return Buffer.from(value, 'base64')
  if (typeof value === 'number') return INT64.has(name) ? BigInt(value) : value
  if (typeof value !== 'object' || value === null) return value
  const object = value as JsonObject
  if (object['$batch'] !== undefined) return batchOf(object['$batch'] as JsonObject)
  if (Array.isArray(object['$batches'])) return batchOf(object['$batches'][0] as JsonObject)
  const fields = Object.entries(object).flatMap(([key, field]) =>
    [key, NEW_NAMES[key] ?? key].map((name) => [name, decoded(field, key)] as const),
  )
  return { ...DEFAULTS, ...Object.fromEntries(fields) }
}

/** The batch that `{ producerId, producerEpoch, baseSequence, transactional, records | values }` describes. */
function batchOf(fields: JsonObject): Buffer {
  const { producerId, producerEpoch, baseSequence, transactional, records, values } = fields
  const count = Array.isArray(values) ? values.length : Number(records ?? 1)
  const builder = new BatchBuilder({
    producerId: BigInt(Number(producerId)),
    producerEpoch: Number(producerEpoch),
    baseSequence: Number(baseSequence),
    isTransactional: transactional === true,
  })
  for (let i = 0; i < count; i++) {
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.from('x') })
  }
  const batch = builder.build()
  if (batch === undefined) throw new Error('a batch without records')
  return batch
}

/** Sends a request in JSON. @returns the response as JSON, integers of 64 bits as numbers */
export async function callJson(
  client: RawClient,
  api: string,
  version: number,
  body: JsonObject,
): Promise<JsonObject> {
  const request = messages.get(`${api}Request`)
  const response = messages.get(`${api}Response`)
  if (!(api in APIS) || request === undefined || response === undefined) {
    throw new Error(`there is no api ${api as ApiName}`)
  }
  const answered = await client.call({ request, response: response }, version, decoded(body))
  return encoded(answered) as JsonObject
}

function encoded(value: unknown): Json {
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (typeof value === 'bigint') return Number(value)
  if (Array.isArray(value)) return value.map(encoded)
  if (typeof value !== 'object' || value === null) return value as Json
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, encoded(field)]))
}

/** Every error code of a response, by `topic-partition` for the apis of transactions; `''` for one of the whole. */
export function errorsOf(response: JsonObject): ReadonlyMap<string, number> {
  const errors = new Map<string, number>()
  const visit = (value: Json, topic: string): void => {
    if (Array.isArray(value)) for (const item of value as readonly Json[]) visit(item, topic)
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return
    const object = value as JsonObject
    const name = typeof object['name'] === 'string' ? object['name'] : topic
    const index = object['partitionIndex'] ?? object['index']
    const code = object['partitionErrorCode'] ?? object['errorCode']
    if (typeof code === 'number') {
      errors.set(typeof index === 'number' ? `${name}-${index}` : '', code)
    }
    for (const field of Object.values(object)) visit(field, name)
  }
  visit(response, '')
  return errors
}
