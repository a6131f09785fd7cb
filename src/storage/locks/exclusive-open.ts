/** Node has no call that locks a file, but on macOS and Windows a flag of `open` conflicts with the lock of a broker. */
import { closeSync, constants, openSync } from 'node:fs'
import { errorCodeOf } from '../../base/platform/system-errors.ts'

/** macOS takes a lock as flock(2) does, which there conflicts with the JDK's fcntl(2). */
const O_EXLOCK = 0x20
/** libuv shares the file with nobody, which Windows refuses while anybody has it open. */
const UV_FS_O_EXLOCK = 0x1000_0000

/** The descriptor, whose close ends the lock. `held`: somebody else has the file. `unavailable`: that is unknown. */
type ExclusiveOpen = number | 'held' | 'unavailable'

/** Keeps a broker from locking a file, on macOS. On Windows nobody could read the file meanwhile to learn who has it. */
export function openLocked(path: string): ExclusiveOpen {
  if (process.platform !== 'darwin') return 'unavailable'
  return open(path, O_EXLOCK | constants.O_NONBLOCK, 'EAGAIN')
}

/** Whether a broker may have a file; undefined if that is unknown. It keeps others out for a moment, so only writers may ask. */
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
