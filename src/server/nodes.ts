import { ERROR_CODES } from '../base/error-codes.ts'
import type { MetadataImage, PartitionImage } from '../internal-topics/metadata/image.ts'
import type { MetadataResponsePartition } from '../protocol/messages/metadata-response.ts'
import type { Endpoint } from './network/listener.ts'

/** What clients learn of a broker. */
export interface BrokerNode extends Endpoint {
  readonly nodeId: number
  readonly rack: string | null
  /** Registered, but out of service. */
  readonly isFenced: boolean
}

/** Which brokers there are, and what they are to a partition. */
export interface Nodes {
  /** @param advertised the address that clients of the listener connect to */
  all(advertised: Endpoint): readonly BrokerNode[]
  /** Where to send what this node refused with NOT_LEADER_OR_FOLLOWER. */
  leaderOf(topic: string, partition: number): { leaderId: number; leaderEpoch: number }
  /** What Metadata and DescribeTopicPartitions report of a partition. */
  partitionRow(topic: string, index: number, partition: PartitionImage): MetadataResponsePartition
  /** Replicas that may lead a partition although they are not in sync (KIP-966). */
  electable(topic: string, index: number): Electable
}

export interface Electable {
  readonly eligibleLeaderReplicas: readonly number[]
  readonly lastKnownElr: readonly number[]
}

/** Where clients reach the leaders that an answer names, as far as they are in service. */
export function endpointsOf(
  nodes: Nodes,
  leaders: ReadonlySet<number>,
  advertised: Endpoint,
): readonly BrokerNode[] {
  if (leaders.size === 0) return []
  return nodes.all(advertised).filter(({ nodeId, isFenced }) => !isFenced && leaders.has(nodeId))
}

const NOBODY: readonly number[] = []

/** The only broker: it leads every partition, or nobody does if its log does not work. */
export class SingleNode implements Nodes {
  readonly #isLed: (topic: string, partition: number) => boolean
  readonly #image: () => MetadataImage
  /** The replicas of every partition. */
  #own: readonly number[] | undefined

  constructor(isLed: (topic: string, partition: number) => boolean, image: () => MetadataImage) {
    this.#isLed = isLed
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
    const own = (this.#own ??= [nodeId])
    const isOffline = !this.#isLed(topic, partitionIndex)
    return {
      errorCode: isOffline ? ERROR_CODES.LEADER_NOT_AVAILABLE : ERROR_CODES.NONE,
      partitionIndex,
      leaderId: isOffline ? -1 : nodeId,
      leaderEpoch,
      replicaNodes: own,
      isrNodes: isOffline ? NOBODY : own,
      offlineReplicas: isOffline ? own : NOBODY,
    }
  }
}
