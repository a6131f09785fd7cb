/**
 * Finds the lost records of a whole log directory before a broker or another writer loads it.
 * Loading removes the side files that prove a loss, and a broker may give the lost offsets to new
 * records. A proven loss therefore needs the user's consent (`--accept-loss`) first.
 */
import { join, resolve } from 'node:path'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { countUpTo } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import { type KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { advice } from '../../base/text/advice.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  diskFileSystem,
  ensureLossAccepted,
  type FileSystem,
  freelyNamedLogsIn,
  hasMounts,
  isLogDir,
  isLivePartitionDir,
  lockLogDir,
  parsePartitionDir,
  refillHint,
  type PlannedLoss,
  type TopicPartition,
} from '../../storage/index.ts'
import { type Absence, absenceNote, type OffsetSpan, reportedPart } from './absence.ts'
import { needsConsent, lostOffsetsOf, WriterLosses } from './writer-losses.ts'
import { ExpectedLog } from '../locate/partition/expected-log.ts'
import { lostLogs } from './loss-report.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { SkippedEntrySearch } from '../locate/skipped/skipped-entries.ts'
import { skippedEntryNotes } from '../locate/skipped/skipped-entry-notes.ts'
import { type PartitionPath, partitionPath, toDisplayText } from '../locate/resolve-path.ts'
import { partitionsAt, Source } from '../locate/source.ts'
import { type Omission, readOrOmit, refuse } from '../omission.ts'

/**
 * Returns the proven losses of all topics in a log directory, except the metadata log. Call it
 * before the logs are loaded, which removes the evidence.
 */
export function lossesInLogDir(
  fs: FileSystem,
  logDir: string,
): (TopicPartition & Absence & { readonly isWholeLog: boolean })[] {
  const source = new Source(fs, [logDir])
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

/** The records that a broker would not serve if it started on a log directory. */
export interface Unserved {
  /** The notes on files and directories that look like logs but would not be loaded. */
  readonly notes: readonly string[]
  /**
   * The lost and possibly lost offsets that the broker would give to new records, or whose proof it
   * would remove.
   */
  readonly absences: readonly LogAbsence[]
  /**
   * Throws if a failed read kept a partition from being checked, because loading that partition
   * might remove the proof of a loss. `isLoaded` says by directory name whether the broker loads a
   * partition.
   */
  readonly requireJudged: (isLoaded: (dirName: string) => boolean) => void
}

/**
 * Checks a log directory before a broker starts on it. The end of each log is examined, but a whole
 * log only if loading would remove the proof of a loss. Examining more would slow down every start.
 * @param isThorough whether every log is examined completely
 */
export function findUnserved(
  logDir: string,
  node = new NodeLayout([resolve(logDir)], { fs: diskFileSystem }),
  isThorough = false,
): Unserved {
  const { fs } = node
  const names = ifIntact(() => fs.list(logDir)) ?? []
  // The broker itself reports the logs that are not named like partitions.
  const freeLogs = freelyNamedLogsIn(fs, logDir, names).map((name) => resolve(logDir, name))
  const search = new SkippedEntrySearch(fs, [resolve(logDir), ...freeLogs])
  search.addEntries(
    logDir,
    names.filter((name) => parsePartitionDir(name) === undefined),
  )
  const unjudged = new Map<string, Omission>()
  const absences = names.filter(isLivePartitionDir).flatMap((dirName) => {
    const dir = join(logDir, dirName)
    const onOmission = (omission: Omission): void => void unjudged.set(dirName, omission)
    const found = readOrOmit(onOmission, () => {
      const missing = new MissingOffsets({ fs, dir, node })
      const path = partitionPath(fs, resolve(dir), dir, node, missing.expected)
      search.addResolved(path)
      return hiddenByLoading(missing, isThorough).map((absence) => ({ path, absence }))
    })
    return found ?? []
  })
  const gone =
    !isLogDir(fs, logDir) || node.absentPartitions().length === 0
      ? []
      : lostLogs(new Source(fs, [logDir]), () => true).filter(({ path }) => !fs.exists(path.dir))
  return {
    notes: skippedEntryNotes(fs, search.found),
    absences: [...absences, ...gone],
    requireJudged: (isLoaded) => {
      for (const [dirName, omission] of unjudged) if (isLoaded(dirName)) refuse(omission)
    },
  }
}

/**
 * Returns the absences of one log that loading it would hide, by reusing their offsets or removing
 * their proof.
 */
function hiddenByLoading(missing: MissingOffsets, isThorough: boolean): readonly Absence[] {
  if (missing.expected.bases.length === 0) return reportedPart(missing.atEnd(0n))
  if (isThorough || losesProof(missing)) return missing.within()
  const { bases, snapshots, logDirState } = missing.expected
  // Without a file that names an offset in the last segment, reading that segment could prove nothing.
  const highestNamedOffset = highest(
    0n,
    snapshots.at(-1),
    logDirState?.recoveryPoint,
    logDirState?.highWatermark,
  )
  if (highestNamedOffset <= (bases.at(-1) ?? 0n)) return []
  // The broker itself reports a log that is only possibly too short.
  return reportedPart(missing.atEnd()).filter(({ fate }) => fate === 'lost')
}

/**
 * Returns a function that finds the lost offsets in a range of a log, which a consumer must not
 * skip unless the user has accepted their loss.
 */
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
      .filter((absence) => needsConsent(absence, missing.expected))
      .map((absence) => ({
        ...absence,
        error: new LossNotAcceptedError(`${absenceNote(absence, toDisplayText(fs, dir))}; ${hint}`),
      }))
}

