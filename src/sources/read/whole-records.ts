import type { Source } from '../locate/source.ts'
import { type ReadRange, omissionsInRange } from '../locate/elsewhere.ts'
import { type Omission, refuse } from '../omission.ts'
import { findLast } from './last-matches.ts'
import {
  derivedSource,
  type OpenedRecords,
  type RecordSource,
  type SourceReading,
  type SourceSelection,
} from './record-source.ts'

const NO_OFFSETS: ReadRange = { startAt: 'latest', endOffset: 0n }

export interface WholeReading extends Pick<SourceReading, 'deliversPart'> {
  readonly selection: SourceSelection
  /** An export continues a file, which has the start of each partition. */
  readonly isResumed?: boolean | undefined
}

/**
 * Opens the selected records. The survey of the source cannot tell whether they begin on the disk if only a search or the file that is
 * continued shows where they begin, so that is asked here.
 * @throws InvalidArgumentError if some of them are elsewhere
 */
export async function openWhole(
  source: Source,
  { selection, isResumed = false, deliversPart = false }: WholeReading,
  open: (reading: SourceReading) => Promise<OpenedRecords>,
): Promise<OpenedRecords> {
  const { omissions } = source
  const { last } = selection
  if (omissions.isExcused('elsewhere') || (last === undefined && !isResumed))
    return open({ range: selection, deliversPart })
  const records = await open({ range: NO_OFFSETS, deliversPart })
  const omissionsOf = ({ folder, segment }: RecordSource, range: ReadRange): Omission[] =>
    folder === undefined || segment !== undefined ? [] : omissionsInRange(source, folder, range)
  const checkedAtOpening = (each: RecordSource): RecordSource =>
    derivedSource(each, {
      selectsLast: each.selectsLast,
      open: (range) => {
        omissionsOf(each, range).forEach(refuse)
        return each.open(range)
      },
    })
  if (last === undefined) return { ...records, sources: records.sources.map(checkedAtOpening) }
  try {
    for (const each of records.sources) {
      if (omissionsOf(each, selection).length === 0) continue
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
