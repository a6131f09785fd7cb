import type { EpochRange } from '../../operations/summary/epochs.ts'
import { formatCount, renderTable } from '../table.ts'

/** A row for each leader epoch. */
export function epochsText(epochs: readonly EpochRange[], color = false): string {
  if (epochs.length === 0) return 'No leader epochs.\n'
  const table = renderTable({
    head: ['epoch', 'start offset', 'end offset', 'offsets'],
    align: ['right', 'right', 'right', 'right'],
    rows: epochs.map(({ epoch, startOffset, endOffset }) => [
      String(epoch),
      startOffset.toString(),
      endOffset.toString(),
      formatCount(endOffset - startOffset),
    ]),
    color,
  })
  return `${table}\n`
}
