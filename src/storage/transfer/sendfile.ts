import { constants } from 'node:os'
import { linuxCalls, type LinuxCalls } from '../../base/platform/linux.ts'

/** The values of these constants on 64-bit Linux. */
const F_GETFL = 3
const F_DUPFD_CLOEXEC = 1030
const O_NONBLOCK = 0o4000
const EFD_FLAGS = 0o2000000 | O_NONBLOCK
const MSG_DONTWAIT = 0x40
const MSG_NOSIGNAL = 0x4000
const MSG_MORE = 0x8000

const { EAGAIN, EINTR } = constants.errno

/**
 * The result of a send: the number of bytes that the socket accepted, `full` if it accepts none
 * now, or the errno.
 */
export type Sent = number | 'full' | { readonly errno: number }

/**
 * The Linux system calls that send a file to a socket without copying it through the process, and
 * those that a thread needs to do that for many sockets.
 */
export class Sendfile {
  readonly #calls: LinuxCalls

  private constructor(calls: LinuxCalls) {
    this.#calls = calls
  }

  /** Returns undefined where {@link linuxCalls} is not available. */
  static load(): Sendfile | undefined {
    const calls = linuxCalls()
    return calls === undefined ? undefined : new Sendfile(calls)
  }

  /**
   * Sends up to `count` bytes (at most 2 GiB - 4 KiB) of a file from `position` on. Returns 0 at or
   * beyond the end of the file. The file's own position does not change.
   */
  sendFile(socket: number, file: number, position: number, count: number): Sent {
    return this.#sent(() => this.#calls.sendfile(socket, file, position, count))
  }

  /**
   * Sends bytes from memory. With `more`, the kernel holds them back for the data that follows, so
   * that a small header needs no separate packet.
   */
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

  /**
   * Waits until one of the `pollfd` entries is ready or the timeout has passed. A signal also ends
   * the wait.
   */
  poll(entries: Buffer, timeoutMs: number): void {
    this.#calls.poll(entries, timeoutMs)
  }

  /**
   * Returns a second descriptor of the same open file or socket, or undefined if no descriptor is
   * left or `fd` is closed.
   */
  duplicate(fd: number): number | undefined {
    const copy = this.#calls.fcntl(fd, F_DUPFD_CLOEXEC, 0)
    return copy < 0 ? undefined : copy
  }

  /**
   * Whether a descriptor is in non-blocking mode. A call on a blocking one would stall the thread,
   * and with it all other transfers.
   */
  isNonBlocking(fd: number): boolean {
    const flags = this.#calls.fcntl(fd, F_GETFL, 0)
    return flags >= 0 && (flags & O_NONBLOCK) !== 0
  }

  /**
   * Opens an eventfd: a counter that poll can wait for, and that any thread raises by writing 8
   * bytes. Returns undefined on failure.
   */
  openEventFd(): number | undefined {
    const fd = this.#calls.eventfd(0, EFD_FLAGS)
    return fd < 0 ? undefined : fd
  }

  close(fd: number): void {
    this.#calls.close(fd)
  }
}
