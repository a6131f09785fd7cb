/**
 * Protects the other hard links of a segment, such as the source of `adopt --link` or a backup,
 * which a truncation or an append would change too. A file with another link is "shared", and is
 * replaced by a copy before its first change. The copy has all the bytes, so a crash before the
 * truncation leaves the log as it was. A truncation or a segment's first append can therefore
 * replace `LogSegment.file`.
 */
import { dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { restoreModified } from './file-operations.ts'
import type { FileSystem, OpenFile } from './file-system.ts'
import { isOutOfSpace } from './io-errors.ts'
import { UNSHARED_DRAFT_END, unsharedDraftPath } from './names.ts'
import type { FileChange } from './overlay-file-system.ts'
import { copyWithHoles } from './zeros.ts'

/** Thrown if a file with another hard link could not be copied. The file is unchanged. */
export class SharedFileError extends StorageIoError {
  override readonly name = 'StorageIoError'
}

/** Whether the file at `path` has another hard link. */
export function isShared(fs: FileSystem, path: string): boolean {
  return (fs.stat(path)?.linkCount ?? 1) > 1
}

/**
 * Replaces the file at `path` by a copy if it has another hard link.
 * @param file the same file, open for writing
 * @returns `file`, or else the open copy, in which case `file` is closed
 * @throws SharedFileError, after which `file` is still open
 */
export function unshare(fs: FileSystem, path: string, file: OpenFile): OpenFile {
  if (!isShared(fs, path)) return file
  // A file that somebody else has put at the path must stay there.
  if (file.inode !== undefined && fs.stat(path)?.inode !== file.inode) return file
  const draft = writeDraft(fs, path, file, { sync: true })
  // Windows replaces no file that is open.
  file.close()
  fs.rename(draft, path)
  fs.syncDirectory(dirname(path))
  return fs.open(path, 'read-write')
}

/**
 * Returns the files that the planned changes truncate or overwrite in place, and which therefore
 * must be unshared.
 */
export function truncatedPaths(changes: readonly FileChange[]): string[] {
  return changes
    .filter(({ inPlace, keptBytes, sizeBefore = 0 }) => inPlace && keptBytes < sizeBefore)
    .map(({ path }) => path)
}

/**
 * Lets a command fail before its first change if {@link unshare} would fail later. It writes the
 * copies and removes them again, because the free space of a disk does not reflect quotas.
 * @throws SharedFileError
 */
export function ensureRoomToUnshare(fs: FileSystem, paths: readonly string[]): void {
  const shared = paths.filter((path) => isShared(fs, path))
  // Copies that a killed command has left are removed first, because they would take up the space.
  for (const dir of new Set(shared.map((path) => dirname(path))))
    for (const name of fs.list(dir)) if (UNSHARED_DRAFT_END.test(name)) fs.remove(join(dir, name))
  const drafts: string[] = []
  try {
    for (const path of shared) {
      closeAfter(fs.open(path, 'read'), (file) =>
        drafts.push(writeDraft(fs, path, file, { sync: false })),
      )
    }
  } finally {
    for (const draft of drafts) fs.remove(draft)
  }
}

/** Copies a file to a temporary name beside it, and returns that path. */
function writeDraft(
  fs: FileSystem,
  path: string,
  file: OpenFile,
  options: { readonly sync: boolean },
): string {
  const draft = unsharedDraftPath(path)
  const stat = fs.stat(path)
  try {
    closeAfter(fs.open(draft, 'create-new'), (copy) => {
      copyWithHoles({ file, range: [0, file.size()], isIndex: false }, copy, 0)
      // Retention uses the modification time of a segment whose records have no timestamps.
      if (stat !== undefined) restoreModified(fs, draft, stat.mtimeMs)
      if (options.sync) copy.sync()
    })
    return draft
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    fs.remove(draft)
    throw new SharedFileError(
      `${path} has another hard link, and the copy that it needs before a change has failed: ${error.message}`,
      {
        file: path,
        hint: isOutOfSpace(error)
          ? 'free enough space for a copy of the segment, and try again'
          : error.hint,
        cause: error.cause,
      },
    )
  }
}
