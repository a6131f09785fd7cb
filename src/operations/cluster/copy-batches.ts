/**
 * The fast path of a copy to a running cluster. If every record keeps its partition, whole batches
 * are sent instead of single records.
 */
import assert from 'node:assert/strict'
import type { Cluster } from '../../kafka/client/cluster.ts'
import { newProducer } from '../../kafka/client/producer-id.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import { TopicProducer } from '../../kafka/client/topic-producer.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import { type PartitionTotals, totalsWith } from '../append/sink.ts'
import type { ThroughputLimit } from '../append/throughput.ts'
import type { BatchReader } from '../copy/batch-reader.ts'
import type { SourceBatch, TakeBatch } from '../copy/source-batch.ts'
import { BatchSize, maxBatchBytes } from './batch-size.ts'
import type { DestinationTopic } from './destination-topic.ts'
import { PartitionSender } from './partition-sender.ts'
import { openCountOf, sendInTurns, type Transfer } from './send-in-turns.ts'

/** The batches of a copy, with a reader for each partition. */
export interface CopiedBatches {
  readonly readers: readonly BatchReader[]
  readonly limit: ThroughputLimit | undefined
}

/**
 * A source of batches, as `RecordFeed` is one of records. It passes the batches to `send`, and
 * resolves when `send` has.
 */
export type BatchFeed = (send: (batches: CopiedBatches) => Promise<void>) => Promise<void>

/**
 * Sends the batches of each reader to the partition of the same number. After a failure it still
 * waits for the batches that were read.
 * @param totals receives the totals, indexed by partition number, as batches are acknowledged
 */
export async function copyBatches(
  cluster: Cluster,
  destination: DestinationTopic,
  { readers, limit }: CopiedBatches,
  totals: PartitionTotals[],
): Promise<void> {
  for (const reader of readers) await reader.findStart()
  const { name, configs } = destination
  const partitions = await partitionsOfTopic(cluster, name)
  const producer = await newProducer(cluster)
  const topic = new TopicProducer(cluster, producer !== undefined)
  const openCount = openCountOf(readers.map(({ source }) => source.partitionDir?.fs))
  const size = BatchSize.within({ configs, partitions: openCount, usesPool: false })
  const flush = (): Promise<void> => {
    for (const { sender } of transfers) sender.flush()
    return topic.drain(0)
  }
  const admit = destination.batchGuard(flush)
  const transfers = readers.map((reader): Transfer => {
    const { partition } = reader.source
    const to = topic.to(partitions[partition] ?? assert.fail(`${name} lacks ${partition}`))
    const sender = new PartitionSender(to, {
      producer,
      compresses: true,
      ownsBatches: reader.source.partitionDir === undefined,
      maxBatchBytes: maxBatchBytes(configs),
      size,
      openCount,
      onAppended: (batch) => {
        reader.acknowledge(batch.count)
        totals[partition] = totalsWith(totals[partition], to.name, batch)
      },
    })
    const read = (take: TakeBatch): Promise<boolean> =>
      reader.read((batch) => {
        const time = retentionTimeOf(batch, limit !== undefined)
        return admit(time, partition)?.then(() => take(batch)) ?? take(batch)
      })
    return { sender, batches: { read, close: () => reader.close() } }
  })
  await sendInTurns(topic, transfers, { openCount, limit }).finally(flush)
}

/**
 * Returns the timestamp by which retention judges a batch at the start of a partition. That is the
 * largest one if the batch stays whole. Otherwise it is that of the first record, because a leader
 * may give the first part a segment of its own. Some producers leave the largest timestamp out of
 * the header, and the first one serves then too.
 * @param isPaced whether a throughput limit may divide the batch
 */
function retentionTimeOf({ whole, records }: SourceBatch, isPaced: boolean): bigint {
  if (whole !== undefined && !isPaced && whole.maxTimestamp >= 0n) return whole.maxTimestamp
  const [first] = records()
  return first?.timestamp ?? NO_TIMESTAMP
}
