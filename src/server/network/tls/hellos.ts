/** What TLS sends in the clear, as far as the limits of a hello need it. RFC 8446, 4 and 5.1 */
import { RECORD_HEADER_BYTES } from './pieces.ts'

/** Of a client's first message. Clients send about 2 KB. OpenSSL looks for each share of a key among all groups. */
export const MAX_HELLO_BYTES = 16_384
const HANDSHAKE_RECORD = 22
/** The type of a message, and its length. */
const MESSAGE_HEADER_BYTES = 4
const SERVER_HELLO = 2
/** How the random bytes of a server's hello begin if it asks for a second one, and where they are. RFC 8446, 4.1.3 */
const RETRY = { bytes: Buffer.from('cf21ad74e59a6111', 'hex'), at: 11 }
/** Clients send one record, or a few. All are looked at again with each read. */
const MAX_HELLO_RECORDS = 64
const RECORD_TYPES: readonly (number | undefined)[] = [20, 21, HANDSHAKE_RECORD, 23]

/** Behind the version and the random bytes of a hello. */
const SESSION_ID_AT = 34
/** `status_request` and `certificate_authorities`. OpenSSL makes objects of each name in them. */
const EXTENSIONS_WITH_NAMES = [5, 47]
/** The most memory that OpenSSL keeps for a byte of those, and for any other. */
const COST = { names: 50, other: 6 }
/** A connection may always keep so much of its hello, */
const OWN_BYTES = 4096 * COST.other
/** and all of a listener so much beyond that. */
const SHARED_BYTES = 64 * 1024 * 1024

export type Hello = 'complete' | 'incomplete' | 'refused'

/** Whether a client's first message, which may come in several records, is there. What is not TLS is left to OpenSSL, which says why. */
export function helloIn(bytes: Buffer): Hello {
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
  // OpenSSL passes over some records of other types, and would read on.
  return at < bytes.length ? 'refused' : 'incomplete'
}

/** Follows the messages that a client sends in the clear. OpenSSL sets memory aside for all that one claims, up to 128 KB. */
export class HelloSizes {
  /** About the memory that OpenSSL keeps for the largest hello so far, until the connection ends. */
  keptBytes = 0
  readonly #record: number[] = []
  readonly #message: number[] = []
  #body: Buffer | undefined
  #filled = 0
  #recordLeft = 0
  #isHandshake = false

  /** Whether no message is too long so far. */
  allow(bytes: Buffer): boolean {
    for (const byte of bytes) {
      if (this.#recordLeft === 0) {
        if (this.#record.push(byte) < RECORD_HEADER_BYTES) continue
        const [type, , , high = 0] = this.#record.splice(0)
        this.#isHandshake = type === HANDSHAKE_RECORD
        this.#recordLeft = (high << 8) | byte
        continue
      }
      this.#recordLeft--
      if (!this.#isHandshake) continue
      if (this.#body !== undefined) this.#body[this.#filled++] = byte
      else if (this.#message.push(byte) === MESSAGE_HEADER_BYTES) {
        const size = Buffer.from(this.#message.splice(0)).readUIntBE(1, 3)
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

/** Of the body of a hello. OpenSSL refuses one whose lengths do not fit. */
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

/** The memory of unusual hellos, such as one that names all authorities that its client trusts. */
export class HelloBudget {
  readonly #byOwner = new Map<object, number>()
  #bytes = 0

  /** Sets what a connection keeps; 0 when it ends. @returns false if there is no room */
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

/** Whether the server's message is a hello that asks for no second one. */
export function acceptsHello(written: Buffer): boolean {
  const isHello = written[0] === HANDSHAKE_RECORD && written[RECORD_HEADER_BYTES] === SERVER_HELLO
  return isHello && !written.subarray(RETRY.at, RETRY.at + RETRY.bytes.length).equals(RETRY.bytes)
}
