/**
 * Gives random access to the bytes of standalone files, which are streams and files that lack
 * Kafka's names (sources/mount/standalone-files.ts). Streams and gzipped files are first spooled to a
 * temporary file.
 */
import { createReadStream, fstatSync } from 'node:fs'
import { addAbortSignal } from 'node:stream'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { type CorruptObjectError, InvalidArgumentError, StoreError } from '../../base/errors.ts'
import { nextTurn } from '../../base/platform/timers.ts'
import { isGzip } from '../../base/bytes/signatures.ts'
import type { FileSystem, OpenFile } from '../../storage/index.ts'
import type { RunWalk } from '../objects/archive.ts'
import { bufferOf, type Bytes } from '../objects/bytes.ts'
import { HEAD_BYTES, Spool } from '../objects/spool.ts'
import { objectChangedError } from '../objects/store.ts'
import { walkToEndSync } from '../operation.ts'
import { findFixedName, looksLikeText } from '../locate/files/file-kind.ts'
import { type StandalonePath, STDIN_PATH } from './standalone-paths.ts'
import { isArchive } from '../objects/archive-magic.ts'
import { Inflater } from '../objects/inflater.ts'
import { findTerminalNote } from '../scan/terminal-copy.ts'

/** The contents of a stream or a file. */
export interface StandaloneContent {
  /**
   * The bytes, which are decompressed unless they are an archive. A text file may be cut off after
   * its beginning, because it will be refused.
   */
  readonly bytes: Bytes
  /** The first bytes, decompressed. */
  readonly head: Buffer
  /** The error at which decompression ended early, if it did. */
  readonly damage?: CorruptObjectError | undefined
}

/** Reads streams and files, and decompresses them if they are gzipped. The owner must close it. */
export class StandaloneContents {
  readonly #spool = new Spool()
  readonly #runWalk: RunWalk
  readonly #signal: AbortSignal | undefined
  readonly #onNote: (text: string) => void
  /** Only one file is open at a time, because thousands may be named. */
  #open: { readonly path: string; readonly file: OpenFile } | undefined

  constructor(runWalk: RunWalk, signal: AbortSignal | undefined, onNote: (text: string) => void) {
    this.#onNote = onNote
    this.#runWalk = runWalk
    this.#signal = signal
  }

  async read(fs: FileSystem, { displayPath, file }: StandalonePath): Promise<StandaloneContent> {
    const bytes = file === undefined ? await this.#readStream(displayPath) : this.bytesAt(fs, file)
    const stored = { bytes, head: headOf(bytes) }
    const isPacked = isGzip(stored.head) || isArchive(stored.head)
    const note = findTerminalNote(displayPath, stored.head, isPacked ? 'packed' : 'log')
    if (note !== undefined) this.#onNote(note)
    const content = isGzip(stored.head) ? await this.#inflate(displayPath, bytes) : stored
    const isSpooled = file === undefined || content !== stored
    if (!isSpooled || isArchive(content.head) || content.bytes.size <= MAX_INT32) return content
    throw new StoreError(
      `${displayPath} has more than ${MAX_INT32} bytes, which no file of Kafka's has`,
      {
        file: displayPath,
        hint: 'send several segments as a tar archive',
      },
    )
  }

  /**
   * Returns the first bytes of a file, decompressed, without spooling anything. Throws
   * CorruptObjectError.
   */
  peek(fs: FileSystem, path: string, length: number): Buffer {
    const bytes = this.bytesAt(fs, path)
    const stored = bufferOf(bytes, 0, Math.min(bytes.size, length))
    if (!isGzip(stored)) return stored
    using inflater = new Inflater('gzip', bytes, path)
    return inflater.read(0, length)
  }

  /** Returns the bytes of a file as they are stored, without decompressing them. */
  bytesAt(fs: FileSystem, path: string): Bytes {
    const opened = (): OpenFile => {
      if (this.#open?.path !== path) this.#closeFile()
      return (this.#open ??= { path, file: fs.open(path, 'read') }).file
    }
    return {
      size: opened().size(),
      copy(target, position) {
        if (opened().read(target, 0, target.length, position) < target.length)
          throw objectChangedError(path)
      },
    }
  }

  close(): void {
    this.#closeFile()
    this.#spool.close()
  }

  #closeFile(): void {
    this.#open?.file.close()
    this.#open = undefined
  }

  #readStream(path: string): Promise<Bytes> {
    if (path === STDIN_PATH && process.stdin.isTTY) {
      throw new InvalidArgumentError('standard input is a terminal', {
        hint: 'pipe a segment or a tar archive into this command, or name a file',
      })
    }
    // Node.js presents a directory as an empty stream, which would pass for an intact segment.
    if (path === STDIN_PATH && fstatSync(0).isDirectory()) {
      throw new InvalidArgumentError('standard input is a directory', {
        hint: 'name the directory in the place of -',
      })
    }
    const stream = path === STDIN_PATH ? process.stdin : createReadStream(path)
    if (this.#signal !== undefined) addAbortSignal(this.#signal, stream)
    return this.#spool.addStream(path, stream, limitOf)
  }

  async #inflate(name: string, stored: Bytes): Promise<StandaloneContent> {
    let damage: CorruptObjectError | undefined
    const onDamage = (error: CorruptObjectError): void => void (damage = error)
    const start = this.#spool.addGzipped(name, stored, { limit: HEAD_BYTES, onDamage })
    walkToEndSync(start.walk)
    // Node keeps the buffer of a closed decompressor until the next turn of the event loop, and
    // thousands of files may follow.
    await nextTurn()
    const head = headOf(start.bytes)
    // An archive stays compressed here, because its reader decompresses only the entries that are
    // needed.
    if (isArchive(head)) return { bytes: stored, head }
    if (start.bytes.size <= HEAD_BYTES) return { bytes: start.bytes, head, damage }
    const { bytes, walk } = this.#spool.addGzipped(name, stored, { limit: limitOf(head), onDamage })
    await this.#runWalk(walk, stored.size)
    return { bytes, head, damage }
  }
}

function headOf(bytes: Bytes): Buffer {
  return bufferOf(bytes, 0, Math.min(bytes.size, HEAD_BYTES))
}

/**
 * Returns the number of bytes after which the rest of a stream with these first bytes is left
 * unread. Text that is not one of Kafka's files is refused anyway, and may never end.
 */
function limitOf(head: Buffer): number {
  if (isArchive(head) || isGzip(head)) return Infinity
  return looksLikeText(head) && findFixedName('', head) === undefined ? 0 : MAX_INT32
}
