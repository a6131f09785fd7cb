import type { InputTable } from '../../records/input-table.ts'

export type RowTimes = Pick<InputTable, 'timestampOf' | 'defaultTimestamp'>

/**
 * Knows in which partitions an old record would stay. A broker deletes segments from the start of a partition, and stops at the
 * first one whose largest timestamp has not expired. So a record stays at least as long as each record before it.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, deletableSegments and deleteRetentionMsBreachedSegments
 */
export class PrecedingRecords {
  /** Earlier timestamps are old. */
  readonly oldBefore: bigint
  /** For each partition that is written to, whether it has a record that is not old, also from this command. */
  readonly keeps: boolean[]

  constructor(oldBefore: bigint, keeps: readonly boolean[]) {
    this.oldBefore = oldBefore
    this.keeps = [...keeps]
  }

  /** Only a record's own timestamp counts, and not the present or the time that the user has named. */
  isOld(table: RowTimes, row: number): boolean {
    const time = table.timestampOf(row)
    return time !== undefined && time >= 0n && time < this.oldBefore
  }

  /**
   * Takes the rows in their order, and remembers the partition of a recent one.
   * @param to undefined if chance decides the partition
   */
  isLost(table: RowTimes, row: number, to: number | undefined): boolean {
    const { keeps } = this
    if (to !== undefined && keeps[to] === true) return false
    if (this.isOld(table, row)) return to !== undefined || !keeps.every(Boolean)
    if (to !== undefined)
      keeps[to] = (table.timestampOf(row) ?? table.defaultTimestamp) >= this.oldBefore
    return false
  }
}
