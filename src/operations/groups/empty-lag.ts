/**
 * Explains a group's lag that never shrinks, for the `groups` command: the remaining offsets may
 * hold only transaction markers and aborted records.
 */
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { markerOutcomeOf } from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'

/** The contents of a range of offsets from which a `read_committed` consumer gets nothing. */
export type WithoutRecords = 'only-markers' | 'only-aborted'

/**
 * The number of batches after which the search gives up, and assumes that there are records.
 * Usually the first batch has some.
 */
const MAX_BATCHES = 1000

/**
 * Returns the reason why the offsets from `startOffset` up to, but excluding, `endOffset` hold no
 * committed record. Returns null if they hold one, or may. It reads only headers and markers.
 *
 * Throws KafkatsError for a segment that cannot be opened.
 */
export function findEmptyLagReason(
  { fs, dir }: PartitionPath,
  { startOffset, endOffset }: { readonly startOffset: bigint; readonly endOffset: bigint },
): WithoutRecords | null {
  const walk = new PartitionWalk(readOnlyContext(fs, dir), {
    read: 'headers',
    startOffset,
  })
  /** The producers whose records were seen, but not yet the marker after them. */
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
        const isAbort = markerOutcomeOf(walk.whole(batch)) === 'abort'
        // A commit marker after records of its producer means that there are committed records to
        // read.
        if (undecided.delete(batch.producerId) && !isAbort) return null
      } else if (batch.count !== 0) {
        if (!batch.isTransactional) return null
        undecided.add(batch.producerId)
        // The flag is used only if all these records turn out to be aborted, because every other
        // case returns null.
        hasAborted = true
      }
    }
    return null
  } finally {
    walk.close()
  }
}
