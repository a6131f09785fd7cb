import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { nextTick, performance } from '../../../base/platform/timers.ts'
import {
  acceptsHello,
  type HelloBudget,
  helloStatusOf,
  HelloSizes,
  MAX_HELLO_BYTES,
} from './hellos.ts'
import { type TlsPiece, PIECE_BYTES, PieceCutter } from './pieces.ts'
import { readSocket } from '../socket-reader.ts'
import { type Lane, SCHEDULER } from '../../../base/concurrency/scheduler.ts'
import { LANES } from '../../scheduling/lanes.ts'

/**
 * The most TLS records in an ordinary piece. Producers and consumers do not send pieces with more,
 * which take longer to decrypt and get their own lane.
 */
const FEW_RECORDS = 5
/**
 * A read below this size counts as a small request, which does not wait behind the reads of
 * producers.
 */
const SHORT_BYTES = 1024
/**
 * After this much silence, a connection's next short read is decrypted in a separate lane, so that
 * many clients waking together do not delay active ones. Idle consumers fetch twice in this time.
 */
const QUIET_MS = 1000
/**
 * The most bytes that a client may send during the handshake. A limit is needed because, after a
 * client's `close_notify`, TLS drops all that follows without an error.
 */
const MAX_HANDSHAKE_BYTES = 4 * MAX_HELLO_BYTES
/**
 * The minimum size that a piece of a handshake counts for. This bounds the number of pieces,
 * because no new handshake begins while pieces wait.
 */
const MIN_COUNTED_BYTES = 512
/**
 * The approximate duration of the socket's next read, which is charged to the scheduler's time
 * slice.
 */
const READ_MS = 0.05

const NOTHING = Buffer.alloc(0)

type Done = (error?: Error | null) => void

interface Options {
  /** Returns how many bytes may be read at a time. */
  readonly readAheadBytes: () => number
  readonly budget: HelloBudget
  /**
   * Called when the ClientHello has arrived completely. It then waits for
   * {@link EncryptedStream.begin}.
   */
  readonly onHello: () => void
  /** Called when the client has exceeded a limit, just before its connection is closed. */
  readonly onRefusal: (reason: string, address: string | undefined) => void
}

/**
 * A stream between a client's socket and Node's TLS, which controls when received bytes are
 * decrypted. TLS directly on the socket would process everything that has arrived on all sockets
 * before the event loop goes on, and a client could choose how much that costs.
 *
 * The stream cuts the received bytes into small pieces (server/network/tls/pieces.ts). When the
 * event loop is busy, each piece waits in a lane, which is one of the scheduler's queues
 * (server/scheduling/lanes.ts).
 */
export class EncryptedStream extends Duplex {
  readonly #socket: Socket
  readonly #options: Options
  /** The TLS socket above this stream; undefined during the handshake. */
  #tlsSocket: TLSSocket | undefined
  /** The bytes that were read and not yet passed to TLS. */
  #undecryptedBytes: Buffer = NOTHING
  readonly #cutter = new PieceCutter()
  /** The piece at the start of `#undecryptedBytes`, while it waits for its turn. */
  #piece: TlsPiece | undefined
  /**
   * - `greeting`: the ClientHello is still arriving.
   * - `queued`: the ClientHello is complete, and waits for {@link begin}.
   * - `begun`: bytes are passed to TLS.
   * - `refused`: the client has exceeded a limit.
   */
  #stage: 'greeting' | 'queued' | 'begun' | 'refused' = 'greeting'
  #handshakeBytes = 0
  /**
   * The lane for ordinary pieces after the handshake, which each read chooses by its size and the
   * silence before it.
   */
  #lane: Lane = LANES.handshakes
  /** The time of the last read after the handshake. */
  #readAtMs = -Infinity
  /** Whether `#piece` is queued in a lane. */
  #isWaiting = false
  /** Whether the client has closed its side. */
  #hasEnded = false
  /** Checks the sizes of the client's hellos; undefined once the server has accepted one. */
  #hellos: HelloSizes | undefined = new HelloSizes()

