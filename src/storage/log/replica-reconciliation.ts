import { type EpochEndOffset, LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { Log } from './log.ts'

/**
 * How a replica that was away finds out what of its log the leader does not have, and how the leader notices.
 *
 * Kafka: server/AbstractFetcherThread.scala, cluster/Partition.scala
 */

/** What a leader answers to OffsetsForLeaderEpoch; -1 if it does not know. */
export interface LeaderEpochAnswer {
  readonly epoch: number
  readonly endOffset: bigint
}

/** What the comparison needs of a log. */
export type EpochHistory = Pick<Log, 'leaderEpochs' | 'logEndOffset'>

/**
 * Where an epoch ends on a leader that was elected in a later one. If it has appended nothing
 * since, the epochs that its log cannot end are ended at the log end offset.
 */
export function endOnLeader(leader: EpochHistory, epoch: number): EpochEndOffset {
  const { leaderEpochs, logEndOffset } = leader
  const end = leaderEpochs.endOffsetFor(epoch, logEndOffset)
  if (end.endOffset !== -1n) return end
  return { epoch: leaderEpochs.latestEpoch ?? epoch, endOffset: logEndOffset }
}

/**
 * To which offset a follower truncates when the leader has answered where the follower's latest epoch ends.
 * If the follower lacks the epoch of the answer, its next fetch may show that it has to truncate further.
 * @param log the follower's
 */
export function followerTruncation(
  log: EpochHistory & Pick<Log, 'highWatermark'>,
  answer: LeaderEpochAnswer,
): bigint {
  const { logEndOffset } = log
  if (answer.endOffset === -1n) return log.highWatermark
  if (answer.epoch === -1) return min(answer.endOffset, logEndOffset)
  const own = log.leaderEpochs.endOffsetFor(answer.epoch, logEndOffset)
  if (own.endOffset === -1n) return min(answer.endOffset, logEndOffset)
  return own.epoch === answer.epoch
    ? min(own.endOffset, answer.endOffset, logEndOffset)
    : min(own.endOffset, logEndOffset)
}

/**
 * Whether a replica that fetches from `fetchOffset`, and whose last record is of `lastFetchedEpoch`, has records that the leader lacks.
 * @param end where that epoch, or the latest one before it, ends on the leader
 */
export function hasDiverged(
  fetch: { readonly lastFetchedEpoch: number; readonly fetchOffset: bigint },
  end: EpochEndOffset,
): boolean {
  return end.epoch < fetch.lastFetchedEpoch || end.endOffset < fetch.fetchOffset
}

/**
 * Where a follower's log ends when its leader has stopped answering its fetches with a diverging
 * epoch. A follower without epochs only loses what lies beyond the leader's end. Neither log changes.
 */
export function matchingOffset(follower: EpochHistory, leader: EpochHistory): bigint {
  const leaderEpochs = new LeaderEpochs(follower.leaderEpochs.entries)
  for (let fetchOffset = follower.logEndOffset; ;) {
    leaderEpochs.truncateFromEnd(fetchOffset)
    const lastFetchedEpoch = leaderEpochs.latestEpoch
    if (lastFetchedEpoch === undefined) return min(fetchOffset, leader.logEndOffset)
    const end = endOnLeader(leader, lastFetchedEpoch)
    if (!hasDiverged({ lastFetchedEpoch, fetchOffset }, end)) return fetchOffset
    // The high watermark counts only if the leader does not know the end, and this one always does.
    const log = { leaderEpochs, logEndOffset: fetchOffset, highWatermark: fetchOffset }
    fetchOffset = followerTruncation(log, end)
  }
}

function min(...offsets: readonly bigint[]): bigint {
  return offsets.reduce((a, b) => (a < b ? a : b))
}
