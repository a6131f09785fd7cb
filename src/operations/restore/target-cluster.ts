import type { Cluster } from '../../kafka/client/cluster.ts'
import { canAlterConfigs, type CreatedTopic } from '../../kafka/client/topic-admin.ts'
import { type NamedTopic, readTopics } from '../cluster/summary/partitions.ts'

/** The facts about the cluster that is restored into, which all topics of a restore share. */
export interface TargetCluster {
  readonly cluster: Cluster
  readonly clusterId: string
  readonly brokerCount: number
  /** Whether the cluster can change the configs of an existing topic. */
  readonly canAlter: boolean
  readonly topics: ReadonlyMap<string, NamedTopic>
  /**
   * A cache of the configs that a new topic would get by default, keyed by its partition count and
   * replication factor. A result is undefined if a policy demands configs.
   */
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
