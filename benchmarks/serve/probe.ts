import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectWithTls } from 'node:tls'
import { FRAME_SIZE_BYTES, readResponse, writeRequest } from '../../src/kafka/protocol/frame.ts'
import type { Message } from '../../src/kafka/protocol/message.ts'
import {
  CREATE_TOPICS_REQUEST,
  type CreateTopicsRequest,
} from '../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../src/kafka/protocol/messages/create-topics-response.ts'
import {
  DELETE_TOPICS_REQUEST,
  type DeleteTopicsRequest,
} from '../../src/kafka/protocol/messages/delete-topics-request.ts'
import { DELETE_TOPICS_RESPONSE } from '../../src/kafka/protocol/messages/delete-topics-response.ts'
import { FIND_COORDINATOR_REQUEST } from '../../src/kafka/protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../../src/kafka/protocol/messages/find-coordinator-response.ts'
import { METADATA_REQUEST } from '../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../src/kafka/protocol/messages/metadata-response.ts'
import { ZERO_UUID } from '../../src/kafka/protocol/reader.ts'

const METADATA_VERSION = 9
const CREATE_VERSION = 5
const DELETE_VERSION = 4
const FIND_COORDINATOR_VERSION = 4
const GROUP = 0
const RETRY_MS = 2
const TIMEOUT_MS = 30_000
/** Kafka needs over a minute to start on a machine that is busy with other work. */
const READY_WITHIN_MS = 180_000

/** Where a broker of this machine listens. */
export interface Endpoint {
  readonly port: number
  /** Who signed the broker's certificate (PEM); undefined for connections without TLS. */
  readonly ca?: Buffer | undefined
}

/**
 * Asks until the broker knows itself, and a leader of the topic if one is named. Asked on a new connection until one
 * is made, then again on the same: both brokers are asked alike.
 */
export async function ready(broker: Endpoint, topic?: string): Promise<void> {
  const until = performance.now() + READY_WITHIN_MS
  for (;;) {
    const socket = await tryConnect(broker)
    if (socket !== undefined) {
      try {
        while (performance.now() < until) {
          if (await isServing(socket, topic)) return
          await sleep(RETRY_MS)
        }
      } catch {
        // it was bound and not yet listened to, or closes what comes too early
      } finally {
        socket.destroy()
      }
    }
    if (performance.now() > until)
      throw new Error(`nobody serves ${topic ?? ''} at port ${broker.port}`)
    await sleep(RETRY_MS)
  }
}

/** A connection, or undefined if nobody listens. */
export async function tryConnect({ port, ca }: Endpoint): Promise<Socket | undefined> {
  const to = { port, host: '127.0.0.1' }
  const socket = ca === undefined ? connect(to) : connectWithTls({ ...to, ca })
  socket.setNoDelay()
  try {
    await once(socket, ca === undefined ? 'connect' : 'secureConnect')
    return socket
  } catch {
    return undefined
  }
}

async function isServing(socket: Socket, topic: string | undefined): Promise<boolean> {
  const { brokers, topics } = await call(
    socket,
    { request: METADATA_REQUEST, response: METADATA_RESPONSE },
    METADATA_VERSION,
    {
      topics: topic === undefined ? [] : [{ topicId: ZERO_UUID, name: topic }],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    },
  )
  if (brokers.length === 0) return false
  return topics.every(
    ({ errorCode, partitions }) =>
      errorCode === 0 && partitions.every((each) => each.errorCode === 0 && each.leaderId >= 0),
  )
}

export async function createTopic(
  broker: Endpoint,
  name: string,
  numPartitions = 1,
): Promise<void> {
  const request: CreateTopicsRequest = {
    topics: [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: TIMEOUT_MS,
    validateOnly: false,
  }
  const messages = { request: CREATE_TOPICS_REQUEST, response: CREATE_TOPICS_RESPONSE }
  const { topics } = await callOnce(broker, messages, CREATE_VERSION, request)
  const [made] = topics
  if (made?.errorCode !== 0) throw new Error(`${name} was not made: error ${made?.errorCode}`)
  await ready(broker, name)
}

export async function deleteTopic(broker: Endpoint, name: string): Promise<void> {
  const request: DeleteTopicsRequest = { topics: [], topicNames: [name], timeoutMs: TIMEOUT_MS }
  const messages = { request: DELETE_TOPICS_REQUEST, response: DELETE_TOPICS_RESPONSE }
  await callOnce(broker, messages, DELETE_VERSION, request)
}

/** Until the group has a coordinator; the first group of a broker waits for a topic to be made. */
export async function findCoordinator(broker: Endpoint, groupId: string): Promise<void> {
  const messages = { request: FIND_COORDINATOR_REQUEST, response: FIND_COORDINATOR_RESPONSE }
  const request = { key: '', keyType: GROUP, coordinatorKeys: [groupId] }
  const until = performance.now() + TIMEOUT_MS
  for (;;) {
    const answer = await callOnce(broker, messages, FIND_COORDINATOR_VERSION, request)
    if (answer.coordinators[0]?.errorCode === 0) return
    if (performance.now() > until) throw new Error(`${groupId} has no coordinator`)
    await sleep(RETRY_MS)
  }
}

interface Messages<Request, Response> {
  readonly request: Message<Request>
  readonly response: Message<Response>
}

async function callOnce<Request, Response>(
  broker: Endpoint,
  messages: Messages<Request, Response>,
  version: number,
  value: Request,
): Promise<Response> {
  const socket = await tryConnect(broker)
  if (socket === undefined) throw new Error(`nobody listens at port ${broker.port}`)
  try {
    return await call(socket, messages, version, value)
  } finally {
    socket.destroy()
  }
}

/** One request and its response. Rejects if the connection ends instead. */
export async function call<Request, Response>(
  socket: Socket,
  messages: Messages<Request, Response>,
  version: number,
  value: Request,
): Promise<Response> {
  socket.write(
    writeRequest(
      messages.request,
      { apiVersion: version, correlationId: 1, clientId: 'bench' },
      value,
    ),
  )
  const frame = await new Promise<Buffer>((resolve, reject) => {
    let received: Buffer = Buffer.alloc(0)
    const done = (): void => {
      socket.off('data', take)
      socket.off('close', ended)
      socket.off('error', ended)
    }
    const ended = (): void => {
      done()
      reject(new Error('the connection ended'))
    }
    const take = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk])
      if (received.length < FRAME_SIZE_BYTES) return
      const end = FRAME_SIZE_BYTES + received.readInt32BE(0)
      if (received.length < end) return
      done()
      resolve(received.subarray(FRAME_SIZE_BYTES, end))
    }
    socket.on('data', take).on('close', ended).on('error', ended)
  })
  return readResponse(messages.response, frame, version).value
}
