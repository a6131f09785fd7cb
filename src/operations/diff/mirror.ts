/**
 * Runs `diff` on a mirror and its running cluster. A mirror is a log directory in which `kafkats
 * mirror` keeps a copy of a cluster. This file pairs the partitions of both sides, and
 * operations/diff/mirror-partition.ts compares their records.
 */
import { join } from 'node:path'
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { type Catalog, readCatalog, readSettings } from '../../kafka/client/catalog.ts'
import { ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import { type Cluster, type ClusterClientOptions, withCluster } from '../../kafka/client/cluster.ts'
import { listOffsets } from '../../kafka/client/list-offsets.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import { explainUnlisted } from '../../kafka/client/unlisted-topics.ts'
import { byTopic, isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import {
  mirrorLackNotes,
  readMirrorFile,
  readMirrorState,
  UNKNOWN_STATE,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { listsPolicy } from '../../kafka/internal-topics/placement/destination-configs.ts'
import { PinnedTopics } from '../../sources/locate/partition/pinned-topics.ts'
import {
  currentPartitions,
  logBytesOf,
  type LogDirPath,
  type PartitionPath,
  withTopicId,
} from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { survey } from '../../sources/locate/survey.ts'
import type { OperationOptions } from '../../sources/operation.ts'
import { MIRROR_NAME } from '../../storage/index.ts'
import { SERVED_RANGE } from './leader-cursor.ts'
import { type ComparedLeader, diffMirrorLog, type MirrorLogDiff } from './mirror-partition.ts'
import { type LogDirDiff, uncopiedTopics } from './two-paths.ts'

export interface MirrorPartitionDiff extends MirrorLogDiff {
  readonly partition: string
  /**
   * Whether the cluster still has the mirrored topic. A `deleted` topic is no difference, because a
   * mirror keeps it. A `replaced` one was deleted and created again, and is a difference.
   */
  readonly inCluster: 'present' | 'deleted' | 'replaced'
}

export interface MirrorDiff extends Pick<LogDirDiff, 'failures'> {
  readonly partitions: readonly MirrorPartitionDiff[]
  /** The partitions that the mirror once had, and whose logs are gone. They are a difference. */
  readonly missing: readonly string[]
  /** The cluster's partitions that the mirror has never copied. They are no difference. */
  readonly uncopied: readonly string[]
}

/**
 * Compares the chosen partitions of a mirror with their leaders. Throws InvalidArgumentError unless
 * the source is one mirror, and of this cluster.
 */
export function mirrorDiffOf(
  source: Source,
  connection: ClusterClientOptions,
  options: OperationOptions,
): Promise<MirrorDiff> {
  const { logDir, clusterId } = mirrorIn(source)
  const isUncopied = uncopiedTopics(source, logDir)
  const { topic } = source
  if (topic !== undefined && isUncopied(topic))
    throw new InvalidArgumentError(`${topic} in ${logDir.displayPath} is no copy of the cluster's`)
  const paths = currentPartitions(logDir)
    .filter((each) => each.hasLog && !isUncopied(each.topic))
    .map(withTopicId)
  survey(source, 'replicas')
  const state = readMirrorState(source.fs, logDir.dir) ?? UNKNOWN_STATE
  const lackOptions = { topics: paths.map((each) => each.topic), groups: false }
  for (const text of mirrorLackNotes(state, lackOptions)) source.note(text)
  return withCluster({ ...connection, outlivesTopics: true }, async (cluster) => {
    const catalog = await cluster.retrying(() => readCatalog(cluster))
    if (catalog.clusterId !== clusterId) {
      throw new InvalidArgumentError(
        `${logDir.displayPath} is a mirror of the cluster ${clusterId}, but the brokers belong to the cluster ${catalog.clusterId}`,
        { hint: 'give --bootstrap-server the address of the mirrored cluster' },
      )
    }
    const { counterpartOf, hidesConfigs } = await counterpartsIn(cluster, catalog, paths)
    const compared = await compareAll(paths, counterpartOf, options)
    const guessed = compared.partitions.filter(
      (each) => each.keptRecords > 0 && hidesConfigs.has(each.partition),
    )
    if (guessed.length > 0) {
      const names = namesText(guessed.map(({ partition }) => partition))
      source.note(`the cluster hides the configs of ${names}, so gaps there count as compaction`)
    }
    const absent = logDir.node.absentPartitions().filter(source.chooses)
    const emptied = currentPartitions(logDir).filter(({ hasLog }) => !hasLog)
    const missing = new Set(
      [...absent, ...emptied].filter((each) => !isUncopied(each.topic)).map(({ name }) => name),
    )
    const known = missing.union(new Set(paths.map(({ name }) => name)))
    const uncopied = [...catalog.topics.values()]
      .filter(({ name }) => !isKafkaInternalTopic(name))
      .sort((a, b) => byTopic(a.name, b.name))
      .flatMap(({ name, partitions }) =>
        partitions.flatMap((_, partition) =>
          source.chooses({ topic: name, partition }) ? `${name}-${partition}` : [],
        ),
      )
      .filter((name) => !known.has(name))
    return { ...compared, missing: [...missing], uncopied }
  })
}

function mirrorIn({ fs, chosen }: Source): { logDir: LogDirPath; clusterId: string } {
  const [logDir, ...others] = chosen
  if (logDir?.kind === 'data-root' && others.length === 0) {
    const clusterId = readMirrorFile(fs, join(logDir.dir, MIRROR_NAME))?.['clusterId']
    if (typeof clusterId === 'string') return { logDir, clusterId }
  }
  throw new InvalidArgumentError(
    'only the directory of one mirror can be compared with a cluster',
    {
      hint: `"kafkats mirror" makes such a directory, whose ${MIRROR_NAME} names the cluster; --topic and --partition choose a part of it`,
    },
  )
}

/** What the cluster has in the place of a mirror's partition, or the reason why it does not say. */
type Counterpart = ComparedLeader | 'deleted' | 'replaced' | KafkatsError

/** Asks the cluster about all partitions at once, so that they are compared up to the same moment. */
async function counterpartsIn(
  cluster: Cluster,
  { topics }: Catalog,
  paths: readonly PartitionPath[],
): Promise<{ counterpartOf: (path: PartitionPath) => Counterpart; hidesConfigs: Set<string> }> {
  const unlistedIds = new Map(
    paths.filter(({ topic }) => !topics.has(topic)).map((it) => [it.topic, it.topicId]),
  )
  const unlisted = await cluster.retrying(() => explainUnlisted(cluster, unlistedIds))
  const present = paths.filter(({ topic }) => topics.has(topic))
  const settings = await readSettings(cluster, [...new Set(present.map(({ topic }) => topic))])
  const offsets = await listOffsets(cluster, present, SERVED_RANGE)
  const counterpartOf = ({ name, topic, partition, topicId }: PartitionPath): Counterpart => {
    const found = topics.get(topic)
    if (unlisted.get(topic) === 'refused')
      return refusal('TOPIC_AUTHORIZATION_FAILED', `${cluster.bootstrap} hides the topic ${topic}`)
    if (found === undefined) return 'deleted'
    if (found.topicId !== (topicId ?? found.topicId)) return 'replaced'
    const compacts = settings
      .get(topic)
      ?.some((each) => each.name === 'cleanup.policy' && listsPolicy(each.value, 'compact'))
    return {
      cluster,
      partition: new ClusterPartition(cluster, topic, partition, found),
      listed: offsets.get(name),
      mayCompact: compacts ?? true,
    }
  }
  const hidden = present.filter(({ topic }) => settings.get(topic) === undefined)
  return { counterpartOf, hidesConfigs: new Set(hidden.map(({ name }) => name)) }
}

async function compareAll(
  paths: readonly PartitionPath[],
  counterpartOf: (path: PartitionPath) => Counterpart,
  options: OperationOptions,
): Promise<Pick<MirrorDiff, 'partitions' | 'failures'>> {
  const partitions: MirrorPartitionDiff[] = []
  const failures: MirrorDiff['failures'][number][] = []
  const totalBytes = paths.reduce((sum, path) => sum + logBytesOf(path), 0)
  let doneBytes = 0
  // The files are pinned, so that a running mirror cannot delete them during the comparison.
  const pinned = PinnedTopics.of(paths)
  try {
    for (const path of paths) {
      const { name: partition } = path
      try {
        const other = counterpartOf(path)
        if (other instanceof KafkatsError) throw other
        const [inCluster, leader] =
          typeof other === 'string' ? [other] : ['present' as const, other]
        const progress = { ...options, totalBytes, doneBytes }
        const diff = await diffMirrorLog(pinned.begin(path), leader, progress)
        partitions.push({ partition, inCluster, ...diff, same: diff.same && other !== 'replaced' })
      } catch (error) {
        // A failure of one partition does not stop the others.
        failures.push({ partition, error })
      }
      pinned.release(path)
      doneBytes += logBytesOf(path)
    }
  } finally {
    pinned.close()
  }
  return { partitions, failures }
}
