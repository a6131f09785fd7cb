import { isDirectoryOnline } from '../../kafka/internal-topics/metadata/directory-ids.ts'
import type { PartitionImage } from '../../kafka/internal-topics/metadata/image.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import type { MetadataResponsePartition } from '../../kafka/protocol/messages/metadata-response.ts'
import type { RegisterBrokerRecord } from '../../kafka/protocol/messages/register-broker-record.ts'
import type { Endpoint } from '../network/listener.ts'
import type { BrokerNode, Electable, Nodes } from '../nodes.ts'
import { type ClusterImage, partitionStatesOf } from './observed-metadata.ts'

/** Where clients and brokers reach a broker; undefined if it has no listener of that name. */
export function endpointOf(
  broker: RegisterBrokerRecord | undefined,
  listenerName: string,
): Endpoint | undefined {
  const found = broker?.endPoints.find(({ name }) => name === listenerName)
  return found && { host: found.host, port: found.port }
}

/** The brokers of a cluster, as its metadata has them. Kafka: metadata/KRaftMetadataCache.java */
export class ClusterNodes implements Nodes {
  readonly #now: () => ClusterImage
  readonly #listenerName: string
  /** A cache of the list of brokers, which every Metadata response needs. */
  #listed:
    | { readonly brokers: ClusterImage['brokers']; readonly nodes: readonly BrokerNode[] }
    | undefined

  constructor(now: () => ClusterImage, listenerName: string) {
    this.#now = now
    this.#listenerName = listenerName
  }

  all(): readonly BrokerNode[] {
    const { brokers } = this.#now()
    if (this.#listed?.brokers === brokers) return this.#listed.nodes
    const nodes = [...brokers.values()].flatMap((broker) => {
      const endpoint = endpointOf(broker, this.#listenerName)
      if (endpoint === undefined) return []
      const { brokerId: nodeId, rack, fenced: isFenced } = broker
      return [{ nodeId, ...endpoint, rack, isFenced }]
    })
    this.#listed = { brokers, nodes }
    return nodes
  }

  leaderOf(topic: string, partition: number): { leaderId: number; leaderEpoch: number } {
    const { leader: leaderId, leaderEpoch } =
      partitionStatesOf(this.#now(), topic)[partition] ?? NO_LEADER_STATE
    return { leaderId, leaderEpoch }
  }

  electable(topic: string, partitionIndex: number): Electable {
    const state = partitionStatesOf(this.#now(), topic)[partitionIndex]
    const { eligibleLeaderReplicas = [], lastKnownElr = [] } = state ?? {}
    return { eligibleLeaderReplicas, lastKnownElr }
  }

  partitionRow(
    topic: string,
    partitionIndex: number,
    _partition: PartitionImage,
  ): MetadataResponsePartition {
    const state = partitionStatesOf(this.#now(), topic)[partitionIndex]
    const { leader, leaderEpoch } = state ?? NO_LEADER_STATE
    const replicas = state?.replicas ?? []
    const broker = this.#now().brokers.get(leader)
    const isLed = endpointOf(broker, this.#listenerName) !== undefined
    const problem = broker === undefined ? 'LEADER_NOT_AVAILABLE' : 'LISTENER_NOT_FOUND'
    return {
      errorCode: ERROR_CODES[isLed ? 'NONE' : problem],
      partitionIndex,
      leaderId: isLed ? leader : -1,
      leaderEpoch,
      replicaNodes: replicas,
      isrNodes: state?.isr ?? [],
      offlineReplicas: replicas.filter(
        (id, i) => !this.#isAlive(id) || !this.#isOnline(id, state?.directories[i]),
      ),
    }
  }

  #isAlive(id: number): boolean {
    const broker = this.#now().brokers.get(id)
    return broker?.fenced === false && endpointOf(broker, this.#listenerName) !== undefined
  }

  #isOnline(id: number, directory: string | undefined): boolean {
    return isDirectoryOnline(directory, this.#now().brokers.get(id)?.logDirs ?? [])
  }
}

const NO_LEADER_STATE = { leader: -1, leaderEpoch: -1 }
