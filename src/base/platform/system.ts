/**
 * The differences between Linux, macOS and Windows, and between their file systems, on which
 * kafkats' behaviour depends.
 */
import { readFileSync } from 'node:fs'

/**
 * The error codes with which FAT, exFAT and many shared or mounted file systems refuse a hard link.
 * Windows reports EISDIR for FAT.
 */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EISDIR', 'EINVAL']

export const isWindows = (): boolean => process.platform === 'win32'

/**
 * Whether a directory can be fsynced. Windows refuses that, and Kafka too does without it there.
 */
export function syncsDirectories(): boolean {
  return !isWindows()
}

/**
 * Whether open files can be renamed. Windows cannot replace a file that is open, or rename a
 * directory that contains one.
 */
export function renamesOpenFiles(): boolean {
  return !isWindows()
}

/** Whether a file's mode says who may read it. Windows uses access control lists instead. */
export function hasFileModes(): boolean {
  return !isWindows()
}

/** Whether the code of a failed link(2) says that the file system has no hard links. */
export function lacksHardLinks(code: string | undefined): boolean {
  return code !== undefined && NO_HARD_LINKS.includes(code)
}

/**
 * Returns the text of a file below `/proc`, or undefined if it cannot be read, as on all systems
 * but Linux.
 */
export function readProc(name: string): string | undefined {
  try {
    return readFileSync(`/proc/${name}`, 'utf8')
  } catch {
    return undefined
  }
}

/** The resident memory of this process; undefined on Linux without `/proc`, or without a free descriptor. */
export function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss()
  } catch {
    return undefined
  }
}
