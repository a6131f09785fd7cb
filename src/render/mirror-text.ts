import { formatBytes, formatCount, formatDuration, plural } from './format.ts'
import { renderTable } from './table.ts'

/** What `mirror` returns, as far as it is shown. */
export interface ShownMirror {
  readonly partitions: readonly {
    readonly partition: string
    readonly logStartOffset: bigint
    readonly logEndOffset: bigint
  }[]
  readonly groups: number | undefined
  readonly bytes: number
  readonly keepMs: number
}

export function mirrorText(
  { partitions, groups, bytes, keepMs }: ShownMirror,
  width: number,
): string {
  const table = renderTable({
    head: ['partition', 'log start', 'log end'],
    align: ['left', 'right', 'right'],
    rows: partitions.map(({ partition, logStartOffset, logEndOffset }) => [
      partition,
      formatCount(logStartOffset),
      formatCount(logEndOffset),
    ]),
    width,
  })
  const offsets = groups === undefined ? '' : `, offsets of ${plural(groups, 'group')}`
  const time = keepMs < 0 ? 'forever' : `for ${formatDuration(keepMs)}`
  const kept = keepMs === 0 ? '' : `\nWhat the cluster deletes is kept ${time}.`
  return `${table}\n${plural(partitions.length, 'partition')}${offsets}, ${formatBytes(bytes)} copied${kept}`
}
