/**
 * Renders the result of `diff` for two replicas or two log directories, which are called A and B.
 */
import type {
  UnmatchedBatches,
  PartitionDiff,
  ReplicaDiff,
} from '../../operations/diff/replica-diff.ts'
import {
  formatBytes,
  formatCount,
  formatOffsets,
  plural,
  renderTable,
  textWidth,
} from '../table.ts'
import { wrap, wrapHint } from '../wrap.ts'
import type { DivergedPair } from '../../operations/diff/diverged-pairs.ts'
import type { RepairCommandText } from '../../sources/hints.ts'

/** The maximum number of offset ranges, or of damaged places, that are listed for one replica. */
const SHOWN_RANGES = 10

/** Returns where two replicas first differ, and the records that only one of them has. */
export function diffText(diff: ReplicaDiff): string {
  const { same, commonOffset, commonEpoch, firstDifference } = diff
  const common =
    commonOffset === null
      ? 'nothing in common'
      : `the last common offset is ${commonOffset}${commonEpoch === null || commonEpoch < 0 ? '' : ` (leader epoch ${commonEpoch})`}`
  if (same) return `Both are the same${commonOffset === null ? ' and empty' : `; ${common}`}.\n`
  const isDifferent = firstDifference !== null
  const lines = [
    isDifferent ? `They differ; ${common}.` : `They agree as far as they can be read; ${common}.`,
  ]
  if (isDifferent) {
    const { offset, a, b } = firstDifference
    lines.push('', `First difference at offset ${offset}:`)
    for (const [name, place] of [
      ['A', a],
      ['B', b],
    ] as const) {
      const nothing = isDamaged(diff, name) ? 'has no valid batch there' : 'has nothing there'
      const where = place === null ? nothing : `${place.file}, byte ${place.position}`
      lines.push(`  ${name}: ${where}`)
    }
  }
  lines.push('', ...aloneLines('A', diff.onlyA), ...aloneLines('B', diff.onlyB))
  lines.push(...damageLines('A', diff), ...damageLines('B', diff))
  if (diff.moreDamage > 0) lines.push(`Damaged in A or B: ${plural(diff.moreDamage, 'more place')}`)
  return `${lines.join('\n')}\n`
}

/**
 * Returns a row for each partition of two log directories that differs or is damaged, and then the
 * number of those that are the same.
 */
export function logDirDiffText(
  results: readonly PartitionDiff[],
  options: { readonly width?: number; readonly color?: boolean } = {},
): string {
  const compared = results.filter((each) => 'same' in each)
  const different = compared.filter(({ same }) => !same)
  const parts: string[] = []
  if (different.length > 0) {
    const table = renderTable({
      head: [
        'partition',
        'last common\noffset',
        'records\nonly in A',
        'records\nonly in B',
        'damaged',
      ],
      align: ['left', 'right', 'right', 'right', 'left'],
      rows: different.map((each) => [
        each.partition,
        each.commonOffset?.toString() ?? '',
        formatCount(each.onlyA.records),
        formatCount(each.onlyB.records),
        (['A', 'B'] as const).filter((name) => isDamaged(each, name)).join(' '),
      ]),
      ...options,
    })
    parts.push(table, '')
  }
  for (const [name, side] of [
    ['A', 'a'],
    ['B', 'b'],
  ] as const) {
    const alone = results.flatMap((each) =>
      'onlyIn' in each && each.onlyIn === side ? each.partition : [],
    )
    if (alone.length > 0)
      parts.push(wrap(`Only in ${name}: ${alone.join(', ')}`, textWidth(options.width)))
  }
  const same = compared.length - different.length
  parts.push(`${plural(same, 'partition is', 'partitions are')} the same.`)
  return `${parts.join('\n')}\n`
}

/** The commands that make diverged replicas match, each on a line of its own. */
export function matchHintText(
  pairs: readonly DivergedPair[],
  { width, repairCommand }: { readonly width: number; readonly repairCommand: RepairCommandText },
): string {
  const leaders = new Set(pairs.map(({ leader }) => leader))
  // A replica that is both a leader and a follower comes from a pair that is listed in both
  // directions.
  const text = pairs.some(({ follower }) => leaders.has(follower))
    ? 'where the leader epochs do not tell which is the leader, run only one of the two commands. Each removes what has diverged, with a backup:'
    : 'to remove what has diverged from the replica with the latest leader epoch, with a backup:'
  const commands = pairs.map(({ follower, leader }) =>
    repairCommand('truncate', follower, '--to-match', leader),
  )
  return `\n${wrapHint([text, ...commands].join('\n'), textWidth(width))}\n`
}

function aloneLines(name: string, alone: UnmatchedBatches): string[] {
  if (alone.batches === 0) return [`Only in ${name}: nothing`]
  const { ranges, moreRanges, batches, records, bytes } = alone
  const more = moreRanges + Math.max(0, ranges.length - SHOWN_RANGES)
  return [
    `Only in ${name}: ${plural(records, 'record')} in ${plural(batches, 'batch', 'batches')}, ${formatBytes(bytes)}`,
    ...ranges
      .slice(0, SHOWN_RANGES)
      .map(({ firstOffset, lastOffset }) => `  ${formatOffsets(firstOffset, lastOffset)}`),
    ...(more > 0 ? [`  and ${plural(more, 'more range')}`] : []),
  ]
}

function isDamaged({ damage }: ReplicaDiff, name: 'A' | 'B'): boolean {
  return damage.some(({ replica }) => replica === name.toLowerCase())
}

function damageLines(name: 'A' | 'B', { damage }: ReplicaDiff): string[] {
  const own = damage.filter(({ replica }) => replica === name.toLowerCase())
  if (own.length === 0) return []
  const more = own.length - SHOWN_RANGES
  return [
    `Damaged in ${name}:`,
    ...own
      .slice(0, SHOWN_RANGES)
      .map(
        ({ file, position, bytes, message }) =>
          `  ${formatBytes(bytes)} at byte ${position} of ${file}: ${message}`,
      ),
    ...(more > 0 ? [`  and ${plural(more, 'more place')}`] : []),
  ]
}
