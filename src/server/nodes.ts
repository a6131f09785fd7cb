/**
 * Describes the brokers and the leaders of partitions for responses such as Metadata. Handlers use
 * the `Nodes` interface, so that they work both on a single node and in a cluster.
 */
import { ERROR_CODES } from '../base/error-codes.ts'
import type { MetadataImage, PartitionImage } from '../kafka/internal-topics/metadata/image.ts'
import type { MetadataResponsePartition } from '../kafka/protocol/messages/metadata-response.ts'
import type { Endpoint } from './network/listener.ts'

/** A broker as it is described to clients. */
export interface BrokerNode extends Endpoint {
  readonly nodeId: number
  readonly rack: string | null
  /** Whether the broker is registered but out of service. */
  readonly isFenced: boolean
}

/** The brokers of the cluster, and their roles for each partition. */
export interface Nodes {
  /**
   * Returns all registered brokers.
   * @param advertised the advertised address of the listener that received the request
   */
  all(advertised: Endpoint): readonly BrokerNode[]
  /** Returns the current leader, which a NOT_LEADER_OR_FOLLOWER response names to the client. */
  leaderOf(topic: string, partition: number): { leaderId: number; leaderEpoch: number }
  /** Returns a partition's entry in a Metadata or DescribeTopicPartitions response. */
  partitionRow(topic: string, index: number, partition: PartitionImage): MetadataResponsePartition
  /** Returns the replicas that may become the leader although they are not in sync (KIP-966). */
  electable(topic: string, index: number): Electable
}

/**
 * The eligible leader replicas (ELR) of a partition, under the names of DescribeTopicPartitions.
 */
export interface Electable {
  readonly eligibleLeaderReplicas: readonly number[]
  readonly lastKnownElr: readonly number[]
}

/** Returns the endpoints of the leaders that a response names, except the fenced ones. */
export function endpointsOf(
  nodes: Nodes,
  leaders: ReadonlySet<number>,
  advertised: Endpoint,
): readonly BrokerNode[] {
  if (leaders.size === 0) return []
  return nodes.all(advertised).filter(({ nodeId, isFenced }) => !isFenced && leaders.has(nodeId))
}

const NO_REPLICAS: readonly number[] = []

/**
 * The `Nodes` of a broker that runs alone. It leads every partition, except that a partition whose
 * log is offline has no leader.
 */
export class SingleNode implements Nodes {
  readonly #hasLeader: (topic: string, partition: number) => boolean
  readonly #image: () => MetadataImage
  /** The cached list `[nodeId]`, which is the replica list of every partition. */
  #replicas: readonly number[] | undefined

  constructor(
    hasLeader: (topic: string, partition: number) => boolean,
    image: () => MetadataImage,
  ) {
    this.#hasLeader = hasLeader
    this.#image = image
  }

  all({ host, port }: Endpoint): readonly BrokerNode[] {
    return [{ nodeId: this.#image().nodeId, host, port, rack: null, isFenced: false }]
  }

  leaderOf(topic: string, partition: number): { leaderId: number; leaderEpoch: number } {
    const { nodeId: leaderId, topics } = this.#image()
    return { leaderId, leaderEpoch: topics.get(topic)?.partitions[partition]?.leaderEpoch ?? 0 }
  }

  electable(): Electable {
    return { eligibleLeaderReplicas: [], lastKnownElr: [] }
  }

  partitionRow(
    topic: string,
    partitionIndex: number,
    { leaderEpoch }: PartitionImage,
  ): MetadataResponsePartition {
    const { nodeId } = this.#image()
    const own = (this.#replicas ??= [nodeId])
    const isOffline = !this.#hasLeader(topic, partitionIndex)
    return {
      errorCode: isOffline ? ERROR_CODES.LEADER_NOT_AVAILABLE : ERROR_CODES.NONE,
      partitionIndex,
      leaderId: isOffline ? -1 : nodeId,
      leaderEpoch,
      replicaNodes: own,
      isrNodes: isOffline ? NO_REPLICAS : own,
      offlineReplicas: isOffline ? own : NO_REPLICAS,
    }
  }
}
