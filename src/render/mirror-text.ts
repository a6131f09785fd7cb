import { formatBytes, formatCount, formatDuration, plural } from './format.ts'
import { renderTable } from './table.ts'

/** The fields of the result of the `mirror` command that the text uses. */
export interface MirrorSummary {
  readonly partitions: readonly {
    readonly partition: string
    readonly logStartOffset: bigint
    readonly logEndOffset: bigint
  }[]
  /**
   * The number of consumer groups that have offsets in the mirror, or undefined if
   * `__consumer_offsets` is copied as a topic.
   */
  readonly groups: number | undefined
  /** The number of versions in the backup of the schema registry, if there is one. */
  readonly schemas: number | undefined
  readonly bytes: number
  /**
   * How long the mirror keeps data that the cluster has deleted. A negative value means forever.
   */
  readonly keepMs: number
}

export function mirrorText(
  { partitions, groups, schemas, bytes, keepMs }: MirrorSummary,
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
  const versions = schemas === undefined ? '' : `, ${plural(schemas, 'schema version')}`
  const time = keepMs < 0 ? 'forever' : `for ${formatDuration(keepMs)}`
  const kept = keepMs === 0 ? '' : `\nWhat the cluster deletes is kept ${time}.`
  return `${table}\n${plural(partitions.length, 'partition')}${offsets}${versions}, ${formatBytes(bytes)} copied${kept}`
}
