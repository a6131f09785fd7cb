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
/**
 * The maximum number of handshakes in progress, each of which takes 50 KB. A further one closes the
 * oldest, whose client has had seconds to answer.
 */
const MAX_BEGUN = 3000

/**
 * Node's default ciphers, without RSA key exchange. That would let a client trigger a second
 * private-key operation outside its scheduled turn, and it has no forward secrecy either.
 */
const CIPHERS = `${DEFAULT_CIPHERS}:!kRSA`
/**
 * The groups for key exchange. OpenSSL before 3.5 would also let a client choose ffdhe8192, which
 * takes a quarter of a second. Later versions do not offer that group, and have better ones than
 * these.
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
 * Starts the TLS handshakes of a listener, one per turn of the event loop. Signing with a
 * certificate's key takes milliseconds, so a crowd of new clients would otherwise delay all others.
 */
export class Handshakes {
  readonly #server: Server
  readonly #onFailure: OnFailure
  readonly #budget = new HelloBudget()
  /**
   * The clients whose ClientHello waits for its turn. They are kept here and not in the scheduler's
   * queue, which would also keep clients that have left and count against no limit.
   */
  readonly #waiting = new Set<EncryptedStream>()
  /** The clients whose handshake is in progress, oldest first. */
  readonly #begun = new Set<EncryptedStream>()
  readonly #maxBegun: number
  readonly #beginNext = (): void => {
    const [stream] = this.#waiting
    if (stream === undefined) return
    this.#waiting.delete(stream)
    if (!stream.begin()) return
    const [oldest] = this.#begun.add(stream)
    if (this.#begun.size > this.#maxBegun) oldest?.destroy()
    this.#server.emit('connection', stream)
    // Use up the time slice, so that no other handshake starts in this turn. The rest of this one
    // follows when the client answers.
    SCHEDULER.charge(TIME_SLICE_MS)
  }

  /**
   * @param accept receives each client that has completed its handshake
   * @param onFailure called with OpenSSL's reason, or with the limit that was exceeded. It is not
   * called for clients that just disconnect, such as port checks.
   */
  constructor(
    options: TlsOptions,
    accept: (socket: TLSSocket) => void,
    onFailure: OnFailure,
    maxBegun = MAX_BEGUN,
  ) {
    this.#maxBegun = maxBegun
    const server = createServer(
      {
        ...TLS_DEFAULTS,
        ...options,
        allowHalfOpen: true,
      },
      (socket) => {
        // Kafka refuses renegotiation too. The option in `TLS_DEFAULTS` avoids the cost of the
        // signature, and this call reports the attempt as an error.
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
   * Takes over a new connection. Its handshake is queued only when the ClientHello has arrived, so
   * that its turn is spent on the server's answer.
   * @param socket a socket from which nothing has been read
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
