import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import type { PartitionState } from './partition-state.ts'
import { hasDirectories } from './record-version.ts'
import { ELR_FEATURE, METADATA_VERSION_FEATURE, metadataLevel } from './releases.ts'
import { type MetadataState, RESOURCE_TYPES } from './metadata-state.ts'

/** The broker of the ProducerIdsRecord in a snapshot, which no broker asked for. */
const NO_BROKER = { brokerId: -1, brokerEpoch: -1n }

/**
 * Yields the records of a snapshot of a state. Replaying them gives the same state again.
 *
 * Kafka: image/MetadataImage.java, `write`
 */
export function* snapshotRecords(state: MetadataState): Generator<MetadataRecord, void, void> {
  const level = state.features.get(METADATA_VERSION_FEATURE)
  const others = [...state.features].filter(([name]) => name !== METADATA_VERSION_FEATURE)
  // metadata.version comes first, because its level decides how the later records are read.
  if (level !== undefined) yield featureRecord(METADATA_VERSION_FEATURE, level)
  for (const feature of others) yield featureRecord(...feature)
  for (const value of state.brokers.values()) yield { type: 'RegisterBrokerRecord', value }
  for (const value of state.controllers.values()) yield { type: 'RegisterControllerRecord', value }
  const hasElr = (state.features.get(ELR_FEATURE) ?? 0) > 0
  const namesDirectories = hasDirectories(metadataLevel(state.features))
  for (const { name, topicId, partitions } of state.topics.values()) {
    yield { type: 'TopicRecord', value: { name, topicId } }
    for (const [id, partition] of partitions)
      yield partitionRecord(topicId, id, partition, { hasElr, namesDirectories })
  }
  for (const [type, resources] of [
    ['topic', state.topicConfigs],
    ['broker', state.brokerConfigs],
    ['client-metrics', state.clientMetricsConfigs],
    ['group', state.groupConfigs],
  ] as const) {
    const resourceType = RESOURCE_TYPES[type]
    for (const [resourceName, values] of resources) {
      for (const [name, value] of values) {
        yield { type: 'ConfigRecord', value: { resourceType, resourceName, name, value } }
      }
    }
  }
  for (const { entity, values } of state.clientQuotas.values()) {
    const names = Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName }))
    for (const [key, value] of values) {
      yield { type: 'ClientQuotaRecord', value: { entity: names, key, value, remove: false } }
    }
  }
  const { nextProducerId } = state
  if (nextProducerId > 0n) {
    yield { type: 'ProducerIdsRecord', value: { ...NO_BROKER, nextProducerId } }
  }
  for (const value of state.accessControl.values()) {
    yield { type: 'AccessControlEntryRecord', value }
  }
  for (const [name, credentials] of state.scramCredentials) {
    for (const [mechanism, credential] of credentials) {
      yield { type: 'UserScramCredentialRecord', value: { name, mechanism, ...credential } }
    }
  }
  for (const value of state.delegationTokens.values()) {
    yield { type: 'DelegationTokenRecord', value }
  }
}

function featureRecord(name: string, featureLevel: number): MetadataRecord {
  return { type: 'FeatureLevelRecord', value: { name, featureLevel } }
}

function partitionRecord(
  topicId: string,
  partitionId: number,
  { eligibleLeaderReplicas, lastKnownElr, ...partition }: PartitionState,
  { hasElr, namesDirectories }: { readonly hasElr: boolean; readonly namesDirectories: boolean },
): MetadataRecord {
  const recorded = (ids: readonly number[]): readonly number[] | null =>
    hasElr && ids.length > 0 ? ids : null
  return {
    type: 'PartitionRecord',
    value: {
      partitionId,
      topicId,
      ...partition,
      directories: namesDirectories ? partition.directories : [],
      eligibleLeaderReplicas: recorded(eligibleLeaderReplicas),
      lastKnownElr: recorded(lastKnownElr),
    },
  }
}
