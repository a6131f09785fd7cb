/**
 * Translates a `MetadataChange` into the KRaft records that a single node appends to its metadata
 * log.
 */
import type { BrokerRegistrationChangeRecord } from '../../kafka/protocol/messages/broker-registration-change-record.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type {
  ConfigValues,
  MetadataChange,
  MetadataImage,
} from '../../kafka/internal-topics/metadata/image.ts'
import {
  encodeMetadataRecord,
  hasDirectories,
} from '../../kafka/internal-topics/metadata/record-version.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'

/** The single node that the records are about, which holds every replica. */
export interface OwnNode {
  readonly nodeId: number
  /** The `directory.id` of the node's log directory. */
  readonly directoryId: string
  /** The epoch of the node's registration. */
  readonly brokerEpoch: bigint
  /** The level of `metadata.version`. */
  readonly level: number
}

/**
 * Returns the records that a controller writes for a change.
 * @param image the metadata before the change
 */
export function recordsOfChange(
  change: MetadataChange,
  image: MetadataImage,
  node: OwnNode,
): MetadataRecord[] {
  switch (change.kind) {
    case 'create-topic': {
      const epochs = Array.from({ length: change.partitionCount }, () => 0)
      return topicRecords({ ...change, leaderEpochs: epochs }, node)
    }
    case 'create-partitions': {
      const { topicId, partitionCount } = change
      const from = image.topicsById.get(topicId)?.partitions.length ?? 0
      return Array.from({ length: Math.max(partitionCount - from, 0) }, (_, i) =>
        partitionRecord(topicId, from + i, 0, node),
      )
    }
    case 'begin-epoch':
      return [partitionRecord(change.topicId, change.partition, change.leaderEpoch, node)]
    case 'delete-topic':
      return [{ type: 'RemoveTopicRecord', value: { topicId: change.topicId } }]
    case 'configure': {
      const { type, name: resource } = change.resource
      if (type === 'broker' && resource !== '' && resource !== String(image.nodeId)) {
        throw new InvalidArgumentError(`there is no broker ${resource}, only ${image.nodeId}`)
      }
      return configRecords(RESOURCE_TYPES[type], resource, change.values)
    }
    case 'set-client-quotas': {
      const entity = Array.from(change.entity, ([entityType, entityName]) => ({
        entityType,
        entityName,
      }))
      return Array.from(change.values, ([key, value]) => ({
        type: 'ClientQuotaRecord',
        value: { entity, key, value: value ?? 0, remove: value === undefined },
      }))
    }
    case 'set-scram-credential': {
      const { user: name, mechanism, credential } = change
      return [
        credential === undefined
          ? { type: 'RemoveUserScramCredentialRecord', value: { name, mechanism } }
          : { type: 'UserScramCredentialRecord', value: { name, mechanism, ...credential } },
      ]
    }
    case 'add-acl':
      return [{ type: 'AccessControlEntryRecord', value: change.entry }]
    case 'remove-acl':
      return [{ type: 'RemoveAccessControlEntryRecord', value: { id: change.id } }]
    case 'unregister-broker': {
      const { brokerId, brokerEpoch } = change
      return [{ type: 'UnregisterBrokerRecord', value: { brokerId, brokerEpoch } }]
    }
    case 'set-feature': {
      const { name, level: featureLevel } = change
      return [{ type: 'FeatureLevelRecord', value: { name, featureLevel } }]
    }
    case 'reserve-producer-ids': {
      const { nodeId: brokerId, brokerEpoch } = node
      const { nextProducerId } = change
      return [{ type: 'ProducerIdsRecord', value: { brokerId, brokerEpoch, nextProducerId } }]
    }
  }
}

/** Returns the records that create a topic. `leaderEpochs` has one entry for each partition. */
export function topicRecords(
  topic: {
    readonly name: string
    readonly topicId: string
    readonly leaderEpochs: readonly number[]
    readonly configs: ConfigValues
  },
  node: OwnNode,
): MetadataRecord[] {
  const { name, topicId } = topic
  return [
    { type: 'TopicRecord', value: { name, topicId } },
    ...configRecords(RESOURCE_TYPES.topic, name, topic.configs),
    ...topic.leaderEpochs.map((epoch, id) => partitionRecord(topicId, id, epoch, node)),
  ]
}

const NO_REPLICAS: readonly number[] = []

function partitionRecord(
  topicId: string,
  partitionId: number,
  leaderEpoch: number,
  { nodeId, directoryId, level }: OwnNode,
): MetadataRecord {
  const replicas = [nodeId]
  return {
    type: 'PartitionRecord',
    value: {
      partitionId,
      topicId,
      replicas,
      isr: replicas,
      removingReplicas: NO_REPLICAS,
      addingReplicas: NO_REPLICAS,
      leader: nodeId,
      leaderRecoveryState: 0,
      leaderEpoch,
      partitionEpoch: 0,
      directories: hasDirectories(level) ? [directoryId] : [],
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
    },
  }
}

/**
 * The byte position of `partitionId` in an encoded PartitionRecord or PartitionChangeRecord. The
 * frame version, the record type and the record version take one byte each before it.
 */
export const PARTITION_ID_POSITION = 3

/**
 * Encodes records that this file has made. The new partitions of a topic differ only in their
 * numbers, so thousands of them are encoded by copying the first and patching the number.
 */
export function encodeOwnRecords(records: readonly MetadataRecord[], level: number): Buffer[] {
  let first: { topicId: string; leaderEpoch: number; bytes: Buffer } | undefined
  return records.map((record) => {
    if (record.type !== 'PartitionRecord') return encodeMetadataRecord(record, level)
    const { topicId, leaderEpoch, partitionId } = record.value
    if (first?.topicId !== topicId || first.leaderEpoch !== leaderEpoch) {
      first = { topicId, leaderEpoch, bytes: encodeMetadataRecord(record, level) }
    }
    const bytes = Buffer.from(first.bytes)
    bytes.writeInt32BE(partitionId, PARTITION_ID_POSITION)
    return bytes
  })
}

export function configRecords(
  resourceType: number,
  resourceName: string,
  values: ReadonlyMap<string, string | undefined>,
): MetadataRecord[] {
  return Array.from(values, ([name, value]) => ({
    type: 'ConfigRecord',
    value: { resourceType, resourceName, name, value: value ?? null },
  }))
}

/**
 * Returns a BrokerRegistrationChangeRecord. In its flags, 1 sets the flag, −1 clears it, and 0
 * leaves it unchanged.
 */
export function registrationChange(
  { brokerId, brokerEpoch }: Pick<BrokerRegistrationChangeRecord, 'brokerEpoch' | 'brokerId'>,
  change: Partial<BrokerRegistrationChangeRecord>,
): MetadataRecord {
  const unchanged = { fenced: 0, inControlledShutdown: 0, logDirs: [], cordonedLogDirs: null }
  const value = { brokerId, brokerEpoch, ...unchanged, ...change }
  return { type: 'BrokerRegistrationChangeRecord', value }
}
