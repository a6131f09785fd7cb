import { constants } from 'node:os'
import { linuxCalls, type LinuxCalls } from '../../base/platform/linux.ts'

/** Linux, 64 bits. */
const F_GETFL = 3
const F_DUPFD_CLOEXEC = 1030
const O_NONBLOCK = 0o4000
const EFD_FLAGS = 0o2000000 | O_NONBLOCK
const MSG_DONTWAIT = 0x40
const MSG_NOSIGNAL = 0x4000
const MSG_MORE = 0x8000

const { EAGAIN, EINTR } = constants.errno

/** How many bytes the socket took; `full`: none now; otherwise the errno. */
export type Sent = number | 'full' | { readonly errno: number }

/**
 * The calls of Linux that send a file to a socket without copying it through the process, and what a thread needs that
 * does it for many sockets.
 */
export class Sendfile {
  readonly #calls: LinuxCalls

  private constructor(calls: LinuxCalls) {
    this.#calls = calls
  }

  /** Undefined if {@link linuxCalls} is. */
  static load(): Sendfile | undefined {
    const calls = linuxCalls()
    return calls === undefined ? undefined : new Sendfile(calls)
  }

  /**
   * Sends up to `count` bytes (at most 2 GiB - 4 KiB) of a file from `position` on. 0 at the end of the file, or after it.
   * The file's own position stays.
   */
  sendFile(socket: number, file: number, position: number, count: number): Sent {
    return this.#sent(() => this.#calls.sendfile(socket, file, position, count))
  }

  /** Sends bytes of memory; with `more` they wait for what follows, so that a small head needs no separate packet. */
  sendBytes(socket: number, bytes: Uint8Array, more: boolean): Sent {
    const flags = MSG_DONTWAIT | MSG_NOSIGNAL | (more ? MSG_MORE : 0)
    return this.#sent(() => this.#calls.send(socket, bytes, flags))
  }

  #sent(call: () => number): Sent {
    for (;;) {
      const sent = call()
      if (sent >= 0) return sent
      if (sent === -EAGAIN) return 'full'
      if (sent !== -EINTR) return { errno: -sent }
    }
  }

  /** Waits until one of the entries is ready, or the time is over; a signal ends it early, too. */
  poll(entries: Buffer, timeoutMs: number): void {
    this.#calls.poll(entries, timeoutMs)
  }

  /** A second descriptor of the same open file or socket; undefined if there is none left, or `fd` is closed. */
  duplicate(fd: number): number | undefined {
    const copy = this.#calls.fcntl(fd, F_DUPFD_CLOEXEC, 0)
    return copy < 0 ? undefined : copy
  }

  /** A call on a descriptor for which this is false would wait, and everything else with it. */
  isNonBlocking(fd: number): boolean {
    const flags = this.#calls.fcntl(fd, F_GETFL, 0)
    return flags >= 0 && (flags & O_NONBLOCK) !== 0
  }

  /** A counter that poll can wait for, and that any thread raises by writing 8 bytes. */
  openBell(): number | undefined {
    const fd = this.#calls.eventfd(0, EFD_FLAGS)
    return fd < 0 ? undefined : fd
  }

  close(fd: number): void {
    this.#calls.close(fd)
  }
}
