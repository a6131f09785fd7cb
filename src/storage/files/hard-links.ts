/**
 * A truncation or an append reaches every hard link of a file, such as the source of `adopt --link` or a backup.
 * A file with another link is therefore first replaced by a copy. The copy has all the bytes, so a
 * crash before the truncation leaves the log as it was. A truncation or a segment's first append
 * can therefore replace `LogSegment.file`.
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

/** A file with another hard link could not be copied, and is as it was. */
export class SharedFileError extends StorageIoError {
  override readonly name = 'StorageIoError'
}

/** Whether the file at `path` has another hard link. */
export function isShared(fs: FileSystem, path: string): boolean {
  return (fs.stat(path)?.linkCount ?? 1) > 1
}

/**
 * Gives `path`, which is open for writing as `file`, a file of its own if it has another hard link.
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

/** The files from which a plan takes bytes without replacing them. */
export function truncatedPaths(changes: readonly FileChange[]): string[] {
  return changes
    .filter(({ inPlace, keptBytes, sizeBefore = 0 }) => inPlace && keptBytes < sizeBefore)
    .map(({ path }) => path)
}

/**
 * Lets a command fail before its first change if {@link unshare} would fail later. It writes the
 * copies and removes them again, because the free space of a disk does not show quotas.
 * @throws SharedFileError
 */
export function ensureRoomToUnshare(fs: FileSystem, paths: readonly string[]): void {
  const shared = paths.filter((path) => isShared(fs, path))
  // The copies of a command that was killed would take the room.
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

/** @returns the path of the copy */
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
      // Retention goes by the time of the last change if records have none.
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
