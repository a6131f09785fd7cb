import { asBuffer } from '../base/bytes/views.ts'
import {
  CompressionFailedError,
  DecompressedTooLargeError,
  type KafkatsError,
  type Place,
} from '../base/errors.ts'
import { machineFailureOf } from '../base/machine-failure.ts'
import { unpooledBuffer } from '../base/platform/allocation.ts'

/** A piece takes some hundred bytes beside its own, so this many are joined if they are small. */
const JOINED_PIECES = 1000
const SMALL_PIECE_BYTES = 4096

/**
 * What one stream decompresses to, collected piece by piece and never above a limit.
 *
 * A decoder calls `claim` with a size it read from the input, before anything of that size exists, then `add`
 * with the bytes. Both throw {@link DecompressedTooLargeError} as soon as the total would pass the limit.
 */
export class DecompressedOutput {
  readonly #maxBytes: number
  readonly #place: Place
  readonly #pieces: Uint8Array[] = []
  /** All pieces so far, if the stream says how long it is. */
  #whole: Buffer | undefined
  #length = 0
  #keptCount = 0
  #piecesLeft: number

  /** @param maxPieces more count as too large: even an empty one takes a call of the codec, and its time */
  constructor(maxBytes: number, place: Place, maxPieces = Infinity) {
    this.#piecesLeft = maxPieces
    this.#maxBytes = maxBytes
    this.#place = place
  }

  /** Bytes that may still come. */
  get room(): number {
    return this.#maxBytes - this.#length
  }

  /** Throws unless `bytes` more bytes stay within the limit. */
  claim(bytes: number): void {
    if (bytes > this.room) throw this.tooLarge()
  }

  /**
   * Before the first piece of many: sets memory aside for all of them, so that they are not kept beside the result.
   * @param bytes what they amount to as far as that is known, in proportion to the input
   */
  expect(bytes: number): void {
    this.#whole = unpooledBuffer(Math.min(bytes, this.room))
  }

  add(piece: Uint8Array): void {
    this.claim(piece.length)
    if (--this.#piecesLeft < 0) throw this.tooLarge()
    const at = this.#length
    this.#length += piece.length
    if (piece.length === 0) return
    if (this.#whole !== undefined) {
      if (this.#length <= this.#whole.length) {
        this.#whole.set(piece, at)
        return
      }
      // There is more than was expected.
      this.#pieces.push(this.#whole.subarray(0, at))
      this.#whole = undefined
    }
    // node:zlib returns a view of a whole chunk; kept as it is, a stream of tiny pieces would hold far more than the limit.
    const memoryBytes = piece.buffer.byteLength
    const isOnlySmall = at === 0 && memoryBytes <= Buffer.poolSize
    const mostlyUnused = memoryBytes > 2 * piece.length && !isOnlySmall
    this.#pieces.push(mostlyUnused ? Buffer.from(piece) : piece)
    if (++this.#keptCount % JOINED_PIECES === 0) this.#joinSmall()
  }

  #joinSmall(): void {
    const last = this.#pieces.slice(-JOINED_PIECES)
    const bytes = last.reduce((sum, { length }) => sum + length, 0)
    if (bytes > JOINED_PIECES * SMALL_PIECE_BYTES) return
    this.#pieces.splice(-JOINED_PIECES, JOINED_PIECES, Buffer.concat(last, bytes))
  }

  /** All bytes in one buffer. */
  join(): Buffer {
    if (this.#whole !== undefined) return this.#whole.subarray(0, this.#length)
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

  /** The error for input that is not a stream of `codec`, unless `cause` is a failure of the machine. */
  broken(codec: string, message: string, cause?: unknown): KafkatsError {
    return (
      machineFailureOf(cause) ??
      new CompressionFailedError(`${codec}: ${message}`, { ...this.#place, cause })
    )
  }
}
