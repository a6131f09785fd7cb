import { asBuffer } from '../base/bytes/views.ts'
import {
  CompressionFailedError,
  DecompressedTooLargeError,
  type KafkatsError,
  type Place,
} from '../base/errors.ts'
import { machineFailureOf } from '../base/machine-failure.ts'
import { unpooledBuffer } from '../base/platform/allocation.ts'

/**
 * Each piece costs some hundred bytes of memory beyond its content. So after every `JOINED_PIECES`
 * pieces, these are joined into one buffer if their average size is at most `SMALL_PIECE_BYTES`.
 */
const JOINED_PIECES = 1000
const SMALL_PIECE_BYTES = 4096

/**
 * Collects the decompressed bytes of one stream, piece by piece, and enforces a limit on their
 * size.
 *
 * A decoder calls `claim` with a size that it has read from the input, before it allocates anything
 * of that size, and then `add` with the bytes. Both throw {@link DecompressedTooLargeError} as soon
 * as the total would exceed the limit.
 */
export class DecompressedOutput {
  readonly #maxBytes: number
  readonly #place: Place
  readonly #pieces: Uint8Array[] = []
  /**
   * The buffer that {@link expect} has allocated, into which all pieces so far were copied. It is
   * undefined if no size was expected, or the pieces have outgrown it.
   */
  #preallocated: Buffer | undefined
  #length = 0
  /** The number of pieces that were added to `#pieces`, including those that were joined since. */
  #keptCount = 0
  #piecesLeft: number

  /**
   * @param maxPieces a stream with more pieces counts as too large, because even an empty piece
   * costs the time of a codec call
   */
  constructor(maxBytes: number, place: Place, maxPieces = Infinity) {
    this.#piecesLeft = maxPieces
    this.#maxBytes = maxBytes
    this.#place = place
  }

  /** The number of bytes that may still be added. */
  get room(): number {
    return this.#maxBytes - this.#length
  }

  /** Throws unless `bytes` more bytes stay within the limit. */
  claim(bytes: number): void {
    if (bytes > this.room) throw this.tooLarge()
  }

  /**
   * Allocates one buffer for all pieces, so that they need not be kept in addition to the joined
   * result. Call it before the first piece.
   * @param bytes the total size of the pieces as far as it is known; the caller keeps it in
   * proportion to the size of the input
   */
  expect(bytes: number): void {
    this.#preallocated = unpooledBuffer(Math.min(bytes, this.room))
  }

  add(piece: Uint8Array): void {
    this.claim(piece.length)
    if (--this.#piecesLeft < 0) throw this.tooLarge()
    const at = this.#length
    this.#length += piece.length
    if (piece.length === 0) return
    if (this.#preallocated !== undefined) {
      if (this.#length <= this.#preallocated.length) {
        this.#preallocated.set(piece, at)
        return
      }
      // The stream is longer than expected, so continue with separate pieces.
      this.#pieces.push(this.#preallocated.subarray(0, at))
      this.#preallocated = undefined
    }
    // node:zlib returns a view of a whole chunk. Unless such views were copied, a stream of tiny
    // pieces would retain far more memory than the limit.
    const memoryBytes = piece.buffer.byteLength
    const isSmallFirstPiece = at === 0 && memoryBytes <= Buffer.poolSize
    const mostlyUnused = memoryBytes > 2 * piece.length && !isSmallFirstPiece
    this.#pieces.push(mostlyUnused ? Buffer.from(piece) : piece)
    if (++this.#keptCount % JOINED_PIECES === 0) this.#joinSmall()
  }

  #joinSmall(): void {
    const last = this.#pieces.slice(-JOINED_PIECES)
    const bytes = last.reduce((sum, { length }) => sum + length, 0)
    if (bytes > JOINED_PIECES * SMALL_PIECE_BYTES) return
    this.#pieces.splice(-JOINED_PIECES, JOINED_PIECES, Buffer.concat(last, bytes))
  }

  /** Returns all decompressed bytes in one buffer. */
  join(): Buffer {
    if (this.#preallocated !== undefined) return this.#preallocated.subarray(0, this.#length)
    const [first] = this.#pieces
    if (first !== undefined && this.#pieces.length === 1) {
      return Buffer.isBuffer(first) ? first : asBuffer(first)
    }
    return Buffer.concat(this.#pieces, this.#length)
  }

  tooLarge(): DecompressedTooLargeError {
    return new DecompressedTooLargeError(
      `the payload decompresses to more than ${this.#maxBytes} bytes`,
      {
        ...this.#place,
        hint:
          'If the data is trusted, raise the limit: maxDecompressedBytes in the library, ' +
          '--max-decompressed-bytes for "kafkats read" and "kafkats export".',
      },
    )
  }

  /**
   * Returns the error for input that is not a valid stream of `codec`. If `cause` is a failure of
   * the machine, such as a lack of memory, the error for that is returned instead.
   */
  broken(codec: string, message: string, cause?: unknown): KafkatsError {
    return (
      machineFailureOf(cause) ??
      new CompressionFailedError(`${codec}: ${message}`, { ...this.#place, cause })
    )
  }
}
