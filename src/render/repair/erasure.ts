import type { EraseResult } from '../../operations/erase/run.ts'
import { formatCount, plural, sentence } from '../format.ts'
import { wrap } from '../wrap.ts'
import { repairText, type RepairTextOptions } from './result.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'

const MAX_SHOWN_RANGES = 20

/**
 * Renders the result of the `erase` command: which records are erased from each partition, and
 * notes on where copies of them may remain. A note that several partitions have is printed once.
 */
export function erasureText(
  results: readonly EraseResult[],
  options: RepairTextOptions = {},
): string {
  const { width = 80 } = options
  const line = (text: string): string => `${wrap(text, width)}\n`
  const changed = results.filter(({ recordsErased }) => recordsErased > 0)
  const unparsed = results.filter(({ isUnparsed }) => isUnparsed)
  const unmatched = results.filter((each) => each.recordsErased === 0 && !each.isUnparsed)
  const names = (some: readonly EraseResult[]): string =>
    namesText(some.map(({ partition }) => partition))
  const unchanged = `so nothing was changed${changed.length > 0 ? ' there' : ''}`
  return [
    ...changed.map((each) => `${line(erasedText(each))}${repairText(each, options)}\n`),
    unmatched.length === 0 ? '' : line(`No record of ${names(unmatched)} matches, ${unchanged}.`),
    unparsed.length === 0
      ? ''
      : line(
          `--where could not be tried on ${names(unparsed)}, because no value is JSON, ${unchanged}.`,
        ),
    ...[...new Set(results.flatMap(({ notes }) => notes))].map((note) => line(sentence(note))),
  ].join('')
}

function erasedText({ recordsErased, erasedOffsets, moreRanges, dryRun }: EraseResult): string {
  const listedRanges = erasedOffsets
    .slice(0, MAX_SHOWN_RANGES)
    .map(({ firstOffset: first, lastOffset: last }) =>
      first === last ? first : `${first}-${last}`,
    )
  const more = erasedOffsets.length - listedRanges.length + moreRanges
  const isOne = recordsErased === 1
  const verb = dryRun === true ? 'would be' : isOne ? 'was' : 'were'
  const rest = more === 0 ? '' : `, and ${formatCount(more)} more`
  return `${plural(recordsErased, 'record')} ${verb} erased, at ${isOne ? 'offset' : 'offsets'} ${listedRanges.join(', ')}${rest}.`
}
