/**
 * Deletes committed offsets by writing tombstones, and expires offsets after
 * `offsets.retention.minutes`. The functions are generators that yield between steps, so other
 * requests may change a group at each `yield`.
 */
import type { OffsetKey } from '../../kafka/internal-topics/groups/offset-store.ts'
import { appendInBatches } from '../coordinator/append.ts'
import type { GroupTable } from './table.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { offsetTombstone } from '../../kafka/internal-topics/groups/offset-record.ts'
import type { Group } from './any-group.ts'

/** The number of offsets that are examined or deleted in one step. */
export const OFFSETS_AT_ONCE = 1000
const BATCH_BYTES = 262_144

/**
 * Deletes offsets whose groups belong to one partition of `__consumer_offsets`, as far as their
 * tombstones can be written.
 * @param shouldDelete is called for each key in the step that writes, because an offset may be
 * committed again between steps
 * @returns false if the partition rejected a batch of tombstones
 */
export function writeOffsetTombstones(
  table: GroupTable,
  partition: number,
  keys: readonly OffsetKey[],
  shouldDelete: (key: OffsetKey) => boolean,
): Generator<void, boolean, void> {
  const { log, offsets } = table
  return appendInBatches(keys, {
    maxBytes: Math.min(BATCH_BYTES, log.maxBatchBytes(partition)),
    recordOf: (key) => (shouldDelete(key) ? offsetTombstone(key) : undefined),
    append: (records, gone) => {
      if (typeof log.append(partition, records) === 'string') return false
      for (const key of gone) offsets.remove(key)
      return true
    },
  })
}

/** Deletes the offsets that have expired, and the groups that are left with nothing. Each group takes at least one step. */
export function* expireOffsets(
  table: GroupTable,
  retentionMs: number,
): Generator<void, void, void> {
  const { offsets } = table
  for (const group of table.all()) {
    yield
    const { groupId } = group
    // Share groups never expire. An unsupported group appears as an empty one, but may be in use.
    if (group.type === 'share' || table.unsupportedGroups.has(groupId)) continue
    yield* offsets.settleInSteps(groupId)
    yield* expireOffsetsOfGroup(table, retentionMs, group)
    yield* offsets.settleInSteps(groupId)
    // The group may have been deleted or replaced since the first step.
    if (table.find(groupId) !== group || group.state !== 'Empty') continue
    if (offsets.ofGroup(groupId).size > 0 || offsets.hasPending(groupId)) continue
    runToCompletion(table.delete(groupId))
  }
}

function* expireOffsetsOfGroup(
  table: GroupTable,
  retentionMs: number,
  group: Group,
): Generator<void, void, void> {
  const keyChunk: OffsetKey[] = []
  for (const key of table.offsets.eachOf(group.groupId)) {
    if (keyChunk.push(key) < OFFSETS_AT_ONCE) continue
    yield* expireAmong(table, retentionMs, group, keyChunk.splice(0))
    yield
  }
  yield* expireAmong(table, retentionMs, group, keyChunk)
}

function* expireAmong(
  table: GroupTable,
  retentionMs: number,
  group: Group,
  keys: readonly OffsetKey[],
): Generator<void, void, void> {
  const { groupId } = group
  let isSubscribed = subscriptionTestOf(group)
  const isExpired = (key: OffsetKey): boolean =>
    hasExpired(table, retentionMs, group, key, isSubscribed)
  const steps = writeOffsetTombstones(table, table.log.partitionFor(groupId), keys, isExpired)
  while (table.find(groupId) === group && steps.next().done !== true) {
    yield
    isSubscribed = subscriptionTestOf(group)
  }
}

/**
 * Whether an offset has expired. An offset never expires while the group subscribes to its topic or
 * a transaction has a pending offset for it.
 *
 * Kafka: ClassicGroup.offsetExpirationCondition, OffsetMetadataManager.cleanupExpiredOffsets
 */
function hasExpired(
  table: GroupTable,
  retentionMs: number,
  group: Group,
  key: OffsetKey,
  isSubscribed: (topic: string) => boolean,
): boolean {
  const { offsets } = table
  const committed = offsets.get(key)
  if (committed === undefined || offsets.isPending(key)) return false
  if (isSubscribed(key.topic)) return false
  // Retention counts from the commit, or from the time at which a classic group that has had
  // members became Empty. While such a group has members, offsets expire only if it is Stable and
  // its subscriptions are known.
  let since = committed.commitTimestamp
  if (group.type === 'classic' && group.protocolType !== null) {
    if (group.state === 'Empty') {
      if (group.stateTimestamp !== -1n) since = group.stateTimestamp
    } else if (group.state !== 'Stable' || group.subscribedTopics === undefined) {
      return false
    }
  }
  const now = BigInt(table.clock.now())
  // A commit that named its own retention has a fixed time of expiry.
  if (committed.expireTimestamp !== -1n) return now >= committed.expireTimestamp
  return now - since >= BigInt(retentionMs)
}

/**
 * Returns a test of whether the group subscribes to a topic. It remembers the last answer, because
 * a pattern may match thousands of topics and the offsets of one topic come together.
 */
export function subscriptionTestOf(group: Group): (topic: string) => boolean {
  let last: string | undefined
  let isSubscribed = false
  return (topic) => {
    if (topic !== last) isSubscribed = group.isSubscribedTo(topic)
    last = topic
    return isSubscribed
  }
}
