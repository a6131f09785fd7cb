import { join, resolve } from 'node:path'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { METADATA_FOLDER, METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { countUpTo } from '../../base/collections/count-while.ts'
import { highest } from '../../base/collections/highest.ts'
import { type KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { advice } from '../../base/text/advice.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  diskFileSystem,
  ensureLossAccepted,
  type FileSystem,
  freeLogsIn,
  hasMounts,
  isDataRoot,
  isLivePartitionFolder,
  lockDataRoot,
  parsePartitionFolder,
  refillHint,
  type PlannedLoss,
  type TopicPartition,
} from '../../storage/index.ts'
import { type Absence, absenceNote, type OffsetSpan, reportedPart } from './absence.ts'
import { needsConsent, lostOffsetsOf, WriterLosses } from './writer-losses.ts'
import { FormerLog } from '../locate/former-log.ts'
import { lostLogs } from './loss-report.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { PassedOverSearch } from '../locate/passed-over.ts'
import { passedOverNotes } from '../locate/passed-over-note.ts'
import { type PartitionPath, partitionPath, shownOn } from '../locate/resolve-path.ts'
import { partitionsAt, Source } from '../locate/source.ts'
import { type Omission, readOrOmit, refuse } from '../omission.ts'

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
      (ifIntact(() => new MissingOffsets(path).within()) ?? []).map((absence) => ({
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
  /** Throws a failed read that hides what a partition lacks, because loading that partition might remove the proof of a loss. */
  readonly requireJudged: (isLoaded: (folder: string) => boolean) => void
}

/**
 * Looks at the end of each log, and at all of a log only if loading removes the proof of a loss. More would slow down every start.
 * @param isThorough looks at all of every log
 */
export function findUnserved(
  root: string,
  node = new NodeLayout([resolve(root)], { fs: diskFileSystem }),
  isThorough = false,
): Unserved {
  const { fs } = node
  const names = ifIntact(() => fs.list(root)) ?? []
  // The broker names these.
  const freeLogs = freeLogsIn(fs, root, names).map((name) => resolve(root, name))
  const search = new PassedOverSearch(fs, [resolve(root), ...freeLogs])
  search.addEntries(
    root,
    names.filter((name) => parsePartitionFolder(name) === undefined),
  )
  const unjudged = new Map<string, Omission>()
  const absences = names.filter(isLivePartitionFolder).flatMap((folder) => {
    const dir = join(root, folder)
    const onOmission = (omission: Omission): void => void unjudged.set(folder, omission)
    const found = readOrOmit(onOmission, () => {
      const missing = new MissingOffsets({ fs, dir, node })
      const path = partitionPath(fs, resolve(dir), dir, node, missing.former)
      search.addResolved(path)
      return hiddenByLoading(missing, isThorough).map((absence) => ({ path, absence }))
    })
    return found ?? []
  })
  const gone =
    !isDataRoot(fs, root) || node.absentPartitions().length === 0
      ? []
      : lostLogs(new Source(fs, [root]), () => true).filter(({ path }) => !fs.exists(path.dir))
  return {
    notes: passedOverNotes(fs, search.found),
    absences: [...absences, ...gone],
    requireJudged: (isLoaded) => {
      for (const [folder, omission] of unjudged) if (isLoaded(folder)) refuse(omission)
    },
  }
}

function hiddenByLoading(missing: MissingOffsets, isThorough: boolean): readonly Absence[] {
  if (missing.former.bases.length === 0) return reportedPart(missing.atEnd(0n))
  if (isThorough || losesProof(missing)) return missing.within()
  const { bases, snapshots, root } = missing.former
  // Without a file that names an offset in the last segment, reading that segment could prove nothing.
  const named = highest(0n, snapshots.at(-1), root?.recoveryPoint, root?.highWatermark)
  if (named <= (bases.at(-1) ?? 0n)) return []
  // The broker itself names a log that only may have been longer.
  return reportedPart(missing.atEnd()).filter(({ fate }) => fate === 'lost')
}

/** Gives the offsets in a range of a log that a consumer must not pass unless their loss is accepted. */
export function lossesNeedingConsent(
  node: NodeLayout,
  dir: string,
): (
  range: Parameters<MissingOffsets['within']>[0],
) => (OffsetSpan & { readonly error: KafkatsError })[] {
  const { fs } = node
  const missing = new MissingOffsets({ fs, dir, node })
  const hint = '--accept-loss lets consumers pass them'
  return (range) =>
    (ifIntact(() => missing.within(range)) ?? [])
      .filter((absence) => needsConsent(absence, missing.former))
      .map((absence) => ({
        ...absence,
        error: new LossNotAcceptedError(`${absenceNote(absence, shownOn(fs, dir))}; ${hint}`),
      }))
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
  // Nothing in a bucket or an archive can be repaired.
  const isOnDisk = absences.every(({ path }) => !hasMounts(path.fs))
  ensureLossAccepted(plannedLossesOf(absences), {}, ({ dir }) =>
    isOnDisk ? advice`${refillHint([dir])}; ${ways}` : { hint: ways },
  )
}

/** Those of the absences that need consent. */
export function plannedLossesOf(absences: readonly LogAbsence[]): PlannedLoss[] {
  return absences.filter(logNeedsConsent).map(({ path, absence }) => ({
    dir: path.shown,
    records: 0,
    lost: [lostOffsetsOf(absence, path.shown)],
  }))
}

/** Gives up those of the absences in a log directory that need consent, because loading leaves some of their proof. */
export function giveUpLost(root: string, absences: readonly LogAbsence[]): void {
  const lost = absences.filter(
    (each) => each.path.name !== METADATA_FOLDER && logNeedsConsent(each),
  )
  const logs = new Map(lost.map(({ path }) => [path.dir, path]))
  if (logs.size === 0) return
  const lock = lockDataRoot(diskFileSystem, root, { brokerIsStopped: true })
  try {
    for (const path of logs.values()) new WriterLosses(path).giveUp(diskFileSystem)
  } finally {
    lock.release()
  }
}

function logNeedsConsent({ path, absence }: LogAbsence): boolean {
  return absence.evidence === 'directory' || needsConsent(absence, new FormerLog(path))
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
