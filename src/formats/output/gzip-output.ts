/**
 * Compresses an output file with gzip on several threads. The data is divided into parts that are
 * deflated independently and then concatenated.
 */
import { crc32 } from '../../base/bytes/checksum.ts'
import { joinedCrc32 } from '../../base/bytes/joined-crc.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { codecPool } from '../../records/codec-pool.ts'
import { GZIP_HEADER, type GzipSum, writeGzipEnd } from '../../records/gzip.ts'
import type { OutputFile } from './output-path.ts'

const PART_BYTES = 256 * 1024

/**
 * The deflate stream of a gzip member, without its header and trailer. It is divided into parts of
 * a fixed size, so the result does not depend on the sizes of the writes.
 */
export class GzipBody {
  /** The CRC-32 and the uncompressed size of all parts that have ended. */
  sum: GzipSum = { crc: 0, size: 0 }
  readonly #take: (part: Buffer) => void
  readonly #plain = unpooledBuffer(PART_BYTES)
  #length = 0

  /** @param take receives each compressed part, and must copy any bytes that it keeps */
  constructor(take: (part: Buffer) => void) {
    this.#take = take
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const fitting = bytes.subarray(at, (at += PART_BYTES - this.#length))
      this.#plain.set(fitting, this.#length)
      if ((this.#length += fitting.length) === PART_BYTES) this.endPart()
    }
  }

  endPart(): void {
    if (this.#length === 0) return
    const bytes = this.#plain.subarray(0, this.#length)
    this.#length = 0
    this.sum = { crc: crc32(bytes, this.sum.crc), size: this.sum.size + bytes.length }
    codecPool.compress({ codec: 'gzip', isGzipPart: true }, bytes, this.#take)
  }

  /** Ends the current part, and waits until `take` has received all parts. */
  flush(): void {
    this.endPart()
    codecPool.finish()
  }
}

/** Writes a file as one gzip member, because some readers stop after the first. */
export class GzipOutput {
  readonly #file: Pick<OutputFile, 'write'>
  readonly #waiting: Uint8Array[] = [GZIP_HEADER]
  readonly body = new GzipBody((part) => this.#waiting.push(Buffer.from(part)))
  #hasFailed = false

  constructor(file: Pick<OutputFile, 'write'>) {
    this.#file = file
  }

  write(bytes: Uint8Array): Promise<void> {
    this.body.write(bytes)
    return this.#writeWaiting()
  }

  /**
   * Appends the compressed parts that another {@link GzipBody} has made, such as a worker's. `sum`
   * describes their uncompressed bytes.
   */
  join(parts: Uint8Array, sum: GzipSum): Promise<void> {
    const { body } = this
    body.flush()
    body.sum = { crc: joinedCrc32(body.sum.crc, sum), size: body.sum.size + sum.size }
    this.#waiting.push(parts)
    return this.#writeWaiting()
  }

  /** Starts the member again. The caller must empty the file. */
  restart(): void {
    this.body.flush()
    this.body.sum = { crc: 0, size: 0 }
    this.#waiting.splice(0, Infinity, GZIP_HEADER)
  }

  finish(): Promise<void> {
    this.body.flush()
    this.#waiting.push(writeGzipEnd(this.body.sum))
    return this.#writeWaiting()
  }

  /**
   * Writes the queued bytes. Nothing is written after a failure, because the file would then have a
   * gap.
   */
  async #writeWaiting(): Promise<void> {
    if (this.#hasFailed) return
    // The flag stays set if a write throws.
    this.#hasFailed = true
    for (const bytes of this.#waiting.splice(0)) await this.#file.write(bytes)
    this.#hasFailed = false
  }
}
