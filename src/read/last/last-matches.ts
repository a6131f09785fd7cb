/**
 * Implements `--last N` together with a filter or a time range, where the last N matching records
 * cannot be counted from batch headers. A first pass, which is one ordered walk over a partition,
 * finds the offset of the first of them, and the real read begins there.
 * read/last/last-records.ts handles `--last` when every record counts.
 */
import { OffsetOutOfRangeError } from '../../base/errors.ts'
import { isBatchDamage } from '../damage.ts'
import type { PartitionPass } from '../partition/listing-pass.ts'
import type { PartitionSource, SourceSelection } from '../partition-source.ts'

/** The result of the first pass. */
export interface LastRecords {
  /** The number of records that were found, which is at most `selection.last`. */
  readonly count: number
  /**
   * The fields that make a selection begin at those records, or before damage that may have hidden
   * one.
   */
  readonly start: Pick<SourceSelection, 'startAt' | 'last'>
}

/** The offsets of the last selected records in a range. */
interface FoundOffsets {
  readonly offsets: readonly bigint[]
  /** The offset of an open transaction at which the search has stopped. */
  readonly stopsAt?: bigint | undefined
}

/**
 * A stand-in for the offset of a record whose offset may be false, and before which no other record
 * was found.
 */
const UNKNOWN_OFFSET = -1n

/**
 * Opens a pass over a source, in which `last` counts the selected records even with a filter or a
 * time range. Commands use this in place of `source.open`, and it throws the same errors.
 */
export async function openSelected(
  source: PartitionSource,
  selection: SourceSelection,
): Promise<PartitionPass> {
  if (selection.last === undefined || isUnfiltered(selection) || source.selectsLast === true) {
    return source.open(selection)
  }
  const { count, start } = await findLast(source, selection)
  const isFromStart = (selection.startAt ?? 'earliest') === 'earliest'
  const wantsEarlier = isFromStart && count < selection.last
  return source.open({ ...selection, ...start, wantsEarlier })
}

/**
 * Whether the selection has no filter and no time range, so that a source can count the last
 * records by itself.
 */
function isUnfiltered({ filter, startTimestamp, endTimestamp }: SourceSelection): boolean {
  return (filter ?? startTimestamp ?? endTimestamp) === undefined
}

/** Makes the first pass, and returns where the last `selection.last` selected records begin. */
export async function findLast(
  source: PartitionSource,
  selection: SourceSelection,
): Promise<LastRecords> {
  const { last = 0, startAt = 'earliest', startTimestamp } = selection
  if (last === 0) return beginningWith({ offsets: [] })
  // Searching backward serves only a filtered read from the log start. Without a filter, the source
  // finds the last records by itself.
  const isBackward =
    !isUnfiltered(selection) && startAt === 'earliest' && startTimestamp === undefined
  const found = isBackward ? await searchBackward(source, selection, last) : undefined
  if (found !== undefined) return beginningWith(found)
  const { offsets, hasDamage, stopsAt } = await search(source, selection, last)
  // Damage does not move the start if enough records were found, and the first has a known offset.
  if (!hasDamage || (offsets.length === last && offsets[0] !== UNKNOWN_OFFSET))
    return beginningWith({ offsets, stopsAt })
  // The damage may hide one of the last records, so the read keeps its own start, and meets that
  // damage.
  const start = { startAt: selection.startAt, last: isUnfiltered(selection) ? last : undefined }
  return { count: offsets.length, start }
}

/**
 * Returns the result for the offsets that were found. If there are none, the read begins at the
 * open transaction, if any, so that it reports that.
 */
function beginningWith({ offsets, stopsAt }: FoundOffsets): LastRecords {
  const startAt = offsets[0] ?? stopsAt ?? 'latest'
  return { count: offsets.length, start: { startAt, last: undefined } }
}

/**
 * Joins the results of two adjacent ranges. If the earlier one stops at an open transaction, a read
 * never reaches the later one.
 */
function joinRanges(earlier: FoundOffsets, later: FoundOffsets, last: number): FoundOffsets {
  if (earlier.stopsAt !== undefined) return earlier
  return { ...later, offsets: earlier.offsets.concat(later.offsets).slice(-last) }
}

/**
 * Searches ever earlier ranges until it has enough records. Returns undefined if the log has to be
 * searched forward instead, such as when damage or a change of the log makes it uncertain that the
 * ranges fit together.
 */
async function searchBackward(
  source: PartitionSource,
  selection: SourceSelection,
  last: number,
): Promise<FoundOffsets | undefined> {
  let found: FoundOffsets = { offsets: [] }
  let { endOffset } = selection
  try {
    for (const startAt of source.backwardStarts?.(selection) ?? []) {
      const range = await search(source, { ...selection, startAt, endOffset }, last)
      if (range.hasDamage) return undefined
      found = joinRanges(range, found, last)
      if (found.offsets.length === last) return found
      endOffset = startAt
    }
  } catch (error) {
    if (error instanceof OffsetOutOfRangeError) return undefined
    throw error
  }
  // The source has offered no start, so nothing was searched yet.
  if (endOffset === selection.endOffset) return undefined
  const rest = await search(source, { ...selection, endOffset }, last)
  return rest.hasDamage ? undefined : joinRanges(rest, found, last)
}

/**
 * Finds the last selected offsets in one forward pass. A record whose offset may be false gets the
 * lowest offset that it can have.
 */
async function search(
  source: PartitionSource,
  selection: SourceSelection,
  last: number,
): Promise<FoundOffsets & { readonly hasDamage: boolean }> {
  const own = isUnfiltered(selection) ? last : undefined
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
      // A `doubted` event says that the offsets of the batch right after it may be false.
      const lowest = isDoubted ? offsetAfter(offsets.at(-1)) : undefined
      isDoubted = event.kind === 'doubted'
      if (event.kind !== 'batch') continue
      try {
        for (const { offset } of event.records()) offsets.push(lowest ?? offset)
      } catch (error) {
        // The real read finds this damage too, and reports it, if it is in its range.
        if (!isBatchDamage(error)) throw error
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
