/**
 * Takes and tests POSIX record locks with fcntl(2), which is how a Kafka broker locks its log
 * directory. Node has no such call, so these functions work only on Linux, where `linuxCalls`
 * provides it.
 */
import { closeSync, constants as flags, openSync, readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { linuxCalls } from '../../base/platform/linux.ts'
import { isSystemError } from '../../base/platform/system-errors.ts'
import { diskTypeOf, isLocal } from '../files/disk-type.ts'

const { EACCES, EAGAIN, EINVAL } = constants.errno
const F_SETLK = 6
const F_OFD_GETLK = 36
const F_OFD_SETLK = 37
const F_UNLCK = 2

/**
 * Tries to lock the whole file that `fd` is open on for writing. The lock conflicts with the POSIX
 * record lock that a broker's JDK holds on the `.lock` of its log directory, and lasts until `fd`
 * is closed. On a kernel without F_OFD_SETLK it ends when this process closes any descriptor of the
 * file.
 * @returns `held` if somebody else has the lock, and `unavailable` if the call cannot be made here
 */
export function tryPosixLock(fd: number): 'acquired' | 'held' | 'unavailable' {
  const calls = linuxCalls()
  if (calls === undefined) return 'unavailable'
  let result = calls.lock(fd, F_OFD_SETLK)
  if (result === -EINVAL) result = calls.lock(fd, F_SETLK)
  if (result >= 0) return 'acquired'
  return result === -EACCES || result === -EAGAIN ? 'held' : 'unavailable'
}

/**
 * Whether anybody holds a lock on a file, also in this process or in another container, or
 * undefined if that is unknown. It changes nothing.
 */
export function isPosixLocked(path: string): boolean | undefined {
  const calls = linuxCalls()
  if (calls === undefined) return undefined
  const fd = unlessSystemError(() => openSync(path, flags.O_RDONLY | flags.O_NONBLOCK))
  if (fd === undefined) return undefined
  const type = calls.lock(fd, F_OFD_GETLK)
  closeSync(fd)
  return type < 0 ? undefined : type !== F_UNLCK
}

/**
 * Opens and locks a file, on any file system. The lock lasts until the descriptor is closed or its
 * thread ends.
 * @returns the descriptor, or undefined if the lock could not be taken
 */
export function openWithPosixLock(path: string): number | undefined {
  const calls = linuxCalls()
  if (calls === undefined) return undefined
  const fd = openLockFile(path)
  if (fd === undefined) return undefined
  // A mandatory lock, as on SMB, is given up again, because it would keep everybody from reading
  // who the writer is.
  const isReadable = (): boolean => unlessSystemError(() => readFileSync(path)) !== undefined
  if (calls.lock(fd, F_OFD_SETLK) >= 0 && (isOnLocalDisk(path) || isReadable())) return fd
  closeSync(fd)
  return undefined
}

/**
 * Opens a lock file directly, so that no descriptor pool can close it. Returns undefined if the
 * system refuses.
 */
export function openLockFile(path: string): number | undefined {
  return unlessSystemError(() => openSync(path, flags.O_RDWR | flags.O_NOFOLLOW))
}

/**
 * Whether a path is known to be on a local disk. A lock on a network file system may be invisible
 * to other machines.
 */
export function isOnLocalDisk(path: string): boolean {
  return unlessSystemError(() => isLocal(diskTypeOf(path))) === true
}

/** Returns the result of a call, or undefined if it throws an error of the operating system. */
export function unlessSystemError<Result>(call: () => Result): Result | undefined {
  try {
    return call()
  } catch (error) {
    if (isSystemError(error)) return undefined
    throw error
  }
}
