/**
 * Detects a TRUNCATE of the database table that would make the result of `--latest-per-key` on a
 * Debezium topic wrong.
 */
import type { LogRecord } from '../../../records/record.ts'
import { yieldToEventLoop } from '../../../sources/operation.ts'
import { ChosenOffsets } from '../../../read/selection/chosen-offsets.ts'
import { consume } from '../../../read/consume.ts'
import type { PartitionTable, TableCheck } from '../../../read/decoding.ts'
import { NO_FILTER, RecordFilter } from '../../../read/filter/record-filter.ts'
import { offsetAt, type OffsetList } from '../../../base/collections/offset-list.ts'
import type { PartitionSource } from '../../../read/partition-source.ts'
import { WrongRecordsError } from '../../../read/wrong-records-error.ts'
import { REPORTED_ELSEWHERE } from '../../../sources/omission.ts'

type RecordLocation = Pick<LogRecord, 'offset' | 'timestamp'> & { readonly source: PartitionSource }

/**
 * Returns the check for one topic, which is called with the latest records of each partition.
 * Debezium writes a TRUNCATE as a single event without a key, into one partition, and writes no
 * deletions for it. The result is therefore right only if all its rows are newer than that event,
 * and the check throws WrongRecordsError otherwise.
 *
 * @param decoded wraps a partition so that its values are decoded
 */
export function truncationCheck(decoded: (source: PartitionSource) => PartitionSource): TableCheck {
  const filter = new RecordFilter({ ...NO_FILTER, valuePattern: /"op":"t"/ })
  const tables: PartitionTable[] = []
  let latestTruncation: RecordLocation | undefined
  const firstRows = new Map<PartitionTable, RecordLocation | undefined>()
  return async (table) => {
    tables.push(table)
    // `table.offsets` has the offsets of the partition's rows, and `table.keyless` those of its
    // records without a key. Within one partition, the offsets show whether a row is older than the
    // last TRUNCATE.
    const ownTruncation = await findLast(table, decoded(table.source), table.keyless, filter)
    if (
      ownTruncation !== undefined &&
      (offsetAt(table.offsets, 0) ?? ownTruncation.offset) < ownTruncation.offset
    )
      throw truncatedError(ownTruncation)
    const isLatest =
      ownTruncation !== undefined &&
      (latestTruncation === undefined || ownTruncation.timestamp > latestTruncation.timestamp)
    if (isLatest) latestTruncation = ownTruncation
    const event = latestTruncation
    if (event === undefined) return
    // In other partitions, the timestamp of the first row must show it. A newer TRUNCATE is
    // compared with all partitions so far, and a known one only with this partition.
    for (const each of isLatest ? tables : [table]) {
      if (each.source.partition === event.source.partition) continue
      const first = { ...each.offsets, to: Math.min(each.offsets.to, 1) }
      if (!firstRows.has(each)) firstRows.set(each, await findLast(each, each.source, first))
      const time = firstRows.get(each)?.timestamp
      // A row of the same millisecond may be before or after the TRUNCATE. It counts as older,
      // unless the user has started the read at that timestamp.
      const isOlder = time === event.timestamp ? time !== each.selection.startTimestamp : undefined
      if (time !== undefined && (isOlder ?? time < event.timestamp)) throw truncatedError(event)
    }
  }
}

/**
 * Returns the last of the records at `offsets` that the filter selects, or undefined. Damage is
 * ignored, because the read that found these offsets has reported it.
 */
async function findLast(
  { selection, signal }: PartitionTable,
  source: PartitionSource,
  offsets: OffsetList,
  filter?: RecordFilter,
): Promise<RecordLocation | undefined> {
  const [startAt, last] = [offsetAt(offsets, 0), offsetAt(offsets, offsets.to - 1)]
  if (last === undefined) return undefined
  const chosen = new ChosenOffsets(offsets)
  const pass = await source.open({ ...selection, startAt, endOffset: last + 1n, chosen, filter })
  let found: RecordLocation | undefined
  await consume(pass, source, {
    skipDamaged: true,
    signal,
    yieldToEventLoop,
    ...REPORTED_ELSEWHERE,
    take: ({ records }) => {
      for (const { offset, timestamp } of records()) found = { source, offset, timestamp }
      return true
    },
  }).finally(() => pass.close())
  return found
}

function truncatedError({ source, offset, timestamp }: RecordLocation): WrongRecordsError {
  return new WrongRecordsError(
    `the table was truncated at offset ${offset} of ${source.name}, but --latest-per-key would keep rows from before that`,
    {
      hint: `begin after the TRUNCATE, with --offset ${offset + 1n} if the topic has one partition, and otherwise with --timestamp ${timestamp}`,
    },
  )
}
