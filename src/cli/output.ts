import type { Writable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import { StorageIoError } from '../base/errors.ts'
import { unpooledBuffer } from '../base/platform/allocation.ts'
import { enlargePipe } from '../base/platform/linux.ts'
import { systemErrorReason } from '../base/platform/system-errors.ts'
import { EXIT, isClosedPipe } from './errors.ts'
import { escapeData, escapeLines } from '../base/text/escape.ts'
import { printText, STDOUT } from './terminal.ts'

/** As the name of a file to write, this stands for stdout. */
export const STDOUT_NAME = '-'

const BATCH_BYTES = 64 * 1024
/** Space for a batch and what makes it overflow. */
const BLOCK_BYTES = 2 * BATCH_BYTES
const SPARE_BYTES = 1024 * 1024
/** After so much output a pipe is enlarged. Linux limits the memory of a user's pipes, so short outputs leave theirs alone. */
const LONG_OUTPUT_BYTES = 4 * 1024 * 1024

/** Streams of which an {@link Output} handles the errors. */
const owned = new WeakSet<object>()

/**
 * What a long output holds.
 *
 * - `text` is for people. Its strings are always escaped; its bytes are records that their renderer has escaped.
 * - `data` is for programs, such as JSON or CSV. It is exact in a file or a pipe, and escaped on a terminal.
 * - `raw` is what a user's template asks for, and is never escaped.
 */
export type OutputContent = 'text' | 'data' | 'raw'

/**
 * Writes a long output in batches of 64 KiB and no faster than it is read. When the reader goes away, as `head` does,
 * `closed` turns true and what is written after that is dropped: long loops check it and end.
 */
export class Output {
  readonly #stream: Writable
  readonly #content: OutputContent
  /** Present for data that goes to a terminal. A character may lie across two batches. */
  readonly #decoder: StringDecoder | undefined
  /** The batch: bytes first, then text that is not yet bytes. */
  #block: Buffer | undefined
  #length = 0
  #text = ''
  #size = 0
  #sentBytes = 0
  #closed = false
  /** A block that went out, to be filled again. Other streams than stdout may keep what they were given. */
  #spare: Buffer | undefined

  constructor(content: OutputContent, stream: Writable & MaybeTerminal = process.stdout) {
    this.#content = content
    this.#decoder = content === 'data' && stream.isTTY === true ? new StringDecoder() : undefined
    this.#stream = stream
    if (!owned.has(stream)) {
      owned.add(stream)
      // The write's callback has the same error; without a listener it would end the process.
      stream.on('error', () => undefined)
    }
  }

  /** The reader has gone. */
  get closed(): boolean {
    return this.#closed
  }

  /** Adds to the batch. It returns a promise if bytes went out; await that before you reuse the chunk. */
  write(chunk: string | Uint8Array): Promise<void> | undefined {
    if (this.#closed) return undefined
    if (typeof chunk === 'string') {
      this.#text += chunk
    } else if (chunk.length >= BATCH_BYTES && this.#stream === process.stdout) {
      // A whole batch needs no copy, because stdout keeps nothing after the write.
      const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
      return Promise.all([this.flush(), this.#send(bytes)]).then(() => undefined)
    } else {
      this.#textToBytes()
      this.#add(chunk)
    }
    this.#size += chunk.length
    return this.#size >= BATCH_BYTES ? this.flush() : undefined
  }

  /** Sends what is in the batch. */
  async flush(): Promise<void> {
    this.#textToBytes()
    const block = this.#block
    if (block === undefined) return
    const bytes = block.subarray(0, this.#length)
    this.#block = undefined
    this.#length = 0
    this.#size = 0
    await this.#send(bytes)
    if (this.#stream === process.stdout && block.length <= SPARE_BYTES) this.#spare = block
  }

  /** Sends the rest. The stream stays open: it may be the process's stdout. */
  end(): Promise<void> {
    return this.flush()
  }

  #textToBytes(): void {
    if (this.#text === '') return
    this.#add(Buffer.from(this.#content === 'text' ? escapeLines(this.#text) : this.#text))
    this.#text = ''
  }

  #add(bytes: Uint8Array): void {
    const needed = this.#length + bytes.length
    let block = this.#block ?? this.#spare ?? unpooledBuffer(Math.max(needed, BLOCK_BYTES))
    if (this.#block === undefined) this.#spare = undefined
    if (needed > block.length) {
      const grown = unpooledBuffer(Math.max(needed, block.length * 2))
      grown.set(block.subarray(0, this.#length))
      block = grown
    }
    block.set(bytes, this.#length)
    this.#block = block
    this.#length = needed
  }

  #countSent(length: number): void {
    if (this.#sentBytes >= LONG_OUTPUT_BYTES || this.#stream !== process.stdout) return
    this.#sentBytes += length
    if (this.#sentBytes >= LONG_OUTPUT_BYTES) enlargePipe(STDOUT)
  }

  async #send(bytes: Buffer): Promise<void> {
    if (this.#closed || bytes.length === 0) return
    const chunk = this.#decoder === undefined ? bytes : escapeData(this.#decoder.write(bytes))
    this.#countSent(bytes.length)
    // No await before this: what is written later must not overtake it.
    const error = await new Promise<Error | null | undefined>((resolve) => {
      this.#stream.write(chunk, resolve)
    })
    if (!error) return
    this.#closed = true
    if (isClosedPipe(error)) return
    throw new StorageIoError(`cannot write the output: ${systemErrorReason(error)}`, {
      kafkaError: undefined,
      cause: error,
    })
  }
}

let guarded = false

/** Ends quietly when stdout or stderr is a closed pipe, and clearly when it cannot be written; once a process. */
export function guardStandardStreams(): void {
  if (guarded) return
  guarded = true
  // oclif's own listener throws whatever is not EPIPE out of the event loop.
  process.stdout.removeAllListeners('error')
  process.stdout.on('error', (error: Error) => {
    if (isClosedPipe(error) || owned.has(process.stdout)) return
    printText('stderr', `Error: cannot write the output: ${systemErrorReason(error)}`)
    process.exitCode = EXIT.failed
  })
  process.stderr.on('error', () => undefined)
}

interface MaybeTerminal {
  readonly isTTY?: boolean
}

/** Whether to colour what goes to `stream`: a terminal, without NO_COLOR (https://no-color.org) and `--no-color`. */
export function wantsColor(
  stream: MaybeTerminal,
  env: NodeJS.ProcessEnv = process.env,
  argv: readonly string[] = process.argv,
): boolean {
  const end = argv.indexOf('--')
  if ((end === -1 ? argv : argv.slice(0, end)).includes('--no-color')) return false
  if (env['NO_COLOR'] !== undefined && env['NO_COLOR'] !== '') return false
  return stream.isTTY === true && env['TERM'] !== 'dumb'
}
