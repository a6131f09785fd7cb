import { connect, isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect as connectTls } from 'node:tls'
import { unpooledBuffer, zeroedBuffer } from '../../base/platform/allocation.ts'
import { clearTimeout, performance, setTimeout, sleep } from '../../base/platform/timers.ts'
import { FRAME_SIZE_BYTES } from '../protocol/frame.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import type { HostPort } from '../../base/text/host-port.ts'
import { socketAddressOf } from '../../base/text/connect-to.ts'
import { type ClientCredentials, secureContextOf } from './credentials.ts'

/**
 * The default limit for the size of a response. Kafka accepts requests of up to 100 MiB by default,
 * and so stores no larger batches.
 */
const MAX_RESPONSE_BYTES = 256 * 1024 * 1024
/** A response has a correlation id at least. */
const MIN_RESPONSE_BYTES = 4
/** How long one address of a name gets before the next is tried. Node's 250 ms are too few between continents. */
const ADDRESS_ATTEMPT_MS = 2000
const KEEP_ALIVE_MS = 60_000
/** Node runs a timer with a longer delay at once. */
const MAX_TIMER_MS = 2 ** 31 - 1

/** A pending wait: first for the connection, and then for the response to each request. */
interface PendingResponse {
  readonly timeoutMs: number
  readonly maxBytes: number
  readonly resolve: (frame: Buffer) => void
  readonly reject: (error: Error) => void
}

const NOTHING = Buffer.alloc(0)

const READ_BYTES = 256 * 1024
/**
 * All sockets read into this buffer, and copy from it before the next one reads. A new buffer for each read would cause
 * full garbage collections.
 */
let sharedReadBuffer: Buffer | undefined

/**
 * A TCP or TLS connection that sends Kafka's size-prefixed frames, and matches the response frames
 * to the requests in order.
 */
export class FrameSocket {
  /** Resolves when requests can be sent. Like a request, it rejects with the error that has ended the connection. */
  readonly connected: Promise<unknown>
  readonly #socket: Socket
  readonly #pending: PendingResponse[] = []
  readonly #size = zeroedBuffer(FRAME_SIZE_BYTES)
  /**
   * The buffer that arriving bytes are copied into: {@link #size}, or the frame whose size has been
   * read.
   */
  #target = this.#size
  #filledBytes = 0
  #timer: NodeJS.Timeout | undefined
  #failure: Error | undefined
  readonly #closing = new AbortController()
  #throttledUntilMs = 0

  /**
   * @param node the advertised address, for which the certificate must be even through a tunnel
   * @param timeoutMs how long connecting may take
   */
  constructor(node: HostPort, credentials: ClientCredentials, timeoutMs: number) {
    const { host, port } = socketAddressOf(credentials.connectTo, node)
    const { tlsCa, certificate, checksCertificate = true, checksHostName = true } = credentials
    const buffer = (sharedReadBuffer ??= unpooledBuffer(READ_BYTES))
    const callback = (length: number): true => {
      this.#receive(buffer.subarray(0, length))
      return true
    }
    const onread = { buffer, callback }
    const address = { host, port, autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_MS, onread }
    this.#socket =
      tlsCa === undefined
        ? connect(address)
        : connectTls({
            ...address,
            secureContext: secureContextOf(tlsCa, certificate),
            // An ingress tells the brokers behind it apart by this name (SNI). RFC 6066 allows no
            // IP address there.
            ...(isIP(node.host) === 0 && { servername: node.host.replace(/\.$/, '') }),
            ...(!checksCertificate && { rejectUnauthorized: false }),
            checkServerIdentity: (_, peer) =>
              checksHostName ? checkServerIdentity(node.host, peer) : undefined,
          })
    this.connected = this.#expect(timeoutMs, 0)
    this.#socket
      .once(tlsCa === undefined ? 'connect' : 'secureConnect', () => {
        this.#socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS)
        this.#settle(NOTHING)
      })
      .on('error', (error: Error) => this.close(error))
      .on('end', () => this.close(new ClosedByNodeError()))
  }

  get isClosed(): boolean {
    return this.#failure !== undefined
  }

  /** Is aborted when the connection ends, with the error that has ended it. */
  get closed(): AbortSignal {
    return this.#closing.signal
  }

  /**
   * Sends the frame of a request, and waits for that of its response.
   * @param timeoutMs counts from when the responses before this one have arrived, because a node
   * handles one request at a time
   * @returns the bytes that follow the size of the response
   */
  exchange(
    request: readonly Buffer[],
    timeoutMs: number,
    maxBytes = MAX_RESPONSE_BYTES,
  ): Promise<Buffer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    this.#socket.cork()
    for (const chunk of request) this.#socket.write(chunk)
    this.#socket.uncork()
    return this.#expect(timeoutMs, maxBytes)
  }

  /**
   * Records that the node has muted this connection for `ms` because of a quota (KIP-219). The
   * response timeout is extended by that time.
   */
  throttle(ms: number): void {
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, performance.now() + ms)
    clearTimeout(this.#timer)
    this.#startTimer()
  }

  /** Resolves when the node reads requests again, or when the connection ends. */
  async unthrottled(): Promise<void> {
    while (this.throttledMs > 0)
      await sleep(this.throttledMs, { signal: this.#closing.signal }).catch(() => undefined)
  }

  /** The remaining time for which the node has muted this connection. */
  get throttledMs(): number {
    return this.isClosed ? 0 : Math.max(0, Math.ceil(this.#throttledUntilMs - performance.now()))
  }

  /**
   * Closes the connection at once. All pending and later requests fail with the reason of the first
   * close.
   */
  close(reason = new Error('the connection is closed')): void {
    this.#failure ??= reason
    clearTimeout(this.#timer)
    this.#closing.abort(this.#failure)
    this.#socket.destroy()
    for (const { reject } of this.#pending.splice(0)) reject(this.#failure)
  }

  #expect(timeoutMs: number, maxBytes: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (this.#pending.push({ timeoutMs, maxBytes, resolve, reject }) === 1) this.#startTimer()
    })
  }

  #settle(frame: Buffer): void {
    clearTimeout(this.#timer)
    this.#pending.shift()?.resolve(frame)
    this.#startTimer()
  }

  #startTimer(): void {
    const timeoutMs = this.#pending[0]?.timeoutMs
    if (timeoutMs === undefined) return
    const giveUp = (): void => this.close(new Error(`it was silent for ${timeoutMs / 1000} s`))
    this.#timer = setTimeout(giveUp, Math.min(timeoutMs + this.throttledMs, MAX_TIMER_MS))
  }

  #receive(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.isClosed;) {
      const copied = chunk.copy(this.#target, this.#filledBytes, at)
      at += copied
      this.#filledBytes += copied
      if (this.#filledBytes < this.#target.length) return
      this.#filledBytes = 0
      if (this.#target === this.#size) this.#beginFrame(this.#size.readUInt32BE())
      else {
        this.#settle(this.#target)
        this.#target = this.#size
      }
    }
  }

  #beginFrame(bytes: number): void {
    const maxBytes = this.#pending[0]?.maxBytes ?? 0
    if (bytes >= MIN_RESPONSE_BYTES && bytes <= maxBytes) this.#target = Buffer.allocUnsafe(bytes)
    else
      this.close(new MalformedMessageError(`it has ${bytes} bytes, but the limit is ${maxBytes}`))
  }
}

/** The node has closed the connection normally, without a reset. */
export class ClosedByNodeError extends Error {
  constructor() {
    super('it closed the connection')
  }
}
