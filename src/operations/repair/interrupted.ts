/** What a repair or its undoing leaves in a partition when it fails or the power does. */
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
 * A segment that the interruption does not explain; undefined if there is none. Each must be as the command would have left it, or
 * hold only bytes that it had before.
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
    if (entry === undefined)
      return name === after?.file ? size === after.size : name < (after?.file ?? '')
    // The result of another compaction may be the only copy of segments that the backup does not have.
    const swap = entries.has(name + SWAP_SUFFIX)
      ? undefined
      : fs.stat(join(dir, name + SWAP_SUFFIX))
    if (swap !== undefined && swap.size !== sizesAfter[name]) return false
    if (size === undefined) return entry.from === 0
    return size === sizesAfter[name] || hasOnlyKeptBytes(fs, { path, backupDir }, entry)
  }
  return [...new Set([...fs.list(dir), ...entries.keys(), after?.file ?? ''])]
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .find((name) => !isExplained(name))
}

/** Where the beginning of a file is. While a segment is replaced, both its versions have other names. */
function presentPath(fs: FileSystem, path: string): string {
  return [path, path + SWAP_SUFFIX, path + DELETED_SUFFIX].find((each) => fs.exists(each)) ?? path
}

/** A zero matches every byte, because a write that did not reach the disk leaves zeros. */
function hasOnlyKeptBytes(
  fs: FileSystem,
  { path, backupDir }: { readonly path: string; readonly backupDir: string },
  { from, bytes, kept }: BackupEntry,
): boolean {
  const file = fs.open(path, 'read')
  let piece: OpenFile | undefined
  try {
    const length = file.size() - from
    if (length < 0 || length > bytes) return false
    if (kept !== null) piece = fs.open(join(backupDir, kept), 'read')
    for (let at = 0; at < length; at += COMPARE_BYTES) {
      const count = Math.min(COMPARE_BYTES, length - at)
      const [found, expected] = [zeroedBuffer(count), zeroedBuffer(count)]
      file.read(found, 0, count, from + at)
      piece?.read(expected, 0, count, at)
      if (!found.equals(expected) && found.some((byte, i) => byte !== 0 && byte !== expected[i]))
        return false
    }
    return true
  } finally {
    piece?.close()
    file.close()
  }
}

/**
 * Gives files their names back if the backup has only their ends. Then removes what the segments of the backup have under temporary
 * names, with which the next opening would finish the command.
 */
export function settleRenames(fs: FileSystem, dir: string, { files }: BackupManifest): void {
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
    // An index that is the same before and after the command is not in the backup.
    const own = name.slice(0, -suffix.length)
    const isOnlyCopy = suffix === SWAP_SUFFIX && !names.has(own) && !fs.exists(join(dir, own))
    if (isOnlyCopy) fs.rename(join(dir, name), join(dir, own))
    else fs.remove(join(dir, name))
  }
}
