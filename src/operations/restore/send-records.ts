import { newProducer } from '../../kafka/client/producer-id.ts'
import { ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import { TopicProducer } from '../../kafka/client/topic-producer.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { ThroughputLimit } from '../append/throughput.ts'
import type { BatchSource, SourceBatch } from '../copy/source-batch.ts'
import { BatchSize, maxBatchBytes } from '../cluster/batch-size.ts'
import { PartitionSender } from '../cluster/partition-sender.ts'
import { openCountOf, sendInTurns, type Transfer } from '../cluster/send-in-turns.ts'
import type { OnRead } from './source-log.ts'
import type { TopicPlan } from './topic-plan.ts'

/** The errors with which Kafka and Event Hubs refuse a codec. */
const CODEC_ERRORS = ['UNSUPPORTED_COMPRESSION_TYPE', 'UNSUPPORTED_FOR_MESSAGE_FORMAT']

interface Sending {
  readonly onRead: OnRead
  readonly limit: ThroughputLimit | undefined
}

/**
 * Sends the records of a restore that the topic in the cluster still lacks. If the cluster refuses
 * their codec, the rest is sent without compression. Throws BrokerRefusedError,
 * BrokerUnreachableError.
 */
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

/**
 * Sends each partition's remaining records, and checks that they get the planned offsets.
 * @param appended how many records each partition of the plan has in the cluster; it is kept up to
 * date
 */
async function sendRest(
  { target, partitions }: TopicPlan,
  appended: number[],
  { compresses, onRead, limit }: Sending & { readonly compresses: boolean },
): Promise<void> {
  const { cluster, name } = target
  const producer = await newProducer(cluster)
  const topic = new TopicProducer(cluster, producer !== undefined)
  // The offsets are listed again, because the plan has waited for the user's confirmation and for
  // the earlier topics.
  const ranges = await target.ranges()
  const leaders = await cluster.retrying(() => cluster.currentLeadersOf(name))
  const openCount = openCountOf(partitions.map(({ log }) => log.path.fs))
  const configs = target.configs.effective
  const size = BatchSize.within({ configs, partitions: openCount, usesPool: false })
  const waiting = partitions.flatMap((each, index): Transfer[] => {
    const before = appended[index] ?? 0
    if (before === each.records) return []
    const to = topic.to(new ClusterPartition(cluster, name, each.partition, leaders))
    const firstOffset = each.baseOffset + BigInt(before)
    if (ranges[index]?.logEndOffset !== firstOffset)
      throw new TargetChangedError(to.name, firstOffset)
    const sender = new PartitionSender(to, {
      producer,
      compresses,
      maxBatchBytes: maxBatchBytes(configs),
      size,
      openCount,
      onAppended: ({ baseOffset, count }) => {
        const done = appended[index] ?? 0
        const planned = each.baseOffset + BigInt(done)
        if (baseOffset !== planned) throw new TargetChangedError(to.name, planned)
        appended[index] = done + count
      },
    })
    return [{ sender, batches: asBatchSource(each.log.batches(before, onRead)) }]
  })
  await sendInTurns(topic, waiting, { openCount, limit })
}

function asBatchSource(batches: AsyncGenerator<SourceBatch, void>): BatchSource {
  return {
    read: async (take) => {
      for (let next = await batches.next(); next.done !== true; next = await batches.next())
        if (!(await take(next.value))) return true
      return false
    },
    close: () => batches.return(),
  }
}

/** A partition has got other records than the restore has sent, so a repeated restore cannot continue there. */
export class TargetChangedError extends BrokerRefusedError {
  constructor(partition: string, offset: bigint) {
    super(
      `${partition} differs from the source at offset ${offset}: another producer has written to it, or it has lost records`,
      {
        hint: 'stop its producers, and restore it again with --rename or after deleting the topic',
      },
    )
  }
}
