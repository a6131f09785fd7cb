import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { coordinatorHandler } from '../handlers/find-coordinator.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import { type ClusterImage, coordinatorOf } from './observed-metadata.ts'
import type { AutoTopicCreationManager } from './auto-topic-creation-manager.ts'
import { endpointOf } from './nodes.ts'

const TOPICS = { group: OFFSETS_TOPIC, transaction: TRANSACTIONS_TOPIC } as const
const NOT_YET = ['COORDINATOR_NOT_AVAILABLE', 'The coordinator is not available.'] as const

/**
 * Responds to FindCoordinator with the leader of the partition to which a group or transactional id belongs. The
 * first such request causes the coordinators' topic to be created.
 */
export function coordinatorsHandler(options: {
  readonly now: () => ClusterImage
  readonly listenerName: string
  readonly autoTopics: AutoTopicCreationManager
}): ApiHandler {
  const { listenerName, autoTopics } = options
  return coordinatorHandler((kind, key) => {
    const cluster = options.now()
    const topic = TOPICS[kind]
    if (!cluster.image.topics.has(topic)) autoTopics.create([topic])
    const leader = coordinatorOf(cluster, topic, key)
    const broker = cluster.brokers.get(leader)
    const endpoint = endpointOf(broker, listenerName)
    return endpoint === undefined || broker?.fenced !== false
      ? NOT_YET
      : { nodeId: leader, ...endpoint }
  })
}
