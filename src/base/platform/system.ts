/** What differs between Linux, macOS and Windows and between their file systems, and decides what kafkats does. */
import { readFileSync } from 'node:fs'

/** With these FAT, exFAT, and many shared and mounted file systems refuse a hard link. Windows reports EISDIR for FAT. */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EISDIR', 'EINVAL']

export const isWindows = (): boolean => process.platform === 'win32'

/** Windows refuses to sync a directory, and Kafka too does without it there. */
export function syncsDirectories(): boolean {
  return !isWindows()
}

/** Windows replaces no file that is open, and renames no directory that has one. */
export function renamesOpenFiles(): boolean {
  return !isWindows()
}

/** Windows has access lists instead, and the mode of a file says nothing about who may read it. */
export function hasFileModes(): boolean {
  return !isWindows()
}

/** Whether the code of a failed link(2) says that the file system has no hard links. */
export function lacksHardLinks(code: string | undefined): boolean {
  return code !== undefined && NO_HARD_LINKS.includes(code)
}

/** The text of a file below `/proc`; undefined if the system has none, as all but Linux. */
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
