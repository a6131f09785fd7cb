/**
 * Describes a log for the code that reads its records: its directory, its origin (such as a disk,
 * an archive or a bucket), and whether the directory has all segments of the log.
 */
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  logDirOf,
  type FileSystem,
  hasWriterFiles,
  type LogOrigin,
  originOf,
  pathIn,
} from '../../storage/index.ts'
import { logNamesIn } from '../scan/partition-listing.ts'
import { isRepairBackup } from './partition/repair-backup.ts'

/**
 * A partition directory, with the facts that the caller knows about it and that its files do not
 * show.
 */
export interface PartitionDir {
  readonly fs: FileSystem
  readonly dir: string
  /**
   * The layout of the log directory that contains the partition. If it is absent, it is read from
   * the disk when needed.
   */
  readonly node?: NodeLayout | undefined
  /**
   * A log start offset that overrides the checkpointed one, because other replicas show a later
   * one, or because a deleted segment is being read.
   */
  readonly keptStartOffset?: bigint | undefined
  /** Whether a program is known to compact the log, even if no checkpoint says so. */
  readonly isCleaned?: boolean | undefined
  /**
   * Whether the log consists of segment files that the user has picked, so that a gap between them
   * may be a file that was left out, and does not count as lost.
   */
  readonly isChosen?: boolean | undefined
}

/**
 * Whether a directory has all segments of its log. Unless it is `whole`, a missing transaction
 * marker may be in a file that was not given, so a transaction counts as committed only with proof.
 *
 *   whole       The directory is that of the log's writer, or a full copy of it.
 *   uncertain   The directory may lack segments: it is a repair's backup, a bucket without its
 *               local log, a single renamed file, or a copy without the writer's other files.
 *   collected   Somebody has picked the files, so a gap is probably a file that was left out.
 */
export type LogCompleteness = 'whole' | 'uncertain' | 'collected'

/** A partition directory with the facts that reading it depends on. {@link logPlace} finds them. */
export interface LogPlace extends PartitionDir {
  readonly origin: LogOrigin
  /**
   * Determines the completeness. It is a function because it may have to look at the disk, and most
   * reads do not need it.
   */
  readonly completeness: () => LogCompleteness
}

/**
 * Adds the origin and the completeness to a partition directory.
 * @param known overrides the completeness that the files suggest. A repair passes `whole` for the
 * log that it changes.
 */
export function logPlace<T extends PartitionDir>(log: T, known?: LogCompleteness): T & LogPlace {
  const origin = originOf(log.fs, log.dir)
  return { ...log, origin, completeness: () => known ?? completenessOf(log, origin) }
}

function completenessOf(log: PartitionDir, origin: LogOrigin): LogCompleteness {
  const { fs, dir } = log
  if (log.isChosen === true || origin.isJoined) return 'collected'
  if (origin.standaloneFile !== undefined || isRepairBackup(log)) return 'uncertain'
  if (log.node !== undefined || logDirOf(fs, dir) !== undefined) return 'whole'
  if (origin.remotePart === undefined) return hasWriterFiles(fs, dir) ? 'whole' : 'uncertain'
  // A bucket without its local log is presented with one empty segment in place of the local
  // segments.
  const last = logNamesIn(fs.list(dir)).at(-1)
  return last !== undefined && (fs.stat(pathIn(dir, last))?.size ?? 0) > 0 ? 'whole' : 'uncertain'
}
