/**
 * The server's side of SCRAM: computing, formatting and parsing verifiers, and the exchange that
 * authenticates a client.
 */
import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { MAX_USER_NAME_LENGTH, type SaslExchange, type SaslStep } from './sasl-exchange.ts'

/** The SCRAM mechanisms that Kafka has: that of RFC 7677, and its equivalent for SHA-512. */
export const SCRAM_MECHANISMS = {
  'SCRAM-SHA-256': { hash: 'sha256', keyBytes: 32 },
  'SCRAM-SHA-512': { hash: 'sha512', keyBytes: 64 },
} as const

/** Kafka's numbers of the mechanisms. Kafka: clients/admin/ScramMechanism.java */
export const SCRAM_TYPES = { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 } as const

export type ScramMechanism = keyof typeof SCRAM_MECHANISMS

/**
 * The data that a server keeps instead of a password. It is enough to check a password, but not to
 * log in.
 */
export interface ScramVerifier {
  readonly salt: Buffer
  readonly iterations: number
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

/** The lower limit on PBKDF2 iterations. Kafka's clients refuse fewer. */
export const MIN_SCRAM_ITERATIONS = 4096
/**
 * Upper limit on PBKDF2 iterations. The broker derives keys itself, so a higher count would cost it
 * CPU time.
 */
export const MAX_SCRAM_ITERATIONS = 1_000_000
export const SALT_BYTES = 16
const NONCE_BYTES = 18
const derive = promisify(pbkdf2)

type Hmac = ReturnType<typeof createHmac>

/** Computes the verifier of a password. Kafka: common/security/scram/internals/ScramFormatter.java */
export async function scramVerifier(
  mechanism: ScramMechanism,
  password: string,
  options: { readonly iterations?: number; readonly salt?: Buffer } = {},
): Promise<ScramVerifier> {
  const { hash, keyBytes } = SCRAM_MECHANISMS[mechanism]
  const { iterations = MIN_SCRAM_ITERATIONS, salt = randomBytes(SALT_BYTES) } = options
  const salted = await derive(Buffer.from(password), salt, iterations, keyBytes, hash)
  return verifierOfSalted(mechanism, salted, { iterations, salt })
}

/** Computes the verifier from SCRAM's SaltedPassword. */
export function verifierOfSalted(
  mechanism: ScramMechanism,
  salted: Buffer,
  options: { readonly iterations: number; readonly salt: Buffer },
): ScramVerifier {
  const { hash } = SCRAM_MECHANISMS[mechanism]
  const clientKey = hmac(hash, salted, 'Client Key')
  return {
    ...options,
    storedKey: createHash(hash).update(clientKey).digest(),
    serverKey: hmac(hash, salted, 'Server Key'),
  }
}

/**
 * Formats a verifier as PostgreSQL does: `SCRAM-SHA-256$iterations:salt$storedKey:serverKey`, with
 * the salt and keys in base64.
 */
export function formatScramVerifier(mechanism: ScramMechanism, verifier: ScramVerifier): string {
  const { iterations } = verifier
  const [salt, storedKey, serverKey] = [verifier.salt, verifier.storedKey, verifier.serverKey].map(
    (bytes) => bytes.toString('base64'),
  )
  return `${mechanism}$${iterations}:${salt}$${storedKey}:${serverKey}`
}

const BASE64 = '[A-Za-z0-9+/]+={0,2}'
const VERIFIER = new RegExp(
  `^(SCRAM-SHA-(?:256|512))\\$(\\d{1,9}):(${BASE64})\\$(${BASE64}):(${BASE64})$`,
)

/**
 * Parses the output of {@link formatScramVerifier}. Returns undefined for text that does not have
 * that form, and throws InvalidArgumentError for wrong key lengths or iterations.
 */
export function parseScramVerifier(
  text: string,
): { readonly mechanism: ScramMechanism; readonly verifier: ScramVerifier } | undefined {
  const found = VERIFIER.exec(text)
  if (found === null) return undefined
  const mechanism = found[1] as ScramMechanism
  const iterations = Number(found[2])
  const [salt, storedKey, serverKey] = [found[3], found[4], found[5]].map((part = '') =>
    Buffer.from(part, 'base64'),
  ) as [Buffer, Buffer, Buffer]
  const { keyBytes } = SCRAM_MECHANISMS[mechanism]
  if (storedKey.length !== keyBytes || serverKey.length !== keyBytes) {
    throw new InvalidArgumentError(`the keys of ${mechanism} have ${keyBytes} bytes each`)
  }
  if (iterations < MIN_SCRAM_ITERATIONS || iterations > MAX_SCRAM_ITERATIONS) {
    throw new InvalidArgumentError(
      `${iterations} iterations are not allowed; use ${MIN_SCRAM_ITERATIONS} to ${MAX_SCRAM_ITERATIONS}`,
    )
  }
  return { mechanism, verifier: { salt, iterations, storedKey, serverKey } }
}

// The client-first message: a GS2 header without channel binding and with an optional authzid, then
// the name and the nonce. A mandatory extension (`m=`) before the name is not accepted.
const CLIENT_FIRST =
  /^(?<gs2>[ny],(?:a=(?<authzid>[^,]+))?,)(?<bare>n=(?<name>[^,]+),r=(?<nonce>[\x21-\x2b\x2d-\x7e]+)(?<extensions>(?:,[A-Za-z]+=[^,]+)*))$/
const CLIENT_FINAL =
  /^(?<withoutProof>c=(?<binding>[A-Za-z0-9+/=]+),r=(?<nonce>[^,]+)(?:,[A-Za-z]+=[^,]+)*),p=(?<proof>[A-Za-z0-9+/=]+)$/

/**
 * The state after the client's first message. It keeps only hashes and copies of short fields,
 * because the message may be long and the client is not authenticated yet.
 */
interface Challenge {
  readonly name: string
  readonly verifier: ScramVerifier
  readonly binding: string
  readonly nonceHash: string
  /**
   * The unfinished HMACs by the stored key and by the server key, over the first messages of both
   * sides.
   */
  readonly signatures: readonly [client: Hmac, server: Hmac]
}

/**
 * The server's side of one SCRAM exchange. It answers the client's first message with a nonce and a
 * salt. The client's second message proves that it knows the password, and the server answers with
 * its own proof. Delegation tokens are not supported.
 *
 * RFC 5802. Kafka: common/security/scram/internals/ScramSaslServer.java
 */
export class ScramExchange implements SaslExchange {
  readonly #mechanism: ScramMechanism
  readonly #verifierOf: (name: string) => Promise<ScramVerifier>
  readonly #serverNonce: string
  #challenge: Challenge | undefined
  #isOver = false

