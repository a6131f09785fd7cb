import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { OFFSETS_TOPIC } from '../internal-topics/internal-topics.ts'
import type { MetadataResponseTopic } from '../protocol/messages/metadata-response.ts'
import { topicFailure } from './catalog.ts'
import { type Cluster, isRetriable, metadataRequest } from './cluster.ts'
import { LIST_GROUPS, METADATA } from './exchanges.ts'
import { clusterError, noBrokers, refusal } from './refusal.ts'

export interface GroupWithCoordinator {
  readonly groupId: string
  /** The group's type, such as `classic` or `consumer`. It is empty before Kafka 3.8. */
  readonly groupType: string
  readonly coordinator: number
}

export interface GroupListing {
  /**
   * The listed groups, keyed by id. A broker silently leaves out the groups that the user may not
   * describe.
   */
  readonly groups: ReadonlyMap<string, GroupWithCoordinator>
  /** The errors of the brokers that did not list their groups. */
  readonly failures: readonly KafkatsError[]
  /**
   * An error if partitions of `__consumer_offsets` have no leader, so that their groups are
   * missing. Otherwise empty.
   */
  readonly offline: readonly KafkatsError[]
  /**
   * Whether groups may exist that were not listed. It is false if the cluster has no offsets topic,
   * which a FindCoordinator request would then create.
   */
  readonly mayHaveOthers: boolean
}

/** Asks each broker once for the groups that it coordinates. */
export async function listClusterGroups(cluster: Cluster): Promise<GroupListing> {
  const { brokers, topics } = await cluster.sendToAny(METADATA, metadataRequest([OFFSETS_TOPIC]))
  if (brokers.length === 0) throw noBrokers(cluster.bootstrap)
  const groups = new Map<string, GroupWithCoordinator>()
  // Most users may not describe the offsets topic, which is no failure.
  const failures = topics.flatMap((topic) => topicFailure(cluster, topic) ?? []).filter(isRetriable)
  const listAt = async (coordinator: number): Promise<void> => {
    const response = await cluster.send(coordinator, LIST_GROUPS, {
      statesFilter: [],
      typesFilter: [],
    })
    for (const { groupId, groupType = '' } of response.groups) {
      groups.set(groupId, { groupId, groupType, coordinator })
    }
    if (response.errorCode === ERROR_CODES.NONE) return
    throw refusal(errorName(response.errorCode), `broker ${coordinator} does not list its groups`)
  }
  await Promise.all(
    brokers.map(({ nodeId }) =>
      listAt(nodeId).catch((error: unknown) => failures.push(clusterError(error))),
    ),
  )
  return {
    groups,
    failures,
    offline: offlineCoordinators(topics),
    mayHaveOthers: topics[0]?.errorCode !== ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  }
}

/**
 * Returns one error if partitions of `__consumer_offsets` have no leader, because no broker lists
 * their groups. Otherwise returns none.
 */
export function offlineCoordinators(topics: readonly MetadataResponseTopic[]): KafkatsError[] {
  const { partitions = [] } = topics.find(({ name }) => name === OFFSETS_TOPIC) ?? {}
  const offline = partitions.filter(({ leaderId }) => leaderId < 0)
  if (offline.length === 0) return []
  const numbers = offline.map(({ partitionIndex }) => partitionIndex).sort((a, b) => a - b)
  const message = `groups may be missing, because these partitions of ${OFFSETS_TOPIC} have no leader: ${numbers.join(', ')}`
  return [refusal('COORDINATOR_NOT_AVAILABLE', message)]
}
