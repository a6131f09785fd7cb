/**
 * Opening a log for writing removes the indexes and producer snapshots that have no segment. This
 * file selects those that prove a loss of records, so that they can be kept and later readers still
 * report the loss.
 */
import { firstAbove } from '../../base/collections/binary-search.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { MissingOffsets } from './missing-offsets.ts'
import type { PartitionDir } from '../locate/log-place.ts'

/**
 * Returns the offsets in the names of the files that prove a loss before the last segment, or
 * undefined if the log cannot be examined. Without those files, a program would rebuild its state
 * from the remaining records without noticing the loss. A program's claim that it compacts the log
 * (`isCleaned`) is ignored here, because the next reader will not have that information.
 *
 * @param known the missing offsets of the same log, if the caller has already determined them
 */
export function proofToKeep(
  { fs, dir, node, isCleaned }: PartitionDir,
  known?: MissingOffsets,
): readonly bigint[] | undefined {
  return ifIntact(() => {
    const missing =
      (isCleaned === true ? undefined : known) ?? new MissingOffsets({ fs, dir, node })
    const { bases, lostBases, snapshots } = missing.expected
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
