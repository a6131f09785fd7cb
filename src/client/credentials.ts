import { createSecureContext, type SecureContext } from 'node:tls'
import type * as Library from '@platformatic/kafka'
import type { ConnectionOptions, SASLCustomAuthenticator } from '@platformatic/kafka'
import { SerialQueue } from '../concurrency/serial-queue.ts'
import { OWN_CONTEXT } from './library.ts'

/** How to connect and log in to a node. */
export interface Credentials {
  /** PEM of the authorities to trust; given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?:
    | {
        readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
        readonly user: string
        readonly password: string
      }
    | undefined
}

export const CLIENT_ID = 'kafkats'

/** Kafka stores no more. Logins with up to so many never wait for longer ones. */
const USUAL_ITERATIONS = 16_384
const MAX_ITERATIONS = 1_000_000
/** The timer that renews a login overflows above it. */
const MAX_SESSION_MS = 0x7fffffffn

/** The authorities of a system take 50 ms to parse. */
const CONTEXTS = new WeakMap<Buffer, SecureContext>()
/** One hash at a time leaves threads to the disk. */
const hashing = { usual: new SerialQueue(), long: new SerialQueue() }

/** The same for the client library. */
export function libraryOptions(
  library: typeof Library,
  { tlsCa, sasl }: Credentials,
): Pick<ConnectionOptions, 'tls' | 'sasl' | 'context'> {
  return {
    context: OWN_CONTEXT,
    ...(tlsCa !== undefined && { tls: { secureContext: secureContextOf(tlsCa) } }),
    ...(sasl !== undefined && {
      sasl: {
        mechanism: sasl.mechanism,
        username: sasl.user,
        password: sasl.password,
        authenticate: boundedLogin(library),
      },
    }),
  }
}

/** Parsed at the first call. */
export function secureContextOf(ca: Buffer): SecureContext {
  let context = CONTEXTS.get(ca)
  if (context === undefined) CONTEXTS.set(ca, (context = createSecureContext({ ca })))
  return context
}

/** The library's login, with limits on what the other side chooses. */
function boundedLogin({ saslPlain, saslScramSha }: typeof Library): SASLCustomAuthenticator {
  return (...[mechanism, connection, api, user = '', password = '', , callback]) => {
    const done: typeof callback = (error, answer) => {
      if (answer && answer.sessionLifetimeMs > MAX_SESSION_MS)
        answer.sessionLifetimeMs = MAX_SESSION_MS
      callback(error, answer)
    }
    if (mechanism === 'PLAIN') return saslPlain.authenticate(api, connection, user, password, done)
    const hi: typeof saslScramSha.hi = (definition, secret, salt, iterations) => {
      const line = iterations > USUAL_ITERATIONS ? 'long' : 'usual'
      return hashing[line].enqueue(() => {
        if (iterations > MAX_ITERATIONS)
          throw new Error(`it asks for ${iterations} iterations of SCRAM`)
        if (connection.socket.destroyed) throw new Error('the connection is closed')
        return saslScramSha.hi(definition, secret, salt, iterations)
      })
    }
    const crypto = { ...saslScramSha.defaultCrypto, hi }
    const algorithm = mechanism === 'SCRAM-SHA-256' ? 'SHA-256' : 'SHA-512'
    saslScramSha.authenticate(api, connection, algorithm, user, password, crypto, done)
  }
}
