/** The type of a TLS record, its version, and the length of what follows. RFC 8446, 5.1 */
export const RECORD_HEADER_BYTES = 5
export const PIECE_BYTES = 8192
/** Each may update the key, which takes 20 µs, or become a buffer of one byte. */
const PIECE_RECORDS = 16
const APPLICATION_DATA = 23
/** TLS 1.3 hides the type of an alert, but not its length: two bytes, the type and the tag. */
const HIDDEN_ALERT_BYTES = 19

/** What TLS gets at a time. */
export interface Piece {
  readonly bytes: number
  /** Whose headers end in it. */
  readonly records: number
  /** One of them looks like an alert or a part of a handshake. */
  readonly hasControl: boolean
}

/** Cuts what a client sends into pieces with few bytes and few records. */
export class PieceCutter {
  #headerBytes = 0
  #type = 0
  /** The last two bytes of a header. */
  #length = 0
  #bodyLeft = 0

  /** @param rest begins behind the last piece, and is not empty */
  next(rest: Buffer): Piece {
    const end = Math.min(rest.length, PIECE_BYTES)
    let [bytes, records, hasControl] = [0, 0, false]
    for (;;) {
      const body = Math.min(this.#bodyLeft, end - bytes)
      this.#bodyLeft -= body
      bytes += body
      if (bytes === end || records === PIECE_RECORDS) return { bytes, records, hasControl }
      if (this.#headerBytes === 0) this.#type = rest.readUInt8(bytes)
      this.#length = ((this.#length << 8) | rest.readUInt8(bytes++)) & 0xffff
      if (++this.#headerBytes < RECORD_HEADER_BYTES) continue
      this.#headerBytes = 0
      this.#bodyLeft = this.#length
      hasControl ||= this.#type !== APPLICATION_DATA || this.#length === HIDDEN_ALERT_BYTES
      records++
    }
  }
}
