/** What TLS sends in the clear, as far as the limits of a hello need it. RFC 8446, 4 and 5.1 */

/** Of a client's first message. Clients send about 2 KB. */
const MAX_HELLO_BYTES = 16_384
/** The type of a TLS record, its version, and the length of what follows. */
const RECORD_HEADER_BYTES = 5
const HANDSHAKE_RECORD = 22
/** The type of a message, and its length. */
const MESSAGE_HEADER_BYTES = 4
const SERVER_HELLO = 2
/** How the random bytes of a server's hello begin if it asks for a second one, and where they are. RFC 8446, 4.1.3 */
const RETRY = { bytes: Buffer.from('cf21ad74e59a6111', 'hex'), at: 11 }
/** Clients send one record, or a few. All are looked at again with each read. */
const MAX_HELLO_RECORDS = 64
const RECORD_TYPES: readonly (number | undefined)[] = [20, 21, HANDSHAKE_RECORD, 23]

export type Hello = 'complete' | 'incomplete' | 'refused'

/** Whether a client's first message, which may come in several records, is there. What is not TLS is left to OpenSSL, which says why. */
export function helloIn(bytes: Buffer): Hello {
  if (!RECORD_TYPES.includes(bytes[0])) return 'complete'
  // OpenSSL looks for each share of a key among all groups.
  if (bytes.length > MAX_HELLO_BYTES) return 'refused'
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
  readonly #record: number[] = []
  readonly #message: number[] = []
  #recordLeft = 0
  #messageLeft = 0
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
      if (this.#messageLeft > 0) this.#messageLeft--
      else if (this.#message.push(byte) === MESSAGE_HEADER_BYTES) {
        this.#messageLeft = Buffer.from(this.#message.splice(0)).readUIntBE(1, 3)
        if (this.#messageLeft > MAX_HELLO_BYTES) return false
      }
    }
    return true
  }
}

/** Whether the server's message is a hello that asks for no second one. */
export function acceptsHello(written: Buffer): boolean {
  const isHello = written[0] === HANDSHAKE_RECORD && written[RECORD_HEADER_BYTES] === SERVER_HELLO
  return isHello && !written.subarray(RETRY.at, RETRY.at + RETRY.bytes.length).equals(RETRY.bytes)
}
