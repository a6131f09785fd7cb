/**
 * The check that `verify --bootstrap-server --deep` adds: it reads every replica of the chosen
 * partitions up to the high watermarks of its start, and reports what replica-comparison.ts finds.
 */
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { highest } from '../../../base/collections/highest.ts'
import { KafkatsError } from '../../../base/errors.ts'
import { readSettings } from '../../../kafka/client/catalog.ts'
import {
  HIGH_WATERMARK,
  listOffsets,
  LOCAL_LOG_START,
  LOG_START,
} from '../../../kafka/client/list-offsets.ts'
import { refusal, unlessRefused } from '../../../kafka/client/refusal.ts'
import { listsPolicy } from '../../../kafka/internal-topics/placement/destination-configs.ts'
import { readTopics } from '../../cluster/summary/partitions.ts'
import type { ClusterCheck } from './check.ts'
import { ReplicaComparison } from './replica-comparison.ts'
import { reportFaults, reportUnread } from './replica-findings.ts'
import { type FetchedPartition, newReplica, ReplicaReader } from './replica-reader.ts'

/**
 * The number of groups of partitions that are read at once. Each holds one response of each of its
 * brokers, so this bounds the memory.
 */
const GROUPS_AT_ONCE = 3
const GROUP_PARTITIONS = 500

export interface DeepTotals {
  /** The number of replicas that were read to the end. */
  readonly replicas: number
  /** The size of the batches that were checked, in all replicas together. */
  readonly bytes: number
  /** The number of partitions whose older records are only in tiered storage, which is not read. */
  readonly tieredPartitions: number
}

export async function checkReplicas(check: ClusterCheck): Promise<DeepTotals> {
  const { signal, onProgress } = check.options
  const partitions = await partitionsToRead(check)
  const reader = new ReplicaReader(check.cluster)
  const sum = (of: (partition: FetchedPartition) => number): number =>
    partitions.reduce((total, partition) => total + of(partition), 0)
  const totalOffsets = sum(({ offsetCount }) => offsetCount)
  let [doneBytes, doneOffsets] = [0, 0]
  const onRound = (offsets: number, bytes: number): void => {
    signal?.throwIfAborted()
    doneBytes += bytes
    doneOffsets += offsets
    // The total is an estimate, because only a user who may describe the cluster gets the sizes.
    const factor = Math.max(1, totalOffsets / (doneOffsets || 1))
    onProgress?.({ doneBytes, totalBytes: Math.round(doneBytes * factor) })
  }
  // The loops share one iterator, so each takes the next group when it has finished its own.
  const groups = groupsOf(partitions).values()
  const readGroups = async (): Promise<void> => {
    for (const group of groups) await reader.read(group, onRound)
  }
  await Promise.all(Array.from({ length: GROUPS_AT_ONCE }, readGroups))
  for (const partition of partitions) reportFaults(check, partition)
  reportUnread(check, partitions)
  return {
    replicas: sum(({ replicas }) => replicas.filter(({ stopped }) => !stopped).length),
    bytes: doneBytes,
    tieredPartitions: sum(({ isTiered }) => Number(isTiered === true)),
  }
}

/** Returns the chosen partitions with their high watermarks. One that has none is not checked. */
async function partitionsToRead(check: ClusterCheck): Promise<FetchedPartition[]> {
  const { cluster, state, notChecked } = check
  const ends = await listOffsets(cluster, state.partitions, [
    HIGH_WATERMARK,
    LOG_START,
    LOCAL_LOG_START,
  ])
  const topics = [...new Set(state.partitions.map(({ topic }) => topic))]
  const settings = await unlessRefused(readSettings(cluster, topics))
  const hasFailures = ends.values().some((end) => end instanceof KafkatsError)
  // A topic that has been deleted since the start has no high watermarks, and needs no check.
  const metadata = hasFailures ? await readTopics(cluster) : state.metadata
  const topicIds = new Map(metadata.topics.map(({ name, topicId }) => [name, topicId ?? ZERO_UUID]))
  return state.partitions.flatMap(({ name, topic, partition, leader, replicas, isr, offline }) => {
    const [end, topicId] = [ends.get(name), topicIds.get(topic)]
    if (end === undefined || topicId === undefined) return []
    if (end instanceof KafkatsError) {
      notChecked.add('the replicas of partitions without a high watermark', end)
      return []
    }
    // Without the topic's configs, nothing proves that a missing batch was not compacted away.
    const isCompacted =
      settings
        ?.get(topic)
        ?.some(({ name, value }) => name === 'cleanup.policy' && listsPolicy(value, 'compact')) ??
      true
    const endOffset = end(HIGH_WATERMARK).offset
    return {
      ...{ name, topic, topicId, partition, isr, endOffset },
      offsetCount: Number(endOffset - highest(end(LOG_START).offset, end(LOCAL_LOG_START).offset)),
      comparison: new ReplicaComparison({ leader, isCompacted }),
      replicas: replicas.map((broker) => ({
        ...newReplica(broker),
        ...(offline.includes(broker) && { stopped: { offset: 0n, error: OFFLINE } }),
      })),
    }
  })
}

const OFFLINE = refusal('REPLICA_NOT_AVAILABLE', 'the broker or its log directory is offline', {
  hint: 'run the command again when the replicas are back',
})

/** Divides the partitions into groups that have the same brokers. */
function groupsOf(partitions: readonly FetchedPartition[]): FetchedPartition[][] {
  const byBrokers = Map.groupBy(partitions, ({ replicas }) =>
    replicas
      .map(({ broker }) => broker)
      .sort((a, b) => a - b)
      .join(),
  )
  return [...byBrokers.values()].flatMap((same) => {
    // Even a few partitions form several groups, so that brokers send while others are checked.
    const count = Math.max(GROUPS_AT_ONCE, Math.ceil(same.length / GROUP_PARTITIONS))
    return [...Map.groupBy(same, (_, at) => at % count).values()]
  })
}
