import { OffsetOutOfRangeError } from '../../base/errors.ts'
import { isDamage } from './damage.ts'
import type { SourcePass } from './record-pass.ts'
import type { RecordSource, SourceSelection } from './record-source.ts'

/** What a first pass has found of the last records that are selected. */
export interface LastRecords {
  /** At most `selection.last`. */
  readonly count: number
  /** Makes a selection begin with them, or before damage that may have hidden one. */
  readonly start: Pick<SourceSelection, 'startAt' | 'last'>
}

/** The last selected offsets of a range. */
interface Found {
  readonly offsets: readonly bigint[]
  /** The offset of an open transaction at which the search has stopped. */
  readonly stopsAt?: bigint | undefined
}

/** Stands for the offset of a record that may have a false one, and that no other record precedes. */
const UNKNOWN_OFFSET = -1n

/**
 * Opens a source. With a filter or a range of time, `last` counts the records that are selected: a first pass finds the offset
 * that they begin with. Throws what opening throws.
 */
export async function openSelected(
  source: RecordSource,
  selection: SourceSelection,
): Promise<SourcePass> {
  if (selection.last === undefined || isWhole(selection) || source.selectsLast === true) {
    return source.open(selection)
  }
  const { count, start } = await findLast(source, selection)
  const isFromStart = (selection.startAt ?? 'earliest') === 'earliest'
  const wantsEarlier = isFromStart && count < selection.last
  return source.open({ ...selection, ...start, wantsEarlier })
}

/** Whether all records are selected, so that a source can count the last ones by itself. */
function isWhole({ filter, startTimestamp, endTimestamp }: SourceSelection): boolean {
  return (filter ?? startTimestamp ?? endTimestamp) === undefined
}

/** Makes the first pass. */
export async function findLast(
  source: RecordSource,
  selection: SourceSelection,
): Promise<LastRecords> {
  const { last = 0, startAt = 'earliest', startTimestamp } = selection
  if (last === 0) return beginningWith({ offsets: [] })
  const isBackward = !isWhole(selection) && startAt === 'earliest' && startTimestamp === undefined
  const found = isBackward ? await searchBackward(source, selection, last) : undefined
  if (found !== undefined) return beginningWith(found)
  const { offsets, hasDamage, stopsAt } = await search(source, selection, last)
  if (!hasDamage || (offsets.length === last && offsets[0] !== UNKNOWN_OFFSET))
    return beginningWith({ offsets, stopsAt })
  const start = { startAt: selection.startAt, last: isWhole(selection) ? last : undefined }
  return { count: offsets.length, start }
}

/** Without any record, the pass begins at the open transaction, so that it names it. */
function beginningWith({ offsets, stopsAt }: Found): LastRecords {
  const startAt = offsets[0] ?? stopsAt ?? 'latest'
  return { count: offsets.length, start: { startAt, last: undefined } }
}

/** Joins what was found in two ranges. A read does not reach the later one if it stops in the earlier one. */
function joined(earlier: Found, later: Found, last: number): Found {
  if (earlier.stopsAt !== undefined) return earlier
  return { ...later, offsets: earlier.offsets.concat(later.offsets).slice(-last) }
}

/** Searches ever earlier ranges. Undefined if damage or a change of the log leaves it in doubt that they fit together. */
async function searchBackward(
  source: RecordSource,
  selection: SourceSelection,
  last: number,
): Promise<Found | undefined> {
  let found: Found = { offsets: [] }
  let { endOffset } = selection
  try {
    for (const startAt of source.backwardStarts?.(selection) ?? []) {
      const range = await search(source, { ...selection, startAt, endOffset }, last)
      if (range.hasDamage) return undefined
      found = joined(range, found, last)
      if (found.offsets.length === last) return found
      endOffset = startAt
    }
  } catch (error) {
    if (error instanceof OffsetOutOfRangeError) return undefined
    throw error
  }
  if (endOffset === selection.endOffset) return undefined
  const rest = await search(source, { ...selection, endOffset }, last)
  return rest.hasDamage ? undefined : joined(rest, found, last)
}

/** Finds the last selected offsets in one pass. A record whose offset may be false gets the lowest that it can have. */
async function search(
  source: RecordSource,
  selection: SourceSelection,
  last: number,
): Promise<Found & { readonly hasDamage: boolean }> {
  const own = isWhole(selection) ? last : undefined
  const pass = await source.open({ ...selection, last: own, follow: false, output: undefined })
  const offsets: bigint[] = []
  let hasDamage = false
  let isDoubted = false
  let stopsAt: bigint | undefined
  try {
    for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
      if (event.kind === 'tail') break
      if (event.kind === 'note') stopsAt ??= event.stopsAt
      hasDamage ||= event.kind === 'damage'
      const lowest = isDoubted ? offsetAfter(offsets.at(-1)) : undefined
      isDoubted = event.kind === 'doubted'
      if (event.kind !== 'batch') continue
      try {
        for (const { offset } of event.records()) offsets.push(lowest ?? offset)
      } catch (error) {
        // The second pass comes upon it too, if it is in its range.
        if (!isDamage(error)) throw error
      }
      if (offsets.length > 2 * last) offsets.splice(0, offsets.length - last)
    }
  } finally {
    pass.close()
  }
  return { offsets: offsets.slice(-last), hasDamage, stopsAt }
}

function offsetAfter(offset: bigint | undefined): bigint {
  return offset === undefined ? UNKNOWN_OFFSET : offset + 1n
}
