/**
 * Writes a command's output to something other than a regular file: a pipe, a device, or an
 * inherited descriptor such as `/dev/stdout`. `OutputPath` decides when this applies.
 */
import {
  closeSync,
  constants,
  openSync,
  readdirSync,
  readlinkSync,
  statSync,
  writeSync,
} from 'node:fs'
import { StringDecoder } from 'node:string_decoder'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { StorageIoError } from '../../base/errors.ts'
import {
  findEntry,
  ifReachable,
  inRealDirectory,
  linkChain,
} from '../../base/platform/file-identity.ts'
import { enlargePipe } from '../../base/platform/linux.ts'
import { errorCodeOf } from '../../base/platform/system-errors.ts'
import { escapeData } from '../../base/text/escape.ts'
import { storageIoError } from '../../storage/index.ts'

const { O_APPEND, O_EXCL, O_NOCTTY, O_NONBLOCK, O_WRONLY, S_IWUSR } = constants
const DESCRIPTOR_PATH = /^\/(?:dev|proc\/(\d+)(?:\/task\/\d+)?)\/fd\/(\d+)$/
const DESCRIPTORS_DIR = '/proc/self/fd'
const MAX_PAUSE_MS = 50

/**
 * Returns the descriptor that a path such as `/dev/stdout` stands for, `foreign` if it belongs to
 * another process, or undefined for an ordinary path.
 */
export function findDescriptor(path: string): number | 'foreign' | undefined {
  for (const name of linkChain(path)) {
    const [, pid = process.pid, fd] = DESCRIPTOR_PATH.exec(inRealDirectory(name)) ?? []
    if (fd !== undefined) return Number(pid) === process.pid ? Number(fd) : 'foreign'
  }
  return undefined
}

/**
 * Whether a path stands for a descriptor that the shell has not redirected for writing. Such a
 * number may belong to Node.js, which has event queues of its own, and pipes of which it holds both
 * ends. This can be detected only on Linux.
 */
export function lacksRedirection(path: string): boolean {
  const fd = findDescriptor(path)
  if (typeof fd !== 'number' || fd === 1 || fd === 2) return false
  const targetOf = (each: number | string): string | undefined =>
    ifReachable(() => readlinkSync(`${DESCRIPTORS_DIR}/${each}`))
  const isReadOnly = (each: number | string): boolean =>
    (Number(findEntry(`${DESCRIPTORS_DIR}/${each}`)?.mode ?? 0) & S_IWUSR) === 0
  const target = targetOf(fd)
  if (target === undefined) return false
  if (target.startsWith('anon_inode:') || isReadOnly(fd)) return true
  return (
    target.startsWith('pipe:') &&
    readdirSync(DESCRIPTORS_DIR).some((each) => targetOf(each) === target && isReadOnly(each))
  )
}

/**
 * An output that is a pipe, a device or an open descriptor. Bytes that are written cannot be taken
 * back, so `commit` and `discard` only close it.
 */
export class DirectOutput {
  readonly #path: string
  readonly #fd: number
  readonly #ownsDescriptor: boolean
  readonly #signal: AbortSignal | undefined
  /**
   * The UTF-8 decoder for a terminal, on which control characters are escaped. Other outputs have
   * none.
   */
  readonly #decoder: StringDecoder | undefined
  #size = 0
  #isClosed = false

  private constructor(path: string, fd: number, ownsDescriptor: boolean, signal?: AbortSignal) {
    this.#path = path
    this.#fd = fd
    this.#ownsDescriptor = ownsDescriptor
    this.#signal = signal
    this.#decoder = isatty(fd) ? new StringDecoder() : undefined
  }

  /**
   * Opens the output, and waits until a named pipe has a reader. The signal makes this method and
   * `write` reject while they wait.
   */
  static async open(path: string, signal: AbortSignal | undefined): Promise<DirectOutput> {
    const inherited = findDescriptor(path)
    if (typeof inherited === 'number') return new DirectOutput(path, inherited, false, signal)
    const stats = statSync(path)
    if (stats.isSocket())
      throw new StorageIoError(`cannot write ${path}: it is a socket`, { file: path })
    // With O_EXCL, Linux refuses a disk that is mounted.
    const flags = O_WRONLY | O_NONBLOCK | O_NOCTTY | (stats.isBlockDevice() ? O_EXCL : O_APPEND)
    const open = (): number => openSync(path, flags)
    if (!stats.isFIFO()) return new DirectOutput(path, open(), true, signal)
    const fd = await repeatWhile('ENXIO', open, { path, signal })
    enlargePipe(fd)
    return new DirectOutput(path, fd, true, signal)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** The number of bytes that were written. */
  get size(): number {
    return this.#size
  }

  async write(data: Uint8Array): Promise<void> {
    const bytes = this.#decoder ? Buffer.from(escapeData(this.#decoder.write(data))) : data
    const options = { path: this.#path, signal: this.#signal }
    for (let at = 0; at < bytes.length;)
      at += await repeatWhile('EAGAIN', () => writeSync(this.#fd, bytes, at), options)
    this.#size += bytes.length
  }

  commit(): void {
    this.close()
  }

  discard(): void {
    this.close()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#ownsDescriptor) closeSync(this.#fd)
  }
}

/**
 * Repeats a system call for as long as it fails with `code`. It polls because a blocking call, even
 * in another thread, would keep the process from exiting.
 */
async function repeatWhile(
  code: string,
  call: () => number,
  { path, signal }: { readonly path: string; readonly signal: AbortSignal | undefined },
): Promise<number> {
  for (let pauseMs = 1; ; pauseMs = Math.min(pauseMs + 1, MAX_PAUSE_MS)) {
    try {
      return call()
    } catch (cause) {
      if (errorCodeOf(cause) === 'EPIPE')
        throw new StorageIoError(`cannot write ${path}: its reader has closed it`, {
          file: path,
          cause,
        })
      if (errorCodeOf(cause) !== code) throw storageIoError('write', path, cause)
    }
    await sleep(pauseMs)
    signal?.throwIfAborted()
  }
}
