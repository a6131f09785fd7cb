import type { Cluster } from '../../../client/cluster.ts'
import { canAlterConfigs, type CreatedTopic } from '../../../client/topic-admin.ts'
import { type NamedTopic, readTopics } from '../summary/partitions.ts'

/** What all topics of a restore share of the cluster. */
export interface TargetCluster {
  readonly cluster: Cluster
  readonly clusterId: string
  readonly brokerCount: number
  readonly canAlter: boolean
  readonly topics: ReadonlyMap<string, NamedTopic>
  /** What a new topic without configs would get, by its numbers of partitions and replicas; undefined if a policy demands configs. */
  readonly defaults: Map<string, Promise<CreatedTopic | undefined>>
}

export async function readTargetCluster(cluster: Cluster): Promise<TargetCluster> {
  const { topics, brokers, clusterId } = await readTopics(cluster)
  return {
    cluster,
    clusterId: clusterId ?? cluster.bootstrap,
    brokerCount: brokers.length,
    canAlter: await canAlterConfigs(cluster),
    topics: new Map(topics.map((topic) => [topic.name, topic])),
    defaults: new Map(),
  }
}
