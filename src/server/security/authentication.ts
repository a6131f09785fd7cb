import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { sleep } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { MalformedMessageError } from '../../kafka/protocol/malformed-message-error.ts'
import type { RequestOutcome, Connection } from '../network/connection.ts'
import type { RequestGate } from '../network/request-dispatcher.ts'
import type { ClientSession, RequestContext } from '../network/request-context.ts'
import { inLaterTurn } from '../../base/concurrency/run-steps.ts'
import { AuthenticationAttempts } from './attempts.ts'
import { PasswordCheckQueue } from './password-check-queue.ts'
import type { SaslExchange, SaslStep } from './sasl-exchange.ts'
import { Users, type SaslMechanism, type SaslUser, type StoredVerifiers } from './users.ts'
import { LANES } from '../scheduling/lanes.ts'

/** The SASL settings of a listener. */
export interface SaslOptions {
  readonly users: readonly SaslUser[]
  /**
   * The mechanisms that clients may choose from. The default is all that are safe on the listener.
   */
  readonly mechanisms?: readonly SaslMechanism[] | undefined
  /** Whether to allow PLAIN without TLS, although passwords can then be read on the network. */
  readonly allowCleartextPasswords?: boolean | undefined
  /**
   * Whether these options come from a config file, so that the file's other login configs must be
   * honoured too.
   * @internal
   */
  readonly isFromFile?: boolean | undefined
}

/** The largest frame before authentication, as Kafka's `sasl.server.max.receive.size`. */
export const UNAUTHENTICATED_FRAME_BYTES = 524_288
/** The memory limit for the frames of all unauthenticated clients together. */
export const UNAUTHENTICATED_BUDGET_BYTES = 16_777_216
/**
 * The delay before a failure is reported, as Kafka's `connection.failed.authentication.delay.ms`.
 */
const FAILURE_DELAY_MS = 100
const SIZE_BYTES = 4
/** The largest SASL token. A larger one fails before any work is done. */
const MAX_TOKEN_BYTES = 16_384
/** The most characters of a client's text that a log message quotes. */
const MAX_LOGGED_CHARS = 64

type State =
  | { readonly phase: 'handshake' }
  /** If `raw` is true, tokens come as bare frames and not as requests. */
  | {
      readonly phase: 'exchange'
      readonly raw: boolean
      readonly mechanism: SaslMechanism
      readonly exchange: SaslExchange
    }
  | { readonly phase: 'done' }

/** The fields of the response to a SASL request. */
export interface SaslAnswer {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly authBytes: Buffer
}

const NO_BYTES = Buffer.alloc(0)
const REFUSED = { kind: 'failed', user: undefined } as const
/**
 * The queue of PLAIN checks, which derive a key in the thread pool that also syncs files. One queue
 * for all listeners leaves the other threads free.
 */
const PLAIN_CHECKS = new PasswordCheckQueue()
/**
 * The queue of SCRAM checks. A proof is cheap to check, so it does not wait behind PLAIN's key
 * derivations.
 */
const SCRAM_CHECKS = new PasswordCheckQueue()

/**
 * Creates the authentication of a listener, or returns undefined if clients need not authenticate.
 * @param users returns the remaining inputs of {@link Users}; `stored` are the users that an
 * administrator has created, besides those in the options
 */
