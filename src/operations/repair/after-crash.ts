/**
 * Recognizes the changes that a broker makes to a healthy log when it restarts after a crash. If a
 * repair makes only such changes, they are no sign of damage and need no backup. A `RoutineContext`
 * gives the partition's files before and after the repair (operations/repair/routine-changes.ts).
 */
import { basename, join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  endsInZeroSlot,
  type FileChange,
  findCheckpointed,
  isDryRunBesideWriter,
  OFFSET_INDEX_ENTRY_BYTES,
  offsetIndexFileName,
  parseFileName,
  readLogDirState,
  RECOVERY_POINT_CHECKPOINT_NAME,
  TIME_INDEX_ENTRY_BYTES,
  timeIndexFileName,
} from '../../storage/index.ts'
import { type RoutineContext, segmentsBeforeRepair } from './routine-changes.ts'
import { weaklyMemoized } from '../../base/collections/memoized.ts'

/**
 * Whether a broker makes this change after every crash, whatever the old file held. From the
 * recovery point on, a broker rebuilds the offset and time indexes and writes producer snapshots,
 * and then it raises the recovery point. The result is always false if the repair changes the size
 * of a segment.
 *
 * Kafka: LogLoader.recoverLog
 */
export function followsAnyCrash(change: FileChange, context: RoutineContext): boolean {
  const { path, sizeBefore, sizeAfter } = change
  if (sizeAfter === undefined || !segmentsBeforeRepair(context).areKept) return false
  if (basename(path) === RECOVERY_POINT_CHECKPOINT_NAME) return raisesRecoveryPoint(path, context)
  const { kind, baseOffset, suffix } = parseFileName(basename(path)) ?? {}
  const first = firstRecoveredBase(context)
  if (first === undefined || baseOffset === undefined || suffix !== '') return false
  if (kind === 'snapshot')
    return sizeBefore === undefined && (baseOffset > first || baseOffset === context.logEndOffset)
  const isIndex = kind === 'offset-index' || kind === 'time-index'
  return isIndex && sizeBefore !== undefined && baseOffset >= first
}

/**
 * Whether the log shows that its writer crashed, and the repair keeps all its segments as they are.
 */
export function isWholeAfterCrash(context: RoutineContext): boolean {
  return segmentsBeforeRepair(context).areKept && firstRecoveredBase(context) !== undefined
}

function raisesRecoveryPoint(path: string, { dir, before, after }: RoutineContext): boolean {
  const [old = 0n, raised] = [before, after].map((fs) => findCheckpointed(fs, path, basename(dir)))
  return raised !== undefined && raised >= old
}

/**
 * Returns the base offset of the first segment that a broker would recover, or undefined if the log
 * shows no crash. The sign of a crash is an index of the active segment that is still preallocated.
 * Outside a log directory there is no recovery point, so only the active segment is certain to be
 * recovered.
 */
const firstRecoveredBase = weaklyMemoized((context: RoutineContext): bigint | undefined => {
  if (isDryRunBesideWriter(context.before, context.dir)) return undefined
  const { dir, before } = context
  const { bases } = segmentsBeforeRepair(context)
  const active = bases.at(-1)
  if (active === undefined || !hasPreallocatedIndex(context, active)) return undefined
  const logDirState = ifIntact(() => readLogDirState(before, dir))
  if (logDirState === undefined) return active
  const { cleanShutdown, recoveryPoint = 0n } = logDirState
  return cleanShutdown ? undefined : (bases.findLast((base) => base <= recoveryPoint) ?? bases[0])
})

function hasPreallocatedIndex({ dir, before }: RoutineContext, base: bigint): boolean {
  const isPreallocated = (name: string, entryBytes: number): boolean => {
    const path = join(dir, name)
    // The first entry of an index may be all zeros, so a file with a single slot does not count as
    // preallocated.
    const hasSlots = (before.stat(path)?.size ?? 0) > entryBytes
    return hasSlots && ifIntact(() => endsInZeroSlot(before, path, entryBytes)) === true
  }
  return (
    isPreallocated(timeIndexFileName(base), TIME_INDEX_ENTRY_BYTES) ||
    isPreallocated(offsetIndexFileName(base), OFFSET_INDEX_ENTRY_BYTES)
  )
}
