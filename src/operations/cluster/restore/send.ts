import { newProducer } from '../../../client/producer-id.ts'
import { TopicPartition } from '../../../client/topic-partition.ts'
import { TopicProducer } from '../../../client/topic-producer.ts'
import { PartitionSender, TargetChangedError } from './partition-sender.ts'
import type { SourceBatch } from './source-batch.ts'
import type { OnRead } from './source-log.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

/** So many partitions are read in turn, which fills the requests and keeps all leaders busy. */
const OPEN_PARTITIONS = 24
const TURN_BYTES = 64 * 1024
/** The source is not read while more than this waits to be acknowledged. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

interface Transfer {
  readonly batches: AsyncGenerator<SourceBatch, void>
  readonly sender: PartitionSender
}

/** Sends the records that a topic lacks. Throws BrokerRefusedError, BrokerUnreachableError. */
export async function sendRecords(
  { target, partitions, configs }: TopicPlan,
  onRead: OnRead,
): Promise<void> {
  const { cluster, name } = target
  const producer = await newProducer(cluster)
  const topic = new TopicProducer(cluster, producer !== undefined)
  // The plan may be old by now: it has waited for consent, and for the earlier topics.
  const ranges = await target.ranges()
  const leaders = await cluster.retrying(() => cluster.currentLeadersOf(name))
  const waiting = partitions.flatMap((each, index): Transfer[] => {
    if (!isIncomplete(each)) return []
    const to = topic.to(new TopicPartition(cluster, name, each.partition, leaders))
    const firstOffset = each.baseOffset + BigInt(each.recordsBefore)
    if (ranges[index]?.logEndOffset !== firstOffset)
      throw new TargetChangedError(to.name, firstOffset)
    const sender = new PartitionSender(to, {
      producer,
      firstOffset,
      maxBatchBytes: configs.maxBatchBytes,
    })
    return [{ sender, batches: each.log.batches(each.recordsBefore, onRead) }]
  })
  // An archive or a bucket is quick only when it is read in order.
  const isMounted = partitions.some(({ log }) => log.path.fs.mounts !== undefined)
  const open = new Set(waiting.splice(0, isMounted ? 1 : OPEN_PARTITIONS))
  try {
    while (open.size > 0) {
      for (const each of [...open]) {
        if (await takeTurn(each)) continue
        open.delete(each)
        const next = waiting.shift()
        if (next !== undefined) open.add(next)
      }
      await topic.drain(MAX_QUEUED_BYTES)
    }
    await topic.drain(0)
  } finally {
    for (const { batches } of open) await batches.return()
  }
}

/** @returns whether the partition may have more */
async function takeTurn({ batches, sender }: Transfer): Promise<boolean> {
  for (let bytes = 0; bytes < TURN_BYTES;) {
    const next = await batches.next()
    if (next.done === true) {
      sender.flush()
      return false
    }
    sender.add(next.value)
    bytes += next.value.batch.sizeInBytes
  }
  return true
}
