/**
 * The one place that answers whether a directory is a log. The tests combine four facts, and differ
 * in which of them they need, because a wrong answer costs each caller something else.
 *
 *   name      it is named `topic-partition`, as a volume such as `broker-1` is too
 *   root      it belongs to the log directory around it
 *   epochs    it has the leader epochs that a writer keeps
 *   segment   it has a segment
 */
import { basename, join, resolve } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { closeAfter } from '../../base/close-after.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { isFolder } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  isLogName,
  LEADER_EPOCH_CHECKPOINT_NAME,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
} from '../files/names.ts'
import { dataRootOf, isDataRoot } from '../locks/data-root.ts'
import { mayBeBatch } from '../segments/batch-search.ts'

function hasPartitionName(dir: string): boolean {
  return parsePartitionFolder(basename(resolve(dir))) !== undefined
}

/** Whether a writer has kept the segments of a directory, so that nobody has collected them there. */
export function hasLeaderEpochs(fs: FileSystem, dir: string): boolean {
  return fs.exists(join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
}

/**
 * Whether a file is a segment. A name of 20 digits proves that. Other programs number their files
 * too, as in `000008.log` and `20260104.log`, so a file with such a name must begin with a batch.
 */
export function isSegmentFile(fs: FileSystem, dir: string, name: string): boolean {
  if (!isLogName(name)) return false
  return /^-?\d{20}\./.test(name) || ifIntact(() => beginsWithBatch(fs, join(dir, name))) === true
}

function beginsWithBatch(fs: FileSystem, path: string): boolean {
  return closeAfter(fs.open(path, 'read'), (file) =>
    mayBeBatch(file, 0, file.size(), { first: 0n, last: MAX_INT64 }),
  )
}

/** Whether a path is a directory with an {@link isSegmentFile}. */
export function holdsSegments(fs: FileSystem, dir: string): boolean {
  return isFolder(fs, dir) && fs.list(dir).some((name) => isSegmentFile(fs, dir, name))
}

/** Whether a directory has a segment with Kafka's name, even one that is being replaced or deleted. */
export function holdsLog(fs: FileSystem, dir: string): boolean {
  return fs.list(dir).some((name) => parseFileName(name)?.kind === 'log')
}

/** Name or epochs: whatever segments the directory has are those of one log. */
export function isConfirmedLog(fs: FileSystem, dir: string): boolean {
  return hasPartitionName(dir) || hasLeaderEpochs(fs, dir)
}

/** Name or epochs, and a segment: the directory is a log, and not only a place to which segments were copied. */
export function isLogFolder(fs: FileSystem, dir: string): boolean {
  return isFolder(fs, dir) && isConfirmedLog(fs, dir) && holdsSegments(fs, dir)
}

/** Name and root, or epochs: the directory is a partition even if it has lost its segments. */
export function isKeptAsPartition(fs: FileSystem, dir: string): boolean {
  return hasLeaderEpochs(fs, dir) || (hasPartitionName(dir) && dataRootOf(fs, dir) !== undefined)
}

/**
 * Root or epochs: the segments are one log whatever their batches claim.
 * @param root the log directory that the directory belongs to
 */
export function isOfWriter(place: {
  readonly fs: FileSystem
  readonly dir: string
  readonly root: string | undefined
}): boolean {
  return place.root !== undefined || hasLeaderEpochs(place.fs, place.dir)
}

/** Root, or any file that a writer keeps. A directory such as `case-12` with a copied segment has neither. */
export function hasWriterFiles(fs: FileSystem, dir: string): boolean {
  const kept = [LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME, OWN_CHECKPOINT_NAME]
  return dataRootOf(fs, dir) !== undefined || namesIn(fs, dir).some((name) => kept.includes(name))
}

/** Name, and a root or a segment, which may be renamed or packed. */
export function isNamedPartition(fs: FileSystem, dir: string): boolean {
  return (
    hasPartitionName(dir) &&
    (dataRootOf(fs, dir) !== undefined ||
      namesIn(fs, dir).some((name) => /^\d{20}\.log/.test(name)))
  )
}

/**
 * Two of the four facts, of which one is the name or the epochs.
 * @param hasSegment the caller's own test, which may look into the files
 */
export function isPartitionByTwoFacts(
  fs: FileSystem,
  dir: string,
  hasSegment: (dir: string) => boolean,
): boolean {
  const isNamed = hasPartitionName(dir)
  if (ifIntact(() => hasLeaderEpochs(fs, dir)) === true) return isNamed || hasSegment(dir)
  return isNamed && (isDataRoot(fs, join(dir, '..')) || hasSegment(dir))
}

function namesIn(fs: FileSystem, dir: string): readonly string[] {
  return ifIntact(() => fs.list(dir)) ?? []
}
