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
/** Each chunk has a fixed cost in the layers above. The first one stays smaller, because the checks of a beginning look at it. */
const LATER_FILE_CHUNK_BYTES = 512 * 1024
const YIELD_EVERY_MS = 50

/** The compressed files that are unpacked, and how they begin. */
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

/** A stream, or the part of one that an input uses. */
interface Chunks extends AsyncIterable<Buffer> {
  destroy(): void
}

export interface InputOptions {
  /** The input is one value, so it stays compressed, and the size has a limit. */
  readonly isWhole?: boolean
}

/** Opens an input as {@link Input.open} does. */
export type OpenInput = (path: string | undefined, options?: InputOptions) => Input

/** The bytes of a file or of stdin, chunk by chunk. Gzip and zstd are recognised by their content and unpacked. */
export class Input {
  /** As given; `stdin` without a path. */
  readonly name: string
  /** Of a file, undefined for a pipe or a terminal. */
  readonly sizeInBytes: number | undefined
  readonly #stream: Chunks
  readonly #chunks: ReadAhead
  readonly #stored: ReadAhead
  readonly #isWhole: boolean
  #doneBytes = 0

  constructor(name: string, stream: Chunks, sizeInBytes?: number, options: InputOptions = {}) {
    this.name = name
    this.sizeInBytes = sizeInBytes
    this.#stream = stream
    this.#isWhole = options.isWhole === true
    this.#stored = new ReadAhead(this.#counted())
    this.#chunks = this.#isWhole ? this.#stored : new ReadAhead(unzipped(this.#stored, name))
  }

  /**
   * Opens FILE, or stdin without a path and for `-`. Call it before the partition is opened, so that a wrong name changes
   * nothing. Throws InvalidArgumentError for a directory.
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

  /** The first `count` bytes or more, fewer only if the input has no more. They are still part of {@link chunks}. */
  start(count = 1): Promise<Buffer> {
    return this.#chunks.start(count)
  }

  /** A chunk is valid until the next one is asked for. */
  chunks(): AsyncIterable<Buffer> {
    return this.#chunks
  }

  /** All bytes. Throws InvalidInputError if they are too many for one value. */
  async whole(): Promise<Buffer> {
    const chunks: Buffer[] = []
    for await (const chunk of copiesOf(this.#chunks)) {
      this.#refuseLargeValue()
      chunks.push(chunk)
    }
    return Buffer.concat(chunks)
  }

  /** Throws what reading would throw, as far as the beginning shows it. A compressed input is read to its end, which uses it up. */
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

/** Where the file on stdin begins, once {@link makeStdinRepeatable} has found that out. */
let stdinStart: number | undefined

/**
 * Lets every later reading of a file on stdin begin where its descriptor stands now. Node cannot ask for that position, so the
 * bytes behind it are counted. Returns their number, or undefined for a pipe or a terminal.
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

/** Node reads a file on stdin in small chunks, each of which is handed over by another thread. */
function stdinStream(): Chunks {
  const stdin: Readable = process.stdin
  if (!(stdin instanceof ReadStream)) return stdin
  return chunksOf(0, { autoClose: false, start: stdinStart })
}

/** A regular file waits for no writer, so this thread reads it, into one buffer. */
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

/** Asks for a further byte only while all before it match, because a short first line of a pipe must not wait for more. */
async function findCompression(
  source: ReadAhead,
): Promise<(typeof COMPRESSIONS)[number] | undefined> {
  for (const compression of COMPRESSIONS) {
    const { magic } = compression
    let at = 0
    while (at < magic.length && (await source.start(at + 1))[at] === magic[at]) at++
    if (at === magic.length) return compression
  }
  return undefined
}

async function* unzipped(source: ReadAhead, name: string): AsyncGenerator<Buffer, void, void> {
  const compression = await findCompression(source)
  if (compression === undefined) return yield* source
  const plain = compression.open()
  // The errors of both streams reach the reader of the last one.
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

/** Chunks whose beginning can be looked at before they are read. */
class ReadAhead implements AsyncIterable<Buffer> {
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
