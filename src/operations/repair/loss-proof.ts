/** Opening a log removes the indexes and snapshots that have no segment. Those that prove a loss can be kept. */
import { join } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import type { LogPlace } from '../../sources/locate/former-log.ts'
import { MissingOffsets } from '../../sources/locate/losses/missing-offsets.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import {
  type Log,
  offsetIndexFileName,
  timeIndexFileName,
  txnIndexFileName,
} from '../../storage/index.ts'

/**
 * The offsets in the names of the files that prove a loss before the last segment. Without them a
 * program would rebuild its state from the other records.
 *
 * @param isWanted by default only outside a log directory, because a broker deletes them at its start
 */
export function proofToKeep(
  { fs, dir, node = nodeAround(fs, dir) }: LogPlace,
  isWanted = node === undefined,
): readonly bigint[] | undefined {
  if (!isWanted || !fs.exists(dir)) return undefined
  return ifReadable(() => {
    const missing = new MissingOffsets({ fs, dir })
    const { bases, lostBases, snapshots } = missing.former
    const present = new Set(bases)
    const isStray = (offset: bigint): boolean =>
      !present.has(offset) && offset < (bases.at(-1) ?? 0n)
    const isLost = (offset: bigint): boolean => {
      const absence = missing.before(bases.find((base) => base > offset) ?? offset)
      return absence?.fate === 'lost' && absence.where === 'between' && absence.from <= offset
    }
    return [
      ...lostBases.filter((base) => isStray(base) && missing.isLostSegment(base)),
      ...snapshots.filter((offset) => isStray(offset) && isLost(offset)),
    ]
  })
}

/** Removes the kept files that now lie before the first segment. */
export function removePassedProof(log: Log, kept: readonly bigint[] = []): void {
  const firstBase = log.segments[0]?.baseOffset ?? 0n
  for (const offset of kept.filter((each) => each < firstBase)) {
    log.producerState.removeSnapshotOf(offset)
    for (const nameOf of [txnIndexFileName, timeIndexFileName, offsetIndexFileName]) {
      const path = join(log.dir, nameOf(offset))
      if (log.fs.exists(path)) log.fs.remove(path)
    }
  }
}
