import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { FRAME_SIZE_BYTES, readResponse, writeRequest } from '../../src/kafka/protocol/frame.ts'
import { API_VERSIONS_REQUEST } from '../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../src/kafka/protocol/messages/api-versions-response.ts'
import {
  PRODUCE_REQUEST,
  type ProduceRequest,
} from '../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../src/kafka/protocol/messages/produce-response.ts'
import { LATENCY_SHARES, type Sample } from '../peers/results.ts'
import { call, tryConnect, type Endpoint } from '../serve/probe.ts'

const VERSION = 9
const TIMEOUT_MS = 30_000
const RETRY_MS = 2
/** A thousand new partitions may take long on a busy machine. */
const NEW_WITHIN_MS = 120_000
/** As many connections are made at a time: Kafka lets at most 50 wait to be accepted. */
const CONNECTING = 32
const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
const API_VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE }

/** A batch to each of these partitions of one topic. */
export function produceRequest(
  topic: string,
  partitions: readonly number[],
  { records, acks }: { readonly records: Buffer | null; readonly acks: 1 | -1 },
): ProduceRequest {
  const partitionData = partitions.map((index) => ({ index, records }))
  return {
    ...{ transactionalId: null, acks, timeoutMs: TIMEOUT_MS },
    topicData: [{ name: topic, topicId: '', partitionData }],
  }
}

/** The whole request, as it is sent. */
export function frameOf(request: ProduceRequest): Buffer {
  const header = { apiVersion: VERSION, correlationId: 1, clientId: 'bench' }
  return writeRequest(PRODUCE_REQUEST, header, request)
}

/** Resolves when each partition of a new topic has taken a batch: metadata names a leader a moment before it is one. */
export async function firstBatches(
  broker: Endpoint,
  topic: string,
  options: { readonly partitions: number; readonly records: Buffer },
): Promise<void> {
  const { partitions, records } = options
  const socket = await connect(broker)
  const until = performance.now() + NEW_WITHIN_MS
  let waiting = Array.from({ length: partitions }, (_, partition) => partition)
  try {
    while (waiting.length > 0) {
      const request = produceRequest(topic, waiting, { records, acks: 1 })
      const { responses } = await call(socket, PRODUCE, VERSION, request)
      const answers = responses.flatMap(({ partitionResponses }) => partitionResponses)
      waiting = answers.flatMap(({ index, errorCode }) => (errorCode === 0 ? [] : [index]))
      if (performance.now() > until) throw new Error(`${topic} takes no records`)
      if (waiting.length > 0) await sleep(RETRY_MS)
    }
  } finally {
    socket.destroy()
  }
}

/** Gives every partition of a topic the same number of these batches, about `bytes` in all. */
export async function fillTopic(
  broker: Endpoint,
  topic: string,
  options: { readonly partitions: number; readonly records: Buffer; readonly bytes: number },
): Promise<void> {
  const { partitions, records, bytes } = options
  const all = Array.from({ length: partitions }, (_, partition) => partition)
  const request = produceRequest(topic, all, { records, acks: 1 })
  const socket = await connect(broker)
  try {
    for (let sent = 0; sent < bytes; sent += partitions * records.length) {
      const { responses } = await call(socket, PRODUCE, VERSION, request)
      const refused = responses[0]?.partitionResponses.find(({ errorCode }) => errorCode !== 0)
      if (refused !== undefined)
        throw new Error(`a request was refused: error ${refused.errorCode}`)
    }
  } finally {
    socket.destroy()
  }
}

/** A broker under load, which tells what CPU time it has taken so far. */
export interface LoadedBroker extends Endpoint {
  readonly cpuSeconds: number
}

export interface Load {
  readonly connections: number
  /** Whole requests. Connection i of n sends those at i, i + n, i + 2n … and then begins again. */
  readonly frames: readonly Buffer[]
  /** Bytes of records in each request, as they are before compression. */
  readonly recordBytes: number
  readonly seconds: number
  /** The load ends earlier when so many bytes of records were taken. */
  readonly mostBytes: number
}

/** Share of the time that passes before answers count: connections fall out of step, and buffers grow. */
const WARM_UP_SHARE = 0.2

/**
 * Sends prepared Produce requests on many connections, one in flight on each, and takes the time from a request to its answer.
 * One thread does it all, at the same cost whichever broker answers.
 *
 * @throws if a connection ends or a request is refused
 */
