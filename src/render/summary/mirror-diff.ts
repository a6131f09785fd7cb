/** Renders the result of `diff` for a mirror and its running cluster. */
import { shortList } from '../../base/text/short-list.ts'
import type { UnmatchedRecords } from '../../operations/diff/mirror-partition.ts'
import type { MirrorDiff, MirrorPartitionDiff } from '../../operations/diff/mirror.ts'
import { formatCount, formatOffsets, plural, renderTable, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'

/** The maximum number of partitions, or of damaged places in one, that the text names. */
const SHOWN = 10

const COUNTS = [
  ['equalRecords', 'Equal'],
  ['newRecords', 'Arrived in the cluster since'],
  ['keptRecords', 'Kept by the mirror, and removed in the cluster'],
  ['removedRecords', 'Removed in the mirror, and still in the cluster'],
] as const

/**
 * Returns a row for each partition that differs or is damaged, and then the numbers of the
 * partitions that are the same and of the records that are no difference.
 */
export function mirrorDiffText(
  { partitions, missing, uncopied, failures }: MirrorDiff,
  options: { readonly width?: number; readonly color?: boolean } = {},
): string {
  const different = partitions.filter(({ onlyA, onlyB }) => onlyA.records + onlyB.records > 0)
  const table = renderTable({
    head: [
      'partition',
      'first\ndifference',
      'records only\nin the mirror',
      'records only\nin the cluster',
    ],
    align: ['left', 'right', 'right', 'right'],
    rows: different.map(({ partition, onlyA, onlyB }) => [
      partition,
      firstOffsetOf([onlyA, onlyB]),
      formatCount(onlyA.records),
      formatCount(onlyB.records),
    ]),
    ...options,
  })
  const named = (label: string, names: readonly string[]): string[] =>
    names.length === 0 ? [] : [`${label}: ${shortList(names, SHOWN)}`]
  const thatAre = (state: MirrorPartitionDiff['inCluster']): string[] =>
    partitions.flatMap(({ partition, inCluster }) => (inCluster === state ? partition : []))
  const same = partitions.filter((each) => each.same && each.inCluster === 'present').length
  const lines = [
    ...partitions.flatMap(damageLines),
    ...named('Missing in the mirror', missing),
    ...named('Deleted and created again in the cluster', thatAre('replaced')),
    ...named('Deleted in the cluster', thatAre('deleted')),
    ...named('Never copied', uncopied),
    ...named(
      'Not compared',
      failures.map(({ partition }) => partition),
    ),
    `${plural(same, 'partition is', 'partitions are')} the same.`,
    ...COUNTS.flatMap(([name, label]) => {
      const count = partitions.reduce((sum, each) => sum + each[name], 0)
      return count === 0 ? [] : `${label}: ${plural(count, 'record')}`
    }),
  ].map((line) => wrap(line, textWidth(options.width)))
  return `${[...(different.length > 0 ? [table, ''] : []), ...lines].join('\n')}\n`
}

function firstOffsetOf(sides: readonly UnmatchedRecords[]): string {
  const offsets = sides.flatMap(({ ranges }) => ranges[0]?.firstOffset ?? [])
  return String(offsets.reduce((min, each) => (each < min ? each : min)))
}

function damageLines({ partition, damage, moreDamage }: MirrorPartitionDiff): string[] {
  const lines = damage.slice(0, SHOWN).map(({ firstOffset, lastOffset, message }) => {
    const offsets =
      lastOffset === null ? `from offset ${firstOffset}` : formatOffsets(firstOffset, lastOffset)
    return `Damaged in the mirror: ${partition}, ${offsets}: ${message}`
  })
  const more = damage.length - lines.length + moreDamage
  return more > 0 ? [...lines, `and ${plural(more, 'more place')} in ${partition}`] : lines
}