  /** @param accepted a socket from which nothing has been read */
  constructor(accepted: Socket, options: Options) {
    super({ allowHalfOpen: true })
    this.#options = options
    const socket = readSocket(accepted, {
      room: () => Math.max(PIECE_BYTES, options.readAheadBytes()),
      onChunk: (chunk) => this.#received(chunk),
      onFilled: () => undefined,
    })
    this.#socket = socket
    socket.setNoDelay(true)
    socket.on('end', () => {
      this.#hasEnded = true
      LANES.closing.run(() => (this.#stage === 'begun' ? this.#passOn() : void this.destroy()))
    })
    socket.on('error', () => this.destroy())
    accepted.on('close', () => this.destroy())
  }

  /** Passes the ClientHello to TLS. Returns false if the client has left or has been refused. */
  begin(): boolean {
    if (this.#hasEnded || this.#stage === 'refused') return false
    this.#stage = 'begun'
    this.#passOn({ isDue: true })
    return this.readableLength > 0 && !this.destroyed
  }

  /**
   * Links a TLS socket to the `EncryptedStream` below it once the handshake is done, and gives it
   * the client's address.
   */
  static secured(tlsSocket: TLSSocket): TLSSocket {
    const stream = streamBelow(tlsSocket)
    if (stream === undefined) return tlsSocket.destroy()
    stream.#tlsSocket = tlsSocket
    stream.#hellos = undefined
    stream.emit('secured')
    for (const name of ['remoteAddress', 'remotePort', 'localAddress'] as const) {
      Object.defineProperty(tlsSocket, name, { value: stream.#socket[name] })
    }
    avoidAssertions(tlsSocket, stream)
    // Wait a tick, because the TLS socket first delivers its buffered data, which may pause it
    // again.
    return tlsSocket.on('resume', () => nextTick(() => stream.#passOn()))
  }

  /**
   * Returns the TCP socket below a TLS socket that runs on an `EncryptedStream`, or undefined once
   * the TLS socket is closed.
   */
  static socketBelow(tlsSocket: TLSSocket): Socket | undefined {
    const stream = streamBelow(tlsSocket)
    return stream && stream.#socket
  }

  /** Whether bytes have arrived for a socket, and wait for their turn to be decrypted. */
  static holdsBack(socket: Socket): boolean {
    const stream = 'encrypted' in socket ? streamBelow(socket as TLSSocket) : undefined
    return stream !== undefined && stream.#isWaiting
  }

  #received(chunk: Buffer): void {
    this.#undecryptedBytes =
      this.#undecryptedBytes.length === 0 ? chunk : Buffer.concat([this.#undecryptedBytes, chunk])
    if (this.#tlsSocket !== undefined) {
      const now = performance.now()
      const short =
        now - this.#readAtMs > QUIET_MS ? LANES.wakingDecryptions : LANES.shortDecryptions
      this.#lane = chunk.length < SHORT_BYTES ? short : LANES.longDecryptions
      this.#readAtMs = now
    }
    if (this.#stage === 'begun') this.#passOn()
    else if (this.#undecryptedBytes.length > MAX_HELLO_BYTES) this.#refuse('hello too long')
    else this.#lookInTurn()
  }

  /**
   * Checks for a complete ClientHello, in a later turn if the event loop is busy. Thousands of
   * clients may send their hellos, or data behind them, byte by byte.
   */
  #lookInTurn(): void {
    if (LANES.hellos.canContinue()) return this.#lookForHello()
    this.#socket.pause()
    LANES.hellos.defer(() => {
      if (this.destroyed || this.#stage === 'begun' || this.#stage === 'refused') return
      SCHEDULER.charge(READ_MS)
      this.#socket.resume()
      this.#lookForHello()
    })
  }

  #lookForHello(): void {
    if (this.#stage !== 'greeting') return
    const hello = helloStatusOf(this.#undecryptedBytes)
    if (hello === 'refused') this.#refuse('unexpected records')
    if (hello !== 'complete') return
    this.#stage = 'queued'
    this.#options.onHello()
  }

  /**
   * Counts a piece of the handshake against the limits, and returns the reason for refusing the
   * client if it exceeds one.
   */
  #checkHandshakeLimits(piece: Buffer): string | undefined {
    this.#handshakeBytes += Math.max(piece.length, MIN_COUNTED_BYTES)
    if (this.#handshakeBytes > MAX_HANDSHAKE_BYTES) return 'handshake too long'
    if (this.#hellos === undefined) return undefined
    if (!this.#hellos.allow(piece)) return 'hello too long'
    const hasRoom = this.#options.budget.set(this, this.#hellos.keptBytes)
    return hasRoom ? undefined : 'too many connections with long hellos'
  }

  #refuse(reason: string): void {
    this.#socket.pause()
    this.#undecryptedBytes = NOTHING
    this.#stage = 'refused'
    LANES.closing.run(() => {
      this.#options.onRefusal(reason, this.#socket.remoteAddress)
      this.destroy()
    })
  }

  /**
   * Passes pieces to TLS for as long as their lane may run. `isDue` says that the first piece's
   * turn has come.
   */
  #passOn({ isDue } = { isDue: false }): void {
    if (this.#stage !== 'begun') return
    // A paused reader would keep a buffer for each record, which may hold one byte.
    while (
      this.#undecryptedBytes.length > 0 &&
      !this.#isWaiting &&
      this.#tlsSocket?.isPaused() !== true
    ) {
      if (this.destroyed) return
      const { bytes } = (this.#piece ??= this.#cutter.next(this.#undecryptedBytes))
      const lane = this.#laneOf(this.#piece)
      if (isDue || lane.canContinue()) {
        const piece = this.#undecryptedBytes.subarray(0, bytes)
        this.#piece = undefined
        this.#undecryptedBytes =
          piece.length < this.#undecryptedBytes.length
            ? this.#undecryptedBytes.subarray(bytes)
            : NOTHING
        isDue = false
        const refusal =
          this.#tlsSocket === undefined ? this.#checkHandshakeLimits(piece) : undefined
        if (refusal !== undefined) return this.#refuse(refusal)
        this.push(piece)
      } else {
        this.#isWaiting = true
        lane.defer(() => {
          this.#isWaiting = false
          SCHEDULER.handOver(() => this.#passOn({ isDue: true }))
        })
      }
    }
    // The socket is read only when all received bytes have been passed on. Only then does the
    // client's close take effect: it aborts a handshake, and otherwise ends the stream.
    if (this.#undecryptedBytes.length > 0) this.#socket.pause()
    else if (this.#hasEnded && this.#tlsSocket === undefined) this.destroy()
    else if (this.#hasEnded) this.push(null)
    else if (this.#socket.isPaused()) this.#socket.resume()
  }

  #laneOf({ bytes, records, hasControl }: TlsPiece): Lane {
    if (records > FEW_RECORDS) return LANES.denseDecryptions
    if (this.#tlsSocket !== undefined) return hasControl ? LANES.denseDecryptions : this.#lane
    // During the handshake, a short piece that completes no record header stays out of the lane of
    // handshakes.
    return records === 0 && bytes < MIN_COUNTED_BYTES ? LANES.hellos : LANES.handshakes
  }

  override _read(): void {
    // There is nothing to do here, because `#passOn` pushes each piece in its turn.
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: Done): void {
    this.#socket.cork()
    for (const [i, { chunk }] of chunks.entries()) {
      if (this.#hellos !== undefined && acceptsHello(chunk)) this.#hellos = undefined
      this.#socket.write(chunk, i === chunks.length - 1 ? () => done() : undefined)
    }
    this.#socket.uncork()
  }

  override _final(done: Done): void {
    this.#socket.end(() => done())
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#options.budget.set(this, 0)
    this.#socket.destroy()
    done(error)
  }
}

function streamBelow(tlsSocket: TLSSocket): EncryptedStream | undefined {
  const inner = tlsSocket as { _handle?: { _parentWrap: { stream: EncryptedStream } } | null }
  return inner._handle?._parentWrap.stream
}

/**
 * Works around an assertion in Node that ends the process. On a stream that is not a socket, it
 * fails if a client makes TLS send an alert during an empty write or during `end`. This keeps both
 * from reaching TLS, so the connection ends without `close_notify`.
 */
function avoidAssertions(socket: TLSSocket, below: Duplex): void {
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk: Buffer | string, encoding, done) =>
    chunk.length === 0 ? done() : write(chunk, encoding, done)
  socket._writev = (chunks: { chunk: Buffer | string; encoding: BufferEncoding }[], done) =>
    chunks.every(({ chunk }) => chunk.length === 0) ? done() : writev?.(chunks, done)
  socket._final = (done) => void below.end(() => done())
}
