import { writeRequest } from '../../../src/kafka/protocol/frame.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import {
  PRODUCE_REQUEST,
  type ProduceRequest,
} from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import type { RawClient } from './raw-client.ts'

/** Requests whose size matters, to partition 0 of `orders`. */

export const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }
const VERSION = 8
const FETCH_VERSION = 12

/** One record with so many bytes. */
export function produceOf(valueBytes: number, { acks = 1 } = {}): ProduceRequest {
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(valueBytes) })
  const partitionData = [{ index: 0, records: builder.build() ?? null }]
  const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData }]
  return { transactionalId: null, acks, timeoutMs: 10_000, topicData }
}

/** @returns the size of the request as brokers count it */
export async function produced(
  client: RawClient,
  valueBytes: number,
): Promise<{ readonly bytes: number; readonly throttleTimeMs: number }> {
  const request = produceOf(valueBytes)
  const header = { apiVersion: VERSION, correlationId: 1, clientId: 'raw' }
  const bytes = writeRequest(PRODUCE_REQUEST, header, request).length - 4
  const { responses, throttleTimeMs = 0 } = await client.call(PRODUCE, VERSION, request)
  const errorCode = responses[0]?.partitionResponses[0]?.errorCode
  if (errorCode !== 0) throw new Error(`produce was answered with error ${errorCode}`)
  return { bytes, throttleTimeMs }
}

/**
 * @param maxBytes of the answer; at least one batch comes whole
 * @returns the offsets of the batches that came whole
 */
export async function fetched(
  client: RawClient,
  fetchOffset: bigint,
  maxBytes = 1,
): Promise<{ readonly offsets: readonly bigint[]; readonly throttleTimeMs: number }> {
  const partition = {
    ...{ partition: 0, currentLeaderEpoch: -1, fetchOffset, lastFetchedEpoch: -1 },
    ...{ logStartOffset: -1n, partitionMaxBytes: maxBytes, replicaDirectoryId: ZERO_UUID },
    highWatermark: 0x7fffffffffffffffn,
  }
  const { responses, throttleTimeMs = 0 } = await client.call(FETCH, FETCH_VERSION, {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1n },
    ...{ maxWaitMs: 0, minBytes: 1, maxBytes, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
    topics: [{ topic: 'orders', topicId: ZERO_UUID, partitions: [partition] }],
  })
  const records = responses[0]?.partitions[0]?.records
  const batches = Buffer.isBuffer(records) ? [...batchesIn(records)] : []
  return { offsets: batches.map(({ baseOffset }) => baseOffset), throttleTimeMs }
}
