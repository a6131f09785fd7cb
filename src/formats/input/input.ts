import { closeSync, createReadStream, fstatSync, openSync, ReadStream, readSync } from 'node:fs'
import { pipeline, Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import { GZIP_MAGIC } from '../../base/bytes/signatures.ts'
import { yieldEvery } from '../../base/concurrency/yield-every.ts'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { acquireIoBuffer, releaseIoBuffer } from '../../storage/index.ts'
import { inMebibytes, MAX_LINE_BYTES } from './limits.ts'

const CHUNK_BYTES = 256 * 1024
/**
 * The size of a file's chunks after the first. They are larger because each chunk has a fixed cost
 * in the readers. The first stays smaller, because the checks of a file's beginning scan it.
 */
const LATER_FILE_CHUNK_BYTES = 512 * 1024
const YIELD_EVERY_MS = 50

/** The compression formats that are unpacked, with their magic bytes. */
const COMPRESSIONS = [
  {
    codec: 'gzip',
    magic: GZIP_MAGIC,
    open: () => createGunzip({ chunkSize: CHUNK_BYTES }),
  },
  {
    codec: 'zstd',
    magic: [0x28, 0xb5, 0x2f, 0xfd],
    open: () => createZstdDecompress({ chunkSize: CHUNK_BYTES }),
  },
] as const

/** The methods of a readable stream that an `Input` uses. */
interface Chunks extends AsyncIterable<Buffer> {
  destroy(): void
}

export interface InputOptions {
  /** Whether the whole input is one value. It is then not decompressed, and its size is limited. */
  readonly isWhole?: boolean
}

/** Opens an input as {@link Input.open} does. */
export type OpenInput = (path: string | undefined, options?: InputOptions) => Input

/**
 * The bytes of an input file or of stdin, chunk by chunk. Gzip and zstd are recognised by their
 * magic bytes and decompressed.
 */
export class Input {
  /** The path as the user gave it, or `stdin`. */
  readonly name: string
  /** The size of the file as it is stored; undefined for a pipe or a terminal. */
  readonly sizeInBytes: number | undefined
  readonly #stream: Chunks
  /** The decompressed bytes. */
  readonly #chunks: PeekableChunks
  /** The bytes as they are stored, before decompression. */
  readonly #stored: PeekableChunks
  readonly #isWhole: boolean
  #doneBytes = 0

  constructor(name: string, stream: Chunks, sizeInBytes?: number, options: InputOptions = {}) {
    this.name = name
    this.sizeInBytes = sizeInBytes
    this.#stream = stream
    this.#isWhole = options.isWhole === true
    this.#stored = new PeekableChunks(this.#counted())
    this.#chunks = this.#isWhole ? this.#stored : new PeekableChunks(unzipped(this.#stored, name))
  }

  /**
   * Opens a file, or stdin if the path is undefined or `-`. Call it before the partition is opened,
   * so that a wrong name changes nothing. Throws InvalidArgumentError for a directory.
   */
  static open(path: string | undefined, options?: InputOptions): Input {
    if (isStdin(path)) return new Input('stdin', stdinStream(), sizeOfFile(0), options)
    const fd = openSync(path, 'r')
    if (fstatSync(fd).isDirectory()) {
      closeSync(fd)
      throw new InvalidArgumentError(`${path} is a directory`, { hint: 'name a file in it' })
    }
    return new Input(path, chunksOf(fd, { autoClose: true }), sizeOfFile(fd), options)
  }

  /** How much of {@link sizeInBytes} has been read. */
  get doneBytes(): number {
    return this.#doneBytes
  }

  /**
   * Peeks at the first `count` bytes or more, and fewer only if the input is shorter.
   * {@link chunks} still yields them.
   */
  start(count = 1): Promise<Buffer> {
    return this.#chunks.start(count)
  }

  /** Returns the chunks. Each is valid only until the next one is requested. */
  chunks(): AsyncIterable<Buffer> {
    return this.#chunks
  }

  /** Reads all bytes. Throws InvalidInputError if they are too many for one value. */
  async whole(): Promise<Buffer> {
    const chunks: Buffer[] = []
    for await (const chunk of copiesOf(this.#chunks)) {
      this.#refuseLargeValue()
      chunks.push(chunk)
    }
    return Buffer.concat(chunks)
  }

  /**
   * Throws the errors that reading would throw, as far as the beginning shows them. A compressed
   * input is read to its end, and cannot be used afterwards.
   */
  async check(checkStart?: (input: Input) => Promise<void>): Promise<void> {
    const compression = await findCompression(this.#stored)
    await checkStart?.(this)
    if (this.#isWhole) this.#refuseLargeValue(this.sizeInBytes)
    else if (compression) await finished(Readable.from(this.#chunks).resume())
  }

  #refuseLargeValue(bytes = this.#doneBytes): void {
    if (bytes <= MAX_LINE_BYTES) return
    throw new InvalidInputError(
      `${this.name} is too large for one value, which may have ${inMebibytes(MAX_LINE_BYTES)}`,
    )
  }

  /** Stops reading. A pipe that stays open would keep the process alive. */
  close(): void {
    this.#stream.destroy()
  }

  async *#counted(): AsyncGenerator<Buffer, void, void> {
    for await (const chunk of this.#stream) {
      this.#doneBytes += chunk.length
      yield chunk
    }
  }
}

export function isStdin(path: string | undefined): path is undefined | '-' {
  return path === undefined || path === '-'
}

/**
 * The position at which the input begins in a file on stdin, once {@link makeStdinRepeatable} has
 * determined it.
 */
let stdinStart: number | undefined

/**
 * If stdin is a file, makes every later read of it begin at the descriptor's current position. Node
 * cannot query that position, so the remaining bytes are read and counted. Returns their number, or
 * undefined for a pipe or a terminal.
 */
export function makeStdinRepeatable(): number | undefined {
  const size = process.stdin instanceof ReadStream ? sizeOfFile(0) : undefined
  if (size === undefined) return undefined
  if (stdinStart === undefined) {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    let start = size
    for (let length; (length = readSync(0, buffer)) > 0;) start -= length
    stdinStart = Math.max(start, 0)
  }
  return size - stdinStart
}

/**
 * Returns the chunks of stdin. If it is a file, it is read directly, because Node's stream reads
 * small chunks, each through another thread.
 */
function stdinStream(): Chunks {
  const stdin: Readable = process.stdin
  if (!(stdin instanceof ReadStream)) return stdin
  return chunksOf(0, { autoClose: false, start: stdinStart })
}

/**
 * Returns the chunks of an open descriptor. A regular file never waits for a writer, so it is read
 * synchronously, into one reused buffer.
 */
function chunksOf(
  fd: number,
  { autoClose, start }: { readonly autoClose: boolean; readonly start?: number | undefined },
): Chunks {
  if (sizeOfFile(fd) === undefined)
    return createReadStream('', { fd, autoClose, highWaterMark: CHUNK_BYTES })
  let buffer: Buffer | undefined = acquireIoBuffer()
  return {
    async *[Symbol.asyncIterator]() {
      const pause = yieldEvery(YIELD_EVERY_MS)
      let position = start ?? null
      for (let most = CHUNK_BYTES; buffer !== undefined; most = LATER_FILE_CHUNK_BYTES) {
        const length = readSync(fd, buffer, 0, most, position)
        if (length === 0) return
        if (position !== null) position += length
        yield buffer.subarray(0, length)
        await pause()
      }
    },
    destroy: () => {
      if (buffer === undefined) return
      releaseIoBuffer(buffer)
      buffer = undefined
      if (autoClose) closeSync(fd)
    },
  }
}

function sizeOfFile(fd: number): number | undefined {
  try {
    const stat = fstatSync(fd)
    return stat.isFile() ? stat.size : undefined
  } catch {
    return undefined
  }
}

/**
 * Detects the compression from the magic bytes. It asks for another byte only while all before it
 * match, because a short first line in a pipe must not wait for more input.
 */
async function findCompression(
  source: PeekableChunks,
): Promise<(typeof COMPRESSIONS)[number] | undefined> {
  for (const compression of COMPRESSIONS) {
    const { magic } = compression
    let at = 0
    while (at < magic.length && (await source.start(at + 1))[at] === magic[at]) at++
    if (at === magic.length) return compression
  }
  return undefined
}

async function* unzipped(source: PeekableChunks, name: string): AsyncGenerator<Buffer, void, void> {
  const compression = await findCompression(source)
  if (compression === undefined) return yield* source
  const plain = compression.open()
  // `pipeline` passes the errors of both streams to the reader of `plain`, so its callback has
  // nothing to do.
  pipeline(Readable.from(copiesOf(source), { objectMode: false }), plain, () => undefined)
  try {
    yield* plain as AsyncIterable<Buffer>
  } catch (cause) {
    throwIfMachineFailure(cause)
    const message = `${name} is compressed with ${compression.codec} and cannot be decompressed: ${messageOf(cause)}`
    throw new InvalidInputError(message, { file: name, cause })
  }
}

async function* copiesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  for await (const chunk of chunks) yield Buffer.from(chunk)
}

/** A stream of chunks that allows peeking at its beginning without consuming it. */
class PeekableChunks implements AsyncIterable<Buffer> {
  readonly #source: AsyncGenerator<Buffer, void, void>
  #ahead: Buffer[] = []

  constructor(source: AsyncGenerator<Buffer, void, void>) {
    this.#source = source
  }

  async start(count: number): Promise<Buffer> {
    let length = this.#ahead.reduce((sum, chunk) => sum + chunk.length, 0)
    while (length < count) {
      const next = await this.#source.next()
      if (next.done === true) break
      this.#ahead.push(Buffer.from(next.value))
      length += next.value.length
    }
    return Buffer.concat(this.#ahead)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer, void, void> {
    yield* this.#ahead.splice(0)
    yield* this.#source
  }
}
