/**
 * Lets the `retain` command free space on a full disk. Opening a log needs space for its lock and
 * its checkpoints, so the expired segments are deleted directly, before the log is opened.
 */
import { basename, dirname } from 'node:path'
import {
  logDirOf,
  type FileChange,
  type FileSystem,
  isOutOfSpace,
  lockLogDir,
  LOG_SUFFIX,
  offsetOfFileName,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import type { RepairTarget } from '../repair/result.ts'
import type { RepairOptions } from '../repair/run-repair.ts'

/**
 * Deletes the files that the plan of a retention run removes, without writing a byte. The log has
 * no hole at any moment, and a broker that finds it half done starts it at its first remaining
 * segment.
 * @returns false if nothing was deleted, because the log must be opened to do it safely
 */
export function removeSegmentsFirst(
  fs: FileSystem,
  { dir }: RepairTarget,
  plan: { readonly changes: readonly FileChange[]; readonly logStartOffset: bigint },
  options: RepairOptions,
): boolean {
  const own = plan.changes.filter(({ path }) => dirname(path) === dir)
  const created = own.find(
    ({ path, sizeBefore }) => sizeBefore === undefined && path.endsWith(LOG_SUFFIX),
  )
  // Only the loader knows which files an interrupted compaction or a split still needs.
  if (own.some(({ path }) => path.endsWith(SWAP_SUFFIX)) || (created?.sizeAfter ?? 0) > 0)
    return false
  const gone = own.flatMap(({ path, sizeAfter }) => (sizeAfter === undefined ? path : [])).sort()
  const isOld = (path: string): boolean =>
    (offsetOfFileName(basename(path)) ?? 0n) < plan.logStartOffset
  const lock = lockIfPossible(fs, dir, options)
  try {
    // Recovery would remove these newer files because of a damaged segment before them. They go
    // first, because that reason disappears with the damaged segment.
    for (const path of gone.filter((each) => !isOld(each)).reverse()) fs.remove(path)
    const old = gone.filter(isOld)
    const lastLog = old.findLast((path) => path.endsWith(LOG_SUFFIX))
    for (const path of old) {
      // If all segments are deleted, an empty one must preserve the log end offset. It is created
      // as late as possible, because even its directory entry may need space.
      if (path === lastLog && created !== undefined) {
        fs.open(created.path, 'create').close()
        fs.syncDirectory(dir)
      }
      fs.remove(path)
    }
    fs.syncDirectory(dir)
    return true
  } finally {
    lock?.release()
  }
}

/**
 * Locks the log directory, or returns undefined if there is none or the disk is too full. Without
 * the native module even the lock needs space. Continuing without it is accepted, because the plan
 * has just shown that no other process writes here.
 */
function lockIfPossible(
  fs: FileSystem,
  dir: string,
  options: RepairOptions,
): { release(): void } | undefined {
  const logDir = logDirOf(fs, dir)
  try {
    return logDir === undefined ? undefined : lockLogDir(fs, logDir, options)
  } catch (error) {
    if (isOutOfSpace(error)) return undefined
    throw error
  }
}
