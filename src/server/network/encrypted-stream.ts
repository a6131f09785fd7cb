import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { acceptsHello, HelloSizes } from './hellos.ts'
import { CHUNK_BYTES, readSocket } from './socket-reader.ts'
import { type Lane, TURNS } from './turns.ts'

/** TLS gets so much at a time. It may be 300 updates of the key, of 20 µs each. */
const PIECE_BYTES = 8192
/** A read of less is a small request, which does not wait behind those of producers. */
const SHORT_BYTES = 1024

const NOTHING = Buffer.alloc(0)

const HANDSHAKES = TURNS.lane('handshakes')
const SHORT = TURNS.lane('short decryptions')
const LONG = TURNS.lane('long decryptions')

type Done = (error?: Error | null) => void

/**
 * Lies between a socket and its TLS, and passes on what arrives when it is its turn. TLS on the socket itself works off all that
 * has arrived on all sockets before the event loop goes on, and a client chooses what that costs.
 */
export class EncryptedStream extends Duplex {
  readonly #socket: Socket
  /** Undefined during the handshake. */
  #reader: TLSSocket | undefined
  /** Was read, and not passed on. */
  #rest: Buffer
  #lane: Lane = HANDSHAKES
  #isWaiting = false
  #hasEnded = false
  /** Until the server has accepted a hello. */
  #hellos: HelloSizes | undefined = new HelloSizes()

  /** @param accepted what it has read and nobody has taken is passed on first */
  constructor(accepted: Socket) {
    super({ allowHalfOpen: true })
    this.#rest = (accepted.read() as Buffer | null) ?? NOTHING
    const socket = readSocket(accepted, {
      room: () => CHUNK_BYTES,
      onChunk: (chunk) => this.#received(chunk),
      onFilled: () => undefined,
    })
    this.#socket = socket.setNoDelay(true)
    socket.on('end', () => {
      this.#hasEnded = true
      this.#passOn()
    })
    socket.on('error', () => this.destroy())
    accepted.on('close', () => this.destroy())
    this.#passOn({ isDue: true })
  }

  /** Connects a TLS socket that was made of such a stream with it, after the handshake. It gets the client's address. */
  static secured(reader: TLSSocket): TLSSocket {
    const stream = streamBelow(reader)
    if (stream === undefined) return reader.destroy()
    stream.#reader = reader
    stream.#hellos = undefined
    for (const name of ['remoteAddress', 'remotePort', 'localAddress'] as const) {
      Object.defineProperty(reader, name, { value: stream.#socket[name] })
    }
    avoidAssertions(reader, stream)
    return reader.on('resume', () => stream.#passOn())
  }

  /** The socket below a TLS socket that was made of such a stream; undefined once that is closed. */
  static socketBelow(reader: TLSSocket): Socket | undefined {
    const stream = streamBelow(reader)
    return stream && stream.#socket
  }

  #received(chunk: Buffer): void {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    if (this.#reader !== undefined) this.#lane = chunk.length < SHORT_BYTES ? SHORT : LONG
    this.#passOn()
  }

  #passOn({ isDue } = { isDue: false }): void {
    // A paused reader would keep a buffer for each record, which may hold one byte.
    while (this.#rest.length > 0 && !this.#isWaiting && this.#reader?.isPaused() !== true) {
      if (this.destroyed) return
      if (isDue || this.#lane.mayGoOn()) {
        const piece = this.#rest.subarray(0, PIECE_BYTES)
        this.#rest = piece.length < this.#rest.length ? this.#rest.subarray(PIECE_BYTES) : NOTHING
        isDue = false
        if (this.#hellos?.allow(piece) === false) return void this.destroy()
        this.push(piece)
      } else {
        this.#isWaiting = true
        this.#lane.wait(() => {
          this.#isWaiting = false
          this.#passOn({ isDue: true })
        })
      }
    }
    if (this.#rest.length > 0) this.#socket.pause()
    else if (this.#hasEnded) this.push(null)
    else if (this.#socket.isPaused()) this.#socket.resume()
  }

  override _read(): void {
    // Pieces come in their turns.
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
    this.#socket.destroy()
    done(error)
  }
}

function streamBelow(reader: TLSSocket): EncryptedStream | undefined {
  const inner = reader as { _handle?: { _parentWrap: { stream: EncryptedStream } } | null }
  return inner._handle?._parentWrap.stream
}

/**
 * On a stream that is no socket, Node fails an assertion, and with it the process, if a client makes TLS send an alert during an empty
 * write or during the end. So neither reaches TLS, and the connection ends without `close_notify`.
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
