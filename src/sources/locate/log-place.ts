import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import {
  dataRootOf,
  type FileSystem,
  hasWriterFiles,
  type LogOrigin,
  originOf,
  pathIn,
} from '../../storage/index.ts'
import { logNamesIn } from '../scan/partition-listing.ts'
import { isRepairBackup } from './repair-backup.ts'

/** A partition directory, and what the caller knows about it that its files do not show. */
export interface PartitionDir {
  readonly fs: FileSystem
  readonly dir: string
  /** The layout of the log directory around it, which is read if this is left out. */
  readonly node?: NodeLayout | undefined
  /** Replaces the checkpointed log start, because other replicas show a later one, or because a deleted segment is read. */
  readonly keptStartOffset?: bigint | undefined
  /** A program compacts the log, whether or not a checkpoint says so. */
  readonly isCleaned?: boolean | undefined
  /** The user has chosen the segments, so the offsets that they lack are no loss. */
  readonly isChosen?: boolean | undefined
}

/**
 * Whether a directory has all segments of its log. Unless it is `whole`, a missing transaction
 * marker may be in a file that was not given, so a commit must be proven.
 *
 *   whole       The directory is that of the log's writer, or a full copy of it.
 *   uncertain   The directory may lack segments: it is a repair's backup, a bucket alone, a single
 *               renamed file, or a copy without the writer's other files.
 *   collected   Somebody has picked the files, so a gap probably is a file that was left out.
 */
export type Completeness = 'whole' | 'uncertain' | 'collected'

/** A partition directory with the facts that reading it depends on. {@link logPlace} finds them. */
export interface LogPlace extends PartitionDir {
  readonly origin: LogOrigin
  /** Each call may look at the disk, and most reads need none. */
  readonly completeness: () => Completeness
}

/** @param known replaces what the files show. A repair takes the log that it changes for `whole`. */
export function logPlace<T extends PartitionDir>(log: T, known?: Completeness): T & LogPlace {
  const origin = originOf(log.fs, log.dir)
  return { ...log, origin, completeness: () => known ?? completenessOf(log, origin) }
}

function completenessOf(log: PartitionDir, origin: LogOrigin): Completeness {
  const { fs, dir } = log
  if (log.isChosen === true || origin.isJoined) return 'collected'
  if (origin.looseFile !== undefined || isRepairBackup(log)) return 'uncertain'
  if (log.node !== undefined || dataRootOf(fs, dir) !== undefined) return 'whole'
  if (origin.remotePart === undefined) return hasWriterFiles(fs, dir) ? 'whole' : 'uncertain'
  // A bucket alone is shown with an empty segment in the place of the local ones.
  const last = logNamesIn(fs.list(dir)).at(-1)
  return last !== undefined && (fs.stat(pathIn(dir, last))?.size ?? 0) > 0 ? 'whole' : 'uncertain'
}
