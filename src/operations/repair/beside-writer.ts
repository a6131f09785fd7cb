/** What a dry run leaves out of its plan, because a running writer does it before the real run. */
import { basename, join } from 'node:path'
import {
  corruptionOf,
  type FileChange,
  isDryRunBesideWriter,
  logFileName,
  parseFileName,
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../storage/index.ts'
import { epochsIn, type RoutineContext, segmentsOf } from './routine.ts'

/**
 * Whether closing the log makes this change. That completes the indexes of the active segment, the
 * leader epochs and the producer snapshots, and raises the recovery point.
 */
export function isWritersOwn({ path, sizeBefore }: FileChange, context: RoutineContext): boolean {
  if (!isDryRunBesideWriter(context.before, context.dir)) return false
  const { dir, before, after } = context
  const active = segmentsOf(context).bases.at(-1) ?? 0n
  const log = join(dir, logFileName(active))
  if (before.stat(log)?.size !== after.stat(log)?.size) return false
  if (basename(path) === RECOVERY_POINT_CHECKPOINT_NAME)
    return (
      sizeBefore === undefined || corruptionOf(before, path, readOffsetCheckpoint) === undefined
    )
  const { kind, baseOffset = -1n } = parseFileName(basename(path)) ?? {}
  if (kind === 'leader-epochs')
    return segmentsOf(context).areKept && epochsIn(before, path) !== undefined
  if (kind === 'log' || kind === 'kraft-snapshot') return false
  if (kind === 'snapshot') return baseOffset >= active || sizeBefore === undefined
  return baseOffset === active
}
