import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { outcomeOf } from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'

/** What a range of offsets holds if consumers of committed records get nothing from it. */
export type WithoutRecords = 'only-markers' | 'only-aborted'

/** The first batch mostly is one with records; after this many the answer is that there may be some. */
const MAX_BATCHES = 1000

/**
 * Why the offsets from `startOffset` to `endOffset`, which is excluded, hold no committed record; null if they hold one, or may.
 * Reads headers and markers only. Throws KafkatsError for a segment that cannot be opened.
 */
export function withoutRecords(
  { fs, dir }: PartitionPath,
  { startOffset, endOffset }: { readonly startOffset: bigint; readonly endOffset: bigint },
): WithoutRecords | null {
  const walk = new PartitionWalk(readOnlyContext(fs, dir), {
    read: 'headers',
    startOffset,
  })
  /** Producers whose records were passed, and the marker after them not yet. */
  const undecided = new Set<bigint>()
  let hasAborted = false
  try {
    for (let i = 0; i < MAX_BATCHES; i++) {
      const event = walk.next()
      const isEnd = event?.kind === 'batch' && event.batch.baseOffset >= endOffset
      if (event === undefined || isEnd) {
        if (undecided.size > 0) return null
        return hasAborted ? 'only-aborted' : 'only-markers'
      }
      if (event.kind !== 'batch') return null
      const { batch } = event
      if (batch.isControl) {
        const isAbort = outcomeOf(walk.whole(batch)) === 'abort'
        if (undecided.delete(batch.producerId) && !isAbort) return null
      } else if (batch.count !== 0) {
        if (!batch.isTransactional) return null
        undecided.add(batch.producerId)
        hasAborted = true
      }
    }
    return null
  } finally {
    walk.close()
  }
}
