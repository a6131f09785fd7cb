/**
 * Writes the long outputs of commands to stdout, handles errors of the standard streams, and
 * decides whether to use colour. In this file a batch is a run of buffered output bytes, and not a
 * record batch.
 */
import type { Writable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import { StorageIoError } from '../base/errors.ts'
import { unpooledBuffer } from '../base/platform/allocation.ts'
import { enlargePipe } from '../base/platform/linux.ts'
import { systemErrorReason } from '../base/platform/system-errors.ts'
import { EXIT, isClosedPipe } from './errors.ts'
import { escapeData, escapeLines } from '../base/text/escape.ts'
import { printText, STDOUT } from './terminal.ts'

/** The name that stands for stdout where a flag expects a file to write. */
export const STDOUT_NAME = '-'

const BATCH_BYTES = 64 * 1024
/**
 * The initial size of the buffer. It has room for a full batch and for the write that makes it
 * overflow.
 */
const BLOCK_BYTES = 2 * BATCH_BYTES
/** The largest buffer that is kept for reuse after its batch was sent. */
const SPARE_BYTES = 1024 * 1024
/**
 * After this much output, the kernel's buffer of a pipe on stdout is enlarged. Linux limits the
 * memory of a user's pipes, so short outputs leave theirs as it is.
 */
const LONG_OUTPUT_BYTES = 4 * 1024 * 1024

/**
 * The streams whose errors an {@link Output} handles, so that `guardStandardStreams` does not
 * report them again.
 */
const streamsOfOutputs = new WeakSet<object>()

/**
 * The kind of content in an output, which decides whether control characters are escaped.
 *
 * - `text` is for people. Strings are always escaped. Bytes are records that their renderer has
 *   already escaped.
 * - `data` is for programs, such as JSON or CSV. It is exact in a file or a pipe, and escaped on a
 *   terminal.
 * - `raw` is the output of a user's template, and is never escaped.
 */
export type OutputContent = 'text' | 'data' | 'raw'

/**
 * Writes a long output in batches of 64 KiB, with backpressure. When the reader exits, as `head`
 * does, `closed` becomes true and later writes are dropped. A long loop should check `closed` and
 * end.
 */
export class Output {
  readonly #stream: Writable
  readonly #content: OutputContent
  /**
   * Decodes `data` that goes to a terminal, so that it can be escaped, and is undefined otherwise.
   * It keeps state, because a character may span two batches.
   */
  readonly #decoder: StringDecoder | undefined
  /**
   * The pending batch is the first `#length` bytes of this buffer, followed by `#text`, which is
   * not encoded yet. `#size` is the approximate size of both together.
   */
  #block: Buffer | undefined
  #length = 0
  #text = ''
  #size = 0
  #sentBytes = 0
  #closed = false
  /**
   * A buffer that has been sent, and can be filled again. Only stdout's buffers are reused, because
   * other streams may keep the bytes that they were given.
   */
  #spare: Buffer | undefined

  constructor(content: OutputContent, stream: Writable & MaybeTerminal = process.stdout) {
    this.#content = content
    this.#decoder = content === 'data' && stream.isTTY === true ? new StringDecoder() : undefined
    this.#stream = stream
    if (!streamsOfOutputs.has(stream)) {
      streamsOfOutputs.add(stream)
      // `#send` gets the same error in the write's callback. Without a listener, the event would
      // end the process.
      stream.on('error', () => undefined)
    }
  }

  /** Whether a write has failed, usually because the reader has exited. */
  get closed(): boolean {
    return this.#closed
  }

  /**
   * Adds a chunk to the pending batch. Returns a promise if that causes a write to the stream, and
   * the caller must await it before reusing the chunk.
   */
  write(chunk: string | Uint8Array): Promise<void> | undefined {
    if (this.#closed) return undefined
    if (typeof chunk === 'string') {
      this.#text += chunk
    } else if (chunk.length >= BATCH_BYTES && this.#stream === process.stdout) {
      // A chunk as large as a batch is sent without a copy, because stdout does not keep it after
      // the write.
      const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
      return Promise.all([this.flush(), this.#send(bytes)]).then(() => undefined)
    } else {
      this.#textToBytes()
      this.#add(chunk)
    }
    this.#size += chunk.length
    return this.#size >= BATCH_BYTES ? this.flush() : undefined
  }

  /** Sends the pending batch, and resolves when the stream has taken it. */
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

  /** Sends the remaining output. The stream stays open, because it may be the process's stdout. */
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
    // A new batch takes the spare buffer if there is one, which is then no longer spare.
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

  /**
   * Counts the bytes that are sent to stdout, and enlarges its pipe once they reach
   * `LONG_OUTPUT_BYTES`.
   */
  #countSent(length: number): void {
    if (this.#sentBytes >= LONG_OUTPUT_BYTES || this.#stream !== process.stdout) return
    this.#sentBytes += length
    if (this.#sentBytes >= LONG_OUTPUT_BYTES) enlargePipe(STDOUT)
  }

  async #send(bytes: Buffer): Promise<void> {
    if (this.#closed || bytes.length === 0) return
    const chunk = this.#decoder === undefined ? bytes : escapeData(this.#decoder.write(bytes))
    this.#countSent(bytes.length)
    // There must be no await before this write, or a later write could overtake it.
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

let areStreamsGuarded = false

/**
 * Installs error handlers on stdout and stderr, at most once in a process. A closed pipe is
 * ignored. Any other failure of stdout is reported, and gives exit status 1.
 */
export function guardStandardStreams(): void {
  if (areStreamsGuarded) return
  areStreamsGuarded = true
  // oclif's own listener would throw every error but EPIPE as an uncaught exception.
  process.stdout.removeAllListeners('error')
  process.stdout.on('error', (error: Error) => {
    if (isClosedPipe(error) || streamsOfOutputs.has(process.stdout)) return
    printText('stderr', `Error: cannot write the output: ${systemErrorReason(error)}`)
    process.exitCode = EXIT.failed
  })
  process.stderr.on('error', () => undefined)
}

interface MaybeTerminal {
  readonly isTTY?: boolean
}

/**
 * Returns whether output to `stream` should be coloured. That needs a terminal that is not "dumb",
 * and neither NO_COLOR (https://no-color.org) nor `--no-color`.
 */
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
