import { lowest } from '../../base/collections/highest.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import { listOffsets, LOG_START, NEWEST } from '../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import { PrecedingRecords } from '../append/preceding-records.ts'
import type { RetentionLimits } from '../append/retention-limits.ts'
import type { TopicPartition } from '../../storage/index.ts'

/**
 * Asks the leaders which partitions already have a recent record. Retention deletes a log from its
 * start, so such a record protects older ones that are appended after it. The request needs only
 * the ACL DESCRIBE.
 * @param limits the topic's retention limits, which say what is recent
 * @param defaultLimits Kafka's default limits, given if the user may not see the topic's configs.
 * The ages of the topic's records then show what it keeps.
 */
export async function listPrecedingRecords(
  cluster: Cluster,
  places: readonly TopicPartition[],
  limits: RetentionLimits,
  defaultLimits: RetentionLimits | undefined,
): Promise<PrecedingRecords> {
  const recent = { timestamp: limits.oldBefore }
  const listed = await listOffsets(cluster, places, [
    recent,
    ...(defaultLimits ? [NEWEST, LOG_START] : []),
  ])
  let oldBefore = recent.timestamp
  const keeps = places.map((place) => {
    const offsetsOf = listed.get(nameOfPartition(place))
    // A partition's result is a function that returns its offsets, or an error. After an error, no
    // recent record is known.
    if (typeof offsetsOf !== 'function') return false
    if (offsetsOf(recent).offset >= 0n) return true
    const { offset, timestamp } = offsetsOf(NEWEST)
    if (defaultLimits === undefined || timestamp < 0n || offset < offsetsOf(LOG_START).offset)
      return false
    // A broker empties a partition whose newest record has expired, so the topic keeps records of that age.
    const due = defaultLimits.oldBefore
    // A newest record that has only just passed the default retention may be about to be deleted,
    // so it proves no longer retention.
    const isDue = timestamp < due && timestamp >= due - defaultLimits.marginMs
    oldBefore = lowest(oldBefore, isDue ? due : timestamp)
    return !isDue
  })
  return new PrecedingRecords(oldBefore, keeps)
}
