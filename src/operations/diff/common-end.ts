/**
 * Finds, by comparing batches, where a follower's log diverges from its leader's.
 * operations/diff/leader-match.ts uses the result to check the offset that the leader epochs give.
 */
import { isDeepStrictEqual } from 'node:util'
import { highest } from '../../base/collections/highest.ts'
import type { ReplicaExtent } from '../../sources/locate/cluster/replica-extent.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type DamagedOffsets, ReplicaLog } from './replica-log.ts'

/** A replica's partition directory, with the offsets that its log covers. */
export interface MeasuredReplica extends ReplicaExtent {
  readonly path: PartitionPath
}

/** The evidence from the batches on where a follower's log diverges from its leader's. */
export interface CommonEnd {
  /**
   * The offset after the last batch that both logs have, or undefined if they have none in common.
   */
  commonEndOffset?: bigint
  /**
   * The offset after the last batch above `commonEndOffset` that is damaged in the leader's log, and
   * whose epoch continues there. One leader writes each epoch, so both logs have had that batch.
   */
  impliedEndOffset?: bigint
  /** The first batch of the follower that the leader is known not to have. */
  divergent?: { readonly offset: bigint; readonly reason: DivergenceReason }
  /**
   * Damage in the leader's log that prevents the comparison of a batch between `commonEndOffset` and
   * `divergent`.
   */
  damage?: DamagedOffsets | undefined
}

/**
 * The reason why the leader does not have a follower's batch: it has another epoch at that offset,
 * has other records in the same epoch, or ends before it.
 */
export type DivergenceReason = 'other-epoch' | 'other-records' | 'beyond-end'

/** The factor by which each attempt begins further back than the one before. */
const GROWTH = 16n

/**
 * Compares the batches from just before the offset `near` on, and starts further back until the
 * logs have a batch in common. Two replicas are equal up to any batch that they share, so the start
 * of a long log is not read.
 */
export function findCommonEnd(
  replicas: { readonly follower: MeasuredReplica; readonly leader: MeasuredReplica },
  near: bigint,
): CommonEnd {
  for (let distance = 1n; ; distance *= GROWTH) {
    const from = highest(near - distance, replicas.follower.logStartOffset)
    const leader = new ReplicaLog(replicas.leader, from)
    let follower: ReplicaLog | undefined
    try {
      follower = new ReplicaLog(replicas.follower, leader.startOffset)
      const found = compare({ follower, leader }, replicas.follower.logEndOffset)
      // The search also ends when it has reached the start of either log.
      if (found.commonEndOffset !== undefined || follower.startOffset > near - distance)
        return found
    } finally {
      leader.close()
      follower?.close()
    }
  }
}

interface Logs {
  readonly follower: ReplicaLog
  readonly leader: ReplicaLog
}

/**
 * Compares the follower's batches with the leader's, up to the first that has diverged.
 * @param endOffset the follower's measured log end offset. Batches that a running broker has
 * appended since are ignored.
 */
function compare(logs: Logs, endOffset: bigint): CommonEnd {
  const { follower, leader } = logs
  let found: CommonEnd = {}
  leader.advance()
  for (follower.advance(); follower.batch !== undefined; follower.advance()) {
    const { baseOffset, lastOffset } = follower.batch
    const offset = highest(baseOffset, follower.startOffset)
    const verdict = judgeBatch(logs, offset)
    if (verdict === 'common') found = { commonEndOffset: lastOffset + 1n }
    else if (verdict === 'damaged') found.damage ??= leader.damage.at(-1)
    else if (verdict === 'implied') found.impliedEndOffset = lastOffset + 1n
    else if (verdict !== 'unknown') {
      // An epoch implies nothing about logs that differ within it.
      if (verdict === 'other-records' && found.impliedEndOffset !== undefined)
        found.damage ??= leader.damage.at(-1)
      return { ...found, divergent: { offset, reason: verdict } }
    }
    if (lastOffset + 1n >= endOffset) break
  }
  return found
}

/**
 * Decides whether the leader has the follower's current batch. Records are decoded only if the
 * bytes differ, as they do after one replica was compacted or had records erased.
 *
 * Returns `common` if the leader has it, and a {@link DivergenceReason} if it is known not to.
 * Returns `damaged` if damage in the leader's log hides the answer, or `implied` if the batch's
 * epoch continues after that damage. Returns `unknown` if the batch proves nothing, as when the
 * leader has compacted its records away.
 */
function judgeBatch(
  { follower, leader }: Logs,
  firstOffset: bigint,
): DivergenceReason | 'common' | 'implied' | 'damaged' | 'unknown' {
  advanceTo(leader, firstOffset)
  if (follower.hasSameBatchAs(leader)) return 'common'
  let verdict: 'common' | 'implied' | 'damaged' | 'unknown' = 'unknown'
  let record = follower.recordFrom(firstOffset)
  for (; record !== undefined; record = follower.recordFrom(record.offset + 1n)) {
    const { offset } = record
    advanceTo(leader, offset)
    const theirs = leader.recordFrom(offset)
    const isSameEpoch = leader.epoch === follower.epoch
    // The stored epochs must match too. An epoch that was corrected from a stale checkpoint proves
    // nothing about the earlier batches.
    const isSameStored = leader.batch?.partitionLeaderEpoch === follower.batch?.partitionLeaderEpoch
    if (theirs?.offset === offset) {
      if (!isSameEpoch) return 'other-epoch'
      if (!isDeepStrictEqual(record, theirs)) return 'other-records'
      if (isSameStored) verdict = 'common'
      continue
    }
    if (leader.contradicts(offset, follower.epoch)) return 'other-epoch'
    const absence = leader.explainAbsence(offset)
    if (absence === 'behind') return 'beyond-end'
    if (absence === 'damaged') verdict = isSameEpoch && isSameStored ? 'implied' : 'damaged'
  }
  return verdict
}

function advanceTo(log: ReplicaLog, offset: bigint): void {
  while (log.batch !== undefined && log.batch.lastOffset < offset) log.advance()
}
