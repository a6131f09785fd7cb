/**
 * The one place that answers whether a directory is a log. The predicates combine four facts. They
 * differ in which facts they need, because a wrong answer has a different cost for each caller.
 *
 *   name      it is named `topic-partition`, as a volume such as `broker-1` is too
 *   log dir   it belongs to the log directory around it (storage/locks/log-dir-state.ts)
 *   epochs    it has a `leader-epoch-checkpoint`, which every writer keeps
 *   segment   it has a segment
 */
import { basename, join, resolve } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { closeAfter } from '../../base/close-after.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { isDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  isLogName,
  LEADER_EPOCH_CHECKPOINT_NAME,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
} from '../files/names.ts'
import { logDirOf, isLogDir } from '../locks/log-dir-state.ts'
import { mayBeBatch } from '../segments/batch-search.ts'

function hasPartitionName(dir: string): boolean {
  return parsePartitionDir(basename(resolve(dir))) !== undefined
}

/**
 * Whether a directory has a `leader-epoch-checkpoint`. That shows that a writer has made its
 * segments, and that nobody has merely copied them there.
 */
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

/** Whether a path is a directory with at least one {@link isSegmentFile}. */
export function holdsSegments(fs: FileSystem, dir: string): boolean {
  return isDirectory(fs, dir) && fs.list(dir).some((name) => isSegmentFile(fs, dir, name))
}

/** Whether a directory has a segment with Kafka's name, even one that is being replaced or deleted. */
export function holdsLog(fs: FileSystem, dir: string): boolean {
  return fs.list(dir).some((name) => parseFileName(name)?.kind === 'log')
}

/**
 * Whether a directory has a partition's name or leader epochs, so that any segments in it belong to
 * one log.
 */
export function isConfirmedLog(fs: FileSystem, dir: string): boolean {
  return hasPartitionName(dir) || hasLeaderEpochs(fs, dir)
}

/**
 * Whether a directory has a segment, and a partition's name or leader epochs. It is then a log, and
 * not only a place to which segments were copied.
 */
export function isConfirmedLogWithSegments(fs: FileSystem, dir: string): boolean {
  return isDirectory(fs, dir) && isConfirmedLog(fs, dir) && holdsSegments(fs, dir)
}

/**
 * Whether a directory has leader epochs, or has a partition's name and is in a log directory. It is
 * then a partition even if it has lost its segments.
 */
export function isKeptAsPartition(fs: FileSystem, dir: string): boolean {
  return hasLeaderEpochs(fs, dir) || (hasPartitionName(dir) && logDirOf(fs, dir) !== undefined)
}

/**
 * Whether a directory belongs to a log directory or has leader epochs. Its segments are then one
 * log, whatever their batches claim.
 * @param place.logDir the log directory that the directory belongs to, if any
 */
export function isWriterMadeLog(place: {
  readonly fs: FileSystem
  readonly dir: string
  readonly logDir: string | undefined
}): boolean {
  return place.logDir !== undefined || hasLeaderEpochs(place.fs, place.dir)
}

/**
 * Whether a directory belongs to a log directory, or has any of the small files that a writer
 * keeps. A directory such as `case-12` with a copied segment has neither.
 */
export function hasWriterFiles(fs: FileSystem, dir: string): boolean {
  const kept = [LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME, OWN_CHECKPOINT_NAME]
  return logDirOf(fs, dir) !== undefined || namesIn(fs, dir).some((name) => kept.includes(name))
}

/**
 * Whether a directory has a partition's name, and either is in a log directory or has a segment.
 * The segment may have a further suffix, because it was renamed or compressed.
 */
export function isNamedPartition(fs: FileSystem, dir: string): boolean {
  return (
    hasPartitionName(dir) &&
    (logDirOf(fs, dir) !== undefined || namesIn(fs, dir).some((name) => /^\d{20}\.log/.test(name)))
  )
}

/**
 * Whether a directory has two of the four facts, of which one is the name or the epochs.
 * @param hasSegment the caller's own test, which may look into the files
 */
export function isPartitionByTwoFacts(
  fs: FileSystem,
  dir: string,
  hasSegment: (dir: string) => boolean,
): boolean {
  const isNamed = hasPartitionName(dir)
  if (ifIntact(() => hasLeaderEpochs(fs, dir)) === true) return isNamed || hasSegment(dir)
  return isNamed && (isLogDir(fs, join(dir, '..')) || hasSegment(dir))
}

function namesIn(fs: FileSystem, dir: string): readonly string[] {
  return ifIntact(() => fs.list(dir)) ?? []
}
