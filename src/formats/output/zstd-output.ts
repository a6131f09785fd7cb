import { finished } from 'node:stream/promises'
import { constants, createZstdCompress, type ZstdCompress } from 'node:zlib'
import type { OutputFile } from './output-path.ts'

const CHUNK_BYTES = 256 * 1024

/** Writes a file as one zstd frame with a checksum, because some readers stop after the first frame. */
export class ZstdOutput {
  readonly #file: Pick<OutputFile, 'write'>
  #frame = new Frame()
  #hasFailed = false

  constructor(file: Pick<OutputFile, 'write'>) {
    this.#file = file
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#frame.write(bytes)
    await this.#writeWaiting()
  }

  /** Starts the frame again. The caller must empty the file. */
  restart(): void {
    this.#frame.abandon()
    this.#frame = new Frame()
  }

  async finish(): Promise<void> {
    await this.#frame.end()
    await this.#writeWaiting()
  }

  /**
   * Writes the compressed bytes that are ready. Nothing is written after a failure, because the
   * file would then have a gap.
   */
  async #writeWaiting(): Promise<void> {
    if (this.#hasFailed) return
    // The flag stays set if a write throws.
    this.#hasFailed = true
    for (const bytes of this.#frame.waiting.splice(0)) await this.#file.write(bytes)
    this.#hasFailed = false
  }
}

/**
 * One zstd frame. It is compressed in Node's thread pool while the caller produces the next bytes,
 * and its output collects in `waiting`.
 */
class Frame {
  readonly waiting: Buffer[] = []
  readonly #stream: ZstdCompress = createZstdCompress({
    chunkSize: CHUNK_BYTES,
    params: { [constants.ZSTD_c_checksumFlag]: 1 },
  }).on('data', (bytes: Buffer) => this.waiting.push(bytes))
  /** Resolves when the stream has ended, with its error if it failed. */
  readonly #ended: Promise<unknown> = finished(this.#stream).catch((error: unknown) => error)
  #lastWrite: Promise<unknown> | undefined

  async write(bytes: Uint8Array): Promise<void> {
    const copy = Buffer.from(bytes)
    await this.#lastWrite
    if (this.#stream.errored) throw this.#stream.errored
    // A stream that fails does not call the callback of `write`, so its `close` event ends the wait
    // too.
    this.#lastWrite = new Promise((resolve) => {
      this.#stream.once('close', resolve).write(copy, () => {
        this.#stream.off('close', resolve)
        resolve(undefined)
      })
    })
  }

  async end(): Promise<void> {
    this.#stream.end()
    await this.#ended
    if (this.#stream.errored) throw this.#stream.errored
  }

  abandon(): void {
    this.#stream.destroy()
  }
}
