/**
 * Builds the records of `__consumer_offsets` that renew the offsets of groups. A renewed offset
 * counts as just committed, so it is kept for a whole `offsets.retention.minutes` again.
 */
import { type CoordinatorRecord, writeGroupRecord } from '../../protocol/coordinator-record.ts'
import { offsetRecord } from './offset-record.ts'
import type { GroupReplay } from './replay.ts'

/**
 * The version in which Kafka 4.1 writes the records of classic groups.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */
export const GROUP_VERSION = 3

/**
 * Returns a record that resets the time at which a classic group became empty to `now`. The offsets
 * of a classic group without members expire by that time, whenever they were committed. Returns
 * undefined for any other group.
 *
 * Kafka: ClassicGroup.offsetExpirationCondition
 */
export function emptySinceRecord(
  replay: GroupReplay,
  group: string,
  now: bigint,
): CoordinatorRecord | undefined {
  const stored = replay.classicValueOf(group)
  if (stored === undefined || stored.members.length > 0 || stored.protocolType === '')
    return undefined
  const value = { ...stored, currentStateTimestamp: now }
  return writeGroupRecord({ type: 'GroupMetadata', key: { group }, value }, GROUP_VERSION)
}

/**
 * Yields the records that commit all offsets again at `now`. It skips a key that an open
 * transaction has also written, because the new commit would override the transaction's.
 * @param level the level of metadata.version, which decides the records' version
 */
export function* renewalRecords(
  replay: GroupReplay,
  now: bigint,
  level: number,
): Generator<CoordinatorRecord, void, void> {
  const { offsets } = replay
  for (const { groupId } of replay.groups()) {
    const keys = [...offsets.keysOf(groupId)]
    const emptied = keys.length === 0 ? undefined : emptySinceRecord(replay, groupId, now)
    if (emptied !== undefined) yield emptied
    for (const key of keys) {
      const committed = offsets.get(key)
      if (committed === undefined || offsets.isPending(key)) continue
      const { offset, leaderEpoch, metadata, topicId, recordOffset } = committed
      const renewed = { offset, leaderEpoch, metadata, topicId, recordOffset }
      yield offsetRecord(key, { ...renewed, commitTimestamp: now, expireTimestamp: -1n }, level)
    }
  }
}
