import { writeSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import type { SendfileEnd, SendfileCommand, SendfilePart } from './sendfile-loop.ts'
import type { SendfileAnswer, SendfileWorkerData } from './sendfile-worker.ts'
import { Sendfile } from './sendfile.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'

/**
 * How a job ended. `died` means that the thread has died, so that the number of bytes sent is
 * unknown.
 */
export type ThreadEnd =
  | SendfileEnd
  | { readonly outcome: 'died'; readonly cause: unknown; readonly bytesSent: 0 }

/** A job that is under way. */
export interface SendfileJob {
  readonly end: Promise<ThreadEnd>
  /** Makes the job end soon, as `cancelled` unless it has finished by then. */
  cancel(): void
}

/** The 8 bytes that are written to the eventfd to wake the thread from poll. */
const WAKE_SIGNAL = new Uint8Array(new BigUint64Array([1n]).buffer)

/**
 * The main thread's handle of the one worker that sends files with sendfile(2), for all sockets
 * (storage/transfer/sendfile-loop.ts). While nothing is sent, it keeps neither the process alive
 * nor the event loop busy.
 *
 * A job's descriptors are duplicated before it begins. Otherwise the job could send to or from the
 * wrong file if one of them were closed and its number reused.
 */
export class SendfileThread {
  readonly #native: Sendfile
  readonly #wakeFd: number
  readonly #worker: Worker
  readonly #jobs = new Map<number, (end: ThreadEnd) => void>()
  #nextId = 0
  #hasEnded = false
  #onReady: ((isReady: boolean) => void) | undefined
  /**
   * Resolves to true once the thread is running, and to false if it cannot make the system calls or
   * has ended before that.
   */
  readonly ready: Promise<boolean>

  private constructor(native: Sendfile, wakeFd: number, entry: URL) {
    this.#native = native
    this.#wakeFd = wakeFd
    this.ready = new Promise((resolve) => (this.#onReady = resolve))
    const workerData: SendfileWorkerData = { wakeFd }
    this.#worker = new Worker(entry, { name: 'sendfile', workerData })
    this.#worker.on('message', (answer: SendfileAnswer) => {
      this.#onAnswer(answer)
    })
    let cause: unknown
    this.#worker.on('error', (error) => {
      cause = error
    })
    // The jobs fail only at `exit` and not at `error`, because until then the thread may still use
    // their descriptors.
    this.#worker.on('exit', (status) => {
      this.#fail(cause ?? new Error(`it ended with status ${status}`))
    })
    process.on('exit', this.#stop)
  }

  /**
   * Starts the thread. Returns undefined if this process cannot make the system calls, or no thread
   * can be started.
   * @param entry the module that the thread runs; tests may replace it
   */
  static start(entry: URL = workerEntry('sendfile')): SendfileThread | undefined {
    // Bun and Deno do not expose the descriptors of sockets, and Deno refuses to write to the
    // eventfd.
    if ('bun' in process.versions || 'deno' in process.versions) return undefined
    const native = Sendfile.load()
    const wakeFd = native?.openEventFd()
    if (native === undefined || wakeFd === undefined) return undefined
    try {
      return new SendfileThread(native, wakeFd, entry)
    } catch {
      native.close(wakeFd)
      return undefined
    }
  }

  /** Whether the thread has ended, and accepts no more jobs. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /**
   * Starts sending `parts` to a socket, to which nothing else may be written meanwhile. Returns
   * undefined if that is impossible: the socket or a file is closed, no descriptor is left, the
   * socket is in blocking mode, or the thread has ended.
   */
  send(socket: number, parts: readonly SendfilePart[]): SendfileJob | undefined {
    if (this.#hasEnded || !this.#native.isNonBlocking(socket)) return undefined
    const copies = this.#duplicate(socket, parts)
    if (copies === undefined) return undefined
    const id = this.#nextId++
    const end = new Promise<ThreadEnd>((resolve) => {
      this.#jobs.set(id, (answer) => {
        this.#jobs.delete(id)
        if (this.#jobs.size === 0) this.#worker.unref()
        for (const fd of copies.fds) this.#native.close(fd)
        resolve(answer)
      })
    })
    this.#worker.ref()
    this.#sendCommand({ kind: 'send', id, socket: copies.socket, parts: copies.parts })
    return {
      end,
      cancel: () => {
        if (this.#jobs.has(id)) this.#sendCommand({ kind: 'cancel', id })
      },
    }
  }

  /** Ends the thread. Running jobs end as `died`. */
  async close(): Promise<void> {
    this.#stop()
    await this.#worker.terminate()
  }

  #duplicate(
    socket: number,
    parts: readonly SendfilePart[],
  ):
    | {
        readonly socket: number
        readonly parts: readonly SendfilePart[]
        readonly fds: Iterable<number>
      }
    | undefined {
    // A file of which several ranges are sent needs one descriptor only.
    const copies = new Map<number, number>()
    const copyOf = (fd: number): number | undefined => {
      const copy = copies.get(fd) ?? this.#native.duplicate(fd)
      if (copy !== undefined) copies.set(fd, copy)
      return copy
    }
    const ownSocket = copyOf(socket)
    const ownParts: SendfilePart[] = []
    for (const part of parts) {
      const fd = part instanceof Uint8Array ? undefined : copyOf(part.fd)
      // The bytes are copied, because posting a view would copy its whole ArrayBuffer.
      if (part instanceof Uint8Array) ownParts.push(lastingCopy(part))
      else if (fd !== undefined) ownParts.push({ ...part, fd })
    }
    if (ownSocket !== undefined && ownParts.length === parts.length) {
      return { socket: ownSocket, parts: ownParts, fds: copies.values() }
    }
    for (const fd of copies.values()) this.#native.close(fd)
    return undefined
  }

  #sendCommand(command: SendfileCommand): void {
    if (this.#hasEnded) return
    this.#worker.postMessage(command)
    writeSync(this.#wakeFd, WAKE_SIGNAL)
  }

  #onAnswer(answer: SendfileAnswer): void {
    if (answer.kind === 'end') {
      this.#jobs.get(answer.end.id)?.(answer.end)
      return
    }
    this.#worker.unref()
    if (answer.kind === 'unavailable') this.#hasEnded = true
    this.#onReady?.(answer.kind === 'ready')
  }

  #fail(cause: unknown): void {
    this.#hasEnded = true
    this.#onReady?.(false)
    process.off('exit', this.#stop)
    this.#native.close(this.#wakeFd)
    for (const end of [...this.#jobs.values()]) end({ outcome: 'died', cause, bytesSent: 0 })
  }

  /**
   * Stops the loop. This also runs at the process's exit, which a thread that sleeps in poll would
   * delay.
   */
  readonly #stop = (): void => {
    this.#sendCommand({ kind: 'stop' })
  }
}
