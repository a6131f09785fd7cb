/**
 * The extra searches with which the checks of `--where` (read/mistaken-conditions/check.ts)
 * ask whether any record supports a condition. Each search stops at its first match.
 */
import { closeAfter } from '../../base/close-after.ts'
import type { LogRecord } from '../../records/record.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { consume, type ConsumeOptions } from '../consume.ts'
import { NO_FILTER, RecordFilter } from '../filter/record-filter.ts'
import type { PartitionSource, SourceSelection } from '../partition-source.ts'
import type { Expression } from '../where/condition-syntax.ts'
import { REPORTED_ELSEWHERE } from '../../sources/omission.ts'

/**
 * The limits of the `early` search. Most signs of a mistake are looked for only in this many
 * records or bytes, so that a right condition costs no second search of the log.
 */
const EARLY_RECORDS = 1000n
const EARLY_BYTES = 1024 * 1024

export interface FoundRecord {
  readonly record: LogRecord
  readonly source: PartitionSource
}

export interface SearchControl {
  /** A further test. Only the selected records that it accepts count as a match. */
  readonly accepts?: (found: FoundRecord) => boolean
  /** Returns true to end the search without a match. */
  readonly isDone?: () => boolean
}

/**
 * Finds the first record that a filter selects; undefined if there is none. The record's bytes may
 * be reused by the next search.
 */
export type Search = (
  filter: RecordFilter,
  control?: SearchControl,
) => Promise<FoundRecord | undefined>

/**
 * The three scopes in which a check can search for a record that proves a name, a word or a kind of
 * value right. The command's other filters do not apply to them.
 */
export interface ProofSearches {
  /** Searches the whole logs. It is the same function as `selected` if no range is selected. */
  readonly all: Search
  /** Searches the selected offsets and times. */
  readonly selected: Search
  /** Searches only the first records of the selected offsets and times. */
  readonly early: Search
}

interface SourceRange {
  readonly source: PartitionSource
  readonly range: SourceSelection
}

/**
 * Returns the searches over a range of some sources. They skip damage silently, because the
 * command's own search reports it.
 */
export function proofSearchesOf(
  sources: readonly PartitionSource[],
  range: SourceSelection,
  signal?: AbortSignal,
): Omit<ProofSearches, 'all'> {
  const parts = sources.map((source) => ({ source, range }))
  let first: Promise<SourceRange[]> | undefined
  return {
    selected: (filter, control) => search(parts, filter, control, signal),
    early: async (filter, control) =>
      search(await (first ??= earlyPartsOf(parts, signal)), filter, control, signal),
  }
}

/**
 * Returns a filter with the given expressions as its conditions.
 * @param others the other criteria of the filter, whose own conditions are replaced
 */
export function conditionFilterOf(
  parts: readonly Expression[],
  ignoreCase = false,
  others = NO_FILTER,
): RecordFilter {
  const conditions = parts.map((expression) => ({ expression, ignoreCase }))
  return new RecordFilter({ ...others, conditions })
}

async function search(
  parts: readonly SourceRange[],
  filter: RecordFilter,
  { accepts = () => true, isDone = () => false }: SearchControl = {},
  signal?: AbortSignal,
): Promise<FoundRecord | undefined> {
  let found: FoundRecord | undefined
  for (const { source, range } of parts) {
    await walk(
      { source, range: { ...range, filter } },
      {
        signal,
        onPassed: () => !isDone(),
        take: ({ records }) => {
          for (const record of records()) {
            if (!accepts({ record, source })) continue
            found = { record, source }
            return false
          }
          return !isDone()
        },
      },
    )
    if (found !== undefined || isDone()) break
  }
  return found
}

/** Returns the parts shortened to the records of the `early` search. */
async function earlyPartsOf(
  parts: readonly SourceRange[],
  signal?: AbortSignal,
): Promise<SourceRange[]> {
  const first: SourceRange[] = []
  let [offsets, bytes] = [0n, 0]
  const needsMore = (): boolean => offsets < EARLY_RECORDS && bytes < EARLY_BYTES
  for (const part of parts) {
    let end: bigint | undefined
    await walk(part, {
      signal,
      take: ({ batch }) => {
        end = batch.lastOffset + 1n
        offsets += end - batch.baseOffset
        bytes += batch.sizeInBytes
        return needsMore()
      },
    })
    const { endOffset = end } = part.range
    if (end !== undefined && endOffset !== undefined)
      first.push({
        ...part,
        range: { ...part.range, endOffset: end < endOffset ? end : endOffset },
      })
    if (!needsMore()) break
  }
  return first
}

async function walk(
  { source, range }: SourceRange,
  options: Pick<ConsumeOptions, 'take' | 'onPassed' | 'signal'>,
): Promise<void> {
  await closeAfter(await source.open(range), async (pass) => {
    const silent = { skipDamaged: true, ...REPORTED_ELSEWHERE, yieldToEventLoop }
    await consume(pass, source, { ...options, ...silent })
  })
  options.signal?.throwIfAborted()
}
