import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { readRequestStart, writeResponse } from '../../../src/kafka/protocol/frame.ts'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { API_VERSIONS_REQUEST } from '../../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import {
  FETCH_RESPONSE,
  type PartitionData,
} from '../../../src/kafka/protocol/messages/fetch-response.ts'
import type { MiniController } from './mini-controller.ts'

interface Exchange<Request, Response> {
  readonly request: Message<Request>
  readonly response: Message<Response>
}

const API_VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE }
const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }

/** An api of a scripted broker. */
export interface Served {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
  readonly answer: (start: ReturnType<typeof readRequestStart>) => Promise<Buffer>
}

/** @param handle ends the connection if it fails */
export function served<Request, Response>(
  { request, response }: Exchange<Request, Response>,
  handle: (body: Request) => Promise<Response> | Response,
): Served {
  const [minVersion, maxVersion] = request.versions
  return {
    ...{ apiKey: request.apiKey, minVersion, maxVersion },
    answer: async ({ header: { requestApiVersion: apiVersion, correlationId }, reader }) => {
      const value = await handle(request.read(reader, apiVersion))
      return Buffer.concat(
        writeResponse(response, { apiVersion, correlationId }, value).chunks as Buffer[],
      )
    },
  }
}

/** Answers after `waitMs`. A partition has no error and no records unless `dataFrom` says so. */
export function servedFetches(
  waitMs: number,
  dataFrom: (offset: bigint, topicId: string, partition: number) => Partial<PartitionData>,
): Served {
  return served(FETCH, async ({ topics }) => {
    await sleep(waitMs)
    const responses = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition, fetchOffset }) => ({
        ...{ partitionIndex: partition, errorCode: 0, highWatermark: 0n, records: null },
        ...dataFrom(fetchOffset, topicId, partition),
      })),
    }))
    return { errorCode: 0, responses }
  })
}

/** Adds broker 3. @param firstError of its first answer to ApiVersions */
export function addPeer(controller: MiniController, apis: readonly Served[], firstError = 0): void {
  const errors = [firstError]
  const versions = served(API_VERSIONS, () => ({ errorCode: errors.pop() ?? 0, apiKeys: apis }))
  const server = createServer((socket) => {
    let received = Buffer.alloc(0)
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => {
      received = Buffer.concat([received, chunk])
      if (received.length < 4 || received.length < 4 + received.readInt32BE(0)) return
      const start = readRequestStart(received.subarray(4))
      const api = apis.find(({ apiKey }) => apiKey === start.api.key) ?? versions
      api.answer(start).then(
        (bytes) => socket.write(bytes),
        () => socket.destroy(),
      )
      received = Buffer.alloc(0)
    })
  })
  server.unref().listen(0, '127.0.0.1', () => {
    controller.addBroker(3, (server.address() as AddressInfo).port)
  })
}
