import { type EpochEndOffset, LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { Log } from './log.ts'

/**
 * The rules by which leader epochs show where a follower's log diverges from its leader's, and to
 * which offset the follower must truncate.
 *
 * Kafka: server/AbstractFetcherThread.scala, cluster/Partition.scala
 */

/** A leader's response to OffsetsForLeaderEpoch. A field is -1 if the leader does not know it. */
export interface LeaderEpochAnswer {
  readonly epoch: number
  readonly endOffset: bigint
}

/** The parts of a log that these rules need. */
export type EpochHistory = Pick<Log, 'leaderEpochs' | 'logEndOffset'>

/**
 * Returns the end offset of `epoch` on a leader that was elected in a later epoch. If the leader
 * has appended nothing since then, its log may have no end for the epoch, which then ends at the
 * log end offset.
 */
export function endOnLeader(leader: EpochHistory, epoch: number): EpochEndOffset {
  const { leaderEpochs, logEndOffset } = leader
  const end = leaderEpochs.endOffsetFor(epoch, logEndOffset)
  if (end.endOffset !== -1n) return end
  return { epoch: leaderEpochs.latestEpoch ?? epoch, endOffset: logEndOffset }
}

/**
 * Returns the offset to which a follower truncates, given the leader's answer about the end of the
 * follower's latest epoch. If the follower lacks the epoch of the answer, its next fetch may show
 * that it has to truncate further.
 * @param log the follower's log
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
 * Whether a replica that fetches from `fetchOffset`, and whose last record has `lastFetchedEpoch`,
 * has records that the leader lacks.
 * @param end the end on the leader of that epoch, or of the latest epoch before it
 */
export function hasDiverged(
  fetch: { readonly lastFetchedEpoch: number; readonly fetchOffset: bigint },
  end: EpochEndOffset,
): boolean {
  return end.epoch < fetch.lastFetchedEpoch || end.endOffset < fetch.fetchOffset
}

/**
 * Returns the offset at which a follower's log would end after all the truncations that the
 * leader's diverging epochs would cause. A follower without epochs loses only the records beyond
 * the leader's end. Neither log is changed.
 */
export function matchingOffset(follower: EpochHistory, leader: EpochHistory): bigint {
  const leaderEpochs = new LeaderEpochs(follower.leaderEpochs.entries)
  for (let fetchOffset = follower.logEndOffset; ;) {
    leaderEpochs.truncateFromEnd(fetchOffset)
    const lastFetchedEpoch = leaderEpochs.latestEpoch
    if (lastFetchedEpoch === undefined) return min(fetchOffset, leader.logEndOffset)
    const end = endOnLeader(leader, lastFetchedEpoch)
    if (!hasDiverged({ lastFetchedEpoch, fetchOffset }, end)) return fetchOffset
    // The high watermark is used only if the leader does not know the end, and `endOnLeader` always
    // gives one.
    const log = { leaderEpochs, logEndOffset: fetchOffset, highWatermark: fetchOffset }
    fetchOffset = followerTruncation(log, end)
  }
}

function min(...offsets: readonly bigint[]): bigint {
  return offsets.reduce((a, b) => (a < b ? a : b))
}
