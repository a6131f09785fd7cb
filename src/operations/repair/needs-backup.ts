/** Decides whether a repair takes anything from a partition that somebody could want back. */
import { basename, join } from 'node:path'
import {
  type Backup,
  backupsIn,
  backupsOf,
  isUnfinished,
} from '../../sources/locate/backup-manifests.ts'
import {
  DELETED_SUFFIX,
  type FileChange,
  LEADER_EPOCH_CHECKPOINT_NAME,
  parseFileName,
} from '../../storage/index.ts'
import { followsAnyCrash } from './after-crash.ts'
import type { RepairResult } from './result.ts'
import { epochsIn, isRoutine, type RoutineContext } from './routine.ts'
import { writtenSince } from './written-since.ts'

/**
 * The changes that go into the backup: none if a broker would discard the same at its start. One change
 * that needs a backup puts all files into it, so that undoing gives the partition as it was.
 *
 * @param changes in the order of `plan.filesChanged`
 * @param backupDir may have backups of earlier releases, which left no pointers
 */
export function changesToKeep(
  plan: Pick<RepairResult, 'filesChanged'>,
  changes: readonly FileChange[],
  context: RoutineContext,
  backupDir: string | undefined,
): readonly FileChange[] {
  const isDiscarded = (change: FileChange, i: number): boolean =>
    isValidIndex(change, plan.filesChanged[i]?.isRoutine === true) ||
    followsAnyCrash(change, context) ||
    (isRoutine(change, context) && !tellsOfRecords(change, context))
  if (!changes.every(isDiscarded)) return changes
  const earlier = undoableBackups(context, backupDir)
  if (earlier.length === 0) return []
  // An interrupted repair may have left the only copy of a segment under the name of a deleted one.
  const isInterrupted = earlier.some((each) => isUnfinished(context.before, each.backupDir))
  return isInterrupted ? changes : changes.filter(({ path }) => !path.endsWith(DELETED_SUFFIX))
}

/** A valid snapshot or transaction index is different: it may know of batches that are gone. */
function isValidIndex({ path }: FileChange, isValid: boolean): boolean {
  const { kind } = parseFileName(basename(path)) ?? {}
  return isValid && (kind === 'offset-index' || kind === 'time-index')
}

/** A leader epoch beyond the log end shows that the log was longer. */
function tellsOfRecords({ path }: FileChange, { before, logEndOffset }: RoutineContext): boolean {
  if (basename(path) !== LEADER_EPOCH_CHECKPOINT_NAME) return false
  return epochsIn(before, path)?.some(({ startOffset }) => startOffset > logEndOffset) === true
}

/** An earlier backup may have only the end of an index, so it needs the files as they are now. */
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
