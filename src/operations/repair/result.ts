/**
 * The target and the result of a repair, shared by all commands that change a partition: `recover`,
 * `reindex`, `truncate`, `retain`, `compact`, `erase` and `restore`. A `RepairResult` is also what
 * these commands print with `--json`, so its field names are public.
 */
import { basename, dirname, join, relative } from 'node:path'
import {
  type FileChange,
  type LoadFinding,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LOG_SUFFIX,
  type ProvenLostOffsets,
  PARTITION_LOCK_NAME,
} from '../../storage/index.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { OffsetRange } from '../offset-range.ts'

/** A file that a command changed, or would change. */
export interface ChangedFile {
  /** The path of the file, built from the path that the user gave. */
  readonly file: string
  readonly change: 'created' | 'removed' | 'cut' | 'grown' | 'rewritten'
  /** The size in bytes before the change, or null for a new file. */
  readonly sizeBefore: number | null
  /** The size in bytes after the change, or null for a removed file. */
  readonly sizeAfter: number | null
  /**
   * Present if the change is no sign of damage: a broker makes it at every start or after any
   * crash, or a valid file is rebuilt. Only `recover` and `reindex` report this.
   */
  readonly isRoutine?: true
}

/** A problem that a repair found and fixed, or a fact that the user should know. */
export interface RepairFinding {
  readonly file: string
  readonly position?: number
  /** The number of bytes that were truncated or removed. */
  readonly bytes?: number
  readonly message: string
}

/** The offsets that a log loses at its start or at its end. Both ends are included. */
export interface RemovedRecords {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /**
   * The number of records, without transaction markers. It is null if they were not counted,
   * because they are damaged or take more than a gibibyte.
   */
  readonly records: number | null
}

/** A range of batches that `recover --from` copied from another log. Both ends are included. */
export interface RefilledRange {
  /** The segment into which the batches were copied. */
  readonly file: string
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly bytes: number
  /** The partition directory from which the batches came. */
  readonly source: string
}

/** A transaction that has no marker after a repair, although it may have had one. */
export interface TransactionLeftOpen {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly firstOffset: bigint
  /** How the transaction had ended, or null if the files of the partition do not show that. */
  readonly outcome: 'commit' | 'abort' | null
  /** Whether the repair also removes intact records of the transaction. */
  readonly losesRecords: boolean
}

/** The result of a repair of one partition, such as `recover`, `reindex` or `truncate`. */
export interface RepairResult {
  /** The partition directory, as the user gave it. */
  readonly partition: string
  readonly logStartOffset: bigint
  /**
   * The log end offset before the repair: the end of the last batch with a readable header in the
   * last segment.
   */
  readonly logEndOffsetBefore: bigint
  readonly logEndOffset: bigint
  /** The number of segments after the repair. */
  readonly segments: number
  /** The number of bytes that were removed by truncating or deleting `.log` files. */
  readonly bytesRemoved: number
  /**
   * The number of valid records in the removed bytes that were removed only because they followed
   * damage.
   */
  readonly recordsRemoved?: number
  /**
   * The offsets that were already lost, and whose loss the repair accepts. It is absent if there
   * are none.
   */
  readonly lost?: readonly ProvenLostOffsets[]
  /**
   * Present if the partition is in a mirror, and the configs of the mirrored cluster remove records
   * that the mirror is meant to keep.
   */
  readonly takesKeptRecords?: true
  /**
   * The offset below which batches were not checked, because their segments lie below the recovery
   * point. It is absent if all were checked, and for commands other than `recover`.
   */
  readonly uncheckedBelow?: bigint
  /**
   * The records that `truncate` or `retain` removed, so that consumers cannot read them. It is
   * absent if there are none.
   */
  readonly removed?: RemovedRecords
  /** The batches that `recover --from` copied. It is absent for other repairs. */
  readonly refilled?: readonly RefilledRange[]
  /**
   * The lost offsets that no source of `recover --from` could supply. It is absent for other
   * repairs.
   */
  readonly lacking?: readonly OffsetRange[]
  /**
   * The transactions that have no marker after the repair. It is present if the log may end earlier
   * than its clients think, because it was truncated or recovered, but absent after `--to-match`.
   */
  readonly transactionsLeftOpen?: readonly TransactionLeftOpen[]
  readonly filesChanged: readonly ChangedFile[]
  /** The backup directory that holds what was removed, or null if no backup was made. */
  readonly backup: string | null
  readonly findings: readonly RepairFinding[]
  /** Present if the log is still damaged after the repair. A finding says how to repair it. */
  readonly isStillDamaged?: true
  /** Present if nothing was changed, and the result shows what the repair would do. */
  readonly dryRun?: true
}

/**
 * Whether a repair truncates, removes or rebuilds anything or accepts a loss, beyond the routine
 * changes that a broker makes at every start.
 */
export function hasWork({
  filesChanged,
  lost,
}: Pick<RepairResult, 'filesChanged' | 'lost'>): boolean {
  return lost !== undefined || filesChanged.some(({ isRoutine }) => isRoutine !== true)
}

/**
 * Whether a repair makes records unreadable, by removing their bytes or by moving the log start
 * offset.
 */
export function removesRecords({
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
  /** The absolute path of the directory. */
  readonly dir: string
  /**
   * The path of the directory as the user gave it, or built from the path that the user gave, for
   * messages and results.
   */
  readonly displayPath: string
  /**
   * The layout of the node that has the partition, with its log directories and metadata. It is
   * undefined if that is not known.
   */
  readonly node?: NodeLayout | undefined
}

/**
 * Returns the display path of a file in or beside the partition directory, for messages and
 * results.
 */
export function displayPathOfFile(target: RepairTarget, path: string): string {
  return join(target.displayPath, relative(target.dir, path))
}

/**
 * Whether a change belongs in the result: it concerns a file of the partition or of its log
 * directory, and not a writer's lock file.
 */
export function isReported(target: RepairTarget, { path }: FileChange): boolean {
  const parentDir = dirname(path)
  if (parentDir !== target.dir && parentDir !== dirname(target.dir)) return false
  return !basename(path).startsWith(PARTITION_LOCK_NAME)
}

export function changedFile(target: RepairTarget, change: FileChange): ChangedFile {
  const { sizeBefore = null, sizeAfter = null } = change
  return {
    file: displayPathOfFile(target, change.path),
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

/**
 * Returns the number of bytes that the `.log` files lose. Bytes that the split of a segment moves
 * to new files do not count.
 */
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
    file: displayPathOfFile(target, file),
    ...(position !== undefined && { position }),
    ...(bytes !== undefined && { bytes }),
    message,
  }
}
