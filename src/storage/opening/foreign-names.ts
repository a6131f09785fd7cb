/**
 * Finds the files that stop Kafka's loader because they have one of its suffixes but no offset in
 * their name. kafkats refuses to load such a directory too, with a hint.
 */
import { join } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  CLEANED_SUFFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetOfFileName,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../files/names.ts'
import { hasWindowsShell } from '../../base/platform/user.ts'

/** Kafka's loader reads the beginning of every name with one of these suffixes as an offset. */
const NAMED_BY_OFFSET = [
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  CLEANED_SUFFIX,
  SWAP_SUFFIX,
]

/**
 * Returns the error for the first file of a directory that has one of Kafka's suffixes but is not
 * named by an offset, such as `copy.index` or `partition.metadata.swap`. Returns undefined if there
 * is none. A Kafka broker exits at such a file.
 *
 * Kafka: LogLoader.removeTempFilesAndCollectSwapFiles, LogLoader.loadSegmentFiles,
 * ProducerStateManager.listSnapshotFiles
 */
export function foreignNameError(fs: FileSystem, dir: string): NotAPartitionError | undefined {
  for (const name of fs.list(dir)) {
    const reason = foreignNameReason(name)
    if (reason === undefined) continue
    const file = join(dir, name)
    if (fs.stat(file)?.isFile !== true) continue
    const hint = isAppleDoubleName(name)
      ? removeMacOsFilesHint(dir)
      : 'move the file out of the directory, and try again'
    return new NotAPartitionError(reason, { file, hint })
  }
  return undefined
}

/**
 * Whether a name is that of an AppleDouble file, in which macOS stores a file's metadata on disks
 * that cannot hold it.
 */
export function isAppleDoubleName(name: string): boolean {
  return name.startsWith('._')
}

/**
 * Returns the hint that says how to remove all AppleDouble files.
 * @param dir a partition directory, or a log directory
 */
export function removeMacOsFilesHint(dir: string): string {
  if (hasWindowsShell()) return `remove what macOS has added: all files named ._* below ${dir}`
  return `remove what macOS has added:\nfind ${shellQuoted(dir)} -name '._*' -type f -delete`
}

/** Whether Kafka's loader takes a file of this name for a part of the log, or stops at it. */
export function hasLoadedSuffix(name: string): boolean {
  return NAMED_BY_OFFSET.some((suffix) => name.endsWith(suffix))
}

/**
 * Returns why Kafka's loader stops at a file of this name, with Kafka's own exception, or undefined
 * if it does not.
 */
export function foreignNameReason(name: string): string | undefined {
  if (!hasLoadedSuffix(name) || offsetOfFileName(name) !== undefined) return undefined
  const base = name.slice(0, name.indexOf('.'))
  return `${name} has a suffix of Kafka's but is not named by an offset (NumberFormatException: For input string: "${base}")`
}

/**
 * Whether a file of a log is a regular file.
 * @throws NotAPartitionError for a symbolic link in the place of a segment. Kafka follows such a
 * link, so skipping it would drop its records.
 */
export function isRegular(fs: FileSystem, file: string): boolean {
  const stat = fs.stat(file)
  if (stat?.isSymbolicLink !== true || !file.endsWith(LOG_SUFFIX)) return stat?.isFile === true
  throw new NotAPartitionError(`${file} is a symbolic link`, {
    file,
    hint: 'put the file itself in its place, and try again',
  })
}
