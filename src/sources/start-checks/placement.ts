/**
 * Compares the partition directories of a node with the partitions that its metadata log assigns to
 * it, for `verify`. A starting broker renames a directory that it does not expect to `-stray`, and
 * creates an empty log for one that is missing.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { correctedDirName } from '../../kafka/internal-topics/misnamed-partition-dir.ts'
import {
  type FileSystem,
  type MetaProperties,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'
import {
  type LostPartition,
  lostPartitionsOf,
  vanishedPartitionsOf,
} from '../losses/lost-partitions.ts'
import { type PartitionPath, resolvePath } from '../locate/resolve-path.ts'
import {
  type LoadedMetadata,
  loadedNode,
  type MetadataLogs,
  knownTopicsOf,
} from './metadata-log.ts'
import { mayLackTopics } from './newer-kafka.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type {
  AbsentPartition,
  NodeLayout,
} from '../../kafka/internal-topics/placement/node-layout.ts'
import { absenceNotes } from '../../kafka/internal-topics/placement/notes.ts'
import { adoptPartitionCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** A log directory, with the facts that decide which partitions belong in it. */
export interface PlacedLogDir {
  readonly dir: string
  readonly meta: MetaProperties | undefined
  /** The loaded metadata. Undefined if the metadata log is in another log directory, or is gone. */
  readonly metadata: LoadedMetadata | undefined
  /**
   * Returns the offset that the log of a partition had reached according to the checkpoints, or
   * undefined if they do not list it.
   */
  endOf(partition: string): bigint | undefined
}

/**
 * Reports a partition directory that a broker would rename to `-stray`, because the metadata log
 * has another topic id for it or does not assign it to the node.
 *
 * Kafka: LogManager.isStrayReplica
 *
 * @param partitionDir the directory's path, and the topic id in its `partition.metadata`
 */
export function checkStray(
  metadata: LoadedMetadata,
  partitionDir: { readonly dir: string; readonly topicId: string },
  nodeId: number | undefined,
  reporter: FindingReporter,
): void {
  // A broker that cannot load the metadata never gets as far as looking for strays.
  if (metadata.failure !== undefined) return
  const { dir, topicId } = partitionDir
  const { topic = '', partition = 0 } = parsePartitionDir(basename(dir)) ?? {}
  const known = metadata.topics.get(topic)
  if (known !== undefined && known.topicId !== topicId) {
    const owner = metadata.state.topics.get(topicId)?.name
    reporter.report(
      'K24-not-in-metadata',
      { file: join(dir, PARTITION_METADATA_NAME) },
      `a broker would rename the directory as a stray partition: its topic id is ${topicId}, but the metadata log has ${known.topicId}`,
      owner === undefined
        ? advice`if the records belong to this topic, remove the file, and ${kafkats('reindex', { dirs: [dir] })} then writes the right one`
        : `the id belongs to topic ${owner}: if the directory was renamed, its name was ${owner}-${partition}`,
    )
    return
  }
  const replicas = known?.partitions.get(partition)?.replicas
  if (replicas === undefined && mayLackTopics(metadata)) return
  if (replicas !== undefined && (nodeId === undefined || replicas.includes(nodeId))) return
  const where =
    replicas === undefined
      ? `does not know ${known === undefined ? `topic ${topic}` : 'the partition'}`
      : `has the partition on node ${replicas.join(', ')}`
  reporter.report(
    'K24-not-in-metadata',
    { file: dir },
    `a broker would rename the directory as a stray partition, because the metadata log ${where}`,
    `to keep its records, copy them to a new log directory with ${adoptPartitionCommand(dir, metadata.state)}`,
  )
}

/**
 * Words the hint for a directory that a broker has renamed to `-stray`. The second argument has its
 * path, and the topic id in its `partition.metadata`.
 */
export function strayHint(
  metadata: LoadedMetadata | undefined,
  { dir, topicId }: { readonly dir: string; readonly topicId: string | undefined },
): string {
  const right = metadata && correctedDirName(basename(dir), topicId, knownTopicsOf(metadata))
  if (right === undefined) {
    return `to keep its records, copy them to a new log directory with ${adoptPartitionCommand(dir, metadata?.state)}`
  }
  const logDir = dirname(dir)
  return `its records belong to another topic: rename it to ${right}, and then run "kafkats adopt ${shellQuoted(join(logDir, right))} --into ${shellQuoted(logDir)}"`
}

