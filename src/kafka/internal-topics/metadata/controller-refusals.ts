import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import type { MetadataState } from './metadata-state.ts'

/**
 * Returns the reason why Kafka's controller would fail on a record that
 * {@link MetadataState.replay} accepts, or undefined if Kafka would replay it too. Call it with the
 * state before the record.
 *
 * Kafka: the `replay` methods of controller/*Manager.java and image/*Delta.java
 */
export function refusalOf(
  state: MetadataState,
  { type, value }: MetadataRecord,
): string | undefined {
  switch (type) {
    case 'TopicRecord': {
      const id = state.topicIdOf(value.name)
      return (
        id &&
        `topic ${value.name} is created with id ${value.topicId}, but exists with id ${id} (Found duplicate TopicRecord)`
      )
    }
    case 'PartitionRecord':
      return value.directories.length > 0 && value.directories.length !== value.replicas.length
        ? 'a partition does not have one directory for each replica'
        : undefined
    case 'UnregisterBrokerRecord':
      return state.brokers.get(value.brokerId)?.brokerEpoch === value.brokerEpoch
        ? undefined
        : `broker ${value.brokerId} is unregistered, but has no registration with epoch ${value.brokerEpoch}`
    case 'RemoveAccessControlEntryRecord':
      return state.accessControl.has(value.id) ? undefined : `there is no ACL ${value.id} to remove`
    case 'RemoveUserScramCredentialRecord':
      return state.scramCredentials.get(value.name)?.has(value.mechanism) === true
        ? undefined
        : `user ${value.name} has no such SCRAM credential to remove`
    case 'ProducerIdsRecord':
      return state.nextProducerId > 0n && value.nextProducerId <= state.nextProducerId
        ? `the next producer id ${value.nextProducerId} is not above ${state.nextProducerId}`
        : undefined
    default:
      return undefined
  }
}
