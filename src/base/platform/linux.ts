import { zeroedBuffer } from './allocation.ts'
import { nodeRequire, packagedFile } from './packaged-files.ts'

/**
 * The Linux system calls for which Node has no function. The native module `packages/linux`
 * provides them for x64 and arm64. Each returns the call's result, or the negative errno, whose
 * names are in `os.constants.errno`.
 */
export interface LinuxCalls {
  /** sendfile(2): sends `count` bytes of a file from `position` on; the file's own position stays. */
  readonly sendfile: (socket: number, file: number, position: number, count: number) => number
  /** send(2) */
  readonly send: (socket: number, bytes: Uint8Array, flags: number) => number
  /** recv(2) */
  readonly recv: (socket: number, bytes: Uint8Array, flags: number) => number
  /**
   * poll(2). Each of the `entries` takes {@link POLL_ENTRY_BYTES}. A timeout of -1 waits without a
   * limit.
   */
  readonly poll: (entries: Uint8Array, timeoutMs: number) => number
  /** fcntl(2), for the commands that take a number or nothing. */
  readonly fcntl: (fd: number, command: number, argument: number) => number
  /**
   * fcntl(2), for the commands that take a `struct flock`, which is a write lock on the whole file.
   * Returns its `l_type` after the call.
   */
  readonly lock: (fd: number, command: number) => number
  /** eventfd(2) */
  readonly eventfd: (initial: number, flags: number) => number
  /** syncfs(2): makes everything on the disk that holds an open file durable. */
  readonly syncfs: (fd: number) => number
  /** lseek(2), which finds the holes of a file. */
  readonly lseek: (fd: number, position: number, whence: number) => number
  /** close(2). Node's own function warns about descriptors that Node did not open. */
  readonly close: (fd: number) => number
  /** socket(2), with the default protocol. */
  readonly socket: (family: number, type: number) => number
  /** setsockopt(2), for the options that take a number. */
  readonly setsockopt: (socket: number, level: number, name: number, value: number) => number
  /** bind(2): `address` is a `struct sockaddr`. Node binds a socket only to listen or to connect. */
  readonly bind: (socket: number, address: Uint8Array) => number
  /** malloc_trim(3): returns the free pages of glibc's allocator to the system. 0 if there were none, or with another C library. */
  readonly mallocTrim: () => number
}

/** `struct pollfd`: descriptor int32, events int16, returned events int16. */
export const POLL_ENTRY_BYTES = 8
export const POLLIN = 0x1
export const POLLOUT = 0x4
/**
 * `poll` returns this event and the next without being asked: an error, and a peer that has closed.
 */
export const POLLERR = 0x8
export const POLLHUP = 0x10

const F_SETPIPE_SZ = 1031

/**
 * The native module. It is undefined before the first attempt to load it, and null if that has
 * failed.
 */
let calls: LinuxCalls | null | undefined

/**
 * Loads the native module on first use. Returns undefined on other systems, and on processors that
 * the module is not built for.
 */
export function linuxCalls(): LinuxCalls | undefined {
  if (process.platform !== 'linux') return undefined
  if (calls === undefined) calls = load()
  return calls ?? undefined
}

function load(): LinuxCalls | null {
  try {
    return nodeRequire(
      packagedFile(`packages/linux/prebuilt/linux-${process.arch}.node`),
    ) as LinuxCalls
  } catch {
    return null
  }
}

/** Lets a pipe hold 1 MiB instead of 64 KiB, so that its writer and its reader seldom wait for each other. Other descriptors stay as they are. */
export function enlargePipe(fd: number): void {
  linuxCalls()?.fcntl(fd, F_SETPIPE_SZ, 1024 * 1024)
}

/** Writes entry number `index` for `poll`: a descriptor, and the events to wait for. */
export function writePollEntry(entries: Buffer, index: number, fd: number, events: number): void {
  const at = index * POLL_ENTRY_BYTES
  entries.writeInt32LE(fd, at)
  entries.writeInt16LE(events, at + 4)
  entries.writeInt16LE(0, at + 6)
}

/** Returns the event bits that `poll` has set in entry number `index`, or 0 if there are none. */
export function polledEvents(entries: Buffer, index: number): number {
  return entries.readInt16LE(index * POLL_ENTRY_BYTES + 6)
}

/** Waits for one descriptor, and returns its events, or 0 after a timeout or a signal. */
export function pollOne(
  { poll }: Pick<LinuxCalls, 'poll'>,
  fd: number,
  events: number,
  timeoutMs: number,
): number {
  const entry = zeroedBuffer(POLL_ENTRY_BYTES)
  writePollEntry(entry, 0, fd, events)
  return poll(entry, timeoutMs) > 0 ? polledEvents(entry, 0) : 0
}
