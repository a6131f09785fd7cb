import assert from 'node:assert'
import { basename, join } from 'node:path'
import { CorruptSnapshotError, InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  type SnapshotFile,
  snapshotsIn,
} from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import { type FileSystem, replaceFile, segmentBases } from '../../storage/index.ts'
import { FindingReporter } from '../../sources/finding.ts'
import {
  checkSnapshots,
  isSoundSnapshot,
  isSnapshotRedundant,
  lacksStart,
} from '../../sources/start-checks/metadata-files.ts'
import { RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import { MetadataCopy, newestFirst } from '../../sources/locate/metadata/metadata-copy.ts'
import { findConflict, findDivergence } from '../../sources/locate/metadata/metadata-history.ts'
import { ranked } from '../../sources/locate/cluster/replicas.ts'
import { resolvePath } from '../../sources/locate/resolve-path.ts'
import { type RepairFinding, type RepairTarget, displayPathOfFile } from './result.ts'

/**
 * Keeps the KRaft snapshots of a metadata log consistent with a repair of its segments, so that
 * Kafka can still start on it. Other partitions have no such snapshots, and these functions leave
 * them alone.
 */

/** Another node's copy of the metadata log, from which a snapshot can be taken. */
interface OtherCopy extends RepairTarget {
  readonly fs: FileSystem
}

/**
 * Removes the snapshots that hold records which a truncation removes, as chosen by `isLater`. Kafka
 * would otherwise load the newest snapshot and delete the whole log.
 */
export function removeLaterSnapshots(
  fs: FileSystem,
  target: RepairTarget,
  isLater: (snapshot: SnapshotFile) => boolean,
): RepairFinding[] {
  const later = snapshotsIn(fs, target.dir).filter(isLater)
  return remove(
    fs,
    target,
    later,
    'the metadata snapshot is removed, because it holds truncated records',
  )
}

/**
 * Throws InvalidArgumentError if a repair would leave a metadata log without a snapshot of the
 * records before its first segment. `before` and `after` give the files before and after the
 * repair.
 */
export function refuseLostStart(
  { before, after }: Record<'before' | 'after', FileSystem>,
  { dir, displayPath }: RepairTarget,
): void {
  // A copy of a metadata log may have any name, so it is also recognized by its snapshots.
  const isMetadata = basename(dir) === METADATA_DIR_NAME || snapshotsIn(before, dir).length > 0
  if (!isMetadata || !lacksStart(after, dir) || lacksStart(before, dir)) return
  const [start = 0n] = segmentBases(before, dir)
  const offsets = snapshotsIn(before, dir)
    .map(({ offset }) => offset)
    .filter((offset) => offset >= start)
  throw new InvalidArgumentError(
    `nothing was changed, because the metadata log would begin at offset ${segmentBases(after, dir)[0]} without a snapshot of what came before, and Kafka would not start`,
    {
      file: displayPath,
      hint: `the log may begin at offset ${offsets.at(-1) ?? 0} at the latest, and end at offset ${start === 0n ? 0 : offsets[0]} at the earliest`,
    },
  )
}

/** Throws RepairRefusedError if Kafka would not start with the snapshots of a metadata log. */
export function refuseUnusableSnapshot(fs: FileSystem, { dir, displayPath }: RepairTarget): void {
  if (basename(dir) !== METADATA_DIR_NAME) return
  const refuse = new FindingReporter(({ severity, message, file, position, hint = '' }) => {
    if (severity !== 'fatal') return
    const reason = new CorruptSnapshotError(message, { file, position })
    throw new RepairRefusedError(`${displayPath} was not changed`, reason, hint)
  })
  checkSnapshots(fs, displayPath, refuse)
}

/**
 * Repairs a metadata log whose newest snapshot is damaged or lost. It copies a snapshot from one of
 * the `others`, or removes the damaged one if an older snapshot and the log hold the same records.
 * Throws RepairRefusedError if neither is possible.
 */
export function repairSnapshots(
  fs: FileSystem,
  target: RepairTarget,
  others: readonly OtherCopy[],
): RepairFinding[] {
  const { dir, displayPath } = target
  const own = snapshotsIn(fs, dir)
  // Only the snapshots after the newest intact one need a repair.
  const damaged = own.slice(own.findLastIndex(({ file }) => isSoundSnapshot(fs, file)) + 1)
  if (damaged.length === 0 && (basename(dir) !== METADATA_DIR_NAME || !lacksStart(fs, dir)))
    return []
  const neededOffset = own.at(-1)?.offset ?? 0n
  const findings: RepairFinding[] = []
  const found = findSnapshot(fs, target, others, neededOffset)
  const path = found && join(dir, basename(found.file))
  if (found !== undefined && path !== undefined) {
    const { from, file } = found
    replaceFile(fs, path, from.fs.readFile(file, from.fs.stat(file)?.size ?? 0))
    findings.push({
      file: displayPathOfFile(target, path),
      message: `the metadata snapshot is copied from ${from.displayPath}`,
    })
  } else if (
    !isSnapshotRedundant(fs, dir, own.at(-damaged.length - 1)?.offset ?? 0n, neededOffset)
  ) {
    throw new RepairRefusedError(
      `${displayPath} was not changed`,
      new CorruptSnapshotError(
        'its newest metadata snapshot is damaged or lost, and no other copy has one that can take its place',
        { file: damaged.at(-1)?.file ?? dir },
      ),
      'give --from another node of the cluster; without one, "kafkats adopt" makes a new log directory of the partitions',
    )
  }
  const left = damaged.filter(({ file }) => file !== path)
  return [
    ...findings,
    ...remove(
      fs,
      target,
      left,
      'the damaged metadata snapshot is removed, because other files hold its records',
    ),
  ]
}

/**
 * Finds an intact snapshot in another copy with the same history, from which the log can be
 * replayed up to the offset `needed`. A snapshot beyond the end of the log is the last choice,
 * because Kafka then deletes the log.
 */
function findSnapshot(
  fs: FileSystem,
  { dir }: RepairTarget,
  others: readonly OtherCopy[],
  needed: bigint,
): (SnapshotFile & { readonly from: OtherCopy }) | undefined {
  const own = copyAt(fs, dir)
  const all = others.flatMap((from) => {
    const other = copyAt(from.fs, from.dir)
    const ids = new Set([own, other].flatMap(({ meta }) => meta?.clusterId ?? []))
    const [newer = own, older = other] = newestFirst([own, other])
    // A copy from another cluster, or with a conflicting history, is not used.
    if (ids.size > 1 || findConflict(newer, older, () => false) !== undefined) return []
    // A snapshot fits if it is not below this log's start, and lies either in the part that both
    // logs share or at or beyond this log's end.
    const common = findDivergence(own, other) ?? own.endOffset
    return other.snapshots
      .filter(
        ({ offset }) =>
          offset >= own.logStartOffset && (offset <= common || offset >= own.endOffset),
      )
      .map((snapshot) => ({ ...snapshot, from }))
  })
  return ranked(all, [
    ({ offset }) => Number(offset <= own.endOffset),
    ({ offset }) => offset,
  ]).find(
    ({ from, file, offset }) =>
      isSoundSnapshot(from.fs, file) &&
      (offset >= needed || isSnapshotRedundant(fs, dir, offset, needed)),
  )
}

function copyAt(fs: FileSystem, dir: string): MetadataCopy {
  const path = resolvePath(dir, fs)
  assert(path.kind === 'partition', `${dir} is not a partition`)
  return new MetadataCopy(path)
}

function remove(
  fs: FileSystem,
  target: RepairTarget,
  snapshots: readonly SnapshotFile[],
  message: string,
): RepairFinding[] {
  for (const { file } of snapshots.toReversed()) fs.remove(file)
  if (snapshots.length > 0) fs.syncDirectory(target.dir)
  return snapshots.map(({ file }) => ({ file: displayPathOfFile(target, file), message }))
}
