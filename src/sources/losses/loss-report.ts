/**
 * Reports the offsets and whole logs that a source has lost. A proven loss becomes an omission,
 * which is a part of the source that the answer lacks and which fails the command
 * (sources/omission.ts). A possible loss becomes a note.
 */
import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError, type KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  type Absence,
  absenceNote,
  absenceText,
  absenceError,
  reportedPart,
  withGzipped,
} from './absence.ts'
import type { ClusterPaths } from '../locate/cluster/cluster-paths.ts'
import { lostPartitions, type TopicPartitionFilter } from './lost-partitions.ts'
import { MissingOffsets } from './missing-offsets.ts'
import {
  currentPartitions,
  type LogDirPath,
  type PartitionPath,
  type ResolvedPath,
} from '../locate/resolve-path.ts'
import { onListing } from '../locate/partition/live-partition.ts'
import { omissionOf, type Omissions, readOrOmit } from '../omission.ts'

/** More lost logs than this share one error, because an error for each would hide all other messages. */
const MAX_LOST_LOG_ERRORS = 8

type NamedPaths = Parameters<typeof lostPartitions>[0] & { readonly allReplicas: boolean }

/**
 * Finds and reports the offsets that a log lacks.
 * @param ask selects the absences to report. By default, those of the whole log are reported.
 */
export function reportMissing(
  omissions: Omissions,
  partition: PartitionPath,
  ask = (missing: MissingOffsets): readonly (Absence | undefined)[] => missing.within(),
): void {
  const judge = (): ReturnType<typeof ask> =>
    onListing(
      partition,
      (listed) => ask(new MissingOffsets(listed)),
      (absences) =>
        absences.flatMap((each) => reportedPart(each)).map((each) => absenceText(each))[0],
    )
  reportAbsences(omissions, partition, readOrOmit(omissions.add, judge) ?? [])
}

/**
 * Reports the absences of a partition: proven losses as omissions, and possible losses as notes.
 */
export function reportAbsences(
  { add, onNote }: Omissions,
  partition: PartitionPath,
  absences: readonly (Absence | undefined)[],
): void {
  for (const absence of absences.flatMap((each) => reportedPart(each))) {
    if (absence.fate === 'lost') add(omissionOf(absenceError(partition, absence), 'lost'))
    else onNote(absenceNote(absence, partition.displayPath))
  }
}

/** A partition whose whole log is gone, with the offsets that it had. */
export interface LostLog {
  readonly path: PartitionPath
  readonly absence: Absence
  /**
   * Whether the replica was out of sync and others exist. It cannot become the leader, and its
   * broker fetches the records again.
   */
  readonly isOutOfSync?: boolean
}

/**
 * Returns an error for each of {@link lostLogs}, or one error for all if they are many. A gzipped
 * log has another remedy, and so always gets its own error.
 */
export function lostLogErrors(source: NamedPaths, isWanted: TopicPartitionFilter): KafkatsError[] {
  const all = lostLogs(source, isWanted)
  const errorOf = ({ path, absence }: LostLog): KafkatsError => absenceError(path, absence)
  const gone = all.filter(({ absence }) => absence.gzipped === undefined)
  if (gone.length <= MAX_LOST_LOG_ERRORS) return all.map(errorOf)
  const names = namesText(gone.map(({ path }) => path.displayPath))
  const summary = new CorruptBatchError(
    `the whole logs of ${gone.length} partitions are lost: ${names}`,
    {
      kafkaError: undefined,
      ...advice`${kafkats('verify')} lists them all, and names the repair`,
    },
  )
  return [summary, ...all.filter(({ absence }) => absence.gzipped !== undefined).map(errorOf)]
}

/**
 * Returns the wanted partitions whose whole log is lost. In a cluster, only the offsets count that
 * the replica which is read instead lacks too.
 */
export function lostLogs(source: NamedPaths, isWanted: TopicPartitionFilter): LostLog[] {
  const { fs, named, allReplicas } = source
  // Clusters that have all their replicas are skipped, so that each node's own metadata log is read
  // only if a replica is absent.
  const completeClusters = source.clusters.filter((each) => hasAllReplicas(each, isWanted))
  const clusters = source.clusters.filter((each) => !completeClusters.includes(each))
  const isIn = (some: readonly ClusterPaths[], found: ResolvedPath): boolean =>
    some.some(({ logDirs }) => logDirs.some((logDir) => logDir === found))
  const others = named.filter((found) => !isIn(completeClusters, found))
  const lostByMetadata = lostPartitions({ fs, named: others, clusters }, isWanted).flatMap(
    ({ path, firstOffset, lastOffset, election, otherReplicas }): LostLog[] => {
      const cluster = clusters.find(({ logDirs }) => logDirs.some(({ dir }) => dir === path.logDir))
      const replicas = allReplicas ? undefined : cluster?.replicas(path.topic)
      const best = replicas?.find(({ name }) => name === path.name)?.best
      const range = { from: highest(firstOffset, best?.logEndOffset), to: lastOffset + 1n }
      if (range.from >= range.to) return []
      const absence: Absence = { ...range, where: 'end', fate: 'lost', evidence: 'directory' }
      const isOutOfSync = election === 'ineligible' && otherReplicas.length > 0
      return [{ path, absence: withGzipped(path, absence), isOutOfSync }]
    },
  )
  const alone = others
    .filter((found) => found.kind === 'data-root')
    .filter((logDir) => !isIn(clusters, logDir))
  const emptied = alone.flatMap((logDir) => emptiedWithoutMetadata(logDir, isWanted))
  return [
    ...lostByMetadata,
    ...emptied.filter(({ path }) => !lostByMetadata.some((it) => it.path.dir === path.dir)),
  ]
}

/**
 * Returns the partitions that have a directory but no segment, in a log directory without a
 * metadata log. The remaining directory is then the only proof that the partition belongs here.
 */
function emptiedWithoutMetadata(logDir: LogDirPath, isWanted: TopicPartitionFilter): LostLog[] {
  return currentPartitions(logDir)
    .filter((path) => isWanted(path) && !path.hasLog && logDir.node.metadata.found === undefined)
    .flatMap((path) => {
      const absence = ifIntact(() => new MissingOffsets(path).atEnd(0n))
      return absence?.fate === 'lost' ? { path, absence } : []
    })
}

/** Whether every named node has a log for each wanted replica that the metadata assigns to it. */
function hasAllReplicas(
  { logDirs, layout }: ClusterPaths,
  isWanted: TopicPartitionFilter,
): boolean {
  const byNode = Map.groupBy(logDirs, ({ node }) => node.nodeId ?? -1)
  return [...byNode].every(([id, own]) => {
    const logs = own.flatMap(currentPartitions).filter((each) => isWanted(each) && each.hasLog)
    const names = new Set(logs.map(({ name }) => name))
    return layout.topicNames.every((topic) =>
      [...(layout.topic(topic)?.partitions ?? [])].every(
        ([partition, { replicas }]) =>
          !replicas.includes(id) ||
          !isWanted({ topic, partition }) ||
          names.has(`${topic}-${partition}`),
      ),
    )
  })
}
