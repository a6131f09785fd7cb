/**
 * Decides whether a repair needs a backup, which it does if it takes anything from a partition that
 * somebody could want back. A `RoutineContext` gives the partition's files before and after the
 * repair (operations/repair/routine-changes.ts).
 */
import { basename, join } from 'node:path'
import {
  type Backup,
  backupsIn,
  backupsOf,
  isBackupUnfinished,
} from '../../sources/locate/partition/backup-manifests.ts'
import {
  DELETED_SUFFIX,
  type FileChange,
  LEADER_EPOCH_CHECKPOINT_NAME,
  parseFileName,
} from '../../storage/index.ts'
import { followsAnyCrash } from './after-crash.ts'
import type { RepairResult } from './result.ts'
import { epochsIn, isRoutine, type RoutineContext } from './routine-changes.ts'
import { writtenSince } from './written-since.ts'

/**
 * Returns the changes that the backup must cover. If a broker would make all of them at its start
 * anyway, none is needed, unless an earlier backup depends on the present files. One change that
 * needs a backup puts all changed files into it, so that undoing the repair restores the partition
 * exactly.
 *
 * @param changes the changes of the repair, in the order of `plan.filesChanged`
 * @param backupDir the value of `--backup-dir`. It may hold backups of earlier releases, which left
 * no pointer to them in the partition directory.
 */
export function changesToBackUp(
  plan: Pick<RepairResult, 'filesChanged'>,
  changes: readonly FileChange[],
  context: RoutineContext,
  backupDir: string | undefined,
): readonly FileChange[] {
  const isDiscarded = (change: FileChange, i: number): boolean =>
    isValidIndex(change, plan.filesChanged[i]?.isRoutine === true) ||
    followsAnyCrash(change, context) ||
    (isRoutine(change, context) && !showsLostRecords(change, context))
  if (!changes.every(isDiscarded)) return changes
  const earlier = undoableBackups(context, backupDir)
  if (earlier.length === 0) return []
  // An interrupted repair may have left the only copy of a segment under the name of a deleted one.
  const isInterrupted = earlier.some((each) => isBackupUnfinished(context.before, each.backupDir))
  return isInterrupted ? changes : changes.filter(({ path }) => !path.endsWith(DELETED_SUFFIX))
}

/**
 * Whether the change replaces an offset or time index that was valid, which needs no backup. A
 * valid producer snapshot or transaction index does need one, because it may describe batches that
 * are gone.
 */
function isValidIndex({ path }: FileChange, isValid: boolean): boolean {
  const { kind } = parseFileName(basename(path)) ?? {}
  return isValid && (kind === 'offset-index' || kind === 'time-index')
}

/**
 * Whether the old file is evidence of lost records: a leader epoch that starts beyond the log end
 * shows that the log was longer.
 */
function showsLostRecords({ path }: FileChange, { before, logEndOffset }: RoutineContext): boolean {
  if (basename(path) !== LEADER_EPOCH_CHECKPOINT_NAME) return false
  return epochsIn(before, path)?.some(({ startOffset }) => startOffset > logEndOffset) === true
}

/**
 * Returns the earlier backups that can still be restored. Such a backup may hold only the tail of
 * an index, so it depends on the files as they are now.
 */
function undoableBackups(
  { before: fs, dir }: RoutineContext,
  backupDir: string | undefined,
): Backup[] {
  const elsewhere = backupDir === undefined ? [] : [join(backupDir, basename(dir))]
  return elsewhere
    .filter((parent) => fs.stat(parent)?.isDirectory === true)
    .flatMap((parent) => backupsIn(fs, parent))
    .concat(backupsOf(fs, dir))
    .filter(
      (each) => writtenSince(fs, { dir, backupDir: each.backupDir }, each.manifest) === undefined,
    )
}
