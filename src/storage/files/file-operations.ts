/**
 * File operations that take several calls of a {@link FileSystem}, such as an atomic replacement or
 * a durable copy.
 */
import { dirname, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { renamesOpenFiles } from '../../base/platform/system.ts'
import { nextTurn } from '../../base/platform/timers.ts'
import { isPermissionDenied, tryChange } from './io-errors.ts'
import { TMP_SUFFIX } from './names.ts'
import type { FileSystem, DirEntries, OpenFile } from './file-system.ts'

const COPY_BYTES = 1024 * 1024

/**
 * Replaces a small file so that a crash leaves the old content or the new, never a mixture. It
 * writes `<path>.tmp`, syncs it, renames it over the target and syncs the directory. A failure
 * before the rename leaves the target as it was, and perhaps a `.tmp` file, which loaders ignore.
 *
 * Kafka: server/common/CheckpointFile.java
 *
 * @param paddedSize the size up to which the file is extended with zeros
 */
export function replaceFile(
  fileSystem: FileSystem,
  path: string,
  bytes: Uint8Array,
  paddedSize = bytes.length,
): void {
  const temporary = path + TMP_SUFFIX
  // A leftover of another program may be longer than the new content, or not be a file at all.
  fileSystem.remove(temporary)
  closeAfter(fileSystem.open(temporary, 'create-new'), (file) => {
    file.write(bytes, 0)
    if (paddedSize > bytes.length) file.truncate(paddedSize)
    file.sync()
  })
  fileSystem.rename(temporary, path)
  fileSystem.syncDirectory(dirname(path))
}

/**
 * Works as {@link replaceFile}, but syncs in other threads, so that the event loop does not wait
 * for the disk.
 * @param pieces the contents. Each piece is written in its own turn of the event loop.
 * @param isWanted is called right before the rename, and cancels the replacement by returning false
 * @returns false if the replacement was cancelled
 */
export async function replaceFileInBackground(
  fileSystem: FileSystem,
  path: string,
  pieces: readonly Uint8Array[],
  isWanted: () => boolean,
): Promise<boolean> {
  const temporary = path + TMP_SUFFIX
  fileSystem.remove(temporary)
  const file = fileSystem.open(temporary, 'create-new')
  await closeAfter(file, async () => {
    let position = 0
    for (const piece of pieces) {
      if (position > 0) await nextTurn()
      file.write(piece, position)
      position += piece.length
    }
    await syncInBackground(file)
  })
  if (!isWanted()) return false
  // The old file is kept open and then closed in the background. The disk frees its blocks with its
  // last descriptor, which may take as long as a sync.
  const keepsOldOpen = file.closeInBackground !== undefined && renamesOpenFiles()
  const old = keepsOldOpen ? tryOpen(fileSystem, path) : undefined
  try {
    fileSystem.rename(temporary, path)
    await syncDirInBackground(fileSystem, dirname(path))
  } finally {
    await old?.closeInBackground?.()
  }
  return true
}

/**
 * Writes all bytes of the file at `path` into `target` at `position`. The target may belong to
 * another file system.
 */
export function copyInto(fs: FileSystem, path: string, target: OpenFile, position: number): void {
  closeAfter(fs.open(path, 'read'), (source) => {
    const buffer = Buffer.allocUnsafe(Math.min(COPY_BYTES, source.size() + 1))
    for (let at = 0; ;) {
      const read = source.read(buffer, 0, buffer.length, at)
      if (read === 0) return
      target.write(buffer.subarray(0, read), position + at)
      at += read
    }
  })
}

/**
 * Copies a file to a new one, and syncs that. The caller syncs its directory.
 * @param target the file system of the copy
 */
export function copyAndSync(fs: FileSystem, from: string, to: string, target = fs): void {
  closeAfter(target.open(to, 'create-new'), (file) => {
    copyInto(fs, from, file, 0)
    file.sync()
  })
}

/**
 * Rewrites and syncs a file, which makes it durable even if an earlier sync of it has failed
 * (storage/files/file-syncs.ts).
 */
export function writeFileAgain(fs: FileSystem, path: string): void {
  closeAfter(fs.open(path, 'read-write'), (file) => {
    file.writeAgain?.(0)
    file.sync()
  })
}

/**
 * Creates a directory and its missing parents, and syncs them so that all their names survive a
 * power loss.
 */
export function makeDurableDirectory(fileSystem: FileSystem, dir: string): void {
  const parents: string[] = []
  for (
    let path = resolve(dir);
    path !== dirname(path) && !fileSystem.exists(path);
    path = dirname(path)
  )
    parents.push(dirname(path))
  fileSystem.makeDirectory(dir)
  const failures: unknown[] = []
  for (const parent of parents) {
    try {
      fileSystem.syncDirectory(parent)
    } catch (error) {
      // A user may be allowed to write to a directory without reading it, which a sync needs.
      if (!isPermissionDenied(error)) failures.push(error)
    }
  }
  // A failure is thrown only after the other parents were synced, because the next run will find
  // the directories and sync none of them.
  if (failures.length > 0) throw failures[0]
}

/** Opens a file for reading. Returns undefined if that fails. */
export function tryOpen(fileSystem: FileSystem, path: string): OpenFile | undefined {
  try {
    return fileSystem.open(path, 'read')
  } catch (error) {
    if (error instanceof StorageIoError) return undefined
    throw error
  }
}

/** Syncs a file in another thread, or synchronously if the file does not support that. */
export async function syncInBackground(file: OpenFile): Promise<void> {
  if (file.syncAhead === undefined) file.sync()
  else await file.syncAhead()
}

/**
 * Syncs a directory in another thread, or synchronously if the file system does not support that.
 */
export async function syncDirInBackground(fileSystem: FileSystem, dir: string): Promise<void> {
  const synced = fileSystem.syncDirectoryInBackground?.(dir)
  if (synced === undefined) fileSystem.syncDirectory(dir)
  await synced
}

/**
 * Restores the modification time of a file or directory. Only its owner may do that, so a failure
 * is ignored.
 */
export function restoreModified(fileSystem: FileSystem, path: string, mtimeMs: number): void {
  tryChange(() => fileSystem.setModified(path, mtimeMs))
}

/** Reads all of a file that was just opened, and closes it. Throws StorageIoError if it has more than `maxBytes`. */
export function readWhole(file: OpenFile, path: string, maxBytes: number): Buffer {
  return closeAfter(file, () => {
    const size = file.openedSize ?? file.size()
    if (size > maxBytes) {
      throw new StorageIoError(
        `cannot read ${path}: it has ${size} bytes, more than the ${maxBytes} that such a file may have`,
        { file: path },
      )
    }
    const bytes = Buffer.allocUnsafe(size)
    return bytes.subarray(0, file.read(bytes, 0, size, 0))
  })
}

/**
 * Works as {@link FileSystem.entries} on any file system. If the kinds of the entries are unknown,
 * all are `other`.
 */
export function entriesOf(fs: FileSystem, dir: string): DirEntries {
  return fs.entries?.(dir) ?? new Map(fs.list(dir).map((name) => [name, 'other']))
}

/** Whether there is a directory at the path, or a link to one. */
export function isDirectory(fs: FileSystem, path: string): boolean {
  const stat = fs.stat(path)
  if (stat?.isSymbolicLink !== true) return stat?.isDirectory === true
  try {
    // A slash at the end follows the link.
    return fs.stat(`${path}/`)?.isDirectory === true
  } catch (error) {
    throwIfMachineFailure(error)
    // The link leads to itself, or to a place that this user may not access.
    if (error instanceof StorageIoError) return false
    throw error
  }
}
