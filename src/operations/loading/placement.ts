import { basename, dirname, join } from 'node:path'
import { rightFolderName } from '../../internal-topics/folder-name.ts'
import {
  type MetaProperties,
  PARTITION_METADATA_NAME,
  parsePartitionFolder,
} from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'
import { type LoadedMetadata, topicsOf } from './metadata-log.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'

/** A log directory, as far as its metadata decides which partitions it has. */
export interface PlacedRoot {
  readonly dir: string
  readonly meta: MetaProperties | undefined
  /** Absent if the metadata log is in another log directory, or gone. */
  readonly metadata: LoadedMetadata | undefined
  /** Names of the partition directories. */
  readonly folders: readonly string[]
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
      `a broker sets the directory aside as stray: its topic id is ${topicId}, and the topic has ${known.topicId} in the metadata log`,
      owner === undefined
        ? `if the records are of this topic, remove the file: "kafkats reindex ${shellQuoted(dir)}" then writes the right one`
        : `the id is that of topic ${owner}: if the directory was renamed, its name was ${owner}-${partition}`,
    )
    return
  }
  const replicas = known?.partitions.get(partition)?.replicas
  if (replicas !== undefined && (nodeId === undefined || replicas.includes(nodeId))) return
  const where =
    replicas === undefined
      ? `does not know ${known === undefined ? `topic ${topic}` : 'the partition'}`
      : `has the partition on node ${replicas.join(', ')}`
  reporter.report(
    'K24-not-in-metadata',
    { file: dir },
    `a broker sets the directory aside as stray, because the metadata log ${where}`,
    `to keep its records, "kafkats adopt ${shellQuoted(dir)} --into NEW" makes a log directory of it`,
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
    return `to keep its records, "kafkats adopt ${shellQuoted(dir)} --into NEW" makes a log directory of it`
  }
  const root = dirname(dir)
  return `its records are of another topic: rename it to ${right}, and "kafkats adopt ${shellQuoted(join(root, right))} --into ${shellQuoted(root)}" takes them back`
}

/**
 * Reports partitions that the metadata log places in a log directory, and that have no directory there: a broker creates them empty.
 *
 * @param roots all log directories of one broker that are known
 */
export function checkPlacement(roots: readonly PlacedRoot[], reporter: FindingReporter): void {
  const { metadata } = roots.find((root) => root.metadata !== undefined) ?? {}
  const nodeId = roots[0]?.meta?.nodeId
  if (nodeId === undefined || metadata === undefined || metadata.failure !== undefined) return
  const present = new Set(roots.flatMap(({ folders }) => folders.flatMap(partitionNames)))
  for (const { name: topic, partitions } of metadata.topics.values()) {
    for (const [partition, { replicas, directories }] of partitions) {
      const name = `${topic}-${partition}`
      const replica = replicas.indexOf(nodeId)
      if (replica === -1 || present.has(name)) continue
      const root =
        roots.find(({ meta }) => meta?.directoryId === directories[replica]) ??
        roots.find((each) => each.endOf(name) !== undefined)
      if (root !== undefined) reportMissing(root, name, replicas.length > 1, reporter)
    }
  }
}

function reportMissing(
  root: PlacedRoot,
  partition: string,
  hasReplicas: boolean,
  reporter: FindingReporter,
): void {
  const place = { file: join(root.dir, partition) }
  const end = root.endOf(partition) ?? 0n
  if (hasReplicas || end === 0n) {
    const next = hasReplicas ? 'fetches it again from the other replicas' : 'creates it empty'
    reporter.report(
      'K25-partition-not-there',
      place,
      `there is no directory ${partition}: a broker ${next}`,
    )
  } else {
    reporter.report(
      'K26-partition-lost',
      place,
      `the directory ${partition} is gone, and with it all records below offset ${end}: a broker creates it empty`,
    )
  }
}

/** The partition that a directory holds: also that of a replica that moves between log directories, but none of one that was set aside. */
function partitionNames(folder: string): readonly string[] {
  const { topic = '', partition, suffix } = parsePartitionFolder(folder) ?? {}
  const isServed = partition !== undefined && (suffix === undefined || suffix === '-future')
  return isServed ? [`${topic}-${partition}`] : []
}
