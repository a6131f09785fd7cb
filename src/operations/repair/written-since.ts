/**
 * Checks whether the backup of a repair still fits its partition, so that the `restore` command may
 * undo the repair.
 */
import { join } from 'node:path'
import { countWhile } from '../../base/collections/binary-search.ts'
import {
  type BackupManifest,
  type FileSystem,
  LOG_SUFFIX,
  offsetOfFileName,
} from '../../storage/index.ts'
import { isBackupUnfinished } from '../../sources/locate/partition/backup-manifests.ts'
import { writtenSinceInterruption } from './interrupted.ts'
import { endOfBatches } from './end-of-batches.ts'

/**
 * Returns the name of a segment that was written to after a backup was made, or undefined if there
 * is none. Restoring the backup would then destroy records, put older ones after them, or bring
 * back records that were erased since.
 */
export function writtenSince(
  fs: FileSystem,
  place: { readonly dir: string; readonly backupDir: string },
  manifest: BackupManifest,
): string | undefined {
  const { dir, backupDir } = place
  const logs = fs.list(dir).filter((name) => name.endsWith(LOG_SUFFIX))
  const sizeOf = (name: string): number | undefined => fs.stat(join(dir, name))?.size
  const newest = logs.at(-1)
  const { after, sizesAfter = {}, files, command } = manifest
  const overlapping = overlappingSegment(fs, dir, manifest, logs)
  if (overlapping !== undefined) return overlapping
  if (manifest.sizesAfter !== undefined && isBackupUnfinished(fs, backupDir))
    return writtenSinceInterruption(fs, place, manifest)
  // `after` is the last segment that the command left, with its size, and `sizesAfter` has the size
  // that it left of each changed segment. The log must still end there. An empty name means that no
  // segment is left.
  if (after !== undefined) {
    const size = newest === undefined ? undefined : sizeOf(newest)
    if (newest !== after?.file || size !== after?.size) return newest ?? ''
    const shortened = files.find(
      ({ file, from }) => file.endsWith(LOG_SUFFIX) && (sizeOf(file) ?? 0) < from,
    )
    // The backup has only the tail of this segment, and the part before it is gone.
    if (shortened !== undefined) return shortened.file
    // Each segment must have the size that the command left. A command that failed may also have
    // left it as it was, or under another name.
    return files.find(({ file, sizeBefore }) => {
      const expected = [sizesAfter[file], sizeBefore, undefined]
      return sizesAfter[file] !== undefined && !expected.includes(sizeOf(file))
    })?.file
  }
  // A manifest of the first release does not record what the command left, so that is derived from
  // what the backup saved.
  const pieces = files.filter(({ file }) => file.endsWith(LOG_SUFFIX))
  const savedEndOffsets = pieces.map(({ kept }) =>
    kept === null ? 0n : (endOfBatches(fs, join(backupDir, kept)) ?? 0n),
  )
  for (const name of new Set(pieces.map(({ file }) => file))) {
    const own = pieces.filter(({ file }) => file === name)
    const sizeAfter = Math.min(...own.map(({ from }) => from))
    const size = sizeOf(name)
    if (command === 'compact' && sizeAfter === 0 && size !== undefined) {
      // A compacted segment has other bytes, but no record beyond those of its sources.
      const end = endOfBatches(fs, join(dir, name)) ?? 0n
      if (end > 0n && savedEndOffsets.every((keptEnd) => keptEnd < end)) return name
    } else if ((size ?? 0) !== sizeAfter) return name
    // The log ended in a segment that was truncated, so a later segment is new.
    else if (sizeAfter > 0 && !pieces.some(({ file }) => file === newest)) return newest
  }
  return undefined
}

/**
 * Returns a segment that has since taken over offsets of a segment which the command left, because
 * compaction has merged the two or an erasure has renamed it.
 */
function overlappingSegment(
  fs: FileSystem,
  dir: string,
  { sizesAfter = {} }: BackupManifest,
  logs: readonly string[],
): string | undefined {
  for (const [file, size] of Object.entries(sizesAfter)) {
    // A segment that the command left is gone. The segment before it has taken over its offsets if
    // it now reaches beyond the gone segment's base offset.
    const at = countWhile(logs.length, (n) => (logs[n] ?? '') < file)
    if (size === null || logs[at] === file) continue
    const earlier = logs[at - 1]
    if (earlier === undefined || earlier in sizesAfter) continue
    const end = endOfBatches(fs, join(dir, earlier)) ?? 0n
    if (end > (offsetOfFileName(file) ?? 0n)) return earlier
  }
  return undefined
}
