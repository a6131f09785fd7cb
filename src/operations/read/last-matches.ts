import { isDamage } from './damage.ts'
import type { SourcePass } from './record-pass.ts'
import type { RecordSource, SourceSelection } from './record-source.ts'

/**
 * Opens a source. With a filter or a range of time, `last` counts the records that are selected: a first pass finds the offset
 * that they begin with. Throws what opening throws.
 */
export async function openSelected(
  source: RecordSource,
  selection: SourceSelection,
): Promise<SourcePass> {
  if (selection.last === undefined || isWhole(selection) || source.selectsLast === true) {
    return source.open(selection)
  }
  const offsets = await lastOffsets(source, selection)
  const isFromStart = (selection.startAt ?? 'earliest') === 'earliest'
  const wantsEarlier = isFromStart && offsets.length < selection.last
  return source.open({
    ...selection,
    last: undefined,
    startAt: offsets[0] ?? 'latest',
    wantsEarlier,
  })
}

/** Whether all records are selected, so that a source can count the last ones by itself. */
function isWhole({ filter, startTimestamp, endTimestamp }: SourceSelection): boolean {
  return (filter ?? startTimestamp ?? endTimestamp) === undefined
}

/** The offsets of the last records that are selected, at most `selection.last`. */
export async function lastOffsets(
  source: RecordSource,
  selection: SourceSelection,
): Promise<readonly bigint[]> {
  const { last = 0 } = selection
  if (last === 0) return []
  const own = isWhole(selection) ? last : undefined
  const pass = await source.open({ ...selection, last: own, follow: false })
  const offsets: bigint[] = []
  try {
    for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
      if (event.kind === 'tail') break
      if (event.kind !== 'batch') continue
      try {
        for (const { offset } of event.records()) offsets.push(offset)
      } catch (error) {
        // The second pass comes upon it too, if it is in its range.
        if (!isDamage(error)) throw error
      }
      if (offsets.length > 2 * last) offsets.splice(0, offsets.length - last)
    }
  } finally {
    pass.close()
  }
  return offsets.slice(-last)
}
