import type { PartitionOffsets } from '../../operations/summary/offsets.ts'
import { formatTime, renderTable } from '../table.ts'
import { escapeLine } from '../../base/text/escape.ts'

/**
 * Renders the result of the `offsets` command: a row for each partition, and below them the results
 * of a search by time, if there was one.
 */
export function offsetsText(
  rows: readonly { readonly partition: string; readonly result: PartitionOffsets }[],
  options: { readonly width?: number; readonly color?: boolean } = {},
): string {
  const { width = 80, color = false } = options
  const hasRemote = rows.some(({ result }) => result.localLogStartOffset !== undefined)
  const ifRemote = <T>(cell: T): T[] => (hasRemote ? [cell] : [])
  const offsets = renderTable({
    head: [
      'partition',
      'log start',
      ...ifRemote('local\nlog start'),
      'high\nwatermark',
      'last\nstable',
      'log end',
    ],
    align: ['left', 'right', 'right', 'right', 'right', 'right'],
    rows: rows.map(({ partition, result }) => [
      escapeLine(partition),
      result.logStartOffset.toString(),
      ...ifRemote(String(result.localLogStartOffset ?? result.logStartOffset)),
      result.highWatermark.toString(),
      result.lastStableOffset.toString(),
      result.logEndOffset.toString(),
    ]),
    width,
    color,
  })
  if (rows.every(({ result }) => result.found === undefined && result.needsRemote !== true))
    return `${offsets}\n`
  const found = renderTable({
    head: ['partition', 'found at', 'time', 'leader\nepoch'],
    align: ['left', 'right', 'left', 'right'],
    rows: rows.map(({ partition, result: { found, needsRemote } }) =>
      found === undefined || found === null
        ? [partition, needsRemote ? 'not known' : 'no record', '', '']
        : [
            partition,
            found.offset.toString(),
            found.timestamp === -1n ? '' : formatTime(found.timestamp),
            found.leaderEpoch === -1 ? '' : String(found.leaderEpoch),
          ],
    ),
    width,
    color,
  })
  return `${offsets}\n\n${found}\n`
}
