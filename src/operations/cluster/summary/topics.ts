import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { KafkatsError } from '../../../base/errors.ts'
import { performance } from '../../../base/platform/timers.ts'
import { isKafkaInternalTopic } from '../../../kafka/internal-topics/internal-topics.ts'
import { isTiered } from '../../../kafka/internal-topics/placement/tiering.ts'
import { isChosen, requireChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import { passErrors } from '../../../sources/operation.ts'
import { RecordCount, TimeSpan } from '../../summary/record-count.ts'
import {
  differingSettings,
  type ListedTopic,
  type ListTopicsOptions,
} from '../../summary/topics.ts'
import { BatchFetcher } from '../../../kafka/client/batch-fetcher.ts'
import { readSettings, type TopicSetting } from '../../../kafka/client/catalog.ts'
import {
  type Cluster,
  type ClusterClientOptions,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import { TopicFetcher } from '../../../kafka/client/topic-fetcher.ts'
import { topicLeadersIn } from '../../../kafka/client/topic-leaders.ts'
import { ClusterPartition } from '../../../kafka/client/cluster-partition.ts'
import {
  replicasOn,
  type ReplicatedSize,
  type SizedReplica,
  sumByTopic,
} from '../../summary/replica-sizes.ts'
import {
  replicaAssignmentsOf,
  type DescribedBroker,
  FOLLOWER_WAIT_MS,
  LogDirSizes,
} from './log-dirs.ts'
import {
  HIGH_WATERMARK,
  type ListedOffsets,
  listOffsets,
  LOCAL_LOG_START,
  LOG_START,
  type OffsetTarget,
  NEWEST,
} from '../../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { type NamedTopic, partitionIdsOf, readTopics } from './partitions.ts'
import { clusterError, unlessRefused } from '../../../kafka/client/refusal.ts'

/**
 * The most bytes that are fetched to count records, for all topics together. A broker does not know
 * how many records it has.
 */
const MAX_COUNTED_BYTES = 64 * 1024 * 1024
/**
 * How long the request for configs is retried. It is short, because some services close the
 * connection instead of refusing a request, which no retry changes.
 */
const CONFIGS_RETRY_MS = 3000
const OLDEST: OffsetTarget = { timestamp: 0n, isOptional: true }

/** A partition whose leader has answered. */
interface PartitionWithOffsets {
  readonly partition: ClusterPartition
  readonly at: ListedOffsets
}

type Count = Pick<
  ListedTopic,
  'records' | 'recordsAreEstimated' | 'firstTimestamp' | 'lastTimestamp'
>

/**
 * Returns a row for each topic of a running cluster that the user may see, with the figures of the
 * partitions' leaders. The records of small topics are counted, and those of the others estimated
 * from their offsets.
 */
export function topicsOfCluster(
  connection: ClusterClientOptions,
  options: ListTopicsOptions & TopicChoice,
): Promise<{ readonly topics: readonly ListedTopic[]; readonly leftOut: number }> {
  const { fast = false, internal = false } = options
  return withCluster(connection, async (cluster) => {
    const metadata = await readTopics(cluster)
    const all = metadata.topics
    requireChosen(options, all.flatMap(partitionIdsOf), connection.bootstrap)
    const isAll = options.topics === undefined
    const chosenTopics = all
      .filter(({ name }) => options.topics?.has(name) ?? (internal || !isKafkaInternalTopic(name)))
      .map((topic) => ({
        ...topic,
        leaders: topicLeadersIn(topic),
        partitions: topic.partitions.filter(({ partitionIndex: partition }) =>
          isChosen(options, { topic: topic.name, partition }),
        ),
      }))
      .filter(({ partitions }) => isAll || partitions.length > 0)
    const targets = [LOG_START, LOCAL_LOG_START, HIGH_WATERMARK, ...(fast ? [] : [OLDEST, NEWEST])]
    const listed = await listOffsets(cluster, chosenTopics.flatMap(partitionIdsOf), targets)
    const names = chosenTopics.map(({ name }) => name)
    const settings = await settingsIfDescribed(cluster, names, options)
    const wanted = new Set(chosenTopics.flatMap(partitionIdsOf).map(nameOfPartition))
    const logDirs = new LogDirSizes(cluster, metadata, (each) => wanted.has(nameOfPartition(each)))
    const assignments = chosenTopics.flatMap(replicaAssignmentsOf)
    const leaderIds = new Set(assignments.map(({ leader }) => leader))
    leaderIds.delete(-1)
    const leading = await Promise.all(Array.from(leaderIds, (id) => logDirs.of(id)))
    const sizes = sizesOf(chosenTopics, leading, replicasOn)
    // The bytes in a bucket count against the limit too, because counting may fetch them.
    const topicsToCount = smallest(
      sizesOf(chosenTopics, leading, (each) => [...replicasOn(each), ...each.remote]),
    )
    const rows: Omit<ListedTopic, keyof ReplicatedSize>[] = []
    for (const { name: topic, topicId = ZERO_UUID, partitions, leaders } of chosenTopics) {
      const answeredPartitions = partitions.flatMap(({ partitionIndex: partition }) => {
        const at = listed.get(nameOfPartition({ topic, partition }))
        // A partition's result is a function that returns its offsets, or an error, which is
        // reported below.
        if (typeof at !== 'function') return []
        return { at, partition: new ClusterPartition(cluster, topic, partition, leaders) }
      })
      const own = settings.get(topic)?.filter(({ isOwn }) => isOwn)
      const configs = own && new Map(own.map(({ name, value }) => [name, value]))
      const remoteOffsets = sum(
        answeredPartitions.map(({ at }) => localStartOf(at) - at(LOG_START).offset),
      )
      const exact =
        !fast && topicsToCount.has(topic)
          ? await unlessRefused(countRecords(cluster, answeredPartitions))
          : undefined
      rows.push({
        topic,
        topicId: topicId === ZERO_UUID ? null : topicId,
        internal: isKafkaInternalTopic(topic),
        partitions: answeredPartitions.length,
        partitionsOfCluster: leaders.partitions.length,
        ...(exact ?? (fast ? NOT_COUNTED : estimate(answeredPartitions))),
        ...((remoteOffsets > 0n || isTiered(configs)) && { remoteOffsets }),
        bytes: sizes.get(topic) ?? null,
        segments: null,
        leaderEpoch: partitions.reduce(
          (latest, { leaderEpoch = -1 }) => Math.max(latest, leaderEpoch),
          -1,
        ),
        settings: configs === undefined ? null : differingSettings(configs),
      })
    }
    // The followers are asked last, because a request that hangs holds up the others on its
    // connection.
    const holders = assignments.flatMap(({ replicas }) => replicas)
    const brokers = await logDirs.ofAll(holders, FOLLOWER_WAIT_MS)
    const { sizeOf, notes } = sumByTopic({ brokers, assignments })
    for (const text of notes) options.onNote?.(text)
    const topics = rows.map((row) => ({ ...row, ...sizeOf(row.topic) }))
    const errors = new Set([...listed.values()].filter((each) => each instanceof KafkatsError))
    passErrors([...errors], options)
    return { topics, leftOut: isAll ? all.length - chosenTopics.length : 0 }
  })
}

const NOT_COUNTED: Count = { records: null, firstTimestamp: null, lastTimestamp: null }

/**
 * Reads the configs of topics. The list is useful without them, so a cluster that does not describe
 * them causes only a note.
 */
async function settingsIfDescribed(
  cluster: Cluster,
  topics: readonly string[],
  { onNote }: ListTopicsOptions,
): Promise<ReadonlyMap<string, readonly TopicSetting[] | undefined>> {
  const endMs = performance.now() + CONFIGS_RETRY_MS
  try {
    return await readSettings(cluster, topics, () => performance.now() < endMs)
  } catch (error) {
    onNote?.(`the cluster does not describe the configs: ${clusterError(error).message}`)
    return new Map()
  }
}

function sum(values: readonly bigint[]): bigint {
  return values.reduce((total, each) => total + each, 0n)
}

function localStartOf(at: ListedOffsets): bigint {
  const [start, local] = [at(LOG_START).offset, at(LOCAL_LOG_START).offset]
  return local > start ? local : start
}

/**
 * Returns the bytes of each topic at the leaders of its partitions. A topic is left out if a leader
 * does not report its size, as without the right to DESCRIBE the cluster.
 */
function sizesOf(
  topics: readonly NamedTopic[],
  leaders: readonly DescribedBroker[],
  replicasOf: (leader: DescribedBroker) => readonly SizedReplica[],
): Map<string, number> {
  const ofReplica = new Map<string, number>()
  for (const leader of leaders) {
    for (const replica of replicasOf(leader).filter(({ isFuture }) => !isFuture)) {
      const key = `${nameOfPartition(replica)} ${leader.id}`
      ofReplica.set(key, (ofReplica.get(key) ?? 0) + replica.bytes)
    }
  }
  const sizes = topics.map(({ name, partitions }) => {
    const bytes = partitions
      .filter(({ leaderId }) => leaderId >= 0)
      .map((each) => ofReplica.get(`${name}-${each.partitionIndex} ${each.leaderId}`) ?? Number.NaN)
    return [name, bytes.reduce((total, each) => total + each, 0)] as const
  })
  return new Map(sizes.filter(([, bytes]) => !Number.isNaN(bytes)))
}

/** The smallest topics that fit into {@link MAX_COUNTED_BYTES} together. */
function smallest(sizes: ReadonlyMap<string, number>): ReadonlySet<string> {
  let total = 0
  const fitting = [...sizes]
    .sort(([, a], [, b]) => a - b)
    .filter(([, bytes]) => (total += bytes) <= MAX_COUNTED_BYTES)
  return new Set(fitting.map(([name]) => name))
}

async function countRecords(
  cluster: Cluster,
  known: readonly PartitionWithOffsets[],
): Promise<Count> {
  const span = new TimeSpan()
  const fetcher = new TopicFetcher(cluster, 'read_uncommitted')
  let records = 0n
  const countIn = async ({ partition, at }: PartitionWithOffsets): Promise<void> => {
    const range = { startOffset: localStartOf(at), endOffset: at(HIGH_WATERMARK).offset }
    const batches = new BatchFetcher(fetcher, partition, range)
    const count = new RecordCount(range.startOffset, span)
    for (let found = await batches.next(); found !== undefined; found = await batches.next()) {
      if (found.kind === 'note') continue
      const { batch, error } = found
      if (error !== undefined) throw error
      count.add(batch)
    }
    records += BigInt(count.records)
  }
  await Promise.all(known.map(countIn))
  return { records, firstTimestamp: span.first, lastTimestamp: span.last }
}

function estimate(known: readonly PartitionWithOffsets[]): Count {
  const span = new TimeSpan()
  for (const { at } of known) for (const target of [OLDEST, NEWEST]) span.add(at(target).timestamp)
  const records = sum(known.map(({ at }) => at(HIGH_WATERMARK).offset - localStartOf(at)))
  // A Kafka before 3.0 does not report the largest timestamp.
  const hasLast = known.some(({ at }) => at(NEWEST).timestamp >= 0n)
  return {
    records,
    ...(records > 0n && { recordsAreEstimated: true }),
    firstTimestamp: span.first,
    lastTimestamp: hasLast ? span.last : null,
  }
}
