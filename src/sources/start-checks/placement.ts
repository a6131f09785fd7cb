import { basename, dirname, join, resolve } from 'node:path'
import { rightFolderName } from '../../internal-topics/folder-name.ts'
import {
  type FileSystem,
  type MetaProperties,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'
import {
  type LostPartition,
  lostPartitionsOf,
  vanishedPartitionsOf,
} from '../losses/lost-partitions.ts'
import { type PartitionPath, resolvePath } from '../locate/resolve-path.ts'
import { type LoadedMetadata, loadedNode, type MetadataLogs, topicsOf } from './metadata-log.ts'
import { mayLackTopics } from './newer-kafka.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { AbsentPartition, NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { absenceNotes } from '../../internal-topics/placement/notes.ts'
import { adoptPartitionCommand } from '../../internal-topics/placement/adopt-hint.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** A log directory, as far as its metadata decides which partitions it has. */
export interface PlacedRoot {
  readonly dir: string
  readonly meta: MetaProperties | undefined
  /** Absent if the metadata log is in another log directory, or gone. */
  readonly metadata: LoadedMetadata | undefined
  /** Where the log of a partition ended, as the checkpoints say; undefined if they do not name it. */
  endOf(partition: string): bigint | undefined
}

/**
 * Reports a partition directory that a broker sets aside, because the metadata log has another topic id for it, or does not place it on the node.
 *
 * @param folder its path and what it says of itself
 * Kafka: LogManager.isStrayReplica
 */
export function checkStray(
  metadata: LoadedMetadata,
  folder: { readonly dir: string; readonly topicId: string },
  nodeId: number | undefined,
  reporter: FindingReporter,
): void {
  // The broker does not get that far.
  if (metadata.failure !== undefined) return
  const { dir, topicId } = folder
  const { topic = '', partition = 0 } = parsePartitionFolder(basename(dir)) ?? {}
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
 * What to do about a directory that a broker has set aside.
 *
 * @param folder its path and what it says of itself
 */
export function strayHint(
  metadata: LoadedMetadata | undefined,
  { dir, topicId }: { readonly dir: string; readonly topicId: string | undefined },
): string {
  const right = metadata && rightFolderName(basename(dir), topicId, topicsOf(metadata))
  if (right === undefined) {
    return `to keep its records, copy them to a new log directory with ${adoptPartitionCommand(dir, metadata?.state)}`
  }
  const root = dirname(dir)
  return `its records belong to another topic: rename it to ${right}, and then run "kafkats adopt ${shellQuoted(join(root, right))} --into ${shellQuoted(root)}"`
}

/**
 * Reports partitions that the metadata log places on a node, and that its named log directories lack.
 *
 * @param roots all log directories of one broker that were named
 * @param clusters the cluster of each log directory that has one, by its absolute path
 */
export function checkPlacement(
  fs: FileSystem,
  roots: readonly PlacedRoot[],
  logs: MetadataLogs,
  reporter: FindingReporter,
  clusters?: ReadonlyMap<string, NodeLayout>,
): void {
  const [first] = roots
  const dirs = roots.map(({ dir }) => dir)
  const loaded = loadedNode(fs, dirs, logs)
  // Only a metadata log needs the node's id to tell which partitions belong here.
  if (first === undefined || (loaded.nodeId === undefined && loaded.metadataDir !== undefined))
    return
  const { failure, newer } = (loaded.metadataDir && logs(loaded.metadataDir)) || {}
  const isHarmless = failure === newer?.unknown && newer?.mayLackPartitions !== true
  const isLoaded = loaded.metadataDir !== undefined && (failure === undefined || isHarmless)
  // What was read of a damaged metadata log may be outdated.
  const node = isLoaded ? loaded : loadedNode(fs, dirs, () => undefined)
  const named = dirs
    .map((dir) => resolvePath(dir, fs))
    .filter((found) => found.kind === 'data-root')
  const lost = lostPartitionsOf({ roots: named, node }, clusters?.get(resolve(first.dir))).filter(
    // The walk over a directory that has no segment reports its offsets.
    ({ path, election, otherReplicas }) =>
      otherReplicas.length > 0 ? election !== 'ineligible' : !fs.exists(path.dir),
  )
  for (const each of lost) {
    if (each.otherReplicas.length > 0) reportElectable(each, reporter)
    else reportOnlyReplica(each.path, each.lastOffset + 1n, reporter)
  }
  const vanished = vanishedPartitionsOf({ roots: named, node })
  for (const { path, logStartOffset } of vanished) reportOnlyReplica(path, logStartOffset, reporter)
  const reported = new Set([...lost, ...vanished].map(({ path }) => path.name))
  const elsewhere: AbsentPartition[] = []
  for (const absent of node.absentPartitions()) {
    const { name, whereabouts, hasOtherReplicas } = absent
    if (whereabouts.kind === 'other-brokers' || reported.has(name)) continue
    if (whereabouts.kind === 'other-directory') {
      elsewhere.push(absent)
      continue
    }
    const root =
      roots.find(({ dir }) => dir === whereabouts.directory) ??
      roots.find((each) => each.endOf(name) !== undefined) ??
      first
    const next = hasOtherReplicas ? 'fetches it again from the other replicas' : 'creates it empty'
    reporter.report(
      'K25-partition-not-there',
      { file: join(root.dir, name) },
      `there is no directory ${name}: a broker ${next}`,
    )
  }
  for (const text of absenceNotes(elsewhere)) {
    reporter.report('K30-other-directory', { file: first.dir }, `${text}, which was not checked`)
  }
}

/** The controller does not know that the log is gone, and followers truncate to the end of their leader. */
function reportElectable(
  { path, lastOffset, election }: LostPartition,
  reporter: FindingReporter,
): void {
  const lost = `this replica of ${path.name} has lost all records below offset ${lastOffset + 1n}`
  const danger =
    'if the broker starts, it can become leader of an empty log, and the other replicas then delete their records too'
  const place = { file: path.shown }
  if (election === 'eligible')
    reporter.report('K40-replica-lost', place, `${lost}, and counts as in sync: ${danger}`)
  else
    reporter.report(
      'K41-maybe-in-sync',
      place,
      `${lost}, and may still count as in sync: ${danger}`,
    )
}

/** @param end the offset that the log is known to have reached; undefined if its disk was replaced */
function reportOnlyReplica(
  { name, shown }: PartitionPath,
  end: bigint | undefined,
  reporter: FindingReporter,
): void {
  reporter.report(
    'K26-partition-lost',
    { file: shown },
    end === undefined
      ? `the only replica of ${name} was in the log directory that ${dirname(shown)} has replaced, so a broker would create it empty`
      : `the directory ${name} is gone, and with it all records below offset ${end}: a broker creates it empty`,
  )
}
