import { setTimeout as sleep } from 'node:timers/promises'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { LIST_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/list-groups-request.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { NO_BYTES, ProtocolReader, ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { protocolMessages } from '../../support/protocol/messages.ts'
import { AttackClient, frameOf } from './client.ts'
import { API_VERSIONS, PRODUCE } from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { connectToCoordinators } from './support/coordinators.ts'
import { connectAll, neverRead } from './support/crowds.ts'
import { batch, createTopics, produceTo, range } from './support/requests.ts'

const STEP_BYTES = 50_000

/** Sends the same bytes on all connections in turns, a step at a time. */
async function sendInTurns(
  clients: readonly AttackClient[],
  bytes: Buffer,
  pauseMs: number,
): Promise<void> {
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    for (const { socket } of clients) socket.write(bytes.subarray(at, at + STEP_BYTES))
    await sleep(pauseMs)
  }
}

const LONG = 32_000
/** The resource type. */
const TOPIC = 2

/**
 * A request as its codec reads it from nothing. Each array `depth` levels down has 4000 elements, those above have one, and the
 * strings beside it are long.
 */
function wideRequest(message: Message<unknown>, version: number, depth: number): unknown {
  const reader = new ProtocolReader(NO_BYTES)
  let [level, index, widest] = [0, 0, 0]
  const string = (): string =>
    level === depth ? 'x'.repeat(LONG) : level < depth ? 'g' : `n${index}`
  const array = (element: (from: ProtocolReader, of: number) => unknown): unknown[] => {
    const count = level < depth ? 1 : level === depth ? 4000 : 0
    widest = Math.max(widest, count)
    level++
    const elements = range(count).map((i) => {
      index = i
      return element(reader, version)
    })
    level--
    return elements
  }
  Object.assign(reader, {
    ...{ string, nullableString: string, array, nullableArray: array, nullable: () => null },
    ...{ int8: () => TOPIC, int16: () => 1, uint16: () => 1, int64: () => 0n, float64: () => 1 },
    ...{ int32: () => (level > depth ? index : 0), bool: () => false, uuid: () => ZERO_UUID },
    ...{ data: () => NO_BYTES, nullableData: () => NO_BYTES },
    ...{ tagCount: () => 0, skipTags: () => undefined },
  })
  const request = message.read(reader, version)
  return widest > 1 ? request : undefined
}

export const REQUEST_MEMORY_ATTACKS: readonly Attack[] = [
  {
    name: 'many-producers',
    guard: 'queued.max.request.bytes, and the lane reading',
    load: '500 producers, a batch of 1 MB each, in steps of 50 KB',
    run: async (port) => {
      await createTopics(port, ['crowd'])
      const clients = await connectAll(port, 500)
      const startedAt = performance.now()
      let answered = 0
      let firstMs = 0
      const answers = clients.map(async (client) => {
        if ((await client.receive()) === undefined) return
        if (answered++ === 0) firstMs = performance.now() - startedAt
      })
      const frame = frameOf(
        PRODUCE_REQUEST,
        9,
        produceTo([{ name: 'crowd', records: batch(1_000_000) }]),
      )
      // As on a link of 100 MB/s: all frames grow at the same pace.
      await sendInTurns(clients, frame, 250)
      await Promise.race([Promise.all(answers), sleep(60_000)])
      for (const client of clients) client.close()
      return `${answered} of 500 answered, the first after ${firstMs.toFixed(0)} ms`
    },
  },
  {
    name: 'stalled-frames',
    guard: 'the reserve of the request memory pool',
    load: 'three frames of 100 MB that stand still, beside a producer of 1 MB batches',
    run: async (port) => {
      await createTopics(port, ['beside'])
      const slow = await connectAll(port, 3)
      const size = Buffer.alloc(4)
      size.writeInt32BE(100_000_000)
      for (const { socket } of slow) socket.write(Buffer.concat([size, Buffer.alloc(95_000_000)]))
      await sleep(2000)
      const honest = await AttackClient.connect(port)
      const startedAt = performance.now()
      for (let i = 0; i < 10; i++) {
        const records = batch(900_000)
        await honest.call(PRODUCE, 9, produceTo([{ name: 'beside', records }]))
      }
      const ms = performance.now() - startedAt
      for (const client of [...slow, honest]) client.close()
      return `10 batches in ${ms.toFixed(0)} ms`
    },
  },
  {
    name: 'many-elements',
    guard: 'the element budget',
    load: '300 producers to 24,000 unknown partitions each',
    run: async (port) => {
      const partitionData = range(24_000).map((index) => ({ index, records: null }))
      const topicData = [{ name: 'none', topicId: ZERO_UUID, partitionData }]
      const frame = frameOf(PRODUCE_REQUEST, 9, { ...produceTo([]), topicData })
      return neverRead(port, 300, frame, 4000)
    },
  },
  {
    name: 'tagged-fields',
    guard: 'the limit of tagged fields',
    load: 'a request with 20 million tagged fields',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const request = frameOf(LIST_GROUPS_REQUEST, 5, { statesFilter: [], typesFilter: [] })
      // The last byte is the number of tagged fields; each has a number, here 100, and a size, here 0.
      const count = Buffer.of(0x80, 0xda, 0xc4, 0x09)
      const fields = Buffer.alloc(40_000_000, Buffer.of(100, 0))
      const frame = Buffer.concat([request.subarray(0, -1), count, fields])
      frame.writeInt32BE(frame.length - 4)
      client.socket.write(frame)
      const answer = await client.receive()
      client.close()
      return answer === undefined ? 'refused' : 'answered'
    },
  },
  {
    name: 'long-names',
    guard: 'the limit of long strings in a request',
    load: 'every api with names of 32 KB above 4000 elements',
    run: async (port) => {
      const requests = [...(await protocolMessages()).values()].filter(
        ({ type }) => type === 'request',
      )
      const versions = {
        clientSoftwareName: '',
        clientSoftwareVersion: '',
        clusterId: null,
        nodeId: -1,
      }
      const served = await (await connectToCoordinators(port)).call(API_VERSIONS, 0, versions)
      let [sent, answered] = [0, 0]
      for (const { apiKey, minVersion = 0, maxVersion = 0 } of served?.apiKeys ?? []) {
        const message = requests.find((each) => each.apiKey === apiKey)
        if (message === undefined) continue
        // Old versions name topics, new ones have other arrays.
        for (const version of new Set([Math.max(minVersion, message.versions[0]), maxVersion])) {
          for (const depth of [0, 1, 2]) {
            const request = wideRequest(message, version, depth)
            if (request === undefined) continue
            const client = await AttackClient.connect(port)
            client.socket.write(frameOf(message, version, request))
            sent++
            if ((await client.receive()) !== undefined) answered++
            client.close()
          }
        }
      }
      return `${answered} of ${sent} answered, the others closed`
    },
  },
  {
    name: 'huge-batches',
    guard: 'kafkats.max.batch.bytes',
    load: 'ten batches of 93 MB, one after the other',
    run: async (port) => {
      await createTopics(port, ['large'])
      const client = await AttackClient.connect(port)
      const records = batch(93_000_000)
      const codes = new Set<number | undefined>()
      for (let i = 0; i < 10; i++) {
        const answer = await client.call(PRODUCE, 9, produceTo([{ name: 'large', records }]))
        codes.add(answer?.responses[0]?.partitionResponses[0]?.errorCode)
      }
      client.close()
      return `error codes ${[...codes].join(', ')}`
    },
  },
]
