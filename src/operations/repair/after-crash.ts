/** What a crash leaves of a healthy log, and what a broker changes in it when it starts again. */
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
  readRootState,
  RECOVERY_POINT_CHECKPOINT_NAME,
  TIME_INDEX_ENTRY_BYTES,
  timeIndexFileName,
} from '../../storage/index.ts'
import { type RoutineContext, segmentsOf } from './routine.ts'
import { weaklyMemoized } from '../../base/collections/memoized.ts'

/**
 * Whether a broker makes this change after any crash, without a look at the old file: from the
 * recovery point on it rebuilds the offset and time indexes and takes snapshots, and then it raises
 * the recovery point. In a log that loses or gains a byte, no change counts.
 *
 * Kafka: LogLoader.recoverLog
 */
export function followsAnyCrash(change: FileChange, context: RoutineContext): boolean {
  const { path, sizeBefore, sizeAfter } = change
  if (sizeAfter === undefined || !segmentsOf(context).areKept) return false
  if (basename(path) === RECOVERY_POINT_CHECKPOINT_NAME) return raisesPoint(path, context)
  const { kind, baseOffset, suffix } = parseFileName(basename(path)) ?? {}
  const first = firstRecovered(context)
  if (first === undefined || baseOffset === undefined || suffix !== '') return false
  if (kind === 'snapshot')
    return sizeBefore === undefined && (baseOffset > first || baseOffset === context.logEndOffset)
  const isIndex = kind === 'offset-index' || kind === 'time-index'
  return isIndex && sizeBefore !== undefined && baseOffset >= first
}

/** Whether the writer of a log has died, and has left its batches whole. */
export function isWholeAfterCrash(context: RoutineContext): boolean {
  return segmentsOf(context).areKept && firstRecovered(context) !== undefined
}

function raisesPoint(path: string, { dir, before, after }: RoutineContext): boolean {
  const [old = 0n, raised] = [before, after].map((fs) => findCheckpointed(fs, path, basename(dir)))
  return raised !== undefined && raised >= old
}

/**
 * The base offset of the first segment that a broker recovers; undefined if the log shows no crash.
 * Outside a log directory, only the active segment is sure to be recovered.
 */
const firstRecovered = weaklyMemoized((context: RoutineContext): bigint | undefined => {
  if (isDryRunBesideWriter(context.before, context.dir)) return undefined
  const { dir, before } = context
  const { bases } = segmentsOf(context)
  const active = bases.at(-1)
  if (active === undefined || !hasPreallocatedIndex(context, active)) return undefined
  const root = ifIntact(() => readRootState(before, dir))
  if (root === undefined) return active
  const { cleanShutdown, recoveryPoint = 0n } = root
  return cleanShutdown ? undefined : (bases.findLast((base) => base <= recoveryPoint) ?? bases[0])
})

function hasPreallocatedIndex({ dir, before }: RoutineContext, base: bigint): boolean {
  const isPreallocated = (name: string, entryBytes: number): boolean => {
    const path = join(dir, name)
    // The first entry of an index may be all zeros.
    const hasSlots = (before.stat(path)?.size ?? 0) > entryBytes
    return hasSlots && ifIntact(() => endsInZeroSlot(before, path, entryBytes)) === true
  }
  return (
    isPreallocated(timeIndexFileName(base), TIME_INDEX_ENTRY_BYTES) ||
    isPreallocated(offsetIndexFileName(base), OFFSET_INDEX_ENTRY_BYTES)
  )
}
