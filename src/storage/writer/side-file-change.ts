/**
 * Writes the side files of a partition, which are its indexes, snapshots and leader epochs, from
 * the plan of a repair, without opening its log. Most files are first written as a draft,
 * `<path>.tmp`, and are renamed into place once they are durable.
 */
import { closeAfter } from '../../base/close-after.ts'
import { writeFileAgain } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { tryChange } from '../files/io-errors.ts'
import { LOG_SUFFIX, OFFSET_INDEX_SUFFIX, TMP_SUFFIX } from '../files/names.ts'

export interface SideFile {
  readonly path: string
  /** The new contents of the file, or undefined to remove it. */
  readonly bytes: Uint8Array | undefined
  /**
   * Set for a file that needs no draft, because nobody trusts it after a crash. It is written under
   * its own name, after it was truncated to this many bytes. `new` means that it does not exist
   * yet.
   */
  readonly inPlaceFrom?: number | 'new' | undefined
}

/**
 * A change of a partition that leaves every segment as it is, as plain data that a worker can send.
 */
export interface SideFileChange {
  readonly dir: string
  readonly files: readonly SideFile[]
  /** The files that keep their bytes, and must be durable before the recovery point rises. */
  readonly flushed: readonly string[]
}

/**
 * Returns the files that are removed, or replaced through a draft, in two ordered steps. The offset
 * indexes come last, because a broker trusts the other files of a segment that has one.
 */
export function renameSteps({ files }: SideFileChange): readonly (readonly SideFile[])[] {
  const named = files.filter(({ inPlaceFrom }) => inPlaceFrom === undefined)
  const isLast = ({ path, bytes }: SideFile): boolean =>
    bytes !== undefined && path.endsWith(OFFSET_INDEX_SUFFIX)
  return [named.filter((file) => !isLast(file)), named.filter(isLast)]
}

/**
 * Syncs the `flushed` files, and writes the drafts and the files that need none. After a failure no
 * draft remains.
 *
 * Bytes that are right already are written too, because a run that was killed during a failed sync
 * may have left them only in the page cache.
 */
export function writeSideFiles(fs: FileSystem, change: SideFileChange): void {
  for (const path of change.flushed) {
    if (path.endsWith(LOG_SUFFIX)) syncFile(fs, path)
    else writeFileAgain(fs, path)
  }
  try {
    for (const { path, bytes, inPlaceFrom } of change.files) {
      if (bytes === undefined) continue
      const draft = path + TMP_SUFFIX
      if (inPlaceFrom === undefined && fs.exists(draft)) fs.remove(draft)
      write(fs, inPlaceFrom === undefined ? draft : path, bytes, inPlaceFrom ?? 'new')
    }
  } catch (error) {
    removeDrafts(fs, change)
    throw error
  }
}

function syncFile(fs: FileSystem, path: string): void {
  closeAfter(fs.open(path, 'read-write'), (file) => file.sync())
}

function write(fs: FileSystem, path: string, bytes: Uint8Array, from: number | 'new'): void {
  closeAfter(fs.open(path, from === 'new' ? 'create-new' : 'read-write'), (file) => {
    if (from !== 'new') file.truncate(from)
    if (bytes.length > 0) file.write(bytes, 0)
    file.sync()
  })
}

/** Carries out one of the {@link renameSteps}. All that came before it must be durable. */
export function renameSideFiles(fs: FileSystem, step: readonly SideFile[]): void {
  for (const { path, bytes } of step) {
    if (bytes === undefined) fs.remove(path)
    else fs.rename(path + TMP_SUFFIX, path)
  }
}

/** Removes the drafts of a change that has failed, as far as the disk allows. */
export function removeDrafts(fs: FileSystem, change: SideFileChange): void {
  tryChange(() => {
    for (const { path, bytes } of renameSteps(change).flat())
      if (bytes !== undefined) fs.remove(path + TMP_SUFFIX)
  })
}

/** Makes the whole change, and syncs each of its files. */
export function changeSideFiles(fs: FileSystem, change: SideFileChange): void {
  writeSideFiles(fs, change)
  const steps = renameSteps(change).filter((step) => step.length > 0)
  try {
    // The directory is synced even if nothing is renamed, because a file may have been created in
    // place.
    for (const step of steps.length === 0 ? [[]] : steps) {
      renameSideFiles(fs, step)
      fs.syncDirectory(change.dir)
    }
  } catch (error) {
    removeDrafts(fs, change)
    throw error
  }
}
