/**
 * Presents the objects of a remote segment as the files that Kafka had on the disk, so that the
 * ordinary segment code can read them.
 */
import { basename, dirname, resolve } from 'node:path'
import { CorruptCheckpointError, CorruptObjectError } from '../../base/errors.ts'
import {
  diskFileSystem,
  type EpochEntry,
  type FileSystem,
  LeaderEpochs,
  LOG_SUFFIX,
  logFileName,
  LogSegment,
  OFFSET_INDEX_SUFFIX,
  readingContext,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import { bufferOf, type Bytes, EMPTY_CONTENT } from '../objects/bytes.ts'
import { type Mounted, type MountedFile, ReadOnlyMount } from '../objects/read-only-mount.ts'
import type { IndexKind, RemoteSegment } from './remote-segment.ts'

/** A virtual file in a partition directory, whose bytes come from a bucket. */
export interface RemoteFile extends MountedFile {
  /** The name of the object from which the file comes. Undefined for a file that is generated. */
  readonly object?: string | undefined
  /** Returns the largest timestamp in the segment. Only a `.log` file may have this method. */
  maxTimestamp?(): bigint
}

/** The suffixes of the indexes that a partition directory has under the name of their segment. */
export const INDEX_SUFFIXES = {
  offset: OFFSET_INDEX_SUFFIX,
  timestamp: TIME_INDEX_SUFFIX,
  transaction: TXN_INDEX_SUFFIX,
} as const

/**
 * The virtual directory in which a single remote segment is opened. It does not exist on the disk.
 */
const SCRATCH_DIR = resolve('/remote-segment')

export function remoteFile(
  open: () => Bytes,
  segment?: RemoteSegment,
  kind?: IndexKind,
): RemoteFile {
  const object = kind === undefined ? segment?.name : segment?.nameOfIndex(kind)
  return { kind: 'file', size: () => open().size, mtimeMs: segment?.modifiedMs ?? 0, open, object }
}

export const EMPTY_FILE: RemoteFile = remoteFile(() => EMPTY_CONTENT)

export function segmentFileName(baseOffset: bigint, suffix: string): string {
  return logFileName(baseOffset).slice(0, -LOG_SUFFIX.length) + suffix
}

/**
 * Returns a whole segment and its indexes, keyed by the names that Kafka gives them on the disk.
 */
export function remoteSegmentFiles(segment: RemoteSegment): Map<string, RemoteFile> {
  const { baseOffset } = segment
  const files = new Map([[logFileName(baseOffset), remoteFile(() => segment.log(), segment)]])
  for (const [kind, suffix] of Object.entries(INDEX_SUFFIXES) as [IndexKind, string][]) {
    const file = remoteFile(() => segment.index(kind), segment, kind)
    if (kind !== 'transaction' || file.size() > 0)
      files.set(segmentFileName(baseOffset, suffix), file)
  }
  return files
}

/** Returns the disk with one additional virtual directory, which contains `files`. */
export function withDirectory(dir: string, files: ReadonlyMap<string, MountedFile>): FileSystem {
  return new (class extends ReadOnlyMount {
    protected find(path: string): Mounted {
      if (path === dir) return { kind: 'directory', names: () => files.keys() }
      return dirname(path) === dir ? (files.get(basename(path)) ?? 'absent') : 'below'
    }
  })(diskFileSystem)
}

/** Opens a remote segment as a read-only `LogSegment`. It need not be closed. */
export function openSegment(segment: RemoteSegment): LogSegment {
  const fs = withDirectory(SCRATCH_DIR, remoteSegmentFiles(segment))
  return LogSegment.open(readingContext(fs, SCRATCH_DIR), segment.baseOffset)
}

/**
 * Returns the leader epochs of the partition up to the end of a segment, as they were uploaded with
 * it. Throws CorruptObjectError.
 */
export function historyOf(segment: RemoteSegment): readonly EpochEntry[] {
  const bytes = bufferOf(segment.index('leaderEpoch'))
  const file = segment.nameOfIndex('leaderEpoch')
  try {
    return bytes.length === 0 ? [] : LeaderEpochs.parse(bytes, file).entries
  } catch (cause) {
    if (!(cause instanceof CorruptCheckpointError)) throw cause
    throw new CorruptObjectError(`the leader epochs in ${file} are damaged`, { file, cause })
  }
}
