/**
 * Chooses the partition directories that `kafkats adopt` copies into a new log directory. If the
 * source is a cluster, the best replica of each partition is taken and checked for damage. An
 * omission, which is a part of the source that would be missing (sources/omission.ts), stops the
 * adoption unless the user has accepted the loss.
 */
import { type KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import {
  DELETE_DIR_SUFFIX,
  type FileSystem,
  isLivePartitionDir,
  STRAY_DIR_SUFFIX,
} from '../../storage/index.ts'
import type { LogDirPath, PartitionPath } from './resolve-path.ts'
import { partitionsAt, type Source } from './source.ts'
import type { ClusterLayout } from '../../kafka/internal-topics/placement/cluster-layout.ts'
import { absenceError } from '../losses/absence.ts'
import { lostLogs } from '../losses/loss-report.ts'
import type { LogAbsence } from '../losses/log-dir-losses.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { MissingOffsets } from '../losses/missing-offsets.ts'
import { intactBatches } from './partition/intact-batches.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { ERASED_MAY_BE_BACK } from './cluster/replica-notes.ts'
import { type PartitionReplicas, type RankedReplica, pathToRead } from './cluster/replicas.ts'
import { survey } from './survey.ts'

/** The suffixes of directories that a broker has retired, each with its wording in a note. */
const RETIRED_SUFFIXES = [
  [STRAY_DIR_SUFFIX, 'has renamed as stray'],
  [DELETE_DIR_SUFFIX, 'is about to delete'],
] as const

export interface AdoptedPaths {
  readonly fs: FileSystem
  /** The partition directories to adopt, spelled as the user gave them. */
  readonly dirs: readonly string[]
  /** The same directories, keyed by the `topic-partition` name that each copy gets. */
  readonly sources: ReadonlyMap<string, PartitionPath>
  /**
   * The layout of the cluster for each log directory that took part in the choice of replicas,
   * keyed by the directory's absolute path.
   */
  readonly clusters: ReadonlyMap<string, ClusterLayout>
  /**
   * The corrected log start offset of each replica that has missed a deletion of records, keyed by
   * the replica's absolute path.
   */
  readonly logStarts: ReadonlyMap<string, bigint>
  /**
   * The offsets and logs that the source lacks. They are passed on because the new log directory
   * has other checkpoints, and may not show these losses.
   */
  readonly absences: readonly LogAbsence[]
}

/**
 * Returns the partition directories to adopt from a source, and emits notes on the directories that
 * are left out.
 * @throws NotAPartitionError if a path is a file, or the error of the source's first omission
 */
export function adoptedPaths(source: Source, acceptLoss: boolean): AdoptedPaths {
  if (acceptLoss) source.omissions.excuse('elsewhere', 'lost')
  const logDirs = source.chosen.filter((found) => found.kind === 'data-root')
  const namedDirs = new Set(
    source.named.flatMap((found) => (found.kind === 'partition' ? found.dir : [])),
  )
  for (const text of logDirs.flatMap((logDir) => retiredDirNotes(logDir, namedDirs)))
    source.note(text)
  const dirs = source.best().flatMap((found) => {
    const { kind, displayPath } = found
    if (kind === 'partition') return displayPath
    if (kind === 'file')
      throw new NotAPartitionError(`${displayPath} is a file, not a partition`, {
        file: displayPath,
      })
    return found.partitions
      .filter(({ name }) => isLivePartitionDir(name))
      .map((each) => each.displayPath)
  })
  survey(source, 'adopted', { otherwise: '--accept-loss adopts only what is here' })
  source.omissions.refuse()
  const bestDirs = new Set(dirs)
  const adoptedReplicas = source
    .replicas()
    .filter(({ best }) => bestDirs.has(best?.path.displayPath ?? ''))
  const replacements = replacementsOfDamaged(source, adoptedReplicas, acceptLoss)
  // A replica whose `keptStartOffset` is above its own log start has missed a deletion of records
  // that other replicas show.
  const stale = adoptedReplicas
    .flatMap(({ replicas }) => replicas)
    .filter((each) => each.keptStartOffset > each.logStartOffset)
  const adopted = new Set(dirs.map((dir) => replacements.get(dir) ?? dir))
  const paths = source.chosen
    .flatMap(partitionsAt)
    .filter(({ displayPath }) => adopted.has(displayPath))
  return {
    fs: source.fs,
    dirs: dirs.map((dir) => replacements.get(dir) ?? dir),
    sources: new Map(paths.map((path) => [`${path.topic}-${path.partition}`, path])),
    clusters: source.layouts,
    logStarts: new Map(stale.map((each) => [each.path.dir, each.keptStartOffset])),
    absences: absencesIn(source, (dir) => bestDirs.has(dir) && !replacements.has(dir)),
  }
}

/** Returns the logs that are gone entirely, and the offsets that the adopted logs lack. */
function absencesIn(source: Source, isAdopted: (dir: string) => boolean): LogAbsence[] {
  const inLogs = source
    .best()
    .flatMap(partitionsAt)
    .filter(
      ({ displayPath, hasLog, topic }) =>
        isAdopted(displayPath) && hasLog && topic !== METADATA_TOPIC,
    )
    .flatMap((path) =>
      (ifIntact(() => new MissingOffsets(path).within()) ?? []).map((absence) => ({
        path,
        absence,
      })),
    )
  return [...lostLogs(source, source.chooses), ...inLogs]
}

/**
 * Checks each replica that was chosen among several for damage, because the adoption copies a
 * cleanly closed log without reading it. Throws the damage unless an intact replica has the same
 * records or the loss is accepted.
 * @returns the display path of the replacement for each damaged replica, keyed by the display path
 * of that replica
 */
function replacementsOfDamaged(
  source: Source,
  taken: readonly PartitionReplicas[],
  acceptLoss: boolean,
): ReadonlyMap<string, string> {
  const replacements = new Map<string, string>()
  for (const { topic, best, replicas } of taken) {
    if (topic === METADATA_TOPIC || replicas.length === 1 || best?.path.hasLog !== true) continue
    const error = firstDamageOf(best)
    if (error === undefined) continue
    const { displayPath } = best.path
    const twin = replicas
      .slice(1)
      .find((each) => holdsAllOf(each, best) && firstDamageOf(each) === undefined)
    if (twin !== undefined) {
      replacements.set(displayPath, twin.path.displayPath)
      const risk = twin.isr === 'out' && twin.bytes > best.bytes ? `; ${ERASED_MAY_BE_BACK}` : ''
      source.note(
        `${displayPath} is damaged, so ${twin.path.displayPath} is adopted in its place${risk}`,
      )
    } else if (acceptLoss)
      source.note(`${displayPath} is damaged, and adopted all the same: ${error.message}`)
    else throw Object.assign(error, { hint: '--accept-loss adopts it with the damage' })
  }
  return replacements
}

function holdsAllOf(other: RankedReplica, best: RankedReplica): boolean {
  return (
    !other.isOfOtherTopic &&
    other.lastEpoch === best.lastEpoch &&
    other.keptStartOffset <= best.keptStartOffset &&
    other.logEndOffset >= best.expectedEndOffset &&
    other.bytes >= best.bytes
  )
}

/**
 * Returns the error for offsets that are lost between two segments, or else for the first damaged
 * batch. Returns undefined for an intact replica.
 */
function firstDamageOf(replica: RankedReplica): KafkatsError | undefined {
  const path = pathToRead(replica)
  const lost = new MissingOffsets(path)
    .within()
    .find(({ fate, where }) => fate === 'lost' && where === 'between')
  if (lost !== undefined) return absenceError(path, lost)
  const errors: KafkatsError[] = []
  const batches = intactBatches(path, errors)
  while (errors.length === 0 && batches.next().done !== true);
  batches.return()
  return errors[0]
}

/**
 * Words the notes on the `-stray` and `-delete` directories of a log directory, which are adopted
 * only if the user names them.
 */
function retiredDirNotes(
  { displayPath: logDir, partitions }: LogDirPath,
  named: ReadonlySet<string>,
): readonly string[] {
  return RETIRED_SUFFIXES.flatMap(([suffix, what]) => {
    const { length } = partitions.filter(
      ({ name, dir }) => name.endsWith(suffix) && !named.has(dir),
    )
    if (length === 0) return []
    const count = length === 1 ? '1 directory' : `${length} directories`
    return `${count} that a broker ${what} in ${logDir} ${length === 1 ? 'is' : 'are'} left out; to adopt them, give the path ${logDir}/*${suffix}`
  })
}
