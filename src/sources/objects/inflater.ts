import { Gunzip, InflateRaw, type ZlibOptions } from 'minizlib'
import { crc32 } from '../../base/bytes/checksum.ts'
import { CorruptObjectError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { bufferOf, type Bytes } from './bytes.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'

/**
 * The number of input bytes in one step. Deflate compresses at most 1,032-fold, so a step produces
 * about 16 MiB at most.
 */
const STEP_BYTES = 16 * 1024
const OUTPUT_CHUNK_BYTES = 256 * 1024

/**
 * Decompresses a gzip or deflate stream synchronously from its beginning, and keeps only the output
 * of the last step in memory.
 */
export class Inflater {
  /** The position in the output of the next byte that {@link next} returns. */
  position = 0
  /** The number of input bytes that have been consumed. */
  inputPosition = 0
  readonly #input: Bytes
  readonly #name: string
  readonly #stream: Gunzip | InflateRaw
  readonly #output: Buffer[] = []
  /** All output buffers of the last step, which the next step frees. */
  readonly #stepBuffers: Buffer[] = []
  #failure: unknown
  #isEnded = false
  #crc = 0

  /** @param name the name of the file, for errors */
  constructor(format: 'gzip' | 'deflate', input: Bytes, name: string) {
    // minizlib passes its options on to node:zlib.
    const options: ZlibOptions & { chunkSize: number } = { chunkSize: OUTPUT_CHUNK_BYTES }
    this.#input = input
    this.#name = name
    this.#stream = format === 'gzip' ? new Gunzip(options) : new InflateRaw(options)
    this.#stream.on('data', (piece) => {
      this.#output.push(piece)
      this.#stepBuffers.push(piece)
    })
    this.#stream.on('error', (error) => (this.#failure = error))
  }

  /** The CRC-32 of all bytes that have been returned so far. */
  get crc(): number {
    return this.#crc >>> 0
  }

  /**
   * Returns the next bytes, at most `maxBytes` of them, or undefined at the end. They are valid
   * only until the next call. Throws CorruptObjectError.
   */
  next(maxBytes: number): Buffer | undefined {
    while (this.#output.length === 0 && !this.#isEnded) this.#step()
    const [first] = this.#output
    if (first === undefined) return undefined
    if (first.length > maxBytes) this.#output[0] = first.subarray(maxBytes)
    else this.#output.shift()
    const piece = first.subarray(0, maxBytes)
    this.position += piece.length
    this.#crc = crc32(piece, this.#crc)
    return piece
  }

  /**
   * Reads from a position that must be at or after {@link position}. The result is shorter than
   * `length` only at the end of the stream.
   */
  read(position: number, length: number): Buffer {
    while (this.position < position && this.next(position - this.position) !== undefined);
    const bytes = unpooledBuffer(length)
    let done = 0
    for (let piece; done < length && (piece = this.next(length - done)) !== undefined;) {
      done += piece.copy(bytes, done)
    }
    return bytes.subarray(0, done)
  }

  close(): void {
    this.#stream.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #step(): void {
    if (this.#failure !== undefined) {
      throwIfMachineFailure(this.#failure)
      const reason = messageOf(this.#failure).replace(/^(zlib: )+/, '')
      throw new CorruptObjectError(`${this.#name} cannot be decompressed: ${reason}`, {
        file: this.#name,
        hint: 'the file is damaged or incomplete; copy it again',
      })
    }
    for (const piece of this.#stepBuffers.splice(0)) {
      // Each buffer is either a copy or the only user of one of zlib's chunks, so its memory can be
      // freed.
      const { buffer } = piece
      freeBuffer(
        buffer.byteLength === OUTPUT_CHUNK_BYTES ? new Uint8Array(buffer, 0) : piece,
        STEP_BYTES,
      )
    }
    const length = Math.min(STEP_BYTES, this.#input.size - this.inputPosition)
    if (length > 0) this.#stream.write(bufferOf(this.#input, this.inputPosition, length))
    else this.#stream.end()
    this.inputPosition += length
    this.#isEnded = length === 0 && this.#failure === undefined
  }
}
