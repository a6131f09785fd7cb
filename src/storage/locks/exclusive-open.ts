/**
 * Detects and excludes a broker on macOS and Windows. Node has no call that locks a file, but on
 * these systems a flag of `open` conflicts with the lock of a broker.
 */
import { closeSync, constants, openSync } from 'node:fs'
import { errorCodeOf } from '../../base/platform/system-errors.ts'

/**
 * The flag with which macOS takes a lock as flock(2) does, which there conflicts with the JDK's
 * fcntl(2).
 */
const O_EXLOCK = 0x20
/**
 * The flag with which libuv opens a file without sharing, which Windows refuses while anybody has
 * the file open.
 */
const UV_FS_O_EXLOCK = 0x1000_0000

/**
 * The result of an exclusive open: the descriptor, whose close ends the lock, `held` if somebody
 * else has the file, or `unavailable` if the attempt was not possible.
 */
type ExclusiveOpen = number | 'held' | 'unavailable'

/**
 * Opens a file so that no broker can lock it, on macOS only. On Windows nobody could read the file
 * meanwhile to learn who has it.
 */
export function openLocked(path: string): ExclusiveOpen {
  if (process.platform !== 'darwin') return 'unavailable'
  return open(path, O_EXLOCK | constants.O_NONBLOCK, 'EAGAIN')
}

/**
 * Whether a broker may have a lock file in use, or undefined if that is unknown. The test keeps
 * others out for a moment, so only writers may call it.
 */
export function isInUse(path: string): boolean | undefined {
  const fd = process.platform === 'win32' ? open(path, UV_FS_O_EXLOCK, 'EBUSY') : openLocked(path)
  if (fd === 'unavailable') return undefined
  if (fd !== 'held') closeSync(fd)
  return fd === 'held'
}

function open(path: string, flags: number, codeIfHeld: string): ExclusiveOpen {
  try {
    return openSync(path, constants.O_RDONLY | flags)
  } catch (error) {
    return errorCodeOf(error) === codeIfHeld ? 'held' : 'unavailable'
  }
}