/**
 * Reports the partitions that the metadata log assigns to a node, and that its named log
 * directories lack.
 *
 * @param logDirs all named log directories of one broker
 * @param clusters the layout of the cluster for each log directory that is in one, keyed by the
 * directory's absolute path
 */
export function checkPlacement(
  fs: FileSystem,
  logDirs: readonly PlacedLogDir[],
  logs: MetadataLogs,
  reporter: FindingReporter,
  clusters?: ReadonlyMap<string, NodeLayout>,
): void {
  const [first] = logDirs
  const dirs = logDirs.map(({ dir }) => dir)
  const loaded = loadedNode(fs, dirs, logs)
  // A metadata log is of no use without the node's id. A node without a metadata log can still be
  // checked.
  if (first === undefined || (loaded.nodeId === undefined && loaded.metadataDir !== undefined))
    return
  const { failure, newer } = (loaded.metadataDir && logs(loaded.metadataDir)) || {}
  // A failure is harmless if it is only a record of a newer Kafka that cannot have changed the
  // partitions.
  const isHarmless = failure === newer?.firstUnknown && newer?.mayLackPartitions !== true
  const isLoaded = loaded.metadataDir !== undefined && (failure === undefined || isHarmless)
  // The readable part of a damaged metadata log may be outdated, so it is not used.
  const node = isLoaded ? loaded : loadedNode(fs, dirs, () => undefined)
  const named = dirs
    .map((dir) => resolvePath(dir, fs))
    .filter((found) => found.kind === 'data-root')
  const lost = lostPartitionsOf({ logDirs: named, node }, clusters?.get(resolve(first.dir))).filter(
    // An only replica whose directory exists without a segment is left out, because the check of
    // that directory reports its lost offsets.
    ({ path, election, otherReplicas }) =>
      otherReplicas.length > 0 ? election !== 'ineligible' : !fs.exists(path.dir),
  )
  for (const each of lost) {
    if (each.otherReplicas.length > 0) reportElectable(each, reporter)
    else reportOnlyReplica(each.path, each.lastOffset + 1n, reporter)
  }
  const vanished = vanishedPartitionsOf({ logDirs: named, node })
  for (const { path, logStartOffset } of vanished) reportOnlyReplica(path, logStartOffset, reporter)
  const reported = new Set([...lost, ...vanished].map(({ path }) => path.name))
  const elsewhere: AbsentPartition[] = []
  for (const absent of node.absentPartitions()) {
    const { name, location, hasOtherReplicas } = absent
    if (location.kind === 'other-brokers' || reported.has(name)) continue
    if (location.kind === 'other-directory') {
      elsewhere.push(absent)
      continue
    }
    const logDir =
      logDirs.find(({ dir }) => dir === location.directory) ??
      logDirs.find((each) => each.endOf(name) !== undefined) ??
      first
    const next = hasOtherReplicas ? 'fetches it again from the other replicas' : 'creates it empty'
    reporter.report(
      'K25-partition-not-there',
      { file: join(logDir.dir, name) },
      `there is no directory ${name}: a broker ${next}`,
    )
  }
  for (const text of absenceNotes(elsewhere)) {
    reporter.report('K30-other-directory', { file: first.dir }, `${text}, which was not checked`)
  }
}

/**
 * Reports a lost replica that may still be elected leader. The controller does not know that its
 * log is gone, and followers truncate their logs to the end of their leader's.
 */
function reportElectable(
  { path, lastOffset, election }: LostPartition,
  reporter: FindingReporter,
): void {
  const lost = `this replica of ${path.name} has lost all records below offset ${lastOffset + 1n}`
  const danger =
    'if the broker starts, it can become leader of an empty log, and the other replicas then delete their records too'
  const place = { file: path.displayPath }
  if (election === 'eligible')
    reporter.report('K40-replica-lost', place, `${lost}, and counts as in sync: ${danger}`)
  else
    reporter.report(
      'K41-maybe-in-sync',
      place,
      `${lost}, and may still count as in sync: ${danger}`,
    )
}

/**
 * Reports the loss of a partition's only replica.
 * @param end the offset that the log is known to have reached, or undefined if its disk was
 * replaced
 */
function reportOnlyReplica(
  { name, displayPath }: PartitionPath,
  end: bigint | undefined,
  reporter: FindingReporter,
): void {
  reporter.report(
    'K26-partition-lost',
    { file: displayPath },
    end === undefined
      ? `the only replica of ${name} was in the log directory that ${dirname(displayPath)} has replaced, so a broker would create it empty`
      : `the directory ${name} is gone, and with it all records below offset ${end}: a broker creates it empty`,
  )
}
