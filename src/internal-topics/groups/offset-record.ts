import { type CoordinatorRecord, writeGroupRecord } from '../../protocol/coordinator-record.ts'
import { NEWEST_LEVEL, RECORD_LEVELS } from '../metadata/releases.ts'
import type { CommittedOffset, OffsetKey } from './offset-store.ts'

/**
 * The records of committed offsets as Kafka 4.1 writes them: in version 4, or 1 if the client chose when they expire.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */
const OFFSET_VERSION = 4
/** Where brokers do not load that one. */
const EARLIER_OFFSET_VERSION = 3
const OFFSET_VERSION_WITH_EXPIRY = 1

/** @param level of metadata.version of the directory */
export function offsetRecord(
  key: OffsetKey,
  committed: CommittedOffset,
  level = NEWEST_LEVEL,
): CoordinatorRecord {
  const version = level >= RECORD_LEVELS.offsetsInVersion4 ? OFFSET_VERSION : EARLIER_OFFSET_VERSION
  const hasExpiry = committed.expireTimestamp !== -1n
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = committed
  return writeGroupRecord(
    {
      type: 'OffsetCommit',
      key,
      value: { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId },
    },
    hasExpiry ? OFFSET_VERSION_WITH_EXPIRY : version,
  )
}

export function offsetTombstone(key: OffsetKey): CoordinatorRecord {
  return writeGroupRecord({ type: 'OffsetCommit', key, value: null }, OFFSET_VERSION)
}
