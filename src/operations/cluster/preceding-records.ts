import { lowest } from '../../base/collections/highest.ts'
import type { Cluster } from '../../client/cluster.ts'
import { listOffsets, LOG_START, NEWEST } from '../../client/list-offsets.ts'
import { nameOf, type Place } from '../../client/place.ts'
import type { InputTable } from '../../records/input-table.ts'
import type { RetentionLimits } from './retention-limits.ts'

/**
 * Knows in which partitions an old record would stay. A broker deletes segments from the start of a partition, and stops at the
 * first one whose largest timestamp has not expired. So a record stays at least as long as each record before it.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, deletableSegments and deleteRetentionMsBreachedSegments
 */
export class PrecedingRecords {
  /** Earlier timestamps are old. */
  readonly oldBefore: bigint
  /** For each partition that is written to, whether it has a record that is not old. */
  readonly keeps: readonly boolean[]

  constructor(oldBefore: bigint, keeps: readonly boolean[]) {
    this.oldBefore = oldBefore
    this.keeps = keeps
  }

  /**
   * Asks the leaders, which needs only the ACL DESCRIBE.
   * @param usual the limits of Kafka's defaults, if the user may not see the topic's. Its records then show what it keeps.
   */
  static async list(
    cluster: Cluster,
    places: readonly Place[],
    limits: RetentionLimits,
    usual: RetentionLimits | undefined,
  ): Promise<PrecedingRecords> {
    const recent = { timestamp: limits.oldBefore }
    const listed = await listOffsets(cluster, places, [
      recent,
      ...(usual ? [NEWEST, LOG_START] : []),
    ])
    let oldBefore = recent.timestamp
    const keeps = places.map((place) => {
      const at = listed.get(nameOf(place))
      if (typeof at !== 'function') return false
      if (at(recent).offset >= 0n) return true
      const { offset, timestamp } = at(NEWEST)
      if (usual === undefined || timestamp < 0n || offset < at(LOG_START).offset) return false
      // A broker empties a partition whose newest record has expired, so the topic keeps records of that age.
      const due = usual.oldBefore
      const isDue = timestamp < due && timestamp >= due - usual.marginMs
      oldBefore = lowest(oldBefore, isDue ? due : timestamp)
      return !isDue
    })
    return new PrecedingRecords(oldBefore, keeps)
  }

  /** Only a record's own timestamp counts, and not the present or the time that the user has named. */
  isOld(table: InputTable, row: number): boolean {
    const time = table.timestampOf(row)
    return time !== undefined && time >= 0n && time < this.oldBefore
  }

  /** Whether a row would keep the records that follow it in its partition. */
  isRecent(table: InputTable, row: number): boolean {
    return (table.timestampOf(row) ?? table.defaultTimestamp) >= this.oldBefore
  }
}
