/**
 * Checks for `recover --from` that another log has the same history as the damaged one, so that its
 * batches may fill a hole, a place where batches are damaged or missing. Each check returns
 * undefined if it passes, and otherwise a reason that is worded to follow the other log's name in a
 * message.
 */
import { basename } from 'node:path'
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { NO_PARTITION_LEADER_EPOCH } from '../../../records/batch.ts'
import { RECORD_BATCH_OVERHEAD } from '../../../records/layout.ts'
import { parsePartitionDir } from '../../../storage/index.ts'
import type { Hole } from './holes.ts'
import { haveSameRecords, type PlacedBatch, type LogCopy } from './log-copy.ts'

/** Checks that the other log may be the same partition, by its topic id and partition number. */
export function identityProblem(
  log: Pick<LogCopy, 'dir' | 'topicId'>,
  other: LogCopy,
): string | undefined {
  if (differ(log.topicId, other.topicId)) return `has topic id ${other.topicId}, not ${log.topicId}`
  const [own, theirs] = [log, other].map(({ dir }) => parsePartitionDir(basename(dir))?.partition)
  return differ(own, theirs) ? `is partition ${theirs}, not ${own}` : undefined
}

function differ<T>(a: T | undefined, b: T | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b
}

/**
 * Checks that the other log has the same history around a hole. The batches on both sides of the
 * hole must be equal in both logs. If the other log lacks them, the nearest batches that both have
 * decide. If they have none in common, both need a topic id, and the damaged log needs leader
 * epochs.
 */
export function historyProblem(log: LogCopy, other: LogCopy, hole: Hole): string | undefined {
  // A lost directory is rebuilt after the model log, so that log's history is right by definition.
  if (other === hole.model) return undefined
  const { before, after } = hole
  const [otherStart = 0n] = other.bases
  const earlier = before && compare([before], other.batches(before.baseOffset, before.endOffset))
  const later =
    after &&
    (compare([after], other.batches(after.baseOffset, after.endOffset)) ??
      compare(log.batches(after.endOffset, MAX_INT64), other.batches(after.endOffset, MAX_INT64)))
  // The log is searched from its start only if an intact batch precedes the hole. Otherwise each
  // hole would merely walk over all earlier holes.
  const firstComparison =
    earlier ??
    later ??
    (before && compare(log.batches(otherStart, hole.from), other.batches(0n, hole.from)))
  const differing = [firstComparison, later].find((each) => each?.isSame === false)
  if (differing !== undefined)
    return `has diverged, with another batch at offset ${differing.offset}`
  const isIdentified = log.topicId !== undefined && other.topicId !== undefined
  if (firstComparison !== undefined || (isIdentified && log.epochs.length > 0)) return undefined
  return 'has no batch in common with it, so nothing proves that it is the same log'
}

/**
 * Compares the first pair of batches that have an offset in common and were not compacted
 * differently. Returns undefined if there is no such pair.
 */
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
      // Empty batches prove nothing, because a mirror writes them for the offsets that it has
      // missed.
      if ([batch, other].some((each) => each.isRewritten && each.size === RECORD_BATCH_OVERHEAD))
        continue
      const offset = batch.baseOffset
      const isAligned = other.baseOffset === offset && other.endOffset === batch.endOffset
      if (isAligned && haveSameRecords(batch, other)) return { isSame: true, offset }
      // The same records at other offsets mean a damaged header, and not a different history.
      if (haveSameRecords(batch, other)) continue
      // Different records are no divergence if both batches have the same offsets and epoch, and
      // compaction or `erase` has rewritten one. The next pair then decides.
      const isRewritten = batch.epoch === other.epoch && (batch.isRewritten || other.isRewritten)
      if (!isAligned || !isRewritten) return { isSame: false, offset }
    }
    return undefined
  } finally {
    others.return()
  }
}

/**
 * Checks that the leader epoch of a batch from another log fits the hole: it must match the
 * checkpoint, or without one the batches on both sides.
 */
export function epochProblem(log: LogCopy, hole: Hole, batch: PlacedBatch): string | undefined {
  const { epoch, baseOffset } = batch
  const [before, after] = [hole.before, hole.after].map((each) =>
    each?.hasFalseEpoch === false ? each.epoch : undefined,
  )
  if (epoch === NO_PARTITION_LEADER_EPOCH || (epoch === before && epoch === after)) return undefined
  const listed = log.listedEpoch(baseOffset)
  // Without a checkpoint entry, the epoch must lie between those of the neighbours. If no batch
  // follows the hole, it must equal the epoch before it.
  const isBetween = epoch >= (before ?? epoch) && epoch <= (after ?? before ?? epoch)
  if (listed === undefined ? isBetween : epoch === listed) return undefined
  return `has diverged, with leader epoch ${epoch} at offset ${baseOffset}, not ${listed ?? before ?? after}`
}
