import type { RecordSource } from '../read/record-source.ts'
import { type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { topicSources } from './partition-reader.ts'

/**
 * Connects to a cluster while `work` reads the partitions of a topic.
 *
 * Throws BrokerUnreachableError, and BrokerRefusedError for a topic or partition that does not exist.
 */
export function withTopicSources<T>(
  target: ClusterOptions & { readonly topic: string; readonly partition?: number | undefined },
  work: (sources: readonly RecordSource[]) => Promise<T>,
): Promise<T> {
  return withCluster(target, async (cluster) =>
    work(await topicSources(cluster, target.topic, target.partition)),
  )
}
