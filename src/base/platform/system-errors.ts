/**
 * Recognizes and describes errors of the operating system and of Node.js by their `code`. These
 * functions avoid `instanceof Error`, which is false for an error from another vm realm, as every
 * error of Node's modules is under Jest.
 */

/** A short reason, and possibly a hint for the user, for each name of an `errno`. */
const CAUSES: Readonly<Record<string, readonly [reason: string, hint?: string]>> = {
  ENOSPC: ['the disk is full', 'Free space on that disk, or move data off it, and try again.'],
  EDQUOT: ['the disk quota is used up', 'Free space, or ask for a larger quota, and try again.'],
  EFBIG: [
    'the file would become too large',
    'Raise the file size limit (ulimit -f) or use another file system.',
  ],
  EROFS: ['the file system is read-only', 'Mount it for writing, or work on a copy elsewhere.'],
  EACCES: [
    'permission denied',
    'Run as the user that owns the log directory, or change its permissions.',
  ],
  EPERM: [
    'operation not permitted',
    'Run as the user that owns the log directory, or change its permissions.',
  ],
  ENOENT: ['no such file or directory', 'Check the path.'],
  ENOTDIR: ['a part of the path is not a directory', 'Check the path.'],
  EISDIR: ['it is a directory', 'Name a file in it instead.'],
  EEXIST: ['it exists already', 'Remove it, or choose another name.'],
  ENOTEMPTY: ['the directory is not empty', 'Remove what is in it first.'],
  ELOOP: [
    'it is a symbolic link, or the path leads through too many of them',
    'Name the file that the link leads to.',
  ],
  EXDEV: ['the two paths are on different file systems', 'Use paths on one file system.'],
  EMFILE: ['too many files are open', 'Raise the limit on open files (ulimit -n).'],
  ENFILE: [
    'too many files are open in the whole system',
    "Raise the system's limit on open files.",
  ],
  ENOMEM: ['there is not enough memory', 'Free memory, or raise the memory limit of the process.'],
  EIO: ['the device reported an error', 'Check the disk and the system log.'],
  EBUSY: ['it is in use', 'Stop what uses it, and try again.'],
  ENAMETOOLONG: ['the name is too long', 'Use a shorter path.'],
  EBADF: ['the file is closed', 'Open it again.'],
  EADDRINUSE: ['the address is already in use'],
  EADDRNOTAVAIL: ['this machine does not have the address'],
  ECONNREFUSED: ['the connection was refused'],
  ECONNRESET: ['the connection was cut'],
  ENOTFOUND: ['no such host'],
  EHOSTUNREACH: ['the host cannot be reached'],
  ETIMEDOUT: ['the connection timed out'],
}

/** An error of the operating system, as Node.js reports it. */
export interface SystemError {
  /** Such as `ENOENT`. */
  readonly code: string
  readonly message: string
  readonly path?: string
  readonly syscall?: string
}

/** The `code` of an error, whether of the operating system (`ENOENT`) or of Node.js (`ERR_BUFFER_TOO_LARGE`). */
export function errorCodeOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined
  return typeof error.code === 'string' ? error.code : undefined
}

/** Whether the operating system refused something, such as with ENOENT. */
export function isSystemError(error: unknown): error is SystemError {
  const code = errorCodeOf(error)
  if (code === undefined || code.startsWith('ERR_')) return false
  return typeof error === 'object' && error !== null && 'errno' in error
}

/** Returns the `message` of an error from any realm, or any other thrown value as a string. */
export function messageOf(error: unknown): string {
  if (typeof error === 'object' && error !== null && 'message' in error) {
    if (typeof error.message === 'string') return error.message
  }
  return String(error)
}

/**
 * Returns the reason for a system error in a few words, without its path or code. For an unknown
 * code it returns the error's own message.
 */
export function systemErrorReason(error: unknown): string {
  return CAUSES[errorCodeOf(error) ?? '']?.[0] ?? messageOf(error)
}

/**
 * Returns a sentence that tells the user what to do about a system error, or undefined if there is
 * no advice for its code.
 */
export function systemErrorHint(error: unknown): string | undefined {
  return CAUSES[errorCodeOf(error) ?? '']?.[1]
}
