import { type Cluster, type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { AppendOutcome, PartitionTotals, RecordFeed } from '../append/sink.ts'
import { type DestinationOptions, DestinationTopic } from './destination-topic.ts'
import { MovedRecords } from './moved-records.ts'
import { TopicAppender, type TopicAppenderOptions } from './topic-appender.ts'

type TopicTarget = ClusterOptions & { readonly topic: string }
type Outcome = AppendOutcome<readonly PartitionTotals[]>

export interface ClusterCopyOptions extends TopicAppenderOptions, DestinationOptions {
  /** The user chose no codec, so a record that is too large for the topic may be compressed. */
  readonly mayCompress: boolean
}

/** Connects to a cluster and appends records to a topic. Throws BrokerUnreachableError, BrokerRefusedError. */
export function appendToTopic(
  target: TopicTarget,
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  return withCluster(target, (cluster) => append(cluster, target.topic, options, feed))
}

/**
 * {@link appendToTopic} for records that were stored before, into a topic that keeps them. Throws as
 * {@link DestinationTopic.prepare}.
 */
export function copyToCluster(
  target: TopicTarget,
  options: ClusterCopyOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const { topic } = target
  return withCluster(target, async (cluster) => {
    const destination = await DestinationTopic.prepare(cluster, topic, options)
    const moved = new MovedRecords()
    const maxBytes = options.mayCompress ? destination.configs['max.message.bytes'] : undefined
    const watched: TopicAppenderOptions = {
      ...options,
      compressAboveBytes: Number(maxBytes ?? Infinity),
      onRecord: (_, from, to) => moved.add(from, to),
    }
    const outcome = await append(cluster, topic, watched, (sink) => feed(destination.guard(sink)))
    const { totals } = outcome
    if (totals.length > 0 && moved.note !== undefined) options.onNote(moved.note)
    const retention = destination.formerRetention
    if (retention === undefined) return outcome
    if (totals.length === 0) options.onNote(`${topic} was created with retention turned off`)
    return { ...outcome, totals: totals.map((each) => ({ ...each, retention })) }
  })
}

async function append(
  cluster: Cluster,
  topic: string,
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const appender = await TopicAppender.open(cluster, topic, options)
  try {
    await feed(appender)
  } catch (failure) {
    return { totals: appender.totals, failure: withSizeHint(failure) }
  }
  return { totals: appender.totals }
}

function withSizeHint(error: unknown): unknown {
  if (!(error instanceof BrokerRefusedError) || error.kafkaError !== 'MESSAGE_TOO_LARGE')
    return error
  const hint =
    "the topic's max.message.bytes limits a batch after compression: raise it, or try --compression zstd or a smaller --batch-size"
  return Object.assign(error, { hint: error.hint ?? hint })
}
