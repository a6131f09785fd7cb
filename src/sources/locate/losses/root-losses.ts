import { join, resolve } from 'node:path'
import { NodeLayout } from '../../../internal-topics/placement/node-layout.ts'
import { METADATA_TOPIC } from '../../../internal-topics/metadata/log.ts'
import { countUpTo } from '../../../base/collections/count-while.ts'
import { highest } from '../../../base/collections/highest.ts'
import { LossNotAcceptedError } from '../../../base/errors.ts'
import { advice, adviceOf } from '../../../base/text/advice.ts'
import { ifReadable } from '../../../base/machine-failure.ts'
import {
  diskFileSystem,
  type FileSystem,
  freeLogsIn,
  isDataRoot,
  isLivePartitionFolder,
  parsePartitionFolder,
  type TopicPartition,
} from '../../../storage/index.ts'
import { type Absence, absenceNote, lossError, reportedPart } from './absence.ts'
import { FormerLog } from '../former-log.ts'
import { lostLogs } from './loss-report.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { PassedOverSearch } from '../passed-over.ts'
import { passedOverNotes } from '../passed-over-note.ts'
import { type PartitionPath, partitionPath } from '../resolve-path.ts'
import { partitionsAt, Source } from '../source.ts'

/** The proven losses of the topics in a log directory, for a writer that is about to load it and so remove their evidence. */
export function lossesInRoot(
  fs: FileSystem,
  root: string,
): (TopicPartition & Absence & { readonly isWholeLog: boolean })[] {
  const source = new Source(fs, [root])
  const inLogs = source.named
    .flatMap(partitionsAt)
    .filter(({ topic, hasLog }) => topic !== METADATA_TOPIC && hasLog)
    .flatMap((path) =>
      (ifReadable(() => new MissingOffsets(path).within()) ?? []).map((absence) => ({
        path,
        absence,
      })),
    )
  return [...inLogs, ...lostLogs(source, () => true)]
    .filter(({ absence }) => absence.fate === 'lost')
    .map(({ path: { topic, partition }, absence }) => ({
      topic,
      partition,
      ...absence,
      isWholeLog: absence.evidence === 'directory',
    }))
}

/** Offsets that a log lacks. */
export interface LogAbsence {
  readonly path: PartitionPath
  readonly absence: Absence
}

/** What a broker that starts on a log directory does not serve. */
export interface Unserved {
  /** What it passes over, a sentence each. */
  readonly notes: readonly string[]
  /** The lost and possibly lost offsets that it would give to new records, or whose proof it would remove. */
  readonly absences: readonly LogAbsence[]
}

/** Looks at the end of each log, and at all of a log only if loading removes the proof of a loss. More would slow down every start. */
export function findUnserved(
  root: string,
  node = new NodeLayout([resolve(root)], { fs: diskFileSystem }),
): Unserved {
  const { fs } = node
  const names = ifReadable(() => fs.list(root)) ?? []
  // The broker names these.
  const freeLogs = freeLogsIn(fs, root, names).map((name) => resolve(root, name))
  const search = new PassedOverSearch(fs, [resolve(root), ...freeLogs])
  search.addEntries(
    root,
    names.filter((name) => parsePartitionFolder(name) === undefined),
  )
  const absences = names.filter(isLivePartitionFolder).flatMap((folder) => {
    const dir = join(root, folder)
    const found = ifReadable(() => {
      const missing = new MissingOffsets({ fs, dir, node })
      const path = partitionPath(fs, resolve(dir), dir, node, missing.former)
      search.addResolved(path)
      return hiddenByLoading(missing).map((absence) => ({ path, absence }))
    })
    return found ?? []
  })
  const gone =
    !isDataRoot(fs, root) || node.absentPartitions().length === 0
      ? []
      : lostLogs(new Source(fs, [root]), () => true).filter(({ path }) => !fs.exists(path.dir))
  return { notes: passedOverNotes(fs, search.found), absences: [...absences, ...gone] }
}

function hiddenByLoading(missing: MissingOffsets): readonly Absence[] {
  if (missing.former.bases.length === 0) return reportedPart(missing.atEnd(0n))
  if (losesProof(missing)) return missing.within()
  const { bases, snapshots, root } = missing.former
  // Without a file that names an offset in the last segment, reading that segment could prove nothing.
  const named = highest(0n, snapshots.at(-1), root?.recoveryPoint, root?.highWatermark)
  if (named <= (bases.at(-1) ?? 0n)) return []
  // The broker itself names a log that only may have been longer.
  return reportedPart(missing.atEnd()).filter(({ fate }) => fate === 'lost')
}

/** The sentence on an absence, for a start that goes on in spite of it. */
export function unservedNote({ path, absence }: LogAbsence): string {
  return absenceNote(absence, path.shown)
}

/**
 * Refuses to go on from logs that have provably lost records. What a power cut takes needs no consent.
 * @param ways what loses less than `--accept-loss`, after the repair
 * @throws LossNotAcceptedError
 */
export function ensureNoneLost(absences: readonly LogAbsence[], ways: string): void {
  const lost = absences.filter((each) => each.absence.fate === 'lost' && !mayBeUnflushed(each))
  const [first] = lost
  if (first === undefined) return
  const records = lost.reduce((sum, { absence }) => sum + absence.to - absence.from, 0n)
  const others = lost.length - 1
  const more =
    others === 0 ? '' : `; ${others} more ${others === 1 ? 'range is' : 'ranges are'} lost`
  const error = lossError(first.path, first.absence)
  const repair = adviceOf(error)
  throw new LossNotAcceptedError(
    `up to ${records} records are lost, and going on would hide that: ${error.message}${more}; nothing was changed`,
    { file: error.file, ...(repair === undefined ? { hint: ways } : advice`${repair}; ${ways}`) },
  )
}

/**
 * A broker checkpoints the high watermark without a flush, so after a power cut it can lie beyond the end of the last segment. A
 * recovery point, a snapshot or the index of a later segment cannot.
 */
function mayBeUnflushed({ path, absence }: LogAbsence): boolean {
  const { where, evidence, gzipped, from } = absence
  if (where !== 'end' || evidence === 'directory' || gzipped !== undefined) return false
  const { bases, lostBases, snapshots, root } = new FormerLog(path)
  return (
    root?.cleanShutdown === false &&
    bases.length > 0 &&
    highest(0n, root.recoveryPoint, snapshots.at(-1)) <= from &&
    lostBases.every((base) => base < from)
  )
}

/** Loading removes the indexes and snapshots that have no log, and the epochs before the first. */
function losesProof(missing: MissingOffsets): boolean {
  const { bases, lostBases, snapshots } = missing.former
  const isInLostGap = (snapshot: bigint): boolean => {
    const at = countUpTo(bases, snapshot)
    const next = bases[at]
    return bases[at - 1] !== snapshot && next !== undefined && missing.before(next)?.fate === 'lost'
  }
  return lostBases.length > 0 || missing.atStart()?.fate === 'lost' || snapshots.some(isInLostGap)
}
