/**
 * Refuses a read that would be incomplete because some of its records are stored elsewhere, such as
 * in the bucket of a tiered topic. The survey of a source (sources/locate/survey.ts) normally
 * decides that from the selected range. With `--last` or a resumed export the start of the range is
 * not known in advance, so this file checks it once it is. An omission is a part of the source that
 * the answer lacks (sources/omission.ts).
 */
import type { Source } from '../sources/locate/source.ts'
import {
  type RequestedRange,
  omissionsInRange,
} from '../sources/locate/skipped/elsewhere-omissions.ts'
import { type Omission, refuse } from '../sources/omission.ts'
import { findLast } from './last/last-matches.ts'
import {
  derivedSource,
  type OpenedRecords,
  type PartitionSource,
  type SourceReading,
  type SourceSelection,
} from './partition-source.ts'

/** An empty range, for which the survey finds nothing missing. */
const NO_OFFSETS: RequestedRange = { startAt: 'latest', endOffset: 0n }

export interface CompleteReadOptions extends Pick<SourceReading, 'deliversPart'> {
  readonly selection: SourceSelection
  /**
   * Whether an export continues an existing file, from which it learns the start offset of each
   * partition.
   */
  readonly isResumed?: boolean | undefined
}

/**
 * Opens the selected records with `open`, and checks that they all are in the named files. Close
 * the result.
 * @throws InvalidArgumentError if some of them are stored elsewhere
 */
export async function openCompleteRecords(
  source: Source,
  { selection, isResumed = false, deliversPart = false }: CompleteReadOptions,
  open: (reading: SourceReading) => Promise<OpenedRecords>,
): Promise<OpenedRecords> {
  const { omissions } = source
  const { last } = selection
  // Nothing is left to check here if records that are stored elsewhere may be missing, or if the
  // start is known, so that the survey can decide.
  if (omissions.isExcused('elsewhere') || (last === undefined && !isResumed))
    return open({ range: selection, deliversPart })
  const records = await open({ range: NO_OFFSETS, deliversPart })
  const omissionsOf = (
    { partitionDir, segment }: PartitionSource,
    range: RequestedRange,
  ): Omission[] =>
    // Only a whole partition directory is checked, and not a cluster's partition or a single
    // segment.
    partitionDir === undefined || segment !== undefined
      ? []
      : omissionsInRange(source, partitionDir, range)
  const checkedAtOpening = (each: PartitionSource): PartitionSource =>
    derivedSource(each, {
      selectsLast: each.selectsLast,
      open: (range) => {
        omissionsOf(each, range).forEach(refuse)
        return each.open(range)
      },
    })
  // A resumed export learns its start offset when it opens each partition, so the check waits until
  // then.
  if (last === undefined) return { ...records, sources: records.sources.map(checkedAtOpening) }
  try {
    for (const each of records.sources) {
      if (omissionsOf(each, selection).length === 0) continue
      // The selected range is incomplete, but that does not matter if the named files have enough
      // last records after the missing part.
      const { count, start } = await findLast(each, selection)
      omissionsOf(each, count < last ? selection : { ...selection, ...start }).forEach(
        omissions.add,
      )
    }
    if (!deliversPart) omissions.refuse('elsewhere')
    return records
  } catch (error) {
    await records.close()
    throw error
  }
}
