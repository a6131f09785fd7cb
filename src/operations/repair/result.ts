import { basename, dirname, join, relative } from 'node:path'
import {
  type FileChange,
  type LoadFinding,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LOG_SUFFIX,
  type LostOffsets,
  PARTITION_LOCK_NAME,
} from '../../storage/index.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import type { OffsetRange } from './offset-set.ts'

/** A file that a command changed, or would change. */
export interface ChangedFile {
  /** As it was reached from the path given. */
  readonly file: string
  readonly change: 'created' | 'removed' | 'cut' | 'grown' | 'rewritten'
  /** Null for a new file. */
  readonly sizeBefore: number | null
  /** Null for one that is gone. */
  readonly sizeAfter: number | null
  /** It is no sign of damage: a broker does it at every start or after any crash, or a valid file is rebuilt. Only `recover` and `reindex` report it. */
  readonly isRoutine?: true
}

/** Something that was found and repaired, or that is worth knowing. */
export interface RepairFinding {
  readonly file: string
  readonly position?: number
  /** How many bytes were cut or removed. */
  readonly bytes?: number
  readonly message: string
}

/** The offsets that a log loses at its start or at its end. Both are included. */
export interface RemovedRecords {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** Without transaction markers. Null if they were not counted, because they are damaged or fill more than a gibibyte. */
  readonly records: number | null
}

/** Batches that were copied from another log. Both offsets are included. */
export interface RefilledRange {
  /** The segment that has them now. */
  readonly file: string
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly bytes: number
  /** The partition directory that they came from. */
  readonly source: string
}

/** A transaction that has no marker after a repair, although it may have had one. */
export interface TransactionLeftOpen {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly firstOffset: bigint
  /** How it had ended; null if the files of the partition do not tell. */
  readonly outcome: 'commit' | 'abort' | null
  /** Intact records of it are removed too. */
  readonly losesRecords: boolean
}

/** The result of `recover`, `reindex` and `truncate` for one partition. */
export interface RepairResult {
  /** The directory, as it was given. */
  readonly partition: string
  readonly logStartOffset: bigint
  /** The log end before: that of the last batch in the last segment whose header can be read. */
  readonly logEndOffsetBefore: bigint
  readonly logEndOffset: bigint
  /** How many there are now. */
  readonly segments: number
  /** Bytes cut off or removed with `.log` files. */
  readonly bytesRemoved: number
  /** Valid records among them, which followed damage. */
  readonly recordsRemoved?: number
  /** The offsets that were lost before, and that the repair gives up; absent if there are none. */
  readonly lost?: readonly LostOffsets[]
  /** The configs of a mirror's cluster remove records that the mirror keeps; absent otherwise. */
  readonly takesKeptRecords?: true
  /**
   * Batches below it were not checked, because they are in segments below the recovery point. Absent if all were, and for
   * other commands than `recover`.
   */
  readonly uncheckedBelow?: bigint
  /** What `truncate` or `retain` took from consumers; absent if nothing. */
  readonly removed?: RemovedRecords
  /** What `recover --from` copied; absent for other repairs. */
  readonly refilled?: readonly RefilledRange[]
  /** The lost offsets that no source of `recover --from` could supply; absent for other repairs. */
  readonly lacking?: readonly OffsetRange[]
  /** Present if the log may end earlier than its clients think: it was truncated, or recovered. Absent after `--to-match`. */
  readonly transactionsLeftOpen?: readonly TransactionLeftOpen[]
  readonly filesChanged: readonly ChangedFile[]
  /** The directory that keeps what was removed; null if nothing was removed, or nothing was to be kept. */
  readonly backup: string | null
  readonly findings: readonly RepairFinding[]
  /** The log is damaged afterwards; a finding says what repairs it. */
  readonly isStillDamaged?: true
  /** Nothing was touched: this is what would be. */
  readonly dryRun?: true
}

/** Whether something was cut, removed, rebuilt or given up, beyond what a broker does at every start. */
export function hasWork({
  filesChanged,
  lost,
}: Pick<RepairResult, 'filesChanged' | 'lost'>): boolean {
  return lost !== undefined || filesChanged.some(({ isRoutine }) => isRoutine !== true)
}

/** Whether records are gone afterwards: their bytes, or all below a new log start. */
export function takesRecords({
  bytesRemoved,
  filesChanged,
}: Pick<RepairResult, 'bytesRemoved' | 'filesChanged'>): boolean {
  return (
    bytesRemoved > 0 ||
    filesChanged.some(({ file }) => basename(file) === LOG_START_OFFSET_CHECKPOINT_NAME)
  )
}

/** A partition directory that a command works on. */
export interface RepairTarget {
  /** Absolute. */
  readonly dir: string
  /** As it was given, or reached from what was given. */
  readonly shown: string
  /** What the metadata log says of its log directory, if that is at hand. */
  readonly node?: NodeLayout | undefined
}

/** The human-readable path of a file in or beside the partition directory. */
export function shownPath(target: RepairTarget, path: string): string {
  return join(target.shown, relative(target.dir, path))
}

/** Whether a change is one of the partition or its log directory, and not only of a writer's lock. */
export function isReported(target: RepairTarget, { path }: FileChange): boolean {
  const folder = dirname(path)
  if (folder !== target.dir && folder !== dirname(target.dir)) return false
  return !basename(path).startsWith(PARTITION_LOCK_NAME)
}

export function changedFile(target: RepairTarget, change: FileChange): ChangedFile {
  const { sizeBefore = null, sizeAfter = null } = change
  return {
    file: shownPath(target, change.path),
    change: kindOf(change),
    sizeBefore,
    sizeAfter,
  }
}

function kindOf({ sizeBefore, sizeAfter, keptBytes }: FileChange): ChangedFile['change'] {
  if (sizeBefore === undefined) return 'created'
  if (sizeAfter === undefined) return 'removed'
  if (keptBytes === sizeAfter) return 'cut'
  return keptBytes === sizeBefore ? 'grown' : 'rewritten'
}

/** Bytes that `.log` files lose, without those that a split moves to new ones. */
export function logBytesRemoved(changes: readonly FileChange[]): number {
  let bytes = 0
  for (const { path, sizeBefore, sizeAfter = 0 } of changes) {
    if (!path.endsWith(LOG_SUFFIX)) continue
    bytes += sizeBefore === undefined ? -sizeAfter : Math.max(0, sizeBefore - sizeAfter)
  }
  return Math.max(0, bytes)
}

export function repairFinding(target: RepairTarget, finding: LoadFinding): RepairFinding {
  const { file, position, bytes, message } = finding
  return {
    file: shownPath(target, file),
    ...(position !== undefined && { position }),
    ...(bytes !== undefined && { bytes }),
    message,
  }
}
