import { newProducer } from '../../../client/producer-id.ts'
import { TopicPartition } from '../../../client/topic-partition.ts'
import { TopicProducer } from '../../../client/topic-producer.ts'
import { BrokerRefusedError } from '../../../base/errors.ts'
import type { LogRecord } from '../../../records/record.ts'
import type { ThroughputLimit } from '../../append/throughput.ts'
import { BatchSize, maxBatchBytes } from '../batch-size.ts'
import { PartitionSender, TargetChangedError } from './partition-sender.ts'
import type { SourceBatch } from './source-batch.ts'
import type { OnRead } from './source-log.ts'
import type { TopicPlan } from './topic-plan.ts'
import { hasMounts } from '../../../storage/index.ts'

/** So many partitions are read in turn, which fills the requests and keeps all leaders busy. */
const OPEN_PARTITIONS = 24
const TURN_BYTES = 64 * 1024
/** The source is not read while more than this waits to be acknowledged. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024
/** Kafka's error for a codec, and that of Event Hubs. */
const CODEC_ERRORS = ['UNSUPPORTED_COMPRESSION_TYPE', 'UNSUPPORTED_FOR_MESSAGE_FORMAT']

interface Transfer {
  readonly batches: AsyncGenerator<SourceBatch, void>
  readonly sender: PartitionSender
}

interface Sending {
  readonly onRead: OnRead
  readonly limit: ThroughputLimit | undefined
}

/** Gives a batch to the sender of its partition. */
type AddBatch = (sender: PartitionSender, batch: SourceBatch) => void | Promise<void>

/** Sends the records that a topic lacks. Throws BrokerRefusedError, BrokerUnreachableError. */
export async function sendRecords(
  plan: TopicPlan,
  { onNote, ...sending }: Sending & { readonly onNote: (text: string) => void },
): Promise<void> {
  const appended = plan.partitions.map(({ recordsBefore }) => recordsBefore)
  try {
    await sendRest(plan, appended, { compresses: true, ...sending })
  } catch (error) {
    if (!(error instanceof BrokerRefusedError) || !CODEC_ERRORS.includes(error.kafkaError ?? ''))
      throw error
    if ([...plan.needs.codecs].every((codec) => codec === 'none')) throw error
    onNote(
      `the records of ${plan.target.name} are sent without compression, because the cluster refuses their codec`,
    )
    await sendRest(plan, appended, { compresses: false, ...sending })
  }
}

/** @param appended how many records each partition of the plan has in the cluster; it is kept up to date */
async function sendRest(
  { target, partitions }: TopicPlan,
  appended: number[],
  { compresses, onRead, limit }: Sending & { readonly compresses: boolean },
): Promise<void> {
  const { cluster, name } = target
  const producer = await newProducer(cluster)
  const topic = new TopicProducer(cluster, producer !== undefined)
  // The plan may be old by now: it has waited for consent, and for the earlier topics.
  const ranges = await target.ranges()
  const leaders = await cluster.retrying(() => cluster.currentLeadersOf(name))
  // An archive or a bucket is quick only when it is read in order.
  const isMounted = partitions.some(({ log }) => hasMounts(log.path.fs))
  const openCount = Math.min(partitions.length, isMounted ? 1 : OPEN_PARTITIONS)
  const configs = target.configs.effective
  const size = BatchSize.within({ configs, partitions: openCount, usesPool: false })
  const waiting = partitions.flatMap((each, index): Transfer[] => {
    const before = appended[index] ?? 0
    if (before === each.records) return []
    const to = topic.to(new TopicPartition(cluster, name, each.partition, leaders))
    const firstOffset = each.baseOffset + BigInt(before)
    if (ranges[index]?.logEndOffset !== firstOffset)
      throw new TargetChangedError(to.name, firstOffset)
    const sender = new PartitionSender(to, {
      producer,
      firstOffset,
      compresses,
      maxBatchBytes: maxBatchBytes(configs),
      size,
      openCount,
      onAppended: (records) => (appended[index] = (appended[index] ?? 0) + records),
    })
    return [{ sender, batches: each.log.batches(before, onRead) }]
  })
  const open = new Set(waiting.splice(0, openCount))
  const add: AddBatch =
    limit === undefined
      ? (sender, batch) => sender.add(batch)
      : addWhenDue(limit, () => {
          for (const { sender } of open) sender.flush()
          return topic.drain(0)
        })
  try {
    while (open.size > 0) {
      for (const each of [...open]) {
        if (await takeTurn(each, add)) continue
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
async function takeTurn({ batches, sender }: Transfer, add: AddBatch): Promise<boolean> {
  for (let bytes = 0; bytes < TURN_BYTES;) {
    const next = await batches.next()
    if (next.done === true) {
      sender.flush()
      return false
    }
    await add(sender, next.value)
    bytes += next.value.batch.sizeInBytes
  }
  return true
}

/**
 * Divides a batch whose records are not due together, because it may hold those of many seconds.
 * @param flush sends the records that are due, before it waits for the next ones
 */
function addWhenDue(limit: ThroughputLimit, flush: () => Promise<void>): AddBatch {
  let due = 0
  return async (sender, batch) => {
    let records: LogRecord[] | undefined
    for (let at = 0; at < batch.count;) {
      if (due === 0) {
        await flush()
        due = await limit.take(1, Infinity)
      }
      const count = Math.min(due, batch.count - at)
      if (count === batch.count) sender.add(batch)
      else {
        const part = (records ??= [...batch.records()]).slice(at, at + count)
        sender.add({ ...batch, count, whole: undefined, records: () => part })
      }
      at += count
      due -= count
    }
  }
}
