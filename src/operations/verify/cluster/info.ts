/**
 * The work of `info --bootstrap-server`. It sums up a running cluster on one screen, with the
 * verdict of `verify`, and suggests the commands to run next.
 */
import {
  type Cluster,
  type ClusterClientOptions,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import { API_VERSIONS, API_VERSIONS_QUERY } from '../../../kafka/client/exchanges.ts'
import { isKafkaInternalTopic } from '../../../kafka/internal-topics/internal-topics.ts'
import {
  levelName,
  METADATA_VERSION_FEATURE,
} from '../../../kafka/internal-topics/metadata/releases.ts'
import { FindingList, type SeverityCounts } from '../../../sources/finding-list.ts'
import type { Finding } from '../../../sources/finding.ts'
import { isChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import {
  FOLLOWER_WAIT_MS,
  LogDirSizes,
  replicaAssignmentsOf,
} from '../../cluster/summary/log-dirs.ts'
import { readTopics } from '../../cluster/summary/partitions.ts'
import { type PathInfo, worstFindingTexts } from '../../summary/info.ts'
import type { ClusterCheckOptions } from './check.ts'
import { clusterVerdict } from './run.ts'

/** A short description of a running cluster, with the fields that a path's description has. */
export interface ClusterInfo extends Pick<PathInfo, 'facts' | 'next'> {
  /** The address of the cluster. */
  readonly path: string
  readonly kind: 'cluster'
  /** The messages of the worst errors and warnings. */
  readonly problems: readonly string[]
  /** The messages of the findings that are valid states, such as a reassignment. */
  readonly notes: readonly string[]
  /** The number of findings of `verify` by severity. */
  readonly found: SeverityCounts
  /** The findings of `verify`. */
  readonly findings: readonly Finding[]
}

/** @param quote quotes the words of the commands in `next` */
export function clusterInfoOf(
  connection: ClusterClientOptions,
  options: ClusterCheckOptions,
  quote: (word: string) => string,
): Promise<ClusterInfo> {
  return withCluster(connection, async (cluster) => {
    const list = new FindingList()
    const onFinding = list.add.bind(list)
    const { findings } = await clusterVerdict(cluster, { ...options, onFinding })
    const problems = worstFindingTexts(findings, ({ file, message }) =>
      file === cluster.bootstrap || message.startsWith(file) ? message : `${file}: ${message}`,
    )
    const { topic, partition, loginFlags = [] } = options
    const ofTopic = topic === undefined ? [] : ['--topic', topic]
    const chosen = partition === undefined ? ofTopic : [...ofTopic, '--partition', `${partition}`]
    const step = (name: string, flags: string[], why: string): ClusterInfo['next'][number] => {
      const words = [name, '--bootstrap-server', cluster.bootstrap, ...loginFlags, ...flags]
      return { command: words.map(quote).join(' '), why }
    }
    return {
      path: cluster.bootstrap,
      kind: 'cluster',
      facts: await factsOf(cluster, options),
      problems,
      notes: findings.flatMap(({ severity, message }) => (severity === 'info' ? message : [])),
      next: [
        ...(problems.length > 0 ? [step('verify', chosen, 'shows exactly what is wrong')] : []),
        ...(topic === undefined
          ? []
          : [step('read', [...chosen, '--last', '10'], 'prints the newest records')]),
        step('topics', chosen, 'lists the topics and their configs'),
        step('groups', ofTopic, 'lists the consumer groups and their lag'),
        step('metadata', chosen, 'lists the brokers, and the leaders and replicas'),
        step('verify', [...chosen, '--deep'], 'checks every batch of every replica'),
      ],
      found: list.counts,
      findings,
    }
  })
}

async function factsOf(cluster: Cluster, choice: TopicChoice): Promise<ClusterInfo['facts']> {
  const metadata = await readTopics(cluster)
  const { finalizedFeatures = [] } = await cluster.retrying(() =>
    cluster.sendToAny(API_VERSIONS, API_VERSIONS_QUERY),
  )
  const level = finalizedFeatures.find(({ name }) => name === METADATA_VERSION_FEATURE)
  const partitions = metadata.topics
    .flatMap(replicaAssignmentsOf)
    .filter((it) => isChosen(choice, it))
  const internal = partitions.filter(({ topic }) => isKafkaInternalTopic(topic))
  const sizes = new LogDirSizes(cluster, metadata, (it) => isChosen(choice, it))
  const sized = await sizes.ofAll(
    partitions.flatMap(({ replicas }) => replicas),
    FOLLOWER_WAIT_MS,
  )
  const logDirs = sized.flatMap((broker) => broker.logDirs)
  // A sum that lacks a broker or a disk would be taken for the whole, so the size is then unknown.
  const isMeasured =
    sized.every(({ obstacles }) => obstacles.length === 0) && logDirs.every(({ error }) => !error)
  const replicas = logDirs.flatMap((logDir) => logDir.replicas)
  return {
    clusterId: metadata.clusterId ?? null,
    liveBrokers: metadata.brokers
      .map(({ nodeId }) => nodeId)
      .sort((a, b) => a - b)
      .map(String),
    metadataVersion: level === undefined ? null : levelName(level.maxVersionLevel),
    topics: new Set(partitions.map(({ topic }) => topic)).size,
    internalTopics: new Set(internal.map(({ topic }) => topic)).size,
    partitions: partitions.length,
    internalPartitions: internal.length,
    replicas: partitions.reduce((sum, each) => sum + each.replicas.length, 0),
    bytes: isMeasured ? replicas.reduce((sum, { bytes }) => sum + bytes, 0) : null,
  }
}
