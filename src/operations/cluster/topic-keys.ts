import { highest } from '../../base/collections/highest.ts'
import { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Cluster } from '../../client/cluster.ts'
import {
  HIGH_WATERMARK,
  listOffsets,
  LOCAL_LOG_START,
  LOG_START,
} from '../../client/list-offsets.ts'
import { clusterError } from '../../client/refusal.ts'
import { TopicFetcher } from '../../client/topic-fetcher.ts'
import { partitionsOfTopic, type TopicPartition } from '../../client/topic-partition.ts'
import type { Batch } from '../../records/batch.ts'
import { batchesIn } from '../../records/batches.ts'
import { type LogEnd, SAMPLED_PARTITIONS } from '../append/key-sample.ts'
import type { KeySearch, KeySearchEnd, TopicFacts } from '../append/partition-chooser.ts'

/** A batch of Kafka's default limit fits, so that a topic of large records shows several keys. */
const BATCH_BYTES = 1_048_588

/** Where one fetch for the sample begins. */
interface Look {
  readonly from: TopicPartition
  readonly offset: bigint
  readonly end: LogEnd
}

/** What a cluster tells about the producers of one of its topics. */
export function topicFactsOf(cluster: Cluster, isMissing = false): TopicFacts {
  return {
    configured: cluster.settings.partitioner,
    sampleKeys: (search) => (isMissing ? Promise.resolve('read') : sampleKeys(cluster, search)),
  }
}

/** Fetches the ends of some partitions. The fetcher joins them into one request for each leader. */
async function sampleKeys(cluster: Cluster, search: KeySearch): Promise<KeySearchEnd> {
  const { topic, sample, appended } = search
  const partitions = await partitionsOfTopic(cluster, topic)
  const listed = await listOffsets(cluster, partitions, [
    LOG_START,
    LOCAL_LOG_START,
    HIGH_WATERMARK,
  ])
  const failures = [...listed.values()].filter((each) => each instanceof KafkatsError)
  const used = partitions.flatMap((from) => {
    const at = listed.get(from.name)
    if (typeof at !== 'function') return []
    const [start, end] = [at(LOG_START).offset, at(HIGH_WATERMARK).offset]
    const count = BigInt(sample.recordsPerPartition + (appended[from.partition] ?? 0))
    const last = highest(start, end - count)
    // A fetch from remote storage would take long.
    return end > start ? { from, last, first: highest(start, at(LOCAL_LOG_START).offset) } : []
  })
  const looks: Look[] = used
    .slice(0, SAMPLED_PARTITIONS)
    .map(({ from, last }) => ({ from, offset: last, end: 'last' }))
  // A request names a partition only once, so the first records take the place of the last ones.
  const { from, first = 0n, last = 0n } = used.at(-1) ?? {}
  if (from !== undefined && used.length > 1 && first < last)
    looks.splice(-1, 1, { from, offset: first, end: 'first' })
  const fetcher = new TopicFetcher(cluster, 'read_uncommitted')
  /** Returns false if the response had no room for a whole batch of this partition. */
  const read = async ({ from, offset, end }: Look): Promise<boolean> => {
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
  // Under a quota a broker gives only some partitions at once, whose keys may be too few to prove a hash.
  for (let unread = looks; unread.length > 0;) {
    const isRead = await Promise.all(unread.map(read))
    if (failures.length > 0 || sample.evidence('murmur2').proven !== undefined) break
    unread = unread.filter((_, index) => isRead[index] !== true)
  }
  const isForbidden = failures.some(({ kafkaError }) => kafkaError === 'TOPIC_AUTHORIZATION_FAILED')
  return isForbidden ? 'forbidden' : (failures[0] ?? 'read')
}
