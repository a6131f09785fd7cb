import { isDeepStrictEqual } from 'node:util'
import { highest } from '../../base/collections/highest.ts'
import type { ReplicaExtent } from '../../sources/locate/replica-extent.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type DamagedOffsets, ReplicaLog } from './replica-log.ts'

/** A partition directory, and how far its log reaches. */
export interface MeasuredReplica extends ReplicaExtent {
  readonly path: PartitionPath
}

/** What the batches show of the place where a follower's log leaves its leader's. */
export interface CommonEnd {
  /** The offset after the last batch that both have; undefined if they have none in common. */
  commonTo?: bigint
  /** The first batch of the follower that the leader is known not to have. */
  foreign?: { readonly offset: bigint; readonly reason: Foreign }
  /** Damage of the leader that keeps a batch between those two from being compared. */
  damage?: DamagedOffsets | undefined
}

/** The leader's log has another epoch there, has other records in the same epoch, or has ended. */
export type Foreign = 'other-epoch' | 'other-records' | 'beyond-end'

/** Each search begins this many times further back than the one before. */
const GROWTH = 16n

/**
 * Compares the batches around an offset, and further back until both logs have one in common. Two
 * replicas are the same up to any batch that they share, so the start of a long log is not read.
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
      if (found.commonTo !== undefined || follower.startOffset > near - distance) return found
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

/** @param endOffset the follower's. What a running broker has appended since is left out. */
function compare(logs: Logs, endOffset: bigint): CommonEnd {
  const { follower, leader } = logs
  let found: CommonEnd = {}
  leader.advance()
  for (follower.advance(); follower.batch !== undefined; follower.advance()) {
    const { baseOffset, lastOffset } = follower.batch
    const offset = highest(baseOffset, follower.startOffset)
    const verdict = judgeBatch(logs, offset)
    if (verdict === 'common') found = { commonTo: lastOffset + 1n }
    else if (verdict === 'damaged') found.damage ??= leader.damage.at(-1)
    else if (verdict !== 'unknown') return { ...found, foreign: { offset, reason: verdict } }
    if (lastOffset + 1n >= endOffset) break
  }
  return found
}

/**
 * Whether the leader has the follower's batch. Records are decoded only if the bytes differ, as
 * they do after a compaction or an erasure of one replica.
 */
function judgeBatch(
  { follower, leader }: Logs,
  firstOffset: bigint,
): Foreign | 'common' | 'damaged' | 'unknown' {
  advanceTo(leader, firstOffset)
  if (follower.hasBatchOf(leader)) return 'common'
  let verdict: 'common' | 'damaged' | 'unknown' = 'unknown'
  let record = follower.recordFrom(firstOffset)
  for (; record !== undefined; record = follower.recordFrom(record.offset + 1n)) {
    const { offset } = record
    advanceTo(leader, offset)
    const theirs = leader.recordFrom(offset)
    const isSameEpoch = leader.epoch === follower.epoch
    if (theirs?.offset === offset) {
      if (!isSameEpoch) return 'other-epoch'
      if (!isDeepStrictEqual(record, theirs)) return 'other-records'
      // An epoch that a stale checkpoint has corrected proves nothing about the batches before.
      if (leader.batch?.partitionLeaderEpoch === follower.batch?.partitionLeaderEpoch)
        verdict = 'common'
      continue
    }
    if (leader.contradicts(offset, follower.epoch)) return 'other-epoch'
    const absence = leader.explainAbsence(offset)
    if (absence === 'behind') return 'beyond-end'
    // If the epoch goes on after the damage, the leader has had this record.
    if (absence === 'damaged' && !(isSameEpoch && leader.batch !== undefined)) verdict = 'damaged'
  }
  return verdict
}

function advanceTo(log: ReplicaLog, offset: bigint): void {
  while (log.batch !== undefined && log.batch.lastOffset < offset) log.advance()
}
