import type { Decoding } from '../decoding.ts'
import type { RecordFilter } from '../filter.ts'
import type { ReadEvent } from '../record-pass.ts'
import { derivedSource, type RecordSource, type SourceSelection } from '../record-source.ts'
import { hasAnySpelling } from './absences.ts'
import { checkedTerms, noteMistakes, refuseMistakes } from './check.ts'
import { lookAhead } from './look-ahead.ts'
import { mismatchesOf } from './mismatches.ts'
import { hasUnread, refuseUnparsed } from './unparsed.ts'

export interface CheckOptions {
  readonly selection: SourceSelection
  readonly decoding: Decoding
  readonly signal?: AbortSignal | undefined
  readonly onNote: (text: string) => void
}

/**
 * The same sources, which throw InvalidArgumentError for a mistake in the conditions when the first of them is opened. A search for a
 * rare field is not done twice, so if only that search meets the field, and with another kind, its end throws. So it does
 * if the field has occurred only in another letter case.
 *
 * @param decoded the stored partitions as the filter sees them
 * @param logs the same, without the bounds that the caller may have given each
 */
export function checkedSources(
  sources: readonly RecordSource[],
  { decoded, logs }: Readonly<Record<'decoded' | 'logs', readonly RecordSource[]>>,
  filter: RecordFilter,
  { selection, decoding, signal, onNote }: CheckOptions,
): RecordSource[] {
  const { follow, startAt, startsInFile, endOffset, startTimestamp, endTimestamp } = selection
  const whole: SourceSelection = {
    maxDecompressedBytes: selection.maxDecompressedBytes,
    isolation: 'read_uncommitted',
    // The search itself reports a value that it cannot decode, if it comes to it.
    corrects: true,
  }
  // A reader that follows often begins at the end.
  const range =
    follow === true ? {} : { startAt, startsInFile, endOffset, startTimestamp, endTimestamp }
  const { selected, early } = lookAhead(decoded, { ...whole, ...range }, signal)
  const bounds = [startAt, endOffset, startTimestamp, endTimestamp]
  const isWhole =
    logs === decoded && (follow === true || bounds.every((it) => (it ?? 'earliest') === 'earliest'))
  const all = isWhole ? selected : lookAhead(logs, whole, signal).selected
  const records = { all, selected, early }
  const checkValues = once(() => refuseUnparsed(filter, { ...records, decoding }))
  const checkKinds = once(() => refuseMistakes(filter, { ...records, early: selected }))
  const checkFirst = once(async () => {
    if (follow === true) return noteMistakes(filter, records, (text) => onNote(text))
    if (hasUnread(await refuseMistakes(filter, records))) await checkValues()
  })
  // The passes that have ended are noted with their starts, because a resumed export searches less than the range.
  const ended = new Map<number, SourceSelection['startAt']>()
  const checkSpellings = once(async () => {
    const missing = filter.findings?.missingPaths() ?? []
    const terms = checkedTerms(filter.options.conditions).filter(({ comparison }) =>
      missing.includes(comparison.path.text),
    )
    for (const [index, startAt] of terms.length === 0 ? [] : ended) {
      const part = lookAhead(
        decoded.slice(index, index + 1),
        { ...whole, ...range, startAt },
        signal,
      )
      if (await hasAnySpelling(terms, part.selected)) return checkKinds()
    }
    return undefined
  })
  const checkEnd = async (index: number, own: SourceSelection): Promise<undefined> => {
    if (hasUnread(filter.findings)) await checkValues()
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
