import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer, DEFAULT_CIPHERS, type TLSSocket, type TlsOptions } from 'node:tls'
import { EncryptedStream } from './encrypted-stream.ts'
import { type Hello, helloIn } from './hellos.ts'
import { TURN_MS, TURNS } from './turns.ts'

/** How long a client may take for its first message, and then for the rest of the handshake. */
const HANDSHAKE_MS = 10_000

/** Without those by which a client has the key used once more, outside of its turn. They have no forward secrecy either. */
const CIPHERS = `${DEFAULT_CIPHERS}:!kRSA`
/**
 * For the exchange of keys. Before version 3.5 OpenSSL also lets a client choose ffdhe8192, which takes a quarter of a second. Later
 * versions have no such group, and better ones than these.
 */
const GROUPS = /^3\.[0-4]\./.test(process.versions.openssl) ? 'X25519:P-256:P-384:P-521' : 'auto'

/**
 * Begins the TLS handshakes of a server, one in each turn of the event loop: to sign with the key of a certificate takes
 * milliseconds, and a crowd of clients would hold up all others.
 */
export class Handshakes {
  readonly #begin: (socket: Socket) => void
  /** Not in the lane, which would keep those that have left and count for no limit. */
  readonly #waiting = new Set<() => void>()
  readonly #beginNext = (): void => {
    const [begin] = this.#waiting
    if (begin === undefined) return
    this.#waiting.delete(begin)
    begin()
  }

  /**
   * @param accept receives each client with a TLS session
   * @param onFailure called with OpenSSL's reason; not for clients that only leave, such as checks of the port
   */
  constructor(
    options: TlsOptions,
    accept: (socket: TLSSocket) => void,
    onFailure: (reason: string, address: string | undefined) => void,
  ) {
    const server = createServer(
      {
        handshakeTimeout: HANDSHAKE_MS,
        ciphers: CIPHERS,
        ecdhCurve: GROUPS,
        secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
        ...options,
        allowHalfOpen: true,
      },
      (socket) => {
        // As in Kafka. The option spares the signature, and this reports the attempt as an error.
        socket.disableRenegotiation()
        // TLS continues with what it has received even if the client is refused. Older versions of Node do not listen for its errors.
        socket.on('error', () => undefined)
        accept(EncryptedStream.secured(socket))
      },
    )
    // A failed handshake concerns only its client.
    server.on('tlsClientError', ({ reason }: Error & { readonly reason?: string }, socket) => {
      if (reason !== undefined)
        onFailure(reason, EncryptedStream.socketBelow(socket)?.remoteAddress)
      socket.destroy()
    })
    this.#begin = (socket) => server.emit('connection', new EncryptedStream(socket))
  }

  /** Waits for the client's first message, so that the server's answer is what a turn is for. */
  add(socket: Socket): void {
    let received = Buffer.alloc(0)
    let hello: Hello = 'incomplete'
    const timer = setTimeout(() => socket.destroy(), HANDSHAKE_MS)
    const stopTimer = (): void => clearTimeout(timer)
    const onEnd = (): void => void socket.destroy()
    // The first messages of a thousand clients may arrive together.
    const onReadable = (): void => TURNS.lane('reading').run(look)
    const look = (): void => {
      if (hello === 'complete') return
      const chunk = socket.read() as Buffer | null
      if (chunk === null) return
      received = Buffer.concat([received, chunk])
      hello = helloIn(received)
      if (hello === 'refused') socket.destroy()
      if (hello !== 'complete') return
      stopTimer()
      socket.off('readable', onReadable)
      socket.unshift(received)
      this.#waiting.add(begin)
      TURNS.lane('handshakes').enter(this.#beginNext)
    }
    const begin = (): void => {
      if (socket.destroyed) return
      socket.off('end', onEnd)
      this.#begin(socket)
      // The rest of the handshake follows when the client answers.
      TURNS.spend(TURN_MS)
    }
    socket.on('error', () => undefined)
    socket.once('close', () => {
      stopTimer()
      this.#waiting.delete(begin)
    })
    socket.once('end', onEnd)
    socket.on('readable', onReadable)
  }
}
