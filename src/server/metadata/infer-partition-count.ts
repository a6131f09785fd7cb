/**
 * Infers the partition count of a topic from the logs in a log directory, when there is no metadata
 * that gives it.
 */
import {
  SHARE_STATE_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../kafka/internal-topics/internal-topics.ts'
import { isDataError } from '../../base/machine-failure.ts'
import {
  readGroupRecord,
  readShareRecord,
  readTransactionRecord,
} from '../../kafka/protocol/coordinator-record.ts'
import type { LogManager, ManagedLog } from '../../storage/index.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import { coordinatorKeyOf } from '../share/state-log.ts'

/** Kafka's default for the partition count of each coordinator's topic. */
const DEFAULT_COUNT = 50
/** The highest partition count that is tried. */
const MAX_COUNT = 10_000
/** The number of keys that are sampled from each partition. */
const SAMPLED_KEYS = 100

/**
 * Infers the partition count of a topic of which the log directory may hold only some partitions,
 * as one node of a larger cluster does.
 *
 * The coordinators place a key, such as a group id, by its hash modulo the partition count. For
 * their topics, the result is therefore a count that puts every sampled key into the partition
 * where it was found. For other topics, or if no key is found or no count fits, it is the highest
 * partition plus one.
 */
export function inferPartitionCount(topic: string, logs: Pick<LogManager, 'logs'>): number {
  const topicLogs = [...logs.logs.values()].filter((each) => each.topic === topic)
  const minCount = Math.max(-1, ...topicLogs.map(({ partition }) => partition)) + 1
  if (!isInternalTopic(topic)) return minCount
  const samples = topicLogs.flatMap((each) =>
    keysOf(each).map((key) => ({ key, partition: each.partition })),
  )
  if (samples.length === 0) return minCount
  const fits = (count: number): boolean =>
    count >= minCount &&
    samples.every(({ key, partition }) => coordinatorPartition(key, count) === partition)
  // Several counts may fit the samples, so try the likely ones first: the number of partitions here
  // if none of them is missing, and Kafka's default.
  const likelyCounts = topicLogs.length === minCount ? [minCount, DEFAULT_COUNT] : [DEFAULT_COUNT]
  const found = likelyCounts.find(fits)
  if (found !== undefined) return found
  for (let count = minCount; count <= MAX_COUNT; count++) if (fits(count)) return count
  return minCount
}

/** Samples the coordinator's keys in a partition, up to the first damage. */
function keysOf({ topic, log }: ManagedLog): readonly string[] {
  const keys = new Set<string>()
  try {
    for (const batch of log.uncheckedBatches()) {
      if (batch.isControl) continue
      for (const { key } of batch.records()) {
        const name = key === null ? undefined : nameIn(topic, key)
        if (name !== undefined) keys.add(name)
      }
      if (keys.size >= SAMPLED_KEYS) break
    }
  } catch (error) {
    if (!isDataError(error)) throw error
  }
  return [...keys]
}

function nameIn(topic: string, key: Buffer): string | undefined {
  const record = { key, value: null }
  if (topic === TRANSACTIONS_TOPIC) return readTransactionRecord(record).key.transactionalId
  if (topic === SHARE_STATE_TOPIC) {
    const shared = readShareRecord(record)
    return shared && coordinatorKeyOf(shared.key)
  }
  const found = readGroupRecord(record)
  if (found === undefined) return undefined
  return 'group' in found.key ? found.key.group : found.key.groupId
}
