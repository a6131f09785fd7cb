/**
 * Cuts the encrypted bytes from a client into pieces, each of which takes little time to decrypt.
 * server/network/tls/encrypted-stream.ts passes them to TLS one at a time.
 */

/**
 * The size of a TLS record's header, which has the type, the version and the length of the body.
 * RFC 8446, 5.1
 */
export const RECORD_HEADER_BYTES = 5
export const PIECE_BYTES = 8192
/**
 * The most TLS records in a piece. Each record may update the key, which takes 20 µs, or become a
 * buffer of one byte.
 */
const PIECE_RECORDS = 16
const APPLICATION_DATA = 23
/**
 * The length of an encrypted alert in TLS 1.3, which hides the type but not the length: two bytes,
 * the type and the tag.
 */
const HIDDEN_ALERT_BYTES = 19

/** A run of received bytes that is passed to TLS at one time. */
export interface TlsPiece {
  readonly bytes: number
  /** The number of TLS records whose headers end in the piece. */
  readonly records: number
  /** Whether one of those records looks like an alert or a part of a handshake. */
  readonly hasControl: boolean
}

/**
 * Follows the record boundaries of one connection, and cuts its bytes into pieces with few bytes
 * and few records.
 */
export class PieceCutter {
  #headerBytes = 0
  #type = 0
  /**
   * The last two header bytes that were read, which give the record's length once the header is
   * complete.
   */
  #length = 0
  #bodyLeft = 0

  /**
   * Returns the next piece.
   * @param rest the bytes after the previous piece, which must not be empty
   */
  next(rest: Buffer): TlsPiece {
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
