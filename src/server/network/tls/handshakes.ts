import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import {
  createServer,
  DEFAULT_CIPHERS,
  type Server,
  type TLSSocket,
  type TlsOptions,
} from 'node:tls'
import { clearTimeout, setTimeout } from '../../../base/platform/timers.ts'
import { EncryptedStream } from './encrypted-stream.ts'
import { HelloBudget } from './hellos.ts'
import { TIME_SLICE_MS, SCHEDULER } from '../../../base/concurrency/scheduler.ts'
import { LANES } from '../../scheduling/lanes.ts'

/** How long a client may take for its first message, and then for the rest of the handshake. */
const HANDSHAKE_MS = 10_000
/** Each takes 50 KB. A further one takes the place of the oldest, which has had seconds to answer. */
const MAX_BEGUN = 3000

/** Without those by which a client has the key used once more, outside of its turn. They have no forward secrecy either. */
const CIPHERS = `${DEFAULT_CIPHERS}:!kRSA`
/**
 * For the exchange of keys. Before version 3.5 OpenSSL also lets a client choose ffdhe8192, which takes a quarter of a second. Later
 * versions have no such group, and better ones than these.
 */
const GROUPS = /^3\.[0-4]\./.test(process.versions.openssl) ? 'X25519:P-256:P-384:P-521' : 'auto'

export const TLS_DEFAULTS: TlsOptions = {
  handshakeTimeout: HANDSHAKE_MS,
  ciphers: CIPHERS,
  ecdhCurve: GROUPS,
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
}

type OnFailure = (reason: string, address: string | undefined) => void

/**
 * Begins the TLS handshakes of a server, one in each turn of the event loop: to sign with the key of a certificate takes
 * milliseconds, and a crowd of clients would hold up all others.
 */
export class Handshakes {
  readonly #server: Server
  readonly #onFailure: OnFailure
  readonly #budget = new HelloBudget()
  /** Not in the lane, which would keep those that have left and count for no limit. */
  readonly #waiting = new Set<EncryptedStream>()
  readonly #begun = new Set<EncryptedStream>()
  readonly #mostBegun: number
  readonly #beginNext = (): void => {
    const [stream] = this.#waiting
    if (stream === undefined) return
    this.#waiting.delete(stream)
    if (!stream.begin()) return
    const [oldest] = this.#begun.add(stream)
    if (this.#begun.size > this.#mostBegun) oldest?.destroy()
    this.#server.emit('connection', stream)
    // The rest of the handshake follows when the client answers.
    SCHEDULER.charge(TIME_SLICE_MS)
  }

  /**
   * @param accept receives each client with a TLS session
   * @param onFailure called with OpenSSL's reason, or the limit that was passed; not for clients that only leave, such as checks of the port
   */
  constructor(
    options: TlsOptions,
    accept: (socket: TLSSocket) => void,
    onFailure: OnFailure,
    mostBegun = MAX_BEGUN,
  ) {
    this.#mostBegun = mostBegun
    const server = createServer(
      {
        ...TLS_DEFAULTS,
        ...options,
        allowHalfOpen: true,
      },
      (socket) => {
        // As in Kafka. The option spares the signature, and this reports the attempt as an error.
        socket.disableRenegotiation()
        accept(EncryptedStream.secured(socket))
      },
    )
    // A failed handshake concerns only its client.
    server.on('tlsClientError', ({ reason }: Error & { readonly reason?: string }, socket) => {
      if (reason !== undefined)
        onFailure(reason, EncryptedStream.socketBelow(socket)?.remoteAddress)
      socket.destroy()
    })
    this.#server = server
    this.#onFailure = onFailure
  }

  /**
   * Waits for the client's first message, so that the server's answer is what a turn is for.
   * @param socket nothing was read from it
   */
  add(socket: Socket, readAheadBytes: () => number): void {
    const stream: EncryptedStream = new EncryptedStream(socket, {
      readAheadBytes,
      budget: this.#budget,
      onHello: () => {
        clearTimeout(timer)
        this.#waiting.add(stream)
        LANES.handshakes.admit(this.#beginNext)
      },
      onRefusal: this.#onFailure,
    })
    const timer = setTimeout(() => stream.destroy(), HANDSHAKE_MS)
    stream.once('secured', () => this.#begun.delete(stream))
    stream.once('close', () => {
      this.#begun.delete(stream)
      clearTimeout(timer)
      this.#waiting.delete(stream)
    })
  }
}
