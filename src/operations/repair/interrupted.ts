/**
 * Handles a partition in which a repair, or the undoing of one, was interrupted by an error or a
 * power failure. The `restore` command uses it to check that the unfinished backup still fits the
 * partition, and to clear away half-done renames.
 */
import { join } from 'node:path'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  type BackupEntry,
  type BackupManifest,
  DELETED_SUFFIX,
  type FileSystem,
  LOG_SUFFIX,
  logFileName,
  type OpenFile,
  parseFileName,
  SWAP_SUFFIX,
} from '../../storage/index.ts'

const COMPARE_BYTES = 1024 * 1024

/**
 * Returns the name of a segment that something else has changed since the interruption, or
 * undefined if there is none. A segment is explained by the interruption if it has the size that
 * the command would have left, or holds only bytes that it had before the command.
 */
export function writtenSinceInterruption(
  fs: FileSystem,
  { dir, backupDir }: { readonly dir: string; readonly backupDir: string },
  { after, sizesAfter = {}, files }: BackupManifest,
): string | undefined {
  const entries = new Map(files.map((entry) => [entry.file, entry]))
  const isExplained = (name: string): boolean => {
    const entry = entries.get(name)
    const path = presentPath(fs, join(dir, name))
    const size = fs.stat(path)?.size
    // The command did not change this segment. It must be the last segment that the manifest
    // records (`after`), at the recorded size, or an earlier one.
    if (entry === undefined)
      return name === after?.file ? size === after.size : name < (after?.file ?? '')
    // The result of another compaction may be the only copy of segments that the backup does not have.
    const swap = entries.has(name + SWAP_SUFFIX)
      ? undefined
      : fs.stat(join(dir, name + SWAP_SUFFIX))
    if (swap !== undefined && swap.size !== sizesAfter[name]) return false
    // A segment may be gone only if the backup has it from its first byte on.
    if (size === undefined) return entry.from === 0
    return size === sizesAfter[name] || hasOnlySavedBytes(fs, { path, backupDir }, entry)
  }
  return [...new Set([...fs.list(dir), ...entries.keys(), after?.file ?? ''])]
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .find((name) => !isExplained(name))
}

/**
 * Returns the path under which a file is now found. While a segment is being replaced, the new
 * version ends in `.swap` and the old one in `.deleted`.
 */
function presentPath(fs: FileSystem, path: string): string {
  return [path, path + SWAP_SUFFIX, path + DELETED_SUFFIX].find((each) => fs.exists(each)) ?? path
}

/**
 * Whether the file, from the position `from` on, holds only bytes that the backup has saved. A zero
 * matches any byte, because a write that did not reach the disk leaves zeros.
 */
function hasOnlySavedBytes(
  fs: FileSystem,
  { path, backupDir }: { readonly path: string; readonly backupDir: string },
  { from, bytes, kept }: BackupEntry,
): boolean {
  const file = fs.open(path, 'read')
  let savedFile: OpenFile | undefined
  try {
    const length = file.size() - from
    if (length < 0 || length > bytes) return false
    if (kept !== null) savedFile = fs.open(join(backupDir, kept), 'read')
    for (let at = 0; at < length; at += COMPARE_BYTES) {
      const count = Math.min(COMPARE_BYTES, length - at)
      const [found, expected] = [zeroedBuffer(count), zeroedBuffer(count)]
      file.read(found, 0, count, from + at)
      savedFile?.read(expected, 0, count, at)
      if (!found.equals(expected) && found.some((byte, i) => byte !== 0 && byte !== expected[i]))
        return false
    }
    return true
  } finally {
    savedFile?.close()
    file.close()
  }
}

/**
 * Undoes the renames of an interrupted command. A file of which the backup has only the tail gets
 * its own name back. Then the temporary files of the backup's segments are removed, because the
 * next opening of the log would use them to finish the command.
 */
export function revertRenames(fs: FileSystem, dir: string, { files }: BackupManifest): void {
  for (const { file, from } of files) {
    const path = join(dir, file)
    const present = presentPath(fs, path)
    if (from > 0 && present !== path) fs.rename(present, path)
  }
  const names = new Set(files.map(({ file }) => file))
  for (const name of fs.list(dir)) {
    const { baseOffset, suffix = '' } = parseFileName(name) ?? {}
    if (suffix === '' || baseOffset === undefined || names.has(name)) continue
    if (!names.has(logFileName(baseOffset))) continue
    // An index that the command does not change is not in the backup, so its `.swap` file may be
    // the only copy.
    const own = name.slice(0, -suffix.length)
    const isOnlyCopy = suffix === SWAP_SUFFIX && !names.has(own) && !fs.exists(join(dir, own))
    if (isOnlyCopy) fs.rename(join(dir, name), join(dir, own))
    else fs.remove(join(dir, name))
  }
}
