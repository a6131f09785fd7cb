import { type CoordinatorRecord, writeGroupRecord } from '../../protocol/coordinator-record.ts'
import { NEWEST_LEVEL, RECORD_LEVELS } from '../metadata/releases.ts'
import type { CommittedOffset, OffsetKey } from './offset-store.ts'

/**
 * The version in which Kafka 4.1 writes the record of a committed offset. It writes version 1
 * instead if the client chose when the offset expires.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */
const OFFSET_VERSION = 4
/** The version for older brokers, which do not load version 4. */
const EARLIER_OFFSET_VERSION = 3
const OFFSET_VERSION_WITH_EXPIRY = 1

/**
 * Encodes the record of `__consumer_offsets` that commits an offset.
 * @param level the level of metadata.version of the log directory, which decides the record's
 * version
 */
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

/** Encodes the record of `__consumer_offsets` that deletes a committed offset. */
export function offsetTombstone(key: OffsetKey): CoordinatorRecord {
  return writeGroupRecord({ type: 'OffsetCommit', key, value: null }, OFFSET_VERSION)
}