export async function putLoad(broker: LoadedBroker, load: Load): Promise<Sample> {
  const connections = await connectAll(broker, load)
  try {
    const failed = Promise.race(connections.map(({ failure }) => failure))
    failed.catch(() => undefined)
    for (const connection of connections) connection.send()
    await Promise.race([sleep(load.seconds * WARM_UP_SHARE * 1000), failed])
    const latencies: number[] = []
    const [cpuBefore, from] = [broker.cpuSeconds, performance.now()]
    const most = Math.ceil(load.mostBytes / load.recordBytes)
    await Promise.race([
      sleep(load.seconds * 1000),
      new Promise<void>((resolve) => {
        const take = (ms: number): void => {
          if (latencies.push(ms) === most) resolve()
        }
        for (const connection of connections) connection.onAnswer = take
      }),
      failed,
    ])
    const seconds = (performance.now() - from) / 1000
    const cpuSeconds = broker.cpuSeconds - cpuBefore
    const calls = latencies.length
    await Promise.race([Promise.all(connections.map((each) => each.finish())), failed])
    const sorted = Float64Array.from(latencies).sort()
    return {
      seconds,
      cpuSeconds,
      bytes: calls * load.recordBytes,
      maxRssBytes: 0,
      calls,
      latencyMs: LATENCY_SHARES.map(
        (share) => sorted[Math.min(calls - 1, Math.floor(share * calls))] ?? Number.NaN,
      ),
    }
  } finally {
    for (const connection of connections) connection.close()
  }
}

async function connectAll(
  broker: Endpoint,
  { connections: count, frames }: Load,
): Promise<Connection[]> {
  const connections: Connection[] = []
  while (connections.length < count) {
    const next = Math.min(CONNECTING, count - connections.length)
    const sockets = await Promise.all(Array.from({ length: next }, () => connect(broker)))
    for (const socket of sockets) {
      connections.push(new Connection(socket, { frames, first: connections.length, step: count }))
    }
  }
  return connections
}

/** Resolves when the broker has answered on the connection: the system alone would say too early that it is made. */
async function connect(broker: Endpoint): Promise<Socket> {
  const socket = await tryConnect(broker)
  if (socket === undefined) throw new Error('the broker takes no more connections')
  await call(socket, API_VERSIONS, 3, {
    ...{ clientSoftwareName: 'bench', clientSoftwareVersion: '1' },
    ...{ clusterId: null, nodeId: -1 },
  })
  return socket
}

class Connection {
  /** Rejects when the connection ends before {@link close}, or when a request is refused. */
  readonly failure: Promise<never>
  onAnswer: (ms: number) => void = () => undefined
  readonly #socket: Socket
  readonly #frames: readonly Buffer[]
  readonly #step: number
  #next: number
  #sentAt = 0
  #received: Buffer | undefined
  #finished: (() => void) | undefined
  #fail: (error: Error) => void = () => undefined

  constructor(
    socket: Socket,
    options: { readonly frames: readonly Buffer[]; readonly first: number; readonly step: number },
  ) {
    this.#socket = socket
    this.#frames = options.frames
    this.#next = options.first % options.frames.length
    this.#step = options.step
    this.failure = new Promise((_, reject) => {
      this.#fail = reject
    })
    socket.on('data', (chunk: Buffer) => {
      this.#take(chunk)
    })
    socket.on('error', this.#fail)
    socket.on('close', () => {
      this.#fail(new Error('the broker has ended a connection'))
    })
  }

  send(): void {
    const frame = this.#frames[this.#next]
    if (frame === undefined) throw new Error('there is no request to send')
    this.#next = (this.#next + this.#step) % this.#frames.length
    this.#sentAt = performance.now()
    this.#socket.write(frame)
  }

  #take(chunk: Buffer): void {
    const all = this.#received === undefined ? chunk : Buffer.concat([this.#received, chunk])
    if (all.length < FRAME_SIZE_BYTES || all.length < FRAME_SIZE_BYTES + all.readInt32BE(0)) {
      this.#received = all
      return
    }
    this.#received = undefined
    this.onAnswer(performance.now() - this.#sentAt)
    const { value } = readResponse(PRODUCE_RESPONSE, all.subarray(FRAME_SIZE_BYTES), VERSION)
    const errorCode = value.responses[0]?.partitionResponses[0]?.errorCode
    if (errorCode !== 0) this.#fail(new Error(`a request was refused: error ${errorCode}`))
    else if (this.#finished === undefined) this.send()
    else this.#finished()
  }

  /** Sends nothing more. Resolves when the last request is answered. */
  finish(): Promise<void> {
    return new Promise((resolve) => {
      this.#finished = resolve
    })
  }

  close(): void {
    this.#socket.destroy()
  }
}
