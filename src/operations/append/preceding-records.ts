import type { InputTable } from '../../records/input-table.ts'

/** The part of an input table that gives the timestamps of its rows. */
export type RowTimes = Pick<InputTable, 'timestampOf' | 'defaultTimestamp'>

/**
 * Tracks for an append in which partitions an old record would survive retention by time. A record
 * is old if it has expired or soon will (operations/append/retention-limits.ts). A broker deletes
 * segments from the start of a partition, and stops at the first one whose largest timestamp has
 * not expired. An old record is therefore kept as long as a recent record precedes it.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, deletableSegments and
 * deleteRetentionMsBreachedSegments
 */
export class PrecedingRecords {
  /** A timestamp below this one, in milliseconds, is old. */
  readonly oldBefore: bigint
  /**
   * For each partition that is written, whether it already has a recent record, including those of
   * this command.
   */
  readonly keeps: boolean[]

  constructor(oldBefore: bigint, keeps: readonly boolean[]) {
    this.oldBefore = oldBefore
    this.keeps = [...keeps]
  }

  /**
   * Returns whether a row is old. Only its own timestamp counts, and not the default one, which is
   * the present or a time that the user has named.
   */
  isOld(table: RowTimes, row: number): boolean {
    const time = table.timestampOf(row)
    return time !== undefined && time >= 0n && time < this.oldBefore
  }

  /**
   * Returns whether retention would soon delete a row, because it is old and no recent record
   * precedes it. Call it for all rows in their order, because it also remembers the partition of a
   * recent row.
   * @param to the row's partition, or undefined if that is chosen at random. An old row then counts
   * as lost unless every partition has a recent record.
   */
  isLost(table: RowTimes, row: number, to: number | undefined): boolean {
    const { keeps } = this
    // A recent record already precedes the row in its partition.
    if (to !== undefined && keeps[to] === true) return false
    if (this.isOld(table, row)) return to !== undefined || !keeps.every(Boolean)
    if (to !== undefined)
      keeps[to] = (table.timestampOf(row) ?? table.defaultTimestamp) >= this.oldBefore
    return false
  }
}
