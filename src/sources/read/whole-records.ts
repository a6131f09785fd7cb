import {
  needsRemote,
  requireAllDirectories,
  requireOnDisk,
  requireWhole,
  SKIPPING,
} from '../locate/losses/parts.ts'
import type { Source } from '../locate/source.ts'
import { findLast } from './last-matches.ts'
import {
  derivedSource,
  type OpenedRecords,
  type RecordSource,
  type SourceSelection,
} from './record-source.ts'

export interface WholeReading {
  readonly selection: SourceSelection
  /** An export continues a file, which has the start of each partition. */
  readonly isResumed?: boolean | undefined
}

/**
 * Opens records for a result that must have all that are selected.
 * @throws InvalidArgumentError as {@link requireWhole}
 */
export async function openWhole(
  source: Source,
  { selection, isResumed }: WholeReading,
  open: () => Promise<OpenedRecords>,
): Promise<OpenedRecords> {
  const { startAt, startTimestamp, last } = selection
  const need = { startAt, startTimestamp, otherwise: SKIPPING }
  if (last === undefined && isResumed !== true) {
    requireWhole(source, need)
    return open()
  }
  requireAllDirectories(source, need)
  const records = await open()
  if (last === undefined) return { ...records, sources: records.sources.map(checkedAtOpening) }
  try {
    for (const each of records.sources) {
      const { folder, segment } = each
      if (folder === undefined || segment !== undefined || !needsRemote(folder, need)) continue
      // Only a search tells whether the disk has as many records as are wanted.
      if ((await findLast(each, selection)).count < last) requireOnDisk([folder], need)
    }
    return records
  } catch (error) {
    await records.close()
    throw error
  }
}

function checkedAtOpening(source: RecordSource): RecordSource {
  const { folder, segment, selectsLast } = source
  if (folder === undefined || segment !== undefined) return source
  return derivedSource(source, {
    selectsLast,
    open: (selection) => {
      requireOnDisk([folder], { ...selection, otherwise: SKIPPING })
      return source.open(selection)
    },
  })
}
