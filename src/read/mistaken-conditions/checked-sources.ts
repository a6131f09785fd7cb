/**
 * Runs the checks of `--where` for likely mistakes (read/mistaken-conditions/check.ts) at
 * the right moments of a read: before its first record, and at the end of each partition. A pass is
 * one ordered walk over a partition's records.
 */
import type { Decoding } from '../decoding.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import type { ReadEvent } from '../partition/listing-pass.ts'
import { derivedSource, type PartitionSource, type SourceSelection } from '../partition-source.ts'
import { hasAnySpelling } from './absences.ts'
import { checkedTerms, noteMistakes, refuseMistakes } from './check.ts'
import { proofSearchesOf } from './proof-searches.ts'
import { mismatchesOf } from './mismatches.ts'
import { hasUnparsedValues, refuseUnparsed } from './unparsed.ts'

export interface CheckOptions {
  readonly selection: SourceSelection
  readonly decoding: Decoding
  readonly signal?: AbortSignal | undefined
  readonly onNote: (text: string) => void
}

/**
 * Wraps sources so that opening the first of them throws InvalidArgumentError for a mistake in the
 * conditions.
 *
 * That first check mostly reads only the early records, so that a search for a rare field is not
 * done twice. Two mistakes therefore throw only at the end of a pass: a field that the search has
 * found only with another kind of value, and one that occurs only in another letter case.
 *
 * @param decoded the stored partitions as the filter sees them
 * @param logs the same partitions, without the bounds that the caller may have given each
 */
export function checkedSources(
  sources: readonly PartitionSource[],
  { decoded, logs }: Readonly<Record<'decoded' | 'logs', readonly PartitionSource[]>>,
  filter: RecordFilter,
  { selection, decoding, signal, onNote }: CheckOptions,
): PartitionSource[] {
  const { follow, startAt, startsInFile, endOffset, startTimestamp, endTimestamp } = selection
  const whole: SourceSelection = {
    maxDecompressedBytes: selection.maxDecompressedBytes,
    isolation: 'read_uncommitted',
    // The checks skip a value that cannot be decoded. The search itself reports it, if it gets
    // there.
    corrects: true,
  }
  // A read that follows often begins at the log end, so its conditions are checked against the
  // whole log.
  const range =
    follow === true ? {} : { startAt, startsInFile, endOffset, startTimestamp, endTimestamp }
  const { selected, early } = proofSearchesOf(decoded, { ...whole, ...range }, signal)
  const bounds = [startAt, endOffset, startTimestamp, endTimestamp]
  const isWhole =
    logs === decoded && (follow === true || bounds.every((it) => (it ?? 'earliest') === 'earliest'))
  const all = isWhole ? selected : proofSearchesOf(logs, whole, signal).selected
  const records = { all, selected, early }
  // Each check runs at most once. `checkFirst` runs before the first record, and `checkEnd` runs
  // the others if the search has given cause: `checkValues` for values that are not JSON,
  // `checkKinds` to repeat the first check on the whole range, and `checkSpellings` for missing
  // fields that may occur in another letter case.
  const checkValues = once(() => refuseUnparsed(filter, { ...records, decoding }))
  const checkKinds = once(() => refuseMistakes(filter, { ...records, early: selected }))
  const checkFirst = once(async () => {
    if (follow === true) return noteMistakes(filter, records, (text) => onNote(text))
    if (hasUnparsedValues(await refuseMistakes(filter, records))) await checkValues()
  })
  // The start of each pass that has ended, by the index of its source. A resumed export begins
  // later than the selected range does.
  const ended = new Map<number, SourceSelection['startAt']>()
  const checkSpellings = once(async () => {
    const missing = filter.findings?.missingPaths() ?? []
    const terms = checkedTerms(filter.options.conditions).filter(({ comparison }) =>
      missing.includes(comparison.path.text),
    )
    for (const [index, startAt] of terms.length === 0 ? [] : ended) {
      const part = proofSearchesOf(
        decoded.slice(index, index + 1),
        { ...whole, ...range, startAt },
        signal,
      )
      if (await hasAnySpelling(terms, part.selected)) return checkKinds()
    }
    return undefined
  })
  const checkEnd = async (index: number, own: SourceSelection): Promise<undefined> => {
    if (hasUnparsedValues(filter.findings)) await checkValues()
    if (mismatchesOf(filter).length > 0) await checkKinds()
    if (ended.set(index, own.startAt).size === sources.length) await checkSpellings()
  }
  return sources.map((source, index) =>
    derivedSource(source, {
      selectsLast: source.selectsLast,
      open: async (own) => {
        await checkFirst()
        const pass = await source.open(own)
        const checked = (
          event: ReadEvent | undefined,
        ): ReadEvent | undefined | Promise<undefined> =>
          event !== undefined || follow === true ? event : checkEnd(index, own)
        return {
          get isDone() {
            return pass.isDone
          },
          next: () => {
            const event = pass.next()
            return event instanceof Promise ? event.then(checked) : checked(event)
          },
          nextWindow: () => pass.nextWindow(),
          refresh: () => pass.refresh(),
          close: () => pass.close(),
        }
      },
    }),
  )
}

function once<T>(check: () => Promise<T>): () => Promise<T> {
  let done: Promise<T> | undefined
  return () => (done ??= check())
}
