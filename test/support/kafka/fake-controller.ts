import { once } from 'node:events'
import { createServer } from 'node:net'
import { onTestFinished } from 'vitest'
import { type ApiName, APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { readRequestStart, writeResponse } from '../../../src/kafka/protocol/frame.ts'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { DESCRIBE_CLUSTER_RESPONSE } from '../../../src/kafka/protocol/messages/describe-cluster-response.ts'
import {
  type FetchPartition,
  FETCH_REQUEST,
} from '../../../src/kafka/protocol/messages/fetch-request.ts'
import {
  FETCH_RESPONSE,
  type FetchResponse,
  type PartitionData,
} from '../../../src/kafka/protocol/messages/fetch-response.ts'
import {
  FETCH_SNAPSHOT_REQUEST,
  type PartitionSnapshot,
} from '../../../src/kafka/protocol/messages/fetch-snapshot-request.ts'
import { FETCH_SNAPSHOT_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-snapshot-response.ts'
import type { ProtocolReader } from '../../../src/kafka/protocol/reader.ts'

export interface FetchAnswer extends Partial<PartitionData> {
  readonly nodeEndpoints?: FetchResponse['nodeEndpoints']
  /** Of the whole answer. */
  readonly topError?: number
}

/** A request, and how to answer it in its version. */
export interface ControllerRequest {
  readonly reader: ProtocolReader
  readonly apiVersion: number
  readonly respond: <T>(message: Message<T>, value: T) => Buffer
}

export interface ControllerScript {
  /** Asked for every Fetch. `replicaId` says who asks; −1 is nobody. */
  readonly fetch: (question: FetchPartition, replicaId: number) => FetchAnswer
  /** What a Fetch waits for before it is answered. An observer sends nothing meanwhile. */
  readonly news?: (question: FetchPartition, maxWaitMs: number) => Promise<void> | undefined
  /** Read when it is asked for. */
  readonly snapshot?: Buffer | undefined
  readonly snapshotPartBytes?: number
  /** Answers to requests that only brokers send. */
  readonly others?: Partial<Record<ApiName, (request: ControllerRequest) => Buffer>>
}

const SNAPSHOT_PART = 1000

/** Answers what an observer asks a controller, as a test has it. Ends with the test, or by `atEnd`. @returns its port */
export async function fakeController(
  script: ControllerScript,
  atEnd: (close: () => void) => void = onTestFinished,
): Promise<number> {
  const { fetch, snapshotPartBytes = SNAPSHOT_PART, others = {} } = script
  const answer = (frame: Buffer, mayWait = true): Buffer | Promise<Buffer> => {
    const { api, header, reader } = readRequestStart(frame)
    const { requestApiVersion: apiVersion, correlationId } = header
    const respond = <T>(message: Message<T>, value: T): Buffer =>
      Buffer.concat(
        writeResponse(message, { apiVersion, correlationId }, value).chunks as readonly Buffer[],
      )
    switch (api.name) {
      case 'ApiVersions': {
        const own = ['ApiVersions', 'DescribeCluster', 'Fetch', 'FetchSnapshot'] as const
        const apiKeys = [...own, ...(Object.keys(others) as ApiName[])]
          .map((name) => APIS[name])
          .map(({ key, versions: [minVersion, maxVersion] }) => {
            return { apiKey: key, minVersion, maxVersion }
          })
        return respond(API_VERSIONS_RESPONSE, { errorCode: 0, apiKeys })
      }
      case 'DescribeCluster':
        return respond(DESCRIBE_CLUSTER_RESPONSE, {
          errorCode: 0,
          throttleTimeMs: 0,
          errorMessage: null,
          endpointType: 2,
          clusterId: 'fake',
          controllerId: 1,
          brokers: [],
          clusterAuthorizedOperations: 0,
        })
      case 'Fetch': {
        const { topics, replicaState, maxWaitMs } = FETCH_REQUEST.read(reader, apiVersion)
        const [topic] = topics
        const question = topic?.partitions[0] as FetchPartition
        const news = mayWait ? script.news?.(question, maxWaitMs) : undefined
        if (news !== undefined) return news.then(() => answer(frame, false))
        const { nodeEndpoints, topError = 0, ...data } = fetch(question, replicaState.replicaId)
        const partition = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records: null }
        const partitions = [{ ...partition, ...data }]
        const responses = [{ topicId: topic?.topicId, partitions }]
        return respond(FETCH_RESPONSE, { errorCode: topError, responses, nodeEndpoints })
      }
      case 'FetchSnapshot': {
        const [topic] = FETCH_SNAPSHOT_REQUEST.read(reader, apiVersion).topics
        const { position, snapshotId } = topic?.partitions[0] as PartitionSnapshot
        const bytes = script.snapshot ?? Buffer.alloc(0)
        const from = Number(position)
        const unalignedRecords = bytes.subarray(from, from + snapshotPartBytes)
        const size = BigInt(bytes.length)
        const part = { index: 0, errorCode: 0, snapshotId, size, position, unalignedRecords }
        const topics = [{ name: '__cluster_metadata', partitions: [part] }]
        return respond(FETCH_SNAPSHOT_RESPONSE, { errorCode: 0, topics })
      }
      default: {
        const other = others[api.name as ApiName]
        if (other === undefined) throw new Error(`${api.name} was not expected`)
        return other({ reader, apiVersion, respond })
      }
    }
  }
  const server = createServer((socket) => {
    let received = Buffer.alloc(0)
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => {
      received = Buffer.concat([received, chunk])
      while (received.length >= 4 && received.length >= 4 + received.readInt32BE(0)) {
        const end = 4 + received.readInt32BE(0)
        const bytes = answer(received.subarray(4, end))
        if (bytes instanceof Promise) void bytes.then((later) => socket.write(later))
        else socket.write(bytes)
        received = received.subarray(end)
      }
    })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  atEnd(() => void server.close())
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('no port')
  return address.port
}
