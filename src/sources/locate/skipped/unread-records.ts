/**
 * Decides whether a skipped entry has records that the logs which are read lack. A skipped entry is
 * a file or directory that looks like a log but is not read (sources/locate/skipped/skipped-entries.ts). If it
 * has such records, the answer is incomplete. Otherwise it is a spare copy, and gets only a note.
 */
import { basename, join, resolve, sep } from 'node:path'
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import {
  type FileSystem,
  hasWriterFiles,
  isIgnoredInEmptyDir,
  isConfirmedLogWithSegments,
  knownEpochs,
  logFileName,
  offsetOfFileName,
  parsePartitionDir,
} from '../../../storage/index.ts'
import { segmentEndOf } from '../../scan/segment-probes.ts'
import { isInSnapshotOrTrash } from '../nested-log-dirs.ts'
import { findBatch, withoutSpares } from '../freely-named-logs.ts'
import { findLastBase, isNamedLikeSegment } from './log-likeness.ts'
import { storedStartOf } from '../partition/log-start.ts'
import { MissingOffsets } from '../../losses/missing-offsets.ts'
import type { SkippedEntry } from './skipped-entries.ts'
import { type LogDirPath, logBytesOf, partitionPath, type PartitionPath } from '../resolve-path.ts'

/**
 * The offsets that a skipped file may have. `to` is the base offset of the next segment, which is
 * excluded, or undefined if no segment follows.
 */
export interface UnreadOffsets {
  readonly from: bigint
  readonly to: bigint | undefined
}

const PACKED_IN_PLACE = /^\d{20}\.log\.(?:gz|zst|xz|bz2|lz4|zip|7z)$/

/**
 * Returns the offsets of a compressed or renamed segment that its partition lacks. Returns
 * undefined if the partition has them, if they were removed on purpose, or if they are already
 * reported as lost.
 */
export function findUnreadOffsets({
  path,
  kind,
  parentPartition,
  firstOffset,
}: SkippedEntry): UnreadOffsets | undefined {
  const name = basename(path)
  const base = isNamedLikeSegment(name) ? BigInt(name.slice(0, 20)) : undefined
  const first = firstOffset ?? base
  if (parentPartition === undefined || first === undefined) return undefined
  const { fs, dir, logNames, hasLog } = parentPartition
  const isPacked = PACKED_IN_PLACE.test(name)
  // A segment with the same base offset exists, so the file was saved before that segment was
  // truncated, compacted or erased from.
  if (!isPacked && base !== undefined && logNames.includes(logFileName(base))) return undefined
  // Retention raises the start of the first leader epoch. A broker that starts without a compressed
  // segment does so too, so the epochs prove nothing for such a file.
  const start = highest(
    storedStartOf(parentPartition) ?? 0n,
    isPacked ? 0n : knownEpochs(fs, dir)[0]?.startOffset,
  )
  const last = kind === 'segment' ? ifIntact(() => findLastBase(fs, path)) : undefined
  // The file's first and last known batches are looked up in the partition. The first one that it
  // lacks begins the unread offsets.
  const from = [first, last ?? first].find(
    (offset) => offset >= start && ifIntact(() => findBatch(parentPartition, offset)) === undefined,
  )
  if (from === undefined) return undefined
  const to = logNames.map((each) => offsetOfFileName(each) ?? 0n).find((each) => each > from)
  const absence = ifIntact(() => {
    const missing = new MissingOffsets(parentPartition)
    return to === undefined ? missing.atEnd() : missing.before(to)
  })
  const isLost = hasLog && absence?.fate === 'lost' && absence.from <= from && from < absence.to
  const isCompacted = !isPacked && absence?.evidence === 'compaction'
  const predatesTruncation =
    to === undefined && absence === undefined && isOfLongerLog(parentPartition, first, isPacked)
  return isLost || isCompacted || predatesTruncation ? undefined : { from, to }
}

/**
 * Whether a file with offsets beyond the end of an intact log was saved before a truncation. A
 * segment that was merely renamed or compressed would begin exactly where the log ends. A directory
 * of copied segments has no writer that could have truncated it.
 */
function isOfLongerLog(
  { fs, dir, logNames }: PartitionPath,
  first: bigint,
  isPacked: boolean,
): boolean {
  const last = offsetOfFileName(logNames.at(-1) ?? '')
  const end = last === undefined ? undefined : segmentEndOf(fs, dir, last)?.nextOffset
  if (end === undefined || !hasWriterFiles(fs, dir)) return false
  // A broker that starts without a compressed segment writes new records at its offsets, so such a
  // file may also begin below the end.
  return isPacked ? first > end : first !== end
}

/**
 * Whether a skipped directory inside one of `logDirs` has a log that is not a spare copy, or may
 * have one because it cannot be listed.
 */
export function holdsUnreadLog(
  { path, kind }: SkippedEntry,
  logDirs: readonly LogDirPath[],
): boolean {
  const dir = resolve(path)
  const logDir = logDirs.find((each) => dir.startsWith(join(each.dir, sep)))
  if (logDir === undefined || isInSnapshotOrTrash(logDir.dir, dir)) return false
  // Names that begin with a dot are ignored, because file system snapshots and the trash have such
  // names.
  if (kind === 'unreadable')
    return !basename(dir).startsWith('.') && !isNamedLikeSegment(basename(dir))
  return kind === 'logs' && unreadLogsIn(logDir.node.fs, path, logDirs).length > 0
}

/**
 * Returns the non-empty logs at `path` and directly below it, except spare copies of the partitions
 * in `logDirs`.
 */
export function unreadLogsIn(
  fs: FileSystem,
  path: string,
  logDirs: readonly LogDirPath[],
): readonly PartitionPath[] {
  const dir = resolve(path)
  const below = (ifIntact(() => fs.list(dir)) ?? []).filter(
    (name) => parsePartitionDir(name)?.suffix === undefined && !isIgnoredInEmptyDir(name),
  )
  const logs = ['', ...below]
    .filter((name) => ifIntact(() => isConfirmedLogWithSegments(fs, join(dir, name))))
    .map((name): PartitionPath => partitionPath(fs, join(dir, name), join(path, name)))
    .filter((log) => logBytesOf(log) > 0)
  return withoutSpares(
    logs,
    logDirs.flatMap(({ partitions }) => partitions),
  )
}
