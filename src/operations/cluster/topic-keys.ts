/**
 * Samples the keys that a topic of a running cluster already has. An append uses them to find out
 * which partitioner the topic's producers use (operations/append/partition-chooser.ts).
 */
import { highest } from '../../base/collections/highest.ts'
import { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import {
  HIGH_WATERMARK,
  listOffsets,
  LOCAL_LOG_START,
  LOG_START,
} from '../../kafka/client/list-offsets.ts'
import { clusterError } from '../../kafka/client/refusal.ts'
import { TopicFetcher } from '../../kafka/client/topic-fetcher.ts'
import { partitionsOfTopic, type ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import type { Batch } from '../../records/batch.ts'
import { batchesIn } from '../../records/batches.ts'
import { type SampledEnd, SAMPLED_PARTITIONS } from '../append/key-sample.ts'
import type { KeySearch, KeySearchEnd, TopicFacts } from '../append/partition-chooser.ts'

/**
 * The fetch size for each partition. It fits a batch of Kafka's default `max.message.bytes`, so
 * that a topic of large records shows several keys.
 */
const BATCH_BYTES = 1_048_588

/** Where one fetch for the sample begins. */
interface SampleFetch {
  readonly from: ClusterPartition
  readonly offset: bigint
  readonly end: SampledEnd
}

/**
 * Returns the evidence about a topic's partitioner: the one that the client's properties file
 * names, and a function that samples the topic's keys.
 * @param isMissing whether the topic does not exist yet, and so has no keys
 */
export function topicFactsOf(cluster: Cluster, isMissing = false): TopicFacts {
  return {
    configured: cluster.settings.partitioner,
    sampleKeys: (search) => (isMissing ? Promise.resolve('read') : sampleKeys(cluster, search)),
  }
}

/**
 * Fetches the last records of some partitions, and the first records of one, into the sample. The
 * fetcher joins the fetches into one request for each leader.
 */
async function sampleKeys(cluster: Cluster, search: KeySearch): Promise<KeySearchEnd> {
  const { topic, sample, appended } = search
  const partitions = await partitionsOfTopic(cluster, topic)
  const listed = await listOffsets(cluster, partitions, [
    LOG_START,
    LOCAL_LOG_START,
    HIGH_WATERMARK,
  ])
  const failures = [...listed.values()].filter((each) => each instanceof KafkatsError)
  const nonEmptyPartitions = partitions.flatMap((from) => {
    const offsetsOf = listed.get(from.name)
    // A partition's result is a function that returns its offsets, or an error, which is in
    // `failures`.
    if (typeof offsetsOf !== 'function') return []
    const [start, end] = [offsetsOf(LOG_START).offset, offsetsOf(HIGH_WATERMARK).offset]
    const count = BigInt(sample.recordsPerPartition + (appended[from.partition] ?? 0))
    const last = highest(start, end - count)
    // The first records are taken from the local log, because a fetch from remote storage would
    // take long.
    return end > start
      ? { from, last, first: highest(start, offsetsOf(LOCAL_LOG_START).offset) }
      : []
  })
  const fetches: SampleFetch[] = nonEmptyPartitions
    .slice(0, SAMPLED_PARTITIONS)
    .map(({ from, last }) => ({ from, offset: last, end: 'last' }))
  // A request names a partition only once, so the first records of a partition replace the last
  // entry instead of being added.
  const { from, first = 0n, last = 0n } = nonEmptyPartitions.at(-1) ?? {}
  if (from !== undefined && nonEmptyPartitions.length > 1 && first < last)
    fetches.splice(-1, 1, { from, offset: first, end: 'first' })
  const fetcher = new TopicFetcher(cluster, 'read_uncommitted')
  /**
   * Adds one fetch to the sample. Returns false if the response had no room for a whole batch of
   * this partition.
   */
  const read = async ({ from, offset, end }: SampleFetch): Promise<boolean> => {
    const fetched = await fetcher
      .fetch(from, { offset, leastBytes: BATCH_BYTES })
      .catch(clusterError)
    if (fetched instanceof KafkatsError) {
      failures.push(fetched)
      return true
    }
    const { records } = fetched.data
    let hasBatch = false
    const add = (batch: Batch): boolean => {
      hasBatch = true
      return sample.add(from.partition, end, batch)
    }
    if (Buffer.isBuffer(records)) ifIntact(() => batchesIn(records).every(add))
    return hasBatch || !fetched.mayBeCut
  }
  // The fetches are repeated, because under a quota a broker returns only some partitions at once,
  // whose keys may be too few to prove a hash function.
  for (let unread = fetches; unread.length > 0;) {
    const isRead = await Promise.all(unread.map(read))
    if (failures.length > 0 || sample.evidence('murmur2').proven !== undefined) break
    unread = unread.filter((_, index) => isRead[index] !== true)
  }
  const isForbidden = failures.some(({ kafkaError }) => kafkaError === 'TOPIC_AUTHORIZATION_FAILED')
  // The result is `forbidden` if the user may not read the topic, the first error after any other
  // failure, and otherwise `read`.
  return isForbidden ? 'forbidden' : (failures[0] ?? 'read')
}
