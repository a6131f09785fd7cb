import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { sleep } from '../../base/platform/timers.ts'
import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { MalformedMessageError } from '../../protocol/malformed-message-error.ts'
import type { Answer, Connection } from '../network/connection.ts'
import type { RequestGate } from '../network/request-dispatcher.ts'
import type { ClientSession, RequestContext } from '../network/request-context.ts'
import { inLaterTurn } from '../../base/concurrency/run-steps.ts'
import { AuthenticationAttempts } from './attempts.ts'
import { PasswordCheckQueue } from './password-check-queue.ts'
import type { SaslExchange, SaslStep } from './sasl-exchange.ts'
import { Users, type SaslMechanism, type SaslUser, type StoredVerifiers } from './users.ts'
import { LANES } from '../scheduling/lanes.ts'

/** How clients of a listener prove who they are. */
export interface SaslOptions {
  readonly users: readonly SaslUser[]
  /** Those that clients may choose from; all that are safe unless given. */
  readonly mechanisms?: readonly SaslMechanism[] | undefined
  /** Allow PLAIN without TLS, although passwords can then be read on the network. */
  readonly allowCleartextPasswords?: boolean | undefined
  /**
   * These come from a config file, so its other configs about logins count too.
   * @internal
   */
  readonly isOfFile?: boolean | undefined
}

/** `sasl.server.max.receive.size` */
export const UNAUTHENTICATED_FRAME_BYTES = 524_288
/** All frames of unauthenticated clients together. */
export const UNAUTHENTICATED_BUDGET_BYTES = 16_777_216
/** `connection.failed.authentication.delay.ms` */
const FAILURE_DELAY_MS = 100
const SIZE_BYTES = 4
/** Larger tokens fail before any work is done. */
const MAX_TOKEN_BYTES = 16_384
const MAX_TOLD_NAME = 64

type State =
  | { readonly phase: 'handshake' }
  /** `raw`: tokens come as bare frames, not as requests. */
  | {
      readonly phase: 'exchange'
      readonly raw: boolean
      readonly mechanism: SaslMechanism
      readonly exchange: SaslExchange
    }
  | { readonly phase: 'done' }

/** What a SaslHandshake or a SaslAuthenticate request is answered. */
export interface SaslAnswer {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly authBytes: Buffer
}

const NO_BYTES = Buffer.alloc(0)
const REFUSED = { kind: 'failed', user: undefined } as const
/** PLAIN derives a key in the threads that also sync files. One queue for all listeners leaves the other threads free. */
const PLAIN_CHECKS = new PasswordCheckQueue()
/** Proofs cost little, and do not wait for those keys. */
const SCRAM_CHECKS = new PasswordCheckQueue()

/**
 * The authentication of a listener; undefined if clients need not authenticate.
 * @param users see {@link Users}; `stored` are those that an administrator has made, beside those of the options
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
  const takesPlain = tls !== undefined || sasl.allowCleartextPasswords === true
  const safe = [
    ...(takesPlain ? (['PLAIN'] as const) : []),
    ...(['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const),
  ]
  const isEnabled = (each: SaslMechanism): boolean => sasl.mechanisms?.includes(each) ?? true
  return new Authentication({
    users: new Users(sasl.users, users()),
    mechanisms: safe.filter(isEnabled),
    plainLacksTls: !takesPlain && isEnabled('PLAIN'),
    maxFrameBytes,
    onFailure,
  })
}

/**
 * Admits a connection's requests after its client has authenticated. Until then the client may ask for versions, name
 * a mechanism and send tokens, in frames of 512 KiB at most; what goes wrong is answered after 100 ms, and ends it.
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
    /** PLAIN is left out only because its passwords could be read on the network. */
    readonly plainLacksTls?: boolean
    /** Of those who have authenticated. */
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

  /** Answers a bare token, which follows a handshake of version 0; undefined for a request. */
  token(
    frame: Buffer,
    connection: Connection,
    session: ClientSession,
  ): Promise<Answer> | undefined {
    const state = this.#stateOf(connection)
    if (state.phase !== 'exchange' || !state.raw) return undefined
    return this.#raw(frame, connection, session)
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

  /** @returns the error code, after a delay if the connection ends with it */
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
      this.#tell(`the SASL mechanism ${quoted(mechanism)} ${why}`, connection)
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

  /** A token in a request. */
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
        this.#tell(`authentication${user} by ${state.mechanism} failed`, connection)
        await pause(FAILURE_DELAY_MS)
        return {
          errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED,
          // The same for an unknown name and a wrong password.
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

  /** A password is tried only if the limits allow it at that moment, and a failure is counted before the next is tried. */
  async #step(
    { exchange, mechanism }: { readonly exchange: SaslExchange; readonly mechanism: SaslMechanism },
    token: Buffer,
    address: string,
    hasLeft = (): boolean => false,
  ): Promise<SaslStep> {
    const counted = async (): Promise<SaslStep> => {
      const step = await exchange.step(token)
      if (step.kind === 'failed') this.#attempts.failed(address, step.user)
      return step
    }
    const user = exchange.nameTried(token)
    if (user === undefined) return counted()
    const checks = mechanism === 'PLAIN' ? PLAIN_CHECKS : SCRAM_CHECKS
    for (let hasWaited = false; ; hasWaited = true) {
      const outcome = await checks.run(address, async () => {
        if (hasLeft() || !this.#attempts.mayTry(address)) return undefined
        const waitMs = hasWaited ? 0 : this.#attempts.waitMs(address, user)
        return waitMs === 0 ? counted() : waitMs
      })
      if (typeof outcome !== 'number') return outcome ?? { kind: 'failed', user }
      // The name has failed too often. It waits outside of the queue.
      await this.#waitForTurn(outcome)
    }
  }

  async #raw(token: Buffer, connection: Connection, session: ClientSession): Promise<Answer> {
    const { errorCode, authBytes } = await this.authenticate(token, { connection, session })
    if (errorCode !== ERROR_CODES.NONE) return 'close'
    const size = zeroedBuffer(SIZE_BYTES)
    size.writeInt32BE(authBytes.length)
    return { parts: [size, authBytes] }
  }

  #stateOf(connection: Connection): State {
    return this.#states.get(connection) ?? { phase: 'handshake' }
  }

  #tell(message: string, connection: Connection): void {
    this.#onFailure?.(new Error(message), connection)
  }
}

/** The timers of a crowd fire together. */
async function pause(ms: number, options?: { readonly ref: boolean }): Promise<void> {
  await sleep(ms, options)
  await inLaterTurn(LANES.failedLogins, () => undefined)
}

function addressOf({ socket }: Connection): string {
  return socket.remoteAddress ?? ''
}

/** Text from an unauthenticated client, for the log. */
function quoted(text: string): string {
  return JSON.stringify(text.length > MAX_TOLD_NAME ? `${text.slice(0, MAX_TOLD_NAME)}…` : text)
}
