/**
 * Compares the copies of the KRaft metadata log when `verify` is given the log directories of a
 * whole cluster.
 */
import { dirname, join } from 'node:path'
import {
  METADATA_DIR_NAME,
  type MetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { quorumOf } from '../../kafka/internal-topics/metadata/quorum.ts'
import { logDirectoryAt } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { type FileSystem, META_PROPERTIES_NAME } from '../../storage/index.ts'
import { FindingReporter, type FindingSink } from '../../sources/finding.ts'
import type { ClusterPaths } from '../../sources/locate/cluster/cluster-paths.ts'
import type { MetadataCopy } from '../../sources/locate/metadata/metadata-copy.ts'
import type { LogDirPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'

/**
 * Reports copies of the metadata log that are each intact, but with which the cluster could still
 * lose committed changes: a copy with a different history, or a majority of voters that is behind.
 */
export function checkMetadataCopies(source: Source, onFinding: FindingSink): void {
  const reporter = new FindingReporter(onFinding)
  for (const cluster of source.clusters) checkCluster(source.fs, cluster, reporter)
}

function checkCluster(fs: FileSystem, cluster: ClusterPaths, reporter: FindingReporter): void {
  const choice = cluster.metadataChoice
  const {
    copies: [best],
    conflicts,
    log,
  } = choice
  if (best === undefined || log === undefined || usesZooKeeper(fs, dirname(best.path.dir))) return
  /**
   * Returns the topics that have partitions on a disk and are in the log `other`, but not in
   * `known`.
   */
  const lackedBy = (known: MetadataLog | undefined, other = log): string[] =>
    [...other.state.topics.values()]
      .filter(
        ({ topicId }) => known?.state.topics.has(topicId) !== true && choice.isOnDisk(topicId),
      )
      .map(({ name }) => name)
  for (const [copy, why] of conflicts) {
    const { dir, displayPath } = copy.path
    if (usesZooKeeper(fs, dirname(dir))) continue
    const lacked = copy.contents.error === undefined ? lackedBy(copy.contents.log) : []
    const own = lackedBy(log, copy.contents.log)
    const consequence = own.length === 0 ? '' : `, which makes strays of ${namesText(own)}`
    reporter.report(
      'K31-metadata-history',
      { file: displayPath },
      `the metadata log has another history than ${best.path.displayPath}: ${why}${lacked.length === 0 ? '' : `; ${straysText(lacked)}`}`,
      choice.hasTopicOnDisk(copy)
        ? `choose one history, which "kafkats metadata" of each directory shows, and give it to all nodes; to give up this one${consequence}: ${replacementHint(dirname(displayPath), best, log)}`
        : replacementHint(dirname(displayPath), best, log),
    )
  }
  // These are the voters whose copy lacks a topic that has partitions on a disk. A freshly
  // formatted voter has no copy, and lacks them all.
  const behind = cluster.nodes.flatMap(({ node: { nodeId = -1 }, logDirs }) => {
    if (!log.voters.includes(nodeId)) return []
    const copy = choice.copies.find(({ meta }) => meta?.nodeId === nodeId)
    const logDir =
      copy === undefined
        ? logDirs.find((each) => isFreshlyFormatted(fs, each, log))?.displayPath
        : dirname(copy.path.displayPath)
    const lacked = copy?.contents.error === undefined ? lackedBy(copy?.contents.log) : []
    return logDir === undefined || lacked.length === 0 ? [] : [{ nodeId, logDir, copy, lacked }]
  })
  // Only a majority of such voters could elect one of themselves.
  if (new Set(behind.map(({ nodeId }) => nodeId)).size * 2 <= log.voters.length) return
  for (const { logDir, copy, lacked } of behind) {
    if (copy !== undefined && conflicts.has(copy)) continue
    reporter.report(
      'K32-voters-behind',
      { file: join(logDir, METADATA_DIR_NAME) },
      `a majority of the voters lacks committed metadata that ${best.path.displayPath} has, and may elect this one; ${straysText(lacked)}`,
      replacementHint(logDir, best, log),
    )
  }
}

/**
 * Whether a log directory was only just formatted, and is not an empty disk of a node whose
 * metadata log the user did not name.
 */
function isFreshlyFormatted(
  fs: FileSystem,
  { dir, partitions }: LogDirPath,
  { state }: MetadataLog,
): boolean {
  const { nodeId = -1, directoryId = '' } = logDirectoryAt(fs, dir).meta ?? {}
  return (
    partitions.length === 0 && state.brokers.get(nodeId)?.logDirs.includes(directoryId) !== true
  )
}

function straysText(topics: readonly string[]): string {
  return `with this copy, brokers would rename the partitions of ${namesText(topics)} as strays`
}

function replacementHint(logDir: string, best: MetadataCopy, log: MetadataLog): string {
  const { nodeId, directoryId } = logDirectoryAt(best.path.fs, logDir).meta ?? {}
  const asVoter = quorumOf(log).voters.find(({ id }) => id === nodeId)?.directoryId ?? directoryId
  const hint = `before any node starts, replace the whole directory with a copy of ${best.path.displayPath}, and keep the old one outside the log directory`
  return asVoter === directoryId
    ? hint
    : `${hint}; set directory.id=${asVoter} in ${join(logDir, META_PROPERTIES_NAME)}, because the quorum knows the voter by that id`
}
