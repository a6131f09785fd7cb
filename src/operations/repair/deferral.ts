/**
 * Decides which writes the repair of a partition may defer to the end of a command that repairs
 * many partitions. Deferring lets them share their syncs, and one rewrite of the recovery point
 * checkpoint (storage/writer/locked-log-dir.ts).
 */
import { basename, dirname, join } from 'node:path'
import {
  type Deferral,
  type FileChange,
  type FileSystem,
  findCheckpointed,
  LOG_SUFFIX,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../storage/index.ts'

/**
 * The changes that a repair is about to make to the partition directory `dir`, with the files as
 * they are `before` and `after` them.
 */
export interface PlannedChanges {
  readonly dir: string
  readonly changes: readonly FileChange[]
  readonly before: FileSystem
  readonly after: FileSystem
}

/**
 * Returns how much of a repair may be deferred. Nothing may be, unless the repair changes only side
 * files (indexes, snapshots and checkpoints).
 *
 * @param plan.hasBackup whether a backup is made. A backup records that its repair has finished, so
 * the repair must be durable first, and only the recovery point may wait.
 * @param most the most that this kind of repair allows to be deferred
 */
export function deferralOf(
  plan: PlannedChanges & { readonly hasBackup: boolean },
  most: Deferral,
): Deferral {
  if (most === 'nothing' || !changesOnlySideFiles(plan)) return 'nothing'
  return plan.hasBackup ? 'recovery-point' : most
}

/**
 * Whether the changes leave every `.log` file alone, and change nothing outside the partition
 * directory except for raising its recovery point.
 */
export function changesOnlySideFiles({ dir, changes, before, after }: PlannedChanges): boolean {
  const checkpointPath = join(dirname(dir), RECOVERY_POINT_CHECKPOINT_NAME)
  const recoveryPointIn = (fs: FileSystem): bigint | undefined =>
    findCheckpointed(fs, checkpointPath, basename(dir))
  const mayWait = ({ path }: FileChange): boolean => {
    if (path !== checkpointPath) return dirname(path) === dir && !path.endsWith(LOG_SUFFIX)
    const raised = recoveryPointIn(after)
    return raised !== undefined && raised >= (recoveryPointIn(before) ?? 0n)
  }
  return changes.every(mayWait)
}
