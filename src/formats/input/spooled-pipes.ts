/**
 * Lets `append` and `import` read a pipe twice. Some checks must look ahead in the input before any
 * record is written, so the pipe's bytes are spooled in memory and then in a temporary file.
 */
import { performance } from '../../base/platform/timers.ts'
import { TemporaryFile } from '../../sources/objects/temporary-file.ts'
import { Input, type InputOptions, isStdin } from './input.ts'
import { isSlower } from './is-slower.ts'

/** The amount of a pipe that is spooled in memory. The rest goes to a temporary file. */
const MAX_MEMORY_BYTES = 16 * 1024 * 1024
const READ_BYTES = 256 * 1024
/**
 * The time after which a look-ahead that waits for the end of a pipe tells the user why nothing is
 * appended.
 */
const NOTE_AFTER_MS = 3000

export interface SpoolOptions {
  /**
   * The longest time for which a look-ahead waits for the end of a pipe. The default is no limit.
   */
  readonly maxWaitMs?: number
  readonly onNote?: (text: string) => void
}

/**
 * Opens the inputs of a command, and spools those that are pipes. A pipe is spooled to its end only
 * if a look-ahead begins before the main read has passed `MAX_MEMORY_BYTES`. Otherwise the spool is
 * dropped, so an endless pipe takes no more room. The caller must close it.
 */
export class SpooledPipes {
  readonly #pipes = new Map<string, SpooledPipe>()
  readonly #options: SpoolOptions

  constructor(options: SpoolOptions = {}) {
    this.#options = options
  }

  /** Opens an input for the main read, whose records are appended. */
  readonly open = (path: string | undefined, options?: InputOptions): Input =>
    this.#open(path, options, (pipe) => pipe.read())

  /**
   * Opens an input for a look-ahead, from its beginning. A pipe gives no bytes if its spool has
   * been dropped.
   */
  readonly openAgain = (path: string | undefined, options?: InputOptions): Input =>
    this.#open(path, options, (pipe) => pipe.readAgain())

  #open(
    path: string | undefined,
    options: InputOptions | undefined,
    read: (pipe: SpooledPipe) => AsyncGenerator<Buffer, void, void>,
  ): Input {
    let pipe = this.#pipes.get(path ?? '-')
    if (pipe === undefined) {
      const input = Input.open(path, options)
      // A named file can be opened again, so it needs no spool.
      if (input.sizeInBytes !== undefined && !isStdin(path)) return input
      this.#pipes.set(path ?? '-', (pipe = new SpooledPipe(input, this.#options)))
    }
    const chunks = Object.assign(read(pipe), { destroy: (): void => undefined })
    return new Input(pipe.input.name, chunks, pipe.input.sizeInBytes, options)
  }

  close(): void {
    for (const pipe of this.#pipes.values()) pipe.close()
    this.#pipes.clear()
  }
}

class SpooledPipe {
  readonly input: Input
  readonly #options: SpoolOptions
  readonly #source: AsyncIterator<Buffer>
  /** The first chunks of the pipe, up to `MAX_MEMORY_BYTES`. */
  #memory: Buffer[] = []
  #memoryBytes = 0
  #file: TemporaryFile | undefined
  #fileBytes = 0
  /** The pending read of the source. A failed one is kept, so that every reader gets its error. */
  #pendingRead: Promise<void> | undefined
  /**
   * `open` while the pipe is being spooled, `ended` once all of it is, and `dropped` once the spool
   * has been discarded.
   */
  #state: 'open' | 'ended' | 'dropped' = 'open'
  /** The time at which the first look-ahead began, from `performance.now()`. */
  #lookAheadSince: number | undefined
  #isNoted = false

  constructor(input: Input, options: SpoolOptions) {
    this.input = input
    this.#options = options
    this.#source = input.chunks()[Symbol.asyncIterator]()
  }

  /**
   * Yields the bytes for the main read: first through the spool, and directly from the pipe once
   * the spool is dropped.
   */
  async *read(): AsyncGenerator<Buffer, void, void> {
    yield* this.#chunks(async () => {
      // Spooling continues while memory has room, a look-ahead may still want the bytes, or a read
      // of the pipe is pending, whose chunk would otherwise be lost.
      const isAwaited = this.#lookAheadSince !== undefined && this.#leftMs > 0
      if (this.#memoryBytes < MAX_MEMORY_BYTES || isAwaited || this.#pendingRead !== undefined)
        return this.#spoolNextChunk().then(() => true)
      this.#drop()
      return false
    })
    if (this.#state === 'dropped') yield* { [Symbol.asyncIterator]: () => this.#source }
  }

  /**
   * Yields the bytes for a look-ahead, from the beginning until the pipe ends or `maxWaitMs` has
   * passed.
   */
  readAgain(): AsyncGenerator<Buffer, void, void> {
    const since = (this.#lookAheadSince ??= performance.now())
    return this.#chunks(async () => {
      const leftMs = this.#leftMs
      if (leftMs < Infinity) return leftMs > 0 && !(await isSlower(this.#spoolNextChunk(), leftMs))
      const pulled = this.#spoolNextChunk()
      const quietMs = Math.max(0, since + NOTE_AFTER_MS - performance.now())
      if (!this.#isNoted && (await isSlower(pulled, quietMs))) {
        this.#isNoted = true
        this.#options.onNote?.(
          `the rows of ${this.input.name} are held until it ends; "kafkats append --input ndjson" takes a pipe that never does`,
        )
      }
      return pulled.then(() => true)
    })
  }

  get #leftMs(): number {
    const { maxWaitMs = Infinity } = this.#options
    return (this.#lookAheadSince ?? 0) + maxWaitMs - performance.now()
  }

  /**
   * Yields the spooled bytes from the beginning.
   *
   * @param more Spools the next chunk, or returns false to end this read.
   */
  async *#chunks(more: () => Promise<boolean>): AsyncGenerator<Buffer, void, void> {
    for (let index = 0, position = 0; this.#state !== 'dropped';) {
      const chunk = this.#memory[index]
      const length = Math.min(READ_BYTES, this.#fileBytes - position)
      if (chunk !== undefined) {
        index++
        // The chunk is copied, because a reader may change it in place.
        yield Buffer.from(chunk)
      } else if (this.#file !== undefined && length > 0) {
        yield this.#file.read(position, length)
        position += length
      } else if (this.#state === 'ended' || !(await more())) return
    }
  }

  /** Reads the next chunk of the pipe into the spool. Concurrent callers share one read. */
  #spoolNextChunk(): Promise<void> {
    return (this.#pendingRead ??= this.#source.next().then((next) => {
      if (this.#state === 'dropped') return
      if (next.done === true) this.#state = 'ended'
      else this.#spool(next.value)
      this.#pendingRead = undefined
    }))
  }

  #spool(chunk: Buffer): void {
    if (this.#memoryBytes < MAX_MEMORY_BYTES) {
      this.#memory.push(Buffer.from(chunk))
      this.#memoryBytes += chunk.length
      return
    }
    const hint = 'name a file, or set TMPDIR to a directory with more room'
    this.#file ??= new TemporaryFile({ verb: 'copy', file: this.input.name, hint })
    this.#file.write(chunk, this.#fileBytes)
    this.#fileBytes += chunk.length
  }

  #drop(): void {
    this.#state = 'dropped'
    this.#memory = []
    this.#file?.close()
    this.#file = undefined
  }

  close(): void {
    this.#drop()
    this.input.close()
  }
}
