import { closeSync, constants as flags, openSync, statfsSync } from 'node:fs'
import { constants } from 'node:os'
import { linuxCalls } from '../../base/platform/linux.ts'
import { isSystemError } from '../../base/platform/system-errors.ts'

const { EACCES, EAGAIN, EINVAL } = constants.errno
const F_SETLK = 6
const F_OFD_GETLK = 36
const F_OFD_SETLK = 37
const F_UNLCK = 2

/** Types of statfs(2) that one kernel mounts at a time. The locks on a network's disk may be unknown to other machines. */
const LOCAL_TYPES = Object.values({
  ext4: 0xef53,
  xfs: 0x58465342,
  btrfs: 0x9123683e,
  zfs: 0x2fc12fc1,
  tmpfs: 0x01021994,
})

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
 * Locks a file so that the lock shows to all who have its disk whether this process lives.
 * @returns the descriptor, whose close ends the lock; undefined if there is no such lock
 */
export function lockOnLocalDisk(path: string): number | undefined {
  const calls = linuxCalls()
  if (calls === undefined || !isOnLocalDisk(path)) return undefined
  const fd = unlessRefused(() => openSync(path, flags.O_RDWR | flags.O_NOFOLLOW))
  if (fd === undefined || calls.lock(fd, F_OFD_SETLK) >= 0) return fd
  closeSync(fd)
  return undefined
}

/** See {@link LOCAL_TYPES}; false if that is unknown. */
export function isOnLocalDisk(path: string): boolean {
  return unlessRefused(() => LOCAL_TYPES.includes(statfsSync(path).type)) === true
}

function unlessRefused<Result>(call: () => Result): Result | undefined {
  try {
    return call()
  } catch (error) {
    if (isSystemError(error)) return undefined
    throw error
  }
}
