import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { type AddressInfo, Server, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { performance } from '../../base/platform/timers.ts'
import type { Endpoint } from '../network/listener.ts'
import { inLaterTurn } from '../../base/concurrency/run-steps.ts'
import { TIME_SLICE_MS } from '../../base/concurrency/scheduler.ts'
import { ProcessMetrics } from './process.ts'
import { type Metric, metricLines } from './text.ts'
import { LANES } from '../scheduling/lanes.ts'

/** The length of the chunks in which a response is generated and sent. */
const PIECE_CHARS = 65_536
/**
 * The maximum number of connections, whose descriptors come from the process's reserve. A further
 * connection closes the oldest.
 */
const MAX_CONNECTIONS = 16
/**
 * The maximum number of concurrent scrapes. Each keeps a list of all groups, and its work goes on
 * for a while after its client has left.
 */
const MAX_SCRAPES = 2 * MAX_CONNECTIONS
/**
 * A scrape counts as slow after `afterMs`, and a new scrape ends all slow ones but the newest
 * `most`. A slow scrape keeps groups and logs in memory that were deleted meanwhile.
 */
const SLOW_SCRAPES = { afterMs: 10_000, most: 2 }
/**
 * The most bytes that a connection may send in total. This equals Node's limit for the head of a
 * request.
 */
const MAX_REQUEST_BYTES = 16_384
const END_OF_HEAD = '\r\n\r\n'
const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

type Pieces = Iterable<string> | AsyncIterable<string>

/**
 * An HTTP server for `/metrics`, in Prometheus' text format, and `/health`. It answers one request
 * per connection.
 */
export class MetricsEndpoint {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #process = new ProcessMetrics()
  readonly #collect: () => Promise<Iterable<Metric>>
  /** The scrapes in progress, with their start times as `performance.now()`. */
  readonly #scrapes = new Map<ServerResponse, number>()

  private constructor(collect: () => Promise<Iterable<Metric>>) {
    this.#collect = collect
    const http = createServer((request, response) => {
      response.setHeader('connection', 'close')
      this.#answer(request, response).catch((error: unknown) => {
        response.writeHead(500, { 'content-type': CONTENT_TYPE })
        response.end(`${String(error)}\n`)
      })
    })
    this.#server = new Server({ noDelay: true }, (socket) => {
      const [oldest] = this.#sockets.add(socket)
      if (this.#sockets.size > MAX_CONNECTIONS) oldest?.destroy()
      socket.once('close', () => this.#sockets.delete(socket))
      http.emit('connection', upToFirstHead(socket))
    })
  }

  /** Rejects with the system's error, such as EADDRINUSE. */
  static async open(
    { host, port }: Endpoint,
    collect: () => Promise<Iterable<Metric>>,
  ): Promise<MetricsEndpoint> {
    const endpoint = new MetricsEndpoint(collect)
    const listening = once(endpoint.#server, 'listening')
    endpoint.#server.listen({ host, port })
    try {
      await listening
    } catch (error) {
      endpoint.#process.close()
      throw error
    }
    // A connection that the system fails to accept concerns only its client.
    endpoint.#server.on('error', () => undefined)
    return endpoint
  }

  /** The bound address. */
  get address(): Endpoint {
    const { address, port } = this.#server.address() as AddressInfo
    return { host: address, port }
  }

  async close(): Promise<void> {
    this.#process.close()
    const closed = once(this.#server, 'close')
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  /**
   * Registers a scrape, and ends old slow ones. This is not inlined in the async `#answer`, whose
   * frame would keep the ended scrapes alive.
   */
  #admit(response: ServerResponse): void {
    const now = performance.now()
    const slow = [...this.#scrapes].filter(([, since]) => now - since > SLOW_SCRAPES.afterMs)
    for (const [other] of slow.slice(0, -SLOW_SCRAPES.most)) other.destroy()
    this.#scrapes.set(response, now)
  }

  async #answer({ method, url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path] = url.split('?')
    const isRead = method === 'GET' || method === 'HEAD'
    const send = async (status: number, pieces: Pieces): Promise<void> => {
      response.writeHead(status, { 'content-type': CONTENT_TYPE })
      await pipeline(method === 'HEAD' ? [] : pieces, response).catch(() => undefined)
    }
    if (isRead && path === '/health') return send(200, ['ok\n'])
    if (!isRead || path !== '/metrics')
      return send(isRead ? 404 : 405, ['see /metrics and /health\n'])
    if (this.#scrapes.size === MAX_SCRAPES) return send(503, ['too many scrapes at a time\n'])
    this.#admit(response)
    try {
      const metrics = await this.#collect()
      if (!response.destroyed) await send(200, piecesOf(metrics, this.#process.collect()))
    } finally {
      this.#scrapes.delete(response)
    }
  }
}

/**
 * Wraps a socket so that only the head of its first request can be read. Node would otherwise parse
 * megabytes of further requests, or of a body's chunks, without yielding to the event loop.
 */
function upToFirstHead(socket: Socket): Duplex {
  const limited = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _, done) => socket.write(chunk, done),
    final: (done) => socket.end(done),
  })
  // The text received so far. It becomes undefined once the head is passed on, and later bytes are
  // dropped.
  let received: string | undefined = ''
  socket.on('data', (chunk: Buffer) => {
    if (socket.bytesRead > MAX_REQUEST_BYTES) socket.destroy()
    if (socket.destroyed || received === undefined) return
    received += chunk.toString('latin1')
    const end = received.indexOf(END_OF_HEAD)
    if (end < 0) return
    limited.push(received.slice(0, end + END_OF_HEAD.length), 'latin1')
    received = undefined
  })
  socket.on('error', () => undefined).once('close', () => limited.destroy())
  return limited.once('close', () => socket.destroy())
}

/**
 * Generates the response text as the client reads it, each chunk in its own turn of the event loop.
 * The whole text can be gigabytes, if there are a million offsets of groups with long ids.
 */
async function* piecesOf(...all: readonly Iterable<Metric>[]): AsyncGenerator<string> {
  for (const metrics of all) {
    const lines = metricLines(metrics)
    for (;;) {
      const { text, isLast } = await inLaterTurn(LANES.metrics, () => nextPiece(lines))
      if (text !== '') yield text
      if (isLast) break
    }
  }
}

function nextPiece(lines: Iterator<string, void>): {
  readonly text: string
  readonly isLast: boolean
} {
  const endMs = performance.now() + TIME_SLICE_MS
  let text = ''
  while (text.length < PIECE_CHARS && performance.now() < endMs) {
    const line = lines.next()
    if (line.done === true) return { text, isLast: true }
    text += line.value
  }
  return { text, isLast: false }
}
