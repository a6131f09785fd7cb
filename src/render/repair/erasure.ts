import type { EraseResult } from '../../operations/repair/erase.ts'
import { formatCount, plural, sentence } from '../format.ts'
import { wrap } from '../wrap.ts'
import { repairText, type TextLength } from './result.ts'

const MAX_SHOWN_RANGES = 20

/** Which records go, what changes on the disk, and where the records may still be. */
export function erasureText(result: EraseResult, length: TextLength = {}): string {
  const { width = 80 } = length
  const notes = result.notes.map((note) => `${wrap(sentence(note), width)}\n`).join('')
  if (result.recordsErased === 0) {
    const text = `No record of ${result.partition} matches, so nothing was changed.`
    return `${wrap(text, width)}\n${notes}`
  }
  return `${wrap(erasedText(result), width)}\n\n${repairText(result, length)}\n${notes}`
}

function erasedText({ recordsErased, erasedOffsets, moreRanges, dryRun }: EraseResult): string {
  const shown = erasedOffsets
    .slice(0, MAX_SHOWN_RANGES)
    .map(({ firstOffset: first, lastOffset: last }) =>
      first === last ? first : `${first}-${last}`,
    )
  const more = erasedOffsets.length - shown.length + moreRanges
  const isOne = recordsErased === 1
  const verb = dryRun === true ? 'would be' : isOne ? 'was' : 'were'
  const rest = more === 0 ? '' : `, and ${formatCount(more)} more`
  return `${plural(recordsErased, 'record')} ${verb} erased, at ${isOne ? 'offset' : 'offsets'} ${shown.join(', ')}${rest}.`
}
