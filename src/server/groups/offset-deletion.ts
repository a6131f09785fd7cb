import type { OffsetKey } from '../../internal-topics/groups/offset-store.ts'
import { appendInBatches } from '../coordinator/append.ts'
import { offsetTombstone } from './records.ts'
import type { GroupTable } from './table.ts'

/** Offsets that are looked at, or taken away, in one step. */
export const OFFSETS_AT_ONCE = 1000
const BATCH_BYTES = 262_144

/**
 * Takes offsets of a partition of `__consumer_offsets` away, as far as their tombstones can be written.
 * @param isDoomed asked in the step that writes: an offset may be committed anew in a pause
 * @returns false if the partition has refused some
 */
export function writeOffsetTombstones(
  table: GroupTable,
  partition: number,
  keys: readonly OffsetKey[],
  isDoomed: (key: OffsetKey) => boolean,
): Generator<void, boolean, void> {
  const { log, offsets } = table
  return appendInBatches(keys, {
    mostBytes: Math.min(BATCH_BYTES, log.maxBatchBytes(partition)),
    recordOf: (key) => (isDoomed(key) ? offsetTombstone(key) : undefined),
    append: (records, gone) => {
      if (typeof log.append(partition, records) === 'string') return false
      for (const key of gone) offsets.remove(key)
      return true
    },
  })
}
