import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { SerialQueue } from '../../base/concurrency/serial-queue.ts'
import { InvalidInputError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { SchemaLimitError } from '../../kafka/schema-types/limits.ts'
import type { RegistryAccess } from './access.ts'
import { announcedBytes, readBody } from './body.ts'
import { RegistryError } from './errors.ts'
import { RegistryRequest } from './request.ts'
import { routeOf } from './routes.ts'
import type { RegistryStore } from './store.ts'

const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
const IDLE_MS = 120_000
const TIMEOUTS = {
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  keepAliveTimeout: IDLE_MS,
  connectionsCheckingInterval: 1000,
}
/**
 * While the requests and responses under way use this much memory, further ones above `LARGE_BYTES`
 * are refused.
 */
const MAX_RESERVED_BYTES = 64 * 1024 * 1024
const LARGE_BYTES = 16 * 1024
/**
 * The most requests under way. Requests of clients that have disconnected count too, until their
 * work is done.
 */
const MAX_REQUESTS = 4096
/** How many requests a connection may send without waiting for their responses. */
const MAX_PIPELINED = 16

/** The schema registry's HTTP server. It has no `close`, because it ends with its worker thread. */
export class RegistryEndpoint {
  readonly #store: RegistryStore
  readonly #access: RegistryAccess
  readonly #pipelines = new WeakMap<Socket, { count: number; last: Promise<void> }>()
  /**
   * Large requests run one at a time, because a parsed schema is many times as large as its text.
   */
  readonly #largeRequests = new SerialQueue()
  #requests = 0
  #reservedBytes = 0

  constructor(store: RegistryStore, access: RegistryAccess) {
    this.#store = store
    this.#access = access
  }

  /** Resolves to the bound port, or rejects with the system's error. */
  async listen(): Promise<number> {
    const { host, port, tls, maxConnections } = this.#store.setup
    const server = tls
      ? (await import('node:https')).createServer({ ...TIMEOUTS, ...tls })
      : createServer(TIMEOUTS)
    server.maxConnections = maxConnections
    server.timeout = IDLE_MS
    server.on('request', (request: IncomingMessage, response: ServerResponse) =>
      this.#enqueue(request, response),
    )
    await once(server.listen({ host, port }), 'listening')
    server.on('error', (error: Error) => this.#store.warn(error.message))
    return (server.address() as AddressInfo).port
  }

  /** The requests of a connection are served one after the other. */
  #enqueue(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request
    const pipeline = this.#pipelines.get(socket) ?? { count: 0, last: Promise.resolve() }
    if (pipeline.count >= MAX_PIPELINED || this.#requests >= MAX_REQUESTS)
      return void socket.destroy()
    this.#pipelines.set(socket, pipeline)
    pipeline.count++
    this.#requests++
    pipeline.last = pipeline.last.then(async () => {
      if (!socket.destroyed) await this.#serve(request, response)
      pipeline.count--
      this.#requests--
    })
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const closed = new Promise((resolve) => response.once('close', resolve))
    let reserved = 0
    const reserve = (bytes: number): number => {
      if (bytes > LARGE_BYTES && reserved === 0 && this.#reservedBytes > MAX_RESERVED_BYTES)
        throw new RegistryError('busy', 'too many large requests are under way; try again')
      reserved += bytes
      this.#reservedBytes += bytes
      return bytes
    }
    let text: string
    try {
      const result = await this.#run(request, reserve)
      text = typeof result === 'string' ? result : JSON.stringify(result)
      reserve(text.length)
    } catch (error) {
      const { status, code, message, detail } = this.#refusalOf(error)
      text = JSON.stringify({ error_code: code, message, detail })
      response.statusCode = status
      if (status === 401)
        response.setHeader('www-authenticate', 'Basic realm="kafkats", charset="UTF-8"')
    }
    const { accept = '' } = request.headers
    const isPlain = accept.includes('application/json') && !accept.includes(MEDIA_TYPE)
    response.setHeader('content-type', isPlain ? 'application/json' : MEDIA_TYPE)
    response.setHeader('x-content-type-options', 'nosniff').end(text)
    // The rest of the body is discarded, because many clients read the response only after they
    // have sent all of it.
    request.resume()
    await closed
    this.#reservedBytes -= reserved
  }

  async #run(incoming: IncomingMessage, reserve: (bytes: number) => number): Promise<unknown> {
    const { method = '', url = '' } = incoming
    const user = await this.#access.userOf(incoming)
    const request = new RegistryRequest(url)
    const { run, operation } = routeOf(method, request)
    await this.#access.authorize(incoming, user, operation)
    const answer = (): Promise<unknown> =>
      this.#store.catchUp().then(() => run(this.#store, request))
    if (method !== 'POST' && method !== 'PUT') return answer()
    const announced = reserve(announcedBytes(incoming))
    const { body, length } = await readBody(incoming, announced)
    reserve(length - announced)
    request.body = body
    return length > LARGE_BYTES ? this.#largeRequests.enqueue(answer) : answer()
  }

  #refusalOf(error: unknown): RegistryError {
    if (error instanceof RegistryError) return error
    if (error instanceof SchemaLimitError) return new RegistryError('tooLarge', error.message)
    if (error instanceof InvalidInputError)
      return new RegistryError('invalidSchema', `the schema is invalid: ${error.message}`)
    // Types that refer to each other by name can form a chain that is longer than the stack.
    if (error instanceof RangeError)
      return new RegistryError('tooLarge', `it is too deep or too large: ${error.message}`)
    this.#store.warn(`a request has failed: ${messageOf(error)}`)
    return new RegistryError('internal', messageOf(error))
  }
}
