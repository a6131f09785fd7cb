import { basename, dirname } from 'node:path'
import {
  dataRootOf,
  type FileChange,
  type FileSystem,
  isOutOfSpace,
  lockDataRoot,
  LOG_SUFFIX,
  offsetOfFileName,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'

/**
 * Removes the segments that a plan of retention removes, without writing a byte: opening a log needs space for its lock and its
 * checkpoints. The log has no hole at any moment, and a broker that finds it so starts it at its first segment.
 * @returns false if it has left them to the log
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
    // Recovery removes these. It would not see why once the damaged segment before them is gone.
    for (const path of gone.filter((each) => !isOld(each)).reverse()) fs.remove(path)
    const old = gone.filter(isOld)
    const lastLog = old.findLast((path) => path.endsWith(LOG_SUFFIX))
    for (const path of old) {
      // If all segments go, an empty one holds the log end. It comes late, because its name may need space too.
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

/** Without the native module even that lock needs space. The plan has then just shown that nobody else writes here. */
function lockIfPossible(
  fs: FileSystem,
  dir: string,
  options: RepairOptions,
): { release(): void } | undefined {
  const root = dataRootOf(fs, dir)
  try {
    return root === undefined ? undefined : lockDataRoot(fs, root, options)
  } catch (error) {
    if (isOutOfSpace(error)) return undefined
    throw error
  }
}
