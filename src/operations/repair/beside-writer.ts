/**
 * Recognizes the changes that a dry run must not report while another process is writing to the
 * log. That writer makes them itself when it closes the log, which it must do before the real
 * repair can run.
 */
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
import { epochsIn, type RoutineContext, segmentsBeforeRepair } from './routine-changes.ts'

/**
 * Whether this is a dry run beside a running writer, and closing the log would make this change
 * anyway. Closing completes the indexes of the active segment, the leader epochs and the producer
 * snapshots, and raises the recovery point. `context` gives the files before and after the repair.
 */
export function isMadeByClosingWriter(
  { path, sizeBefore }: FileChange,
  context: RoutineContext,
): boolean {
  if (!isDryRunBesideWriter(context.before, context.dir)) return false
  const { dir, before, after } = context
  const active = segmentsBeforeRepair(context).bases.at(-1) ?? 0n
  const log = join(dir, logFileName(active))
  // A repair that changes the size of the active segment does more than closing the log would.
  if (before.stat(log)?.size !== after.stat(log)?.size) return false
  // A damaged checkpoint is still reported, here and for the leader epochs below.
  if (basename(path) === RECOVERY_POINT_CHECKPOINT_NAME)
    return (
      sizeBefore === undefined || corruptionOf(before, path, readOffsetCheckpoint) === undefined
    )
  const { kind, baseOffset = -1n } = parseFileName(basename(path)) ?? {}
  if (kind === 'leader-epochs')
    return segmentsBeforeRepair(context).areKept && epochsIn(before, path) !== undefined
  if (kind === 'log' || kind === 'kraft-snapshot') return false
  if (kind === 'snapshot') return baseOffset >= active || sizeBefore === undefined
  return baseOffset === active
}
