import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import { writeMetadataRecord } from '../../protocol/metadata-record.ts'
import { RECORD_LEVELS } from './releases.ts'

/** Returns whether a level of metadata.version has transactions of metadata records. */
export const hasMetadataTransactions = (level: number): boolean =>
  level >= RECORD_LEVELS.transactions

/** Returns whether a level of metadata.version records the log directory of each replica. */
export const hasDirectories = (level: number): boolean => level >= RECORD_LEVELS.directories

/** Encodes a record in the version that a level of metadata.version calls for. */
export function encodeMetadataRecord(record: MetadataRecord, level: number): Buffer {
  return writeMetadataRecord(record, recordVersion(record, level))
}

/**
 * Returns the version in which a controller writes a record at a level of metadata.version.
 *
 * Kafka: server/common/MetadataVersion.java
 */
export function recordVersion(record: MetadataRecord, level: number): number {
  const { migrations, directories, eligibleReplicas, cordonedDirectories } = RECORD_LEVELS
  switch (record.type) {
    case 'PartitionRecord':
    case 'PartitionChangeRecord':
      return level >= eligibleReplicas ? 2 : level >= directories ? 1 : 0
    case 'RegisterBrokerRecord':
      if (level >= cordonedDirectories) return 4
      return level >= directories ? 3 : level >= migrations ? 2 : 1
    case 'BrokerRegistrationChangeRecord':
      // Kafka writes the oldest version that has a field for the change.
      return record.value.logDirs.length > 0 ? 2 : record.value.inControlledShutdown !== 0 ? 1 : 0
    default:
      return 0
  }
}
