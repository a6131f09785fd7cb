/** Decides whether what a directory passes over has records that its logs lack. Anything else is a spare copy, and gets a note. */
import { basename, join, resolve, sep } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  hasWriterFiles,
  isInEmptyFolder,
  isLogFolder,
  knownEpochs,
  logFileName,
  offsetOfFileName,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { segmentEndOf } from '../scan/segment-probes.ts'
import { isInSnapshotOrTrash } from './below.ts'
import { findBatch, withoutSpares } from './free-logs.ts'
import { findLastBase, isNamedLikeSegment } from './log-likeness.ts'
import { storedStartOf } from './log-start.ts'
import { MissingOffsets } from '../losses/missing-offsets.ts'
import type { PassedOver } from './passed-over.ts'
import { type DataRootPath, logBytesOf, partitionPath, type PartitionPath } from './resolve-path.ts'

/** The offsets that a file may have. They end at the next segment, if there is one. */
export interface UnreadOffsets {
  readonly from: bigint
  readonly to: bigint | undefined
}

const PACKED_IN_PLACE = /^\d{20}\.log\.(?:gz|zst|xz|bz2|lz4|zip|7z)$/

/** The offsets of a packed or renamed segment that its partition lacks. Undefined too if they are reported as lost. */
export function findUnreadOffsets({
  path,
  kind,
  around,
  firstOffset,
}: PassedOver): UnreadOffsets | undefined {
  const name = basename(path)
  const base = isNamedLikeSegment(name) ? BigInt(name.slice(0, 20)) : undefined
  const first = firstOffset ?? base
  if (around === undefined || first === undefined) return undefined
  const { fs, dir, logNames, hasLog } = around
  const isPacked = PACKED_IN_PLACE.test(name)
  // Somebody has saved a segment before it was truncated, compacted or erased from.
  if (!isPacked && base !== undefined && logNames.includes(logFileName(base))) return undefined
  // Retention moves the first leader epoch, but so does a broker that starts without a packed segment.
  const start = highest(
    storedStartOf(around) ?? 0n,
    isPacked ? 0n : knownEpochs(fs, dir)[0]?.startOffset,
  )
  const last = kind === 'segment' ? ifIntact(() => findLastBase(fs, path)) : undefined
  const from = [first, last ?? first].find(
    (offset) => offset >= start && ifIntact(() => findBatch(around, offset)) === undefined,
  )
  if (from === undefined) return undefined
  const to = logNames.map((each) => offsetOfFileName(each) ?? 0n).find((each) => each > from)
  const absence = ifIntact(() => {
    const missing = new MissingOffsets(around)
    return to === undefined ? missing.atEnd() : missing.before(to)
  })
  const isLost = hasLog && absence?.fate === 'lost' && absence.from <= from && from < absence.to
  const isCompacted = !isPacked && absence?.evidence === 'compaction'
  const isSaved =
    to === undefined && absence === undefined && isOfLongerLog(around, first, isPacked)
  return isLost || isCompacted || isSaved ? undefined : { from, to }
}

/**
 * Whether a file with offsets beyond the end of an intact log was saved before a truncation. A segment that was renamed or packed
 * would begin exactly where the log ends. Copied segments have no writer that could have truncated them.
 */
function isOfLongerLog(
  { fs, dir, logNames }: PartitionPath,
  first: bigint,
  isPacked: boolean,
): boolean {
  const last = offsetOfFileName(logNames.at(-1) ?? '')
  const end = last === undefined ? undefined : segmentEndOf(fs, dir, last)?.nextOffset
  if (end === undefined || !hasWriterFiles(fs, dir)) return false
  // A broker that starts without a packed segment writes other records at its offsets.
  return isPacked ? first > end : first !== end
}

/** Whether a directory below a named one has a log that is no spare copy, or may have one because it cannot be listed. */
export function holdsUnreadLog(
  { path, kind }: PassedOver,
  roots: readonly DataRootPath[],
): boolean {
  const dir = resolve(path)
  const root = roots.find((each) => dir.startsWith(join(each.dir, sep)))
  if (root === undefined || isInSnapshotOrTrash(root.dir, dir)) return false
  // Snapshots and the trash of a file system have such names.
  if (kind === 'unreadable')
    return !basename(dir).startsWith('.') && !isNamedLikeSegment(basename(dir))
  return kind === 'logs' && unreadLogsIn(root.node.fs, path, roots).length > 0
}

/** The logs that a directory is or has, without the spare copies of the partitions in the named directories. */
export function unreadLogsIn(
  fs: FileSystem,
  path: string,
  roots: readonly DataRootPath[],
): readonly PartitionPath[] {
  const dir = resolve(path)
  const below = (ifIntact(() => fs.list(dir)) ?? []).filter(
    (name) => parsePartitionFolder(name)?.suffix === undefined && !isInEmptyFolder(name),
  )
  const logs = ['', ...below]
    .filter((name) => ifIntact(() => isLogFolder(fs, join(dir, name))))
    .map((name): PartitionPath => partitionPath(fs, join(dir, name), join(path, name)))
    .filter((log) => logBytesOf(log) > 0)
  return withoutSpares(
    logs,
    roots.flatMap(({ partitions }) => partitions),
  )
}