export function authenticationOf(
  options: {
    readonly sasl?: SaslOptions | undefined
    readonly tls?: unknown
    readonly onFailure?: ((error: unknown, connection: Connection) => void) | undefined
  },
  maxFrameBytes: number,
  users: () => { readonly saltSecret: Buffer; readonly stored: StoredVerifiers },
): Authentication | undefined {
  const { sasl, tls, onFailure } = options
  if (sasl === undefined) return undefined
  const allowsPlain = tls !== undefined || sasl.allowCleartextPasswords === true
  const safe = [
    ...(allowsPlain ? (['PLAIN'] as const) : []),
    ...(['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const),
  ]
  const isEnabled = (each: SaslMechanism): boolean => sasl.mechanisms?.includes(each) ?? true
  return new Authentication({
    users: new Users(sasl.users, users()),
    mechanisms: safe.filter(isEnabled),
    plainLacksTls: !allowsPlain && isEnabled('PLAIN'),
    maxFrameBytes,
    onFailure,
  })
}

/**
 * Admits a connection's requests only after its client has authenticated. Until then the client may
 * send only ApiVersions, a SASL handshake and SASL tokens, in frames of at most 512 KiB. Any
 * failure is answered after 100 ms, and ends the connection.
 *
 * Kafka: common/security/authenticator/SaslServerAuthenticator.java
 */
export class Authentication implements RequestGate {
  readonly mechanisms: readonly SaslMechanism[]
  readonly #users: Users
  readonly #plainLacksTls: boolean
  readonly #maxFrameBytes: number
  readonly #onFailure: ((error: unknown, connection: Connection) => void) | undefined
  readonly #states = new WeakMap<Connection, State>()
  readonly #attempts: AuthenticationAttempts
  readonly #waitForTurn: (ms: number) => Promise<void>

  constructor(options: {
    readonly users: Users
    readonly mechanisms: readonly SaslMechanism[]
    /** Whether PLAIN is disabled only because its passwords could be read on the network. */
    readonly plainLacksTls?: boolean
    /** The largest frame after authentication. */
    readonly maxFrameBytes: number
    readonly onFailure?: ((error: unknown, connection: Connection) => void) | undefined
    readonly attempts?: AuthenticationAttempts
    readonly waitForTurn?: (ms: number) => Promise<void>
  }) {
    this.#waitForTurn = options.waitForTurn ?? ((ms) => pause(ms, { ref: false }))
    this.#attempts = options.attempts ?? new AuthenticationAttempts()
    this.#users = options.users
    this.mechanisms = options.mechanisms
    this.#plainLacksTls = options.plainLacksTls ?? false
    this.#maxFrameBytes = options.maxFrameBytes
    this.#onFailure = options.onFailure
  }

  /**
   * Answers a bare token, which follows a handshake of version 0. Returns undefined if the frame is
   * an ordinary request.
   */
  token(
    frame: Buffer,
    connection: Connection,
    session: ClientSession,
  ): Promise<RequestOutcome> | undefined {
    const state = this.#stateOf(connection)
    if (state.phase !== 'exchange' || !state.raw) return undefined
    return this.#answerRawToken(frame, connection, session)
  }

  admit({ api, connection }: RequestContext): 'pass' | Promise<never> {
    const { phase } = this.#stateOf(connection)
    const isInOrder =
      phase === 'done' ||
      (phase === 'handshake'
        ? api.key === APIS.ApiVersions.key || api.key === APIS.SaslHandshake.key
        : api.key === APIS.SaslAuthenticate.key)
    if (isInOrder) return 'pass'
    return pause(FAILURE_DELAY_MS).then(() => {
      throw new MalformedMessageError(`${api.name} from a client that has not authenticated`)
    })
  }

  /**
   * Handles SaslHandshake, and returns its error code. The error for an unsupported mechanism,
   * which ends the connection, is delayed.
   */
  handshake(
    mechanism: string,
    { apiVersion, connection }: RequestContext,
  ): number | Promise<number> {
    if (this.#stateOf(connection).phase !== 'handshake') return ERROR_CODES.ILLEGAL_SASL_STATE
    const known = this.mechanisms.find((each) => each === mechanism)
    if (known === undefined) {
      const why =
        mechanism === 'PLAIN' && this.#plainLacksTls
          ? 'needs TLS, or else --allow-cleartext-passwords (allowCleartextPasswords in a program)'
          : 'is not supported'
      this.#warn(`the SASL mechanism ${quoted(mechanism)} ${why}`, connection)
      return pause(FAILURE_DELAY_MS).then(() => ERROR_CODES.UNSUPPORTED_SASL_MECHANISM)
    }
    this.#states.set(connection, {
      phase: 'exchange',
      raw: apiVersion === 0,
      mechanism: known,
      exchange: this.#users.exchange(known),
    })
    return ERROR_CODES.NONE
  }

  /** Handles one SASL token, as from a SaslAuthenticate request. */
  async authenticate(
    token: Buffer,
    { connection, session }: Pick<RequestContext, 'connection' | 'session'>,
  ): Promise<SaslAnswer> {
    const state = this.#stateOf(connection)
    if (state.phase !== 'exchange') {
      return {
        errorCode: ERROR_CODES.ILLEGAL_SASL_STATE,
        errorMessage: 'SaslAuthenticate request received after successful authentication',
        authBytes: NO_BYTES,
      }
    }
    const address = addressOf(connection)
    const mayTry = this.#attempts.mayTry(address) && token.length <= MAX_TOKEN_BYTES
    const hasLeft = (): boolean => connection.isClosed || connection.leaving.aborted
    const step = mayTry ? await this.#step(state, token, address, hasLeft) : REFUSED
    switch (step.kind) {
      case 'challenge':
        return { errorCode: ERROR_CODES.NONE, errorMessage: null, authBytes: step.token }
      case 'done':
        this.#states.set(connection, { phase: 'done' })
        session.principal = step.user
        connection.authenticated(this.#maxFrameBytes)
        return { errorCode: ERROR_CODES.NONE, errorMessage: null, authBytes: step.token }
      case 'failed': {
        const user = step.user === undefined ? '' : ` of user ${quoted(step.user)}`
        this.#warn(`authentication${user} by ${state.mechanism} failed`, connection)
        await pause(FAILURE_DELAY_MS)
        return {
          errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED,
          // The message is the same for an unknown name and a wrong password.
          errorMessage:
            state.mechanism === 'PLAIN'
              ? 'Authentication failed: Invalid username or password'
              : `Authentication failed during authentication due to invalid credentials with SASL mechanism ${state.mechanism}`,
          authBytes: NO_BYTES,
        }
      }
    }
  }

  /**
   * Checks a login by HTTP Basic, with the limits and the delay of PLAIN.
   * @internal
   */
  async isPassword(user: string, password: string, address: string): Promise<boolean> {
    const basic = { exchange: this.#users.basicExchange(), mechanism: 'PLAIN' } as const
    const { kind } = await this.#step(basic, Buffer.from(`\0${user}\0${password}`), address)
    if (kind !== 'done') await pause(FAILURE_DELAY_MS)
    return kind === 'done'
  }

  /**
   * Passes a token to the exchange. A password is tried only if the limits on attempts allow it at
   * that moment, and a failure is counted before the next password is tried.
   */
  async #step(
    { exchange, mechanism }: { readonly exchange: SaslExchange; readonly mechanism: SaslMechanism },
    token: Buffer,
    address: string,
    hasLeft = (): boolean => false,
  ): Promise<SaslStep> {
    const stepAndCountFailure = async (): Promise<SaslStep> => {
      const step = await exchange.step(token)
      if (step.kind === 'failed') this.#attempts.failed(address, step.user)
      return step
    }
    const user = exchange.nameTried(token)
    if (user === undefined) return stepAndCountFailure()
    const checks = mechanism === 'PLAIN' ? PLAIN_CHECKS : SCRAM_CHECKS
    // An outcome is the result of the check, a number of milliseconds to wait first, or undefined
    // if the attempt is refused or its client has left.
    for (let hasWaited = false; ; hasWaited = true) {
      const outcome = await checks.run(address, async () => {
        if (hasLeft() || !this.#attempts.mayTry(address)) return undefined
        const waitMs = hasWaited ? 0 : this.#attempts.waitMs(address, user)
        return waitMs === 0 ? stepAndCountFailure() : waitMs
      })
      if (typeof outcome !== 'number') return outcome ?? { kind: 'failed', user }
      // The name has failed too often. The attempt waits outside the queue, and then queues again.
      await this.#waitForTurn(outcome)
    }
  }

  async #answerRawToken(
    token: Buffer,
    connection: Connection,
    session: ClientSession,
  ): Promise<RequestOutcome> {
    const { errorCode, authBytes } = await this.authenticate(token, { connection, session })
    if (errorCode !== ERROR_CODES.NONE) return 'close'
    const size = zeroedBuffer(SIZE_BYTES)
    size.writeInt32BE(authBytes.length)
    return { parts: [size, authBytes] }
  }

  #stateOf(connection: Connection): State {
    return this.#states.get(connection) ?? { phase: 'handshake' }
  }

  #warn(message: string, connection: Connection): void {
    this.#onFailure?.(new Error(message), connection)
  }
}

/**
 * Sleeps, and then waits for a turn in the scheduler, because the timers of many failed logins can
 * fire together.
 */
async function pause(ms: number, options?: { readonly ref: boolean }): Promise<void> {
  await sleep(ms, options)
  await inLaterTurn(LANES.failedLogins, () => undefined)
}

function addressOf({ socket }: Connection): string {
  return socket.remoteAddress ?? ''
}

/** Quotes and shortens text from an unauthenticated client, for a log message. */
function quoted(text: string): string {
  return JSON.stringify(
    text.length > MAX_LOGGED_CHARS ? `${text.slice(0, MAX_LOGGED_CHARS)}…` : text,
  )
}
