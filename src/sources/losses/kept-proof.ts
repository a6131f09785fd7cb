/** Opening a log removes the indexes and snapshots that have no segment. Those that prove a loss can be kept. */
import { firstAbove } from '../../base/collections/count-while.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { MissingOffsets } from './missing-offsets.ts'
import type { PartitionDir } from '../locate/log-place.ts'

/**
 * The offsets in the names of the files that prove a loss before the last segment. Without them a
 * program would rebuild its state from the other records. A program's word that it compacts the log
 * does not count here, because the next reader will not have it.
 *
 * @param known from a caller that has judged the same log
 */
export function proofToKeep(
  { fs, dir, node, isCleaned }: PartitionDir,
  known?: MissingOffsets,
): readonly bigint[] | undefined {
  return ifIntact(() => {
    const missing =
      (isCleaned === true ? undefined : known) ?? new MissingOffsets({ fs, dir, node })
    const { bases, lostBases, snapshots } = missing.former
    const present = new Set(bases)
    const isStray = (offset: bigint): boolean =>
      !present.has(offset) && offset < (bases.at(-1) ?? 0n)
    const isLost = (offset: bigint): boolean => {
      const absence = missing.before(firstAbove(bases, offset) ?? offset)
      return absence?.fate === 'lost' && absence.where === 'between' && absence.from <= offset
    }
    return [
      ...lostBases.filter((base) => isStray(base) && missing.isLostSegment(base)),
      ...snapshots.filter((offset) => isStray(offset) && isLost(offset)),
    ]
  })
}
