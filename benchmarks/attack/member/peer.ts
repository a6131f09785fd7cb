import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { readRequestStart, writeResponse } from '../../../src/protocol/frame.ts'
import type { PartitionData } from '../../../src/protocol/messages/fetch-response.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import type { Exchange } from '../client.ts'
import { API_VERSIONS, FETCH } from '../exchanges.ts'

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

/** The attacked broker is the only coordinator, and a peer has the topics. @param features their levels, by name */
export function coordinateOnly(
  controller: MiniController,
  features: Readonly<Record<string, number>>,
  topics: readonly string[],
  partitions: number,
): void {
  for (const [name, featureLevel] of Object.entries(features))
    controller.write({ type: 'FeatureLevelRecord', value: { name, featureLevel } })
  addPeer(controller, [])
  for (const name of ['__consumer_offsets', '__transaction_state'])
    controller.createTopic(name, [2])
  for (const name of topics) controller.createTopic(name, [3], undefined, partitions)
}
