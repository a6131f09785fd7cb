/** Decides whether a repair takes anything from a partition that somebody could want back. */
import { basename, join } from 'node:path'
import { backupsIn, backupsOf } from '../../sources/locate/backup-manifests.ts'
import {
  DELETED_SUFFIX,
  type FileChange,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  parseFileName,
} from '../../storage/index.ts'
import { followsAnyCrash } from './after-crash.ts'
import type { RepairResult } from './result.ts'
import { epochsIn, isRoutine, type RoutineContext } from './routine.ts'
import { writtenSince } from './written-since.ts'

/**
 * False if a broker would discard the same at its start. One change that needs a backup puts all
 * files into it, so that undoing gives the partition as it was.
 *
 * @param changes in the order of `plan.filesChanged`
 * @param backupDir may have backups of earlier releases, which left no pointers
 */
export function needsBackup(
  plan: Pick<RepairResult, 'filesChanged'>,
  changes: readonly FileChange[],
  context: RoutineContext,
  backupDir: string | undefined,
): boolean {
  const isDiscarded = (change: FileChange, i: number): boolean =>
    isValidIndex(change, plan.filesChanged[i]?.isRoutine === true) ||
    followsAnyCrash(change, context) ||
    (isRoutine(change, context) && !tellsOfRecords(change, context))
  return !changes.every(isDiscarded) || canUndo(context, backupDir)
}

/** A valid snapshot or transaction index is different: it may know of batches that are gone. */
function isValidIndex({ path }: FileChange, isValid: boolean): boolean {
  const { kind } = parseFileName(basename(path)) ?? {}
  return isValid && (kind === 'offset-index' || kind === 'time-index')
}

/**
 * A deleted segment is the last copy of what a wrong retention has taken, and a leader epoch beyond
 * the log end shows that the log was longer.
 */
function tellsOfRecords(
  { path, sizeBefore = 0 }: FileChange,
  { before, logEndOffset }: RoutineContext,
): boolean {
  if (path.endsWith(LOG_SUFFIX + DELETED_SUFFIX)) return sizeBefore > 0
  if (basename(path) !== LEADER_EPOCH_CHECKPOINT_NAME) return false
  return epochsIn(before, path)?.some(({ startOffset }) => startOffset > logEndOffset) === true
}

/** An earlier backup may have only the end of an index, so it needs the files as they are now. */
function canUndo({ before: fs, dir }: RoutineContext, backupDir: string | undefined): boolean {
  const elsewhere = backupDir === undefined ? [] : [join(backupDir, basename(dir))]
  return elsewhere
    .filter((parent) => fs.stat(parent)?.isDirectory === true)
    .flatMap((parent) => backupsIn(fs, parent))
    .concat(backupsOf(fs, dir))
    .some(
      (each) => writtenSince(fs, { dir, backupDir: each.backupDir }, each.manifest) === undefined,
    )
}
