import type { EraseResult } from '../../operations/erase/run.ts'
import { formatCount, plural, sentence } from '../format.ts'
import {
  closingText,
  linesText,
  partitionText,
  passiveVerb,
  type RepairTextOptions,
} from './result.ts'
import { escapeLine } from '../../base/text/escape.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'

const MAX_SHOWN_RANGES = 20

/**
 * Renders the result of the `erase` command: how many records are erased from each partition, and
 * notes on where copies of them may remain. A note that several partitions have is printed once.
 */
export function erasureText(
  results: readonly EraseResult[],
  options: RepairTextOptions = {},
): string {
  const line = (text: string): string => linesText([text], options)
  const changed = results.filter(({ recordsErased }) => recordsErased > 0)
  const unparsed = results.filter(({ isUnparsed }) => isUnparsed)
  const unmatched = results.filter((each) => each.recordsErased === 0 && !each.isUnparsed)
  const names = (some: readonly EraseResult[]): string =>
    namesText(some.map(({ partition }) => partition))
  const unchanged = `so nothing was changed${changed.length > 0 ? ' there' : ''}`
  return [
    changedText(changed, results.length > 1, options),
    unmatched.length === 0 ? '' : line(`No record of ${names(unmatched)} matches, ${unchanged}.`),
    unparsed.length === 0
      ? ''
      : line(
          `--where could not be tried on ${names(unparsed)}, because no value is JSON, ${unchanged}.`,
        ),
    ...[...new Set(results.flatMap(({ notes }) => notes))].map((note) => line(sentence(note))),
  ].join('')
}

/**
 * Returns the text for the partitions that lose records. A partition has a text of its own only if
 * opening it has done more than erase, such as a cut by recovery.
 */
function changedText(
  changed: readonly EraseResult[],
  isList: boolean,
  options: RepairTextOptions,
): string {
  const [first] = changed
  if (first === undefined) return ''
  const total = changed.reduce((sum, { recordsErased }) => sum + recordsErased, 0)
  const nameWidth = changed.reduce((most, { partition }) => Math.max(most, partition.length), 0)
  const rows = changed.map(({ partition, recordsErased }) => {
    const count = formatCount(recordsErased).padStart(formatCount(total).length)
    return `  ${escapeLine(partition.padEnd(nameWidth))}  ${count}\n`
  })
  const isInFull = ({ findings, lost, recordsRemoved = 0 }: EraseResult): boolean =>
    options.isVerbose === true || findings.length > 0 || lost !== undefined || recordsRemoved > 0
  const backups = changed.flatMap((each) => (isInFull(each) ? [] : (each.backup ?? [])))
  return [
    isList
      ? `${plural(total, 'record')} ${passiveVerb(total, first)} erased:\n${rows.join('')}`
      : isInFull(first)
        ? ''
        : linesText([sentence(erasedText(first))], options),
    ...changed.filter(isInFull).map((each) => partitionText(each, options, [erasedText(each)])),
    backups.length === 0
      ? ''
      : `${backups.length === 1 ? 'A backup of what was removed is in' : 'Each partition has a backup, such as'} ${escapeLine(backups[0] ?? '')}\n`,
    closingText(changed, options),
  ].join('')
}

function erasedText(result: EraseResult): string {
  const { recordsErased, erasedOffsets, moreRanges } = result
  const listedRanges = erasedOffsets
    .slice(0, MAX_SHOWN_RANGES)
    .map(({ firstOffset: first, lastOffset: last }) =>
      first === last ? first : `${first}-${last}`,
    )
  const more = erasedOffsets.length - listedRanges.length + moreRanges
  const isOne = recordsErased === 1
  const rest = more === 0 ? '' : `, and ${formatCount(more)} more`
  return `${plural(recordsErased, 'record')} ${passiveVerb(recordsErased, result)} erased, at ${isOne ? 'offset' : 'offsets'} ${listedRanges.join(', ')}${rest}`
}