/** Words the note on an absence, for a broker that starts in spite of it. */
export function unservedNote({ path, absence }: LogAbsence): string {
  return absenceNote(absence, path.displayPath)
}

/**
 * Refuses to continue with logs that have provably lost records. An unsynced tail, which an
 * ordinary power cut takes, needs no consent.
 * @param ways the end of the hint, after the proposed repair. It names `--accept-loss` and any
 * alternative that loses less.
 * @throws LossNotAcceptedError
 */
export function ensureNoneLost(absences: readonly LogAbsence[], ways: string): void {
  // Nothing in a bucket or an archive can be repaired.
  const isOnDisk = absences.every(({ path }) => !hasMounts(path.fs))
  ensureLossAccepted(plannedLossesOf(absences), {}, ({ dir }) =>
    isOnDisk ? advice`${refillHint([dir])}; ${ways}` : { hint: ways },
  )
}

/** Converts the absences that need consent to planned losses. */
export function plannedLossesOf(absences: readonly LogAbsence[]): PlannedLoss[] {
  return absences.filter(logNeedsConsent).map(({ path, absence }) => ({
    dir: path.displayPath,
    records: 0,
    lost: [lostOffsetsOf(absence, path.displayPath)],
  }))
}

/**
 * Removes the remaining proof of the accepted losses in a log directory, so that they are not
 * reported again. Loading the logs would leave some of that proof behind. The log directory is
 * locked meanwhile.
 */
export function giveUpLost(logDir: string, absences: readonly LogAbsence[]): void {
  const lost = absences.filter(
    (each) => each.path.name !== METADATA_DIR_NAME && logNeedsConsent(each),
  )
  const logs = new Map(lost.map(({ path }) => [path.dir, path]))
  if (logs.size === 0) return
  const lock = lockLogDir(diskFileSystem, logDir, { brokerIsStopped: true })
  try {
    for (const path of logs.values()) new WriterLosses(path).giveUp(diskFileSystem)
  } finally {
    lock.release()
  }
}

function logNeedsConsent({ path, absence }: LogAbsence): boolean {
  return absence.evidence === 'directory' || needsConsent(absence, new ExpectedLog(path))
}

/**
 * Whether loading the log would remove the proof of a loss. Loading removes the indexes and
 * producer snapshots that have no segment, and the leader epochs before the first segment.
 */
function losesProof(missing: MissingOffsets): boolean {
  const { bases, lostBases, snapshots } = missing.expected
  const isInLostGap = (snapshot: bigint): boolean => {
    const at = countUpTo(bases, snapshot)
    const next = bases[at]
    return bases[at - 1] !== snapshot && next !== undefined && missing.before(next)?.fate === 'lost'
  }
  return lostBases.length > 0 || missing.atStart()?.fate === 'lost' || snapshots.some(isInLostGap)
}
