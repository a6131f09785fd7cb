/**
 * Parses just enough of the unencrypted start of a TLS handshake to limit the size of a
 * ClientHello, and the memory that OpenSSL keeps for it. RFC 8446, 4 and 5.1
 */
import { RECORD_HEADER_BYTES } from './pieces.ts'

/**
 * The maximum size of a ClientHello. Clients send about 2 KB. A long one is expensive, because
 * OpenSSL searches all groups for each key share.
 */
export const MAX_HELLO_BYTES = 16_384
const HANDSHAKE_RECORD = 22
/** The size of a handshake message's header, which has its type and length. */
const MESSAGE_HEADER_BYTES = 4
const SERVER_HELLO = 2
/**
 * The first random bytes of a ServerHello that is a HelloRetryRequest, and their position in the
 * record. RFC 8446, 4.1.3
 */
const RETRY = { bytes: Buffer.from('cf21ad74e59a6111', 'hex'), at: 11 }
/**
 * The maximum number of TLS records in a ClientHello. Clients send one or a few, and all are parsed
 * again at each read.
 */
const MAX_HELLO_RECORDS = 64
/** The content types of TLS records: change_cipher_spec, alert, handshake and application_data. */
const RECORD_TYPES: readonly (number | undefined)[] = [20, 21, HANDSHAKE_RECORD, 23]

/** The position of the session id in a hello's body, after the version and the random bytes. */
const SESSION_ID_AT = 34
/**
 * The extensions `status_request` and `certificate_authorities`. OpenSSL makes objects of each name
 * in them.
 */
const EXTENSIONS_WITH_NAMES = [5, 47]
/**
 * The most memory that OpenSSL keeps per byte of those extensions, and per other byte of a hello.
 */
const COST = { names: 50, other: 6 }
/** The memory that each connection may always keep for its hello. */
const OWN_BYTES = 4096 * COST.other
/** The memory beyond {@link OWN_BYTES} that all connections of a listener may keep together. */
const SHARED_BYTES = 64 * 1024 * 1024

export type HelloStatus = 'complete' | 'incomplete' | 'refused'

/**
 * Tells whether `bytes` hold a complete ClientHello, which may span several records. Bytes that are
 * not TLS count as complete, so that OpenSSL reports what is wrong with them.
 */
export function helloStatusOf(bytes: Buffer): HelloStatus {
  if (!RECORD_TYPES.includes(bytes[0])) return 'complete'
  const parts: Buffer[] = []
  let at = 0
  while (bytes[at] === HANDSHAKE_RECORD) {
    if (parts.length === MAX_HELLO_RECORDS) return 'refused'
    const start = at + RECORD_HEADER_BYTES
    if (start > bytes.length) return 'incomplete'
    at = start + bytes.readUInt16BE(start - 2)
    parts.push(bytes.subarray(start, at))
  }
  const message = Buffer.concat(parts)
  const isComplete =
    message.length >= MESSAGE_HEADER_BYTES &&
    message.length >= MESSAGE_HEADER_BYTES + message.readUIntBE(1, 3)
  if (isComplete) return 'complete'
  // A record of another type is refused, because OpenSSL skips some of them and would read on.
  return at < bytes.length ? 'refused' : 'incomplete'
}

/**
 * Tracks the sizes of the handshake messages that a client sends unencrypted. OpenSSL allocates as
 * much as a message claims to have, up to 128 KB.
 */
export class HelloSizes {
  /**
   * The approximate memory that OpenSSL keeps for the largest hello so far, until the connection
   * ends.
   */
  keptBytes = 0
  /** The bytes of the record header that is being read. */
  readonly #recordHeader: number[] = []
  /** The bytes of the handshake message header that is being read. */
  readonly #messageHeader: number[] = []
  /**
   * The body of the current handshake message, of which `#filled` bytes have arrived. It is
   * undefined between messages.
   */
  #body: Buffer | undefined
  #filled = 0
  #recordLeft = 0
  #isHandshake = false

  /** Parses the next bytes from the client, and returns false if a message is too long. */
  allow(bytes: Buffer): boolean {
    for (const byte of bytes) {
      if (this.#recordLeft === 0) {
        if (this.#recordHeader.push(byte) < RECORD_HEADER_BYTES) continue
        // A record's header has the type, two bytes of version and two of length. `byte` is the
        // length's low byte.
        const [type, , , high = 0] = this.#recordHeader.splice(0)
        this.#isHandshake = type === HANDSHAKE_RECORD
        this.#recordLeft = (high << 8) | byte
        continue
      }
      this.#recordLeft--
      if (!this.#isHandshake) continue
      if (this.#body !== undefined) this.#body[this.#filled++] = byte
      else if (this.#messageHeader.push(byte) === MESSAGE_HEADER_BYTES) {
        const size = Buffer.from(this.#messageHeader.splice(0)).readUIntBE(1, 3)
        if (size > MAX_HELLO_BYTES) return false
        this.#body = Buffer.allocUnsafe(size)
        this.#filled = 0
      }
      if (this.#body?.length !== this.#filled) continue
      this.keptBytes = Math.max(this.keptBytes, keptBytesOf(this.#body))
      this.#body = undefined
    }
    return true
  }
}

/**
 * Estimates the memory that OpenSSL keeps for the body of a hello. The lengths in it are not
 * validated, because OpenSSL refuses a hello in which they do not fit.
 */
function keptBytesOf(hello: Buffer): number {
  const uint16 = (at: number): number => ((hello[at] ?? 0) << 8) | (hello[at + 1] ?? 0)
  const ciphersAt = SESSION_ID_AT + 1 + (hello[SESSION_ID_AT] ?? 0)
  const compressionsAt = ciphersAt + 2 + uint16(ciphersAt)
  const extensionsAt = compressionsAt + 1 + (hello[compressionsAt] ?? 0)
  let names = 0
  for (let at = extensionsAt + 2; at < hello.length; at += 4 + uint16(at + 2)) {
    if (EXTENSIONS_WITH_NAMES.includes(uint16(at)))
      names += Math.min(uint16(at + 2), hello.length - at)
  }
  return names * COST.names + (hello.length - names) * COST.other
}

/**
 * Limits the memory of a listener's unusually large hellos, such as one that names all authorities
 * that its client trusts.
 */
export class HelloBudget {
  readonly #byOwner = new Map<object, number>()
  #bytes = 0

  /**
   * Sets the memory that a connection keeps, which must be set to 0 when it ends. Returns false if
   * there is no room.
   */
  set(owner: object, keptBytes: number): boolean {
    const own = Math.max(0, keptBytes - OWN_BYTES)
    const all = this.#bytes + own - (this.#byOwner.get(owner) ?? 0)
    if (all > SHARED_BYTES) return false
    this.#bytes = all
    if (own === 0) this.#byOwner.delete(owner)
    else this.#byOwner.set(owner, own)
    return true
  }
}

/** Whether the bytes that the server writes are a ServerHello, and not a HelloRetryRequest. */
export function acceptsHello(written: Buffer): boolean {
  const isHello = written[0] === HANDSHAKE_RECORD && written[RECORD_HEADER_BYTES] === SERVER_HELLO
  return isHello && !written.subarray(RETRY.at, RETRY.at + RETRY.bytes.length).equals(RETRY.bytes)
}
