import type { AppendOutcome, PartitionTotals, RecordFeed } from '../append/sink.ts'
import { type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { TopicAppender, type TopicAppenderOptions } from './topic-appender.ts'

/** Connects to a cluster and appends records to a topic. Throws BrokerUnreachableError, BrokerRefusedError. */
export function appendToTopic(
  target: ClusterOptions & { readonly topic: string },
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<AppendOutcome<readonly PartitionTotals[]>> {
  return withCluster(target, async (cluster) => {
    const appender = await TopicAppender.open(cluster, target.topic, options)
    try {
      await feed(appender)
    } catch (failure) {
      return { totals: appender.totals, failure }
    }
    return { totals: appender.totals }
  })
}
