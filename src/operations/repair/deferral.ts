/** Decides what the repair of one partition among many may leave to the end of the command. */
import { basename, dirname, join } from 'node:path'
import {
  type Deferral,
  type FileChange,
  type FileSystem,
  findCheckpointed,
  LOG_SUFFIX,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../storage/index.ts'

/** What a repair is about to do to a partition. */
export interface PlannedChanges {
  readonly dir: string
  readonly changes: readonly FileChange[]
  readonly before: FileSystem
  readonly after: FileSystem
}

/**
 * @param plan.hasBackup a backup says whether its repair was finished, so the repair must be durable first
 * @param most what the kind of repair allows
 */
export function deferralOf(
  plan: PlannedChanges & { readonly hasBackup: boolean },
  most: Deferral,
): Deferral {
  if (most === 'nothing' || !changesOnlySideFiles(plan)) return 'nothing'
  return plan.hasBackup ? 'recovery-point' : most
}

/** Whether no segment changes, and nothing of the log directory but a recovery point that rises. */
export function changesOnlySideFiles({ dir, changes, before, after }: PlannedChanges): boolean {
  const points = join(dirname(dir), RECOVERY_POINT_CHECKPOINT_NAME)
  const pointIn = (fs: FileSystem): bigint | undefined =>
    findCheckpointed(fs, points, basename(dir))
  const mayWait = ({ path }: FileChange): boolean => {
    if (path !== points) return dirname(path) === dir && !path.endsWith(LOG_SUFFIX)
    const raised = pointIn(after)
    return raised !== undefined && raised >= (pointIn(before) ?? 0n)
  }
  return changes.every(mayWait)
}
