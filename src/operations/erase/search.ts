/**
 * Searches partitions for the records that the `erase` command selects, with the readers and
 * filters of the `read` command. Nothing here changes a file.
 */
import { InvalidArgumentError, type KafkatsError } from '../../base/errors.ts'
import type { LogRecord } from '../../records/record.ts'
import { isBatchDamage } from '../../read/damage.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import type { Search } from '../../read/mistaken-conditions/proof-searches.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import type { PartitionSource, SourceSelection } from '../../read/partition-source.ts'
import type { TimeRange } from '../../read/selection/time-range.ts'
import { OffsetSet } from '../repair/offset-set.ts'
import type { OffsetRange } from '../offset-range.ts'

/**
 * The records to erase. A record is selected if it meets all of the given criteria, and an empty
 * list of offsets allows any offset.
 */
export interface EraseSelection extends TimeRange {
  readonly offsets: readonly OffsetRange[]
  readonly filter: RecordFilter | undefined
}

/** The result of searching one partition. */
export interface Matches {
  readonly offsets: OffsetSet
  /**
   * The damage that kept parts of the log from being searched. It fails the erasure unless recovery
   * removes those parts.
   */
  readonly damage: readonly KafkatsError[]
}

/**
 * Whether the selection has a filter or a time range, so that records must be read to find their
 * offsets.
 */
export function needsSearch({ filter, startTimestamp, endTimestamp }: EraseSelection): boolean {
  return (filter ?? startTimestamp ?? endTimestamp) !== undefined
}

/**
 * Throws InvalidArgumentError for a selection without any criterion, which would erase all records.
 */
export function requireSelection(selection: EraseSelection): void {
  if (selection.offsets.length > 0 || needsSearch(selection)) return
  throw new InvalidArgumentError('nothing was changed, because no records are selected', {
    hint: 'select them with --offset, --key, --header, --where or --timestamp',
  })
}

/**
 * Finds the offsets of the selected records in a partition, including those below its log start
 * offset. A selection of offsets alone is returned without a search.
 */
export async function findMatches(
  source: PartitionSource,
  selection: EraseSelection,
  onNote: (text: string) => void,
): Promise<Matches> {
  if (!needsSearch(selection)) return { offsets: OffsetSet.of(selection.offsets), damage: [] }
  const selections = selectionsIn(source, selection)
  const found = new OffsetSet()
  const damage: KafkatsError[] = []
  for await (const { records } of batchesOf(source, selections, { damage, onNote })) {
    for (const { offset } of records()) found.add(offset, offset)
  }
  return { offsets: found, damage }
}

/**
 * Counts the selected records of a source, as far as they can be read.
 * @param offsets the offsets that count. An empty set allows any offset.
 */
export async function countMatches(
  source: PartitionSource,
  selection: EraseSelection,
  offsets: OffsetSet,
): Promise<{ readonly records: number; readonly hasDamage: boolean }> {
  const damage: KafkatsError[] = []
  const report = { damage, onNote: () => undefined }
  let count = 0
  for await (const { records } of batchesOf(source, selectionsIn(source, selection), report)) {
    try {
      for (const { offset } of records())
        if (offsets.runCount === 0 || offsets.covers(offset, offset)) count++
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      damage.push(error)
    }
  }
  return { records: count, hasDamage: damage.length > 0 }
}

/**
 * Returns a function that finds the first record in the given offsets and times that matches a
 * filter. It skips damage, which {@link findMatches} reports.
 */
export function searchOf(
  sources: readonly PartitionSource[],
  range: Omit<EraseSelection, 'filter'>,
): Search {
  return async (filter, { accepts = () => true } = {}) => {
    for (const source of sources) {
      for await (const batch of batchesOf(source, selectionsIn(source, { ...range, filter })))
        for (const record of recordsUpToDamage(batch))
          if (accepts({ record, source })) return { record, source }
    }
    return undefined
  }
}

/**
 * Yields the records of a batch as far as they can be decoded. Damage is not an error here, because
 * it must be possible to erase such a batch.
 */
function* recordsUpToDamage({ records }: SelectedBatch): Generator<LogRecord, void> {
  try {
    yield* records()
  } catch (error) {
    if (!isBatchDamage(error)) throw error
  }
}

function selectionsIn(
  source: PartitionSource,
  { offsets, ...content }: EraseSelection,
): SourceSelection[] {
  return rangesIn(source, OffsetSet.of(offsets)).map((range) => ({
    ...content,
    ...range,
    includesDeleted: true,
  }))
}

function rangesIn({ partitionDir }: PartitionSource, offsets: OffsetSet): SourceSelection[] {
  if (offsets.runCount === 0 || partitionDir === undefined) return [{}]
  const reader = new ListingReader(partitionDir)
  return offsets.ranges().map(({ firstOffset, lastOffset }) => ({
    startAt: reader.nearest(firstOffset),
    endOffset: lastOffset + 1n,
  }))
}

/**
 * Returns the keys whose newest committed record is erased while an older value stays. In a
 * compacted topic, that older value becomes current again.
 */
export async function revivedKeys(source: PartitionSource, erased: OffsetSet): Promise<Buffer[]> {
  // The first pass collects the keys of the erased records. The second finds for each key whether
  // its newest record is erased, and whether the newest record that stays has a value.
  const keys = new Map<string, { hasValue: boolean; isNewestErased: boolean }>()
  for await (const batch of batchesOf(source, [{}])) {
    if (!erased.reaches(batch.batch.baseOffset, batch.batch.lastOffset)) continue
    for (const { key, offset } of committedRecords(batch)) {
      if (erased.reaches(offset, offset)) keys.set(key, { hasValue: false, isNewestErased: false })
    }
  }
  if (keys.size === 0) return []
  for await (const batch of batchesOf(source, [{}])) {
    for (const { key, offset, hasValue } of committedRecords(batch)) {
      const state = keys.get(key)
      if (state === undefined) continue
      state.isNewestErased = erased.reaches(offset, offset)
      if (!state.isNewestErased) state.hasValue = hasValue
    }
  }
  return [...keys]
    .filter(([, it]) => it.hasValue && it.isNewestErased)
    .map(([key]) => Buffer.from(key, 'latin1'))
}

function* committedRecords(
  batch: SelectedBatch,
): Generator<{ key: string; offset: bigint; hasValue: boolean }, void> {
  if (batch.isCommitted?.() === false) return
  for (const { key, offset, value } of recordsUpToDamage(batch)) {
    if (key !== null) yield { key: key.toString('latin1'), offset, hasValue: value !== null }
  }
}

async function* batchesOf(
  source: PartitionSource,
  selections: readonly SourceSelection[],
  report?: { readonly damage: KafkatsError[]; readonly onNote: (text: string) => void },
): AsyncGenerator<SelectedBatch, void> {
  for (const selection of selections) {
    const pass = await source.open(selection)
    try {
      for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
        if (event.kind === 'batch') yield event
        if (event.kind === 'note' || (event.kind === 'omission' && event.cause === 'overtaken'))
          report?.onNote(event.text)
        if (event.kind === 'damage' || event.kind === 'tail') report?.damage.push(event.error)
        if (event.kind === 'tail') break
      }
    } finally {
      pass.close()
    }
  }
}
