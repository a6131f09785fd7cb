/** Warns the user of the `restore` command if undoing a repair leaves a gap in the log. */
import { join } from 'node:path'
import { highest } from '../../../base/collections/highest.ts'
import {
  type BackupManifest,
  type FileSystem,
  LOG_SUFFIX,
  offsetOfFileName,
  segmentBases,
} from '../../../storage/index.ts'
import { offsetsAre } from '../../../sources/finding.ts'
import type { RepairResult, RepairTarget } from '../result.ts'
import { endOfBatches } from '../end-of-batches.ts'

/**
 * Returns a finding for each gap that restoring a backup leaves, because retention has since
 * deleted the segments that followed those of the backup.
 * @param logStartOffset the checkpointed log start offset after the restore. A gap below it does
 * not count.
 */
export function undoGaps(
  fs: FileSystem,
  { dir, displayPath, backupDir }: RepairTarget & { readonly backupDir: string },
  { files, following }: BackupManifest,
  logStartOffset = 0n,
): Pick<RepairResult, 'findings' | 'isStillDamaged'> {
  const [firstBase = 0n] = segmentBases(fs, dir)
  // These are the segments that the backup puts back before the present first one. `kept` names the
  // file with a segment's saved bytes, and is null if none were saved.
  const returning = files
    .filter(({ file, sizeBefore }) => file.endsWith(LOG_SUFFIX) && sizeBefore !== null)
    .map(({ file, kept }) => ({ base: offsetOfFileName(file) ?? 0n, kept }))
    .filter(({ base }) => base < firstBase)
  const followingBases = following?.flatMap((name) => offsetOfFileName(name) ?? [])
  const findings = returning.flatMap(({ base, kept }, i) => {
    const to = returning[i + 1]?.base ?? firstBase
    // A restored segment ends where its successor began (`following`). If the manifest does not
    // list those, the end is read from the saved batches.
    const end =
      followingBases !== undefined || kept === null
        ? followingBases?.find((each) => each > base)
        : endOfBatches(fs, join(backupDir, kept))
    const from = highest(logStartOffset, end ?? to)
    if (from >= to) return []
    // A backup of an earlier release does not list the segments that followed, so this gap may have
    // been there before.
    const cause =
      followingBases === undefined
        ? 'if a later command deleted them,'
        : 'a later command deleted them;'
    const message = `${offsetsAre(from, to - 1n, 'missing')} after the restored segments: ${cause} restore its backup too, or run it again`
    return { file: displayPath, message }
  })
  return {
    findings,
    ...(findings.length > 0 && followingBases !== undefined && { isStillDamaged: true }),
  }
}
