import type { EpochEndOffset } from '../../../src/storage/checkpoints/leader-epochs.ts'
import { hasDiverged, type Log } from '../../../src/storage/index.ts'

/** The `divergingEpoch` of the response to a fetch, for a test whose leader is a log without a broker. */
export function divergingEpoch(
  leader: Log,
  fetch: Parameters<typeof hasDiverged>[0],
): EpochEndOffset | undefined {
  const end = leader.endOffsetForEpoch(fetch.lastFetchedEpoch) ?? { epoch: -1, endOffset: -1n }
  return hasDiverged(fetch, end) ? end : undefined
}
