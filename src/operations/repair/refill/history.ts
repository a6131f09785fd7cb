/** Proves that another log has the same history as the one to be repaired. */
import { basename } from 'node:path'
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { NO_PARTITION_LEADER_EPOCH } from '../../../records/batch.ts'
import { RECORD_BATCH_OVERHEAD } from '../../../records/layout.ts'
import { parsePartitionFolder } from '../../../storage/index.ts'
import type { Hole } from './holes.ts'
import { haveSameRecords, type PlacedBatch, type Replica } from './replica.ts'

/** Why another log is not of the same partition, as it follows its name; undefined if it may be. */
export function identityProblem(
  log: Pick<Replica, 'dir' | 'topicId'>,
  other: Replica,
): string | undefined {
  if (differ(log.topicId, other.topicId)) return `has topic id ${other.topicId}, not ${log.topicId}`
  const [own, its] = [log, other].map(({ dir }) => parsePartitionFolder(basename(dir))?.partition)
  return differ(own, its) ? `is partition ${its}, not ${own}` : undefined
}

function differ<T>(a: T | undefined, b: T | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b
}

/**
 * Why another log cannot fill a hole, as it follows its name. The batches on both sides must be equal. Where the other log lacks
 * them, the next ones that both have decide, and without any the topic id and the leader epochs do.
 */
export function historyProblem(log: Replica, other: Replica, hole: Hole): string | undefined {
  if (other === hole.model) return undefined
  const { before, after } = hole
  const [otherStart = 0n] = other.bases
  const earlier = before && compare([before], other.batches(before.baseOffset, before.endOffset))
  const later =
    after &&
    (compare([after], other.batches(after.baseOffset, after.endOffset)) ??
      compare(log.batches(after.endOffset, MAX_INT64), other.batches(after.endOffset, MAX_INT64)))
  // Without an intact batch before the hole, each hole would only walk over all those before it.
  const any =
    earlier ??
    later ??
    (before && compare(log.batches(otherStart, hole.from), other.batches(0n, hole.from)))
  const differing = [any, later].find((each) => each?.isSame === false)
  if (differing !== undefined)
    return `has diverged, with another batch at offset ${differing.offset}`
  const isIdentified = log.topicId !== undefined && other.topicId !== undefined
  if (any !== undefined || (isIdentified && log.epochs.length > 0)) return undefined
  return 'has no batch in common with it, so nothing proves that it is the same log'
}

/** Compares the first batches that have an offset in common, and that were not compacted differently. */
function compare(
  own: Iterable<PlacedBatch>,
  others: Generator<PlacedBatch, void>,
): { readonly isSame: boolean; readonly offset: bigint } | undefined {
  try {
    let other = others.next().value
    for (const batch of own) {
      while (other !== undefined && other.endOffset <= batch.baseOffset) other = others.next().value
      if (other === undefined) return undefined
      if (other.baseOffset >= batch.endOffset) continue
      // A mirror writes empty batches for the offsets that it has missed.
      if ([batch, other].some((each) => each.isRewritten && each.size === RECORD_BATCH_OVERHEAD))
        continue
      const offset = batch.baseOffset
      const isAligned = other.baseOffset === offset && other.endOffset === batch.endOffset
      if (isAligned && haveSameRecords(batch, other)) return { isSame: true, offset }
      // The same records at other offsets are a damaged header, and no other history.
      if (haveSameRecords(batch, other)) continue
      const isRewritten = batch.epoch === other.epoch && (batch.isRewritten || other.isRewritten)
      if (!isAligned || !isRewritten) return { isSame: false, offset }
    }
    return undefined
  } finally {
    others.return()
  }
}

/** Why a batch of another log cannot have been in a hole, as it follows the name of that log. */
export function epochProblem(log: Replica, hole: Hole, batch: PlacedBatch): string | undefined {
  const { epoch, baseOffset } = batch
  const [before, after] = [hole.before, hole.after].map((each) =>
    each?.hasFalseEpoch === false ? each.epoch : undefined,
  )
  if (epoch === NO_PARTITION_LEADER_EPOCH || (epoch === before && epoch === after)) return undefined
  const listed = log.listedEpoch(baseOffset)
  const isBetween = epoch >= (before ?? epoch) && epoch <= (after ?? before ?? epoch)
  if (listed === undefined ? isBetween : epoch === listed) return undefined
  return `has diverged, with leader epoch ${epoch} at offset ${baseOffset}, not ${listed ?? before ?? after}`
}
