/** The client's side of SASL: PLAIN, SCRAM, OAUTHBEARER, GSSAPI and the IAM login of Amazon MSK. */
import { createHash, createHmac, pbkdf2, randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { SerialQueue } from '../../base/concurrency/serial-queue.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import type { ClientLogin, PasswordLogin, Proof, TokenLogin } from './credentials.ts'
import { type Exchange, SASL_AUTHENTICATE, SASL_HANDSHAKE } from './exchanges.ts'
import { refusal } from './refusal.ts'

/** The operations of a connection that a login needs. */
export interface LoginChannel {
  readonly address: string
  readonly host: string
  /** Is aborted when the connection ends. */
  readonly closed: AbortSignal
  readonly send: <Q, A>(exchange: Exchange<Q, A>, value: Q) => Promise<A>
}

/**
 * Sends one SASL message, and returns the node's reply. The secrets are masked in the message of an
 * error.
 */
type Step = (message: string, secrets?: Proof['secrets']) => Promise<string>

/** Kafka's clients refuse fewer iterations of SCRAM. */
const MIN_ITERATIONS = 4096
/**
 * The most iterations that Kafka stores for a SCRAM credential. Logins with more use a separate
 * queue, so that they never delay ordinary ones.
 */
const USUAL_ITERATIONS = 16_384
const MAX_ITERATIONS = 1_000_000
const NONCE_BYTES = 18
/**
 * The length from which a substring of a secret is masked in an error. A match this long does not
 * happen by chance.
 */
const SECRET_PART_LENGTH = 12
/**
 * The queues for PBKDF2. Each computes one hash at a time, which leaves threads of Node's pool free
 * for disk I/O.
 */
const hashing = { usual: new SerialQueue(), long: new SerialQueue() }

/**
 * Logs in with SASL, for the first time or to reauthenticate.
 *
 * Kafka: common/security/authenticator/SaslClientAuthenticator.java
 * @returns the lifetime of the session in ms; 0 if it does not expire
 * @throws BrokerRefusedError, BrokerUnreachableError if another attempt may succeed
 */
export async function logIn(channel: LoginChannel, login: ClientLogin): Promise<number> {
  await agreeOn(channel, login.mechanism)
  let lifetimeMs = 0
  const send = async (message: Buffer, secrets: Proof['secrets'] = []): Promise<Buffer> => {
    const response = await channel.send(SASL_AUTHENTICATE, { authBytes: message })
    const { errorCode, errorMessage, authBytes, sessionLifetimeMs = 0n } = response
    if (errorCode !== ERROR_CODES.NONE) {
      const name = errorName(errorCode)
      const reason = secrets.reduce(withoutSecret, errorMessage ?? name)
      const text = `${channel.address} rejected the login: ${reason}`
      throw ('rejection' in login ? login.rejection(text) : undefined) ?? refusal(name, text)
    }
    lifetimeMs = Number(sessionLifetimeMs)
    return authBytes
  }
  const step: Step = async (text, secrets) => (await send(Buffer.from(text), secrets)).toString()
  // Only the IAM login of Amazon MSK has `sign`.
  if ('sign' in login) {
    const proof = await login.sign(channel.host)
    if (login.mechanism === 'OAUTHBEARER') await withToken(step, proof)
    else await step(proof.text, proof.secrets)
  } else if (login.mechanism === 'OAUTHBEARER') {
    const text = await login.token()
    await withToken(step, { text, secrets: [text] }, login.extensions)
  } else if (login.mechanism === 'GSSAPI') await login.exchange(channel.host, send, channel.closed)
  else if (login.mechanism === 'PLAIN') await step(`\0${login.user}\0${login.password}`)
  else await withScram(step, login, channel)
  return lifetimeMs
}

/**
 * Masks a secret in a node's error message, which may repeat what the node was sent, whole or in
 * part.
 */
function withoutSecret(text: string, secret: string): string {
  const length = Math.min(secret.length, SECRET_PART_LENGTH)
  const characters = text.split('')
  for (let at = 0; at + length <= text.length; at++) {
    if (secret.includes(text.slice(at, at + length))) characters.fill('*', at, at + length)
  }
  return characters.join('').replace(/\*{4,}/g, '***')
}

async function agreeOn({ address, send }: LoginChannel, mechanism: string): Promise<void> {
  const { errorCode, mechanisms } = await send(SASL_HANDSHAKE, { mechanism })
  if (errorCode === ERROR_CODES.NONE) return
  if (errorCode === ERROR_CODES.UNSUPPORTED_SASL_MECHANISM) {
    throw refusal(
      errorName(errorCode),
      `${address} rejected the login: it does not offer ${mechanism}, but ${mechanisms.join(', ')}`,
      { hint: 'choose one of them with --sasl-mechanism, or with sasl.mechanism in a file' },
    )
  }
  throw refusal(errorName(errorCode), `${address} rejected the login: it does not use SASL`, {
    hint: 'connect without a login, or to the port of a listener with SASL',
  })
}

/** Performs the OAUTHBEARER exchange of RFC 7628. */
async function withToken(
  step: Step,
  { text, secrets }: Proof,
  extensions: TokenLogin['extensions'] = new Map(),
): Promise<void> {
  const pairs = Array.from(extensions, ([name, value]) => `${name}=${value}\x01`).join('')
  const challenge = await step(`n,,\x01auth=Bearer ${text}\x01${pairs}\x01`, secrets)
  // A challenge is a rejection. The node sends its error once the client has acknowledged that.
  if (challenge !== '') await step('\x01', secrets)
}

/**
 * Performs the SCRAM exchange of RFC 5802. Like Kafka, it does not normalize names and passwords.
 */
async function withScram(step: Step, login: PasswordLogin, channel: LoginChannel): Promise<void> {
  const [hash, keyBytes] = login.mechanism === 'SCRAM-SHA-256' ? ['sha256', 32] : ['sha512', 64]
  const hmac = (key: Buffer, text: string): Buffer => createHmac(hash, key).update(text).digest()
  const name = login.user.replaceAll('=', '=3D').replaceAll(',', '=2C')
  const ownNonce = randomBytes(NONCE_BYTES).toString('base64')
  const first = `n=${name},r=${ownNonce}${login.isDelegationToken === true ? ',tokenauth=true' : ''}`
  const challenge = await step(`n,,${first}`)
  const [, nonce = '', salt = '', count] = /^r=([^,]*),s=([^,]*),i=(\d+)/.exec(challenge) ?? []
  if (!nonce.startsWith(ownNonce)) throw new Error('its SCRAM challenge is not valid')
  const iterations = Number(count)
  if (iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS) {
    throw new Error(`it asks for ${iterations} iterations of SCRAM`)
  }
  const salted = await hashing[iterations > USUAL_ITERATIONS ? 'long' : 'usual'].enqueue(() => {
    channel.closed.throwIfAborted()
    return promisify(pbkdf2)(
      login.password,
      Buffer.from(salt, 'base64'),
      iterations,
      keyBytes,
      hash,
    )
  })
  const last = `c=biws,r=${nonce}`
  const signed = `${first},${challenge},${last}`
  const clientKey = hmac(salted, 'Client Key')
  const signature = hmac(createHash(hash).update(clientKey).digest(), signed)
  const proof = Buffer.from(clientKey.map((byte, i) => byte ^ signature.readUInt8(i)))
  const [verifier] = (await step(`${last},p=${proof.toString('base64')}`)).split(',')
  if (verifier !== `v=${hmac(hmac(salted, 'Server Key'), signed).toString('base64')}`) {
    throw refusal(
      'SASL_AUTHENTICATION_FAILED',
      `${channel.address} did not prove that it knows the password, as SCRAM requires`,
    )
  }
}