  /**
   * @param verifierOf returns a user's verifier. For an unknown name it must return one that no
   * password matches, so that names cannot be probed.
   */
  constructor(
    mechanism: ScramMechanism,
    verifierOf: (name: string) => Promise<ScramVerifier>,
    serverNonce: string = randomBytes(NONCE_BYTES).toString('base64'),
  ) {
    this.#mechanism = mechanism
    this.#verifierOf = verifierOf
    this.#serverNonce = serverNonce
  }

  nameTried(): string | undefined {
    return this.#challenge?.name
  }

  step(token: Buffer): Promise<SaslStep> | SaslStep {
    if (this.#isOver) return failed(this.#challenge?.name)
    const text = token.toString('utf8')
    return this.#challenge === undefined ? this.#first(text) : this.#final(text, this.#challenge)
  }

  async #first(text: string): Promise<SaslStep> {
    const {
      gs2 = '',
      authzid,
      bare = '',
      name: saslName = '',
      nonce: clientNonce = '',
      extensions,
    } = CLIENT_FIRST.exec(text)?.groups ?? {}
    const name = decodeName(saslName)
    if (name === undefined || name === '' || name.length > MAX_USER_NAME_LENGTH)
      return failed(undefined)
    if (authzid !== undefined && decodeName(authzid) !== name) return failed(name)
    if (extensions?.includes('tokenauth=true') === true) return failed(name)
    const verifier = await this.#verifierOf(name)
    const nonce = clientNonce + this.#serverNonce
    const answer = `r=${nonce},s=${verifier.salt.toString('base64')},i=${verifier.iterations}`
    const startSignature = (key: Buffer): Hmac =>
      createHmac(SCRAM_MECHANISMS[this.#mechanism].hash, key).update(`${bare},${answer},`)
    this.#challenge = {
      // The name is copied, because a V8 substring would keep the whole message alive.
      name: Buffer.from(name).toString(),
      verifier,
      binding: Buffer.from(gs2).toString('base64'),
      nonceHash: hashOf(nonce),
      signatures: [startSignature(verifier.storedKey), startSignature(verifier.serverKey)],
    }
    return { kind: 'challenge', token: Buffer.from(answer) }
  }

  #final(text: string, challenge: Challenge): SaslStep {
    const { hash, keyBytes } = SCRAM_MECHANISMS[this.#mechanism]
    const { name, verifier, signatures } = challenge
    // An HMAC can be finished only once, so there is no second try.
    this.#isOver = true
    const {
      withoutProof = '',
      binding,
      nonce = '',
      proof = '',
    } = CLIENT_FINAL.exec(text)?.groups ?? {}
    if (binding !== challenge.binding || hashOf(nonce) !== challenge.nonceHash) return failed(name)
    const signature = signatures[0].update(withoutProof).digest()
    const clientProof = Buffer.from(proof, 'base64')
    if (clientProof.length !== keyBytes) return failed(name)
    const clientKey = Buffer.from(clientProof.map((byte, i) => byte ^ (signature[i] ?? 0)))
    const storedKey = createHash(hash).update(clientKey).digest()
    if (!hasStoredKey(verifier, storedKey)) return failed(name)
    const serverSignature = signatures[1].update(withoutProof).digest('base64')
    return { kind: 'done', token: Buffer.from(`v=${serverSignature}`), user: name }
  }
}

function failed(user: string | undefined): SaslStep {
  return { kind: 'failed', user }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

function hmac(hash: string, key: Buffer, text: string): Buffer {
  return createHmac(hash, key).update(text).digest()
}

/** Decodes `=2C` to a comma and `=3D` to an equals sign; undefined for any other `=`. */
function decodeName(text: string): string | undefined {
  if (/=(?!2C|3D)/.test(text)) return undefined
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=')
}

/**
 * Compares a key with a verifier's stored key in constant time. The calling program may have made
 * the verifier, so its key is passed to Node as a view; base/platform/allocation.ts explains why.
 */
export function hasStoredKey(verifier: ScramVerifier, storedKey: Buffer): boolean {
  return timingSafeEqual(storedKey, asBuffer(verifier.storedKey))
}
