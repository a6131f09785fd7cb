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
 * Tries to lock the whole file that `fd` is open on (for writing). That conflicts with the lock that a broker holds on
 * the `.lock` of its log directory, a POSIX record lock, which the JDK takes with fcntl(2). It lasts until `fd` is closed. Without
 * F_OFD_SETLK it ends when this process closes any descriptor of the file.
 * @returns `held`: somebody else has it. `unavailable`: the call cannot be made here.
 */
export function tryPosixLock(fd: number): 'acquired' | 'held' | 'unavailable' {
  const calls = linuxCalls()
  if (calls === undefined) return 'unavailable'
  let result = calls.lock(fd, F_OFD_SETLK)
  if (result === -EINVAL) result = calls.lock(fd, F_SETLK)
  if (result >= 0) return 'acquired'
  return result === -EACCES || result === -EAGAIN ? 'held' : 'unavailable'
}

/** Whether anybody holds a lock on a file, also in this process or in another container; undefined if that is unknown. Changes nothing. */
export function isPosixLocked(path: string): boolean | undefined {
  const calls = linuxCalls()
  if (calls === undefined) return undefined
  const fd = unlessRefused(() => openSync(path, flags.O_RDONLY | flags.O_NONBLOCK))
  if (fd === undefined) return undefined
  const type = calls.lock(fd, F_OFD_GETLK)
  closeSync(fd)
  return type < 0 ? undefined : type !== F_UNLCK
}

/**
 * Locks a file, on any file system, until the descriptor is closed or its thread ends.
 * @returns the descriptor; undefined if there is no such lock
 */
export function openWithPosixLock(path: string): number | undefined {
  const calls = linuxCalls()
  if (calls === undefined) return undefined
  const fd = openLockFile(path)
  if (fd === undefined) return undefined
  // A mandatory lock, as on SMB, would keep everybody from reading who the writer is.
  const isReadable = (): boolean => unlessRefused(() => readFileSync(path)) !== undefined
  if (calls.lock(fd, F_OFD_SETLK) >= 0 && (isOnLocalDisk(path) || isReadable())) return fd
  closeSync(fd)
  return undefined
}

/** A descriptor that no descriptor pool can close; undefined if the system refuses it. */
export function openLockFile(path: string): number | undefined {
  return unlessRefused(() => openSync(path, flags.O_RDWR | flags.O_NOFOLLOW))
}

/** False if that is unknown. The locks on a network's disk may be unknown to other machines. */
export function isOnLocalDisk(path: string): boolean {
  return unlessRefused(() => isLocal(diskTypeOf(path))) === true
}

/** The result of a call; undefined if the system refuses it. */
export function unlessRefused<Result>(call: () => Result): Result | undefined {
  try {
    return call()
  } catch (error) {
    if (isSystemError(error)) return undefined
    throw error
  }
}
