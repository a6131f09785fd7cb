/**
 * Finds the offset to which a replica must be truncated so that it matches its leader, from the
 * files of both. `truncate` uses the offset, and `diff` suggests such a truncation.
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import { CorruptBatchError, InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { repairCommand } from '../../sources/hints.ts'
import { walkOnListings } from '../../sources/locate/partition/live-partition.ts'
import { replicaExtentOf } from '../../sources/locate/cluster/replica-extent.ts'
import { type PartitionPath, toDisplayText } from '../../sources/locate/resolve-path.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import {
  type EpochEntry,
  hasMounts,
  knownEpochs,
  LeaderEpochs,
  matchingOffset,
  topicIdIn,
} from '../../storage/index.ts'
import {
  type CommonEnd,
  findCommonEnd,
  type DivergenceReason,
  type MeasuredReplica,
} from './common-end.ts'
import type { DamagedOffsets } from './replica-log.ts'

/** Two replicas of a partition. The leader's log is the authority. */
export interface FollowerAndLeader {
  readonly follower: PartitionPath
  readonly leader: PartitionPath
}

/** The result of comparing a follower with its leader. */
export interface LeaderMatch {
  /**
   * The offset from which the leader does not have the follower's records, or undefined if nothing
   * has diverged.
   */
  readonly offset: bigint | undefined
  /** The reason for the divergence, if a batch shows it. */
  readonly reason: DivergenceReason | undefined
  /**
   * The latest leader epoch that each replica knows, even one without records, or -1 if it knows
   * none.
   */
  readonly latestEpochs: { readonly follower: number; readonly leader: number }
  /** The leader's log start offset, if it lies above all that the follower keeps. */
  readonly laterStart: bigint | undefined
}

/** One of the two replicas, with the entries of its leader epoch checkpoint. */
interface Side extends MeasuredReplica {
  readonly displayPath: string
  readonly epochs: readonly EpochEntry[]
}

/**
 * Finds the offset to which a follower must truncate its log, by comparing leader epochs as a
 * broker does. A stopped broker's checkpoint may be missing or stale, so the batches at that offset
 * must confirm it, and they decide if they contradict it. Both logs are only read, and may be in
 * use.
 *
 * Throws InvalidArgumentError if they belong to different partitions, and CorruptBatchError if
 * damage in the leader's log hides the offset.
 */
export function matchLeader(replicas: FollowerAndLeader): LeaderMatch {
  function* walk(listed: readonly PartitionPath[]): Generator<number, LeaderMatch, void> {
    yield 0
    // The follower is measured first, so that it cannot appear to be ahead of a leader that is
    // being written.
    return match(...(listed.map(sideOf) as [Side, Side]))
  }
  return walkToEndSync(walkOnListings([replicas.follower, replicas.leader], walk))
}

/**
 * Returns whether the follower has records that the leader has replaced. A longer log in the same
 * epoch has not diverged, because the other log may only be behind, as a backup is.
 */
export function hasDivergedFromLeader({ offset, reason, latestEpochs }: LeaderMatch): boolean {
  const epochLead = latestEpochs.leader - latestEpochs.follower
  return offset !== undefined && (epochLead > 0 || (epochLead === 0 && reason === 'other-records'))
}

function sideOf(path: PartitionPath): Side {
  const { fs, dir, displayPath } = path
  return {
    ...replicaExtentOf(path),
    path,
    displayPath: toDisplayText(fs, displayPath),
    epochs: knownEpochs(fs, dir),
  }
}

function match(follower: Side, leader: Side): LeaderMatch {
  const mismatch = findPartitionMismatch(follower.path, leader.path)
  if (mismatch?.isProven === true) throw otherPartitionError(follower, leader, mismatch.text)
  const byEpochs = offsetByEpochs(follower, leader)
  const found = findCommonEnd({ follower, leader }, lowest(byEpochs, leader.logEndOffset))
  const { commonEndOffset, divergent, damage } = found
  // Different names alone prove nothing, but they do if the logs also share no batch.
  if (commonEndOffset === undefined && mismatch !== undefined)
    throw otherPartitionError(
      follower,
      leader,
      `${mismatch.text}, and they have no batch in common`,
    )
  // One leader writes each epoch, so logs that differ within an epoch and share no batch are taken
  // for different partitions.
  if (commonEndOffset === undefined && divergent?.reason === 'other-records') {
    const text = `it has other records in the same leader epoch from offset ${divergent.offset} on, and no batch in common`
    throw otherPartitionError(follower, leader, text)
  }
  const offset = correctByBatches(byEpochs, found)
  // If the leader's checkpoint lists a later epoch, it is not stale at this offset, so the damaged
  // batches are not needed.
  const isConfirmedByCheckpoint =
    offset === byEpochs && leader.epochs.some((each) => each.startOffset >= offset)
  if (damage !== undefined && !isConfirmedByCheckpoint)
    throw damagedLeaderError(follower, leader, damage)
  const start = leader.logStartOffset
  return {
    offset: divergent !== undefined || offset < follower.logEndOffset ? offset : undefined,
    reason: divergent?.reason,
    latestEpochs: { follower: latestEpochOf(follower), leader: latestEpochOf(leader) },
    laterStart: start >= offset && start > follower.logStartOffset ? start : undefined,
  }
}

/**
 * Returns the offset to which the follower would truncate if only the leader epochs were compared.
 */
function offsetByEpochs(follower: Side, leader: Side): bigint {
  // The checkpoint of a damaged log still says where the epochs of the lost records began.
  const isWhole = leader.end === 'clean' && leader.expectedEndOffset === leader.logEndOffset
  const logEndOffset = highest(
    leader.logEndOffset,
    isWhole ? undefined : leader.epochs.at(-1)?.startOffset,
  )
  const listed = leader.epochs.filter(({ startOffset }) => startOffset <= logEndOffset)
  return matchingOffset(
    { leaderEpochs: new LeaderEpochs(follower.epochs), logEndOffset: follower.logEndOffset },
    { leaderEpochs: new LeaderEpochs(listed), logEndOffset },
  )
}

/**
 * Corrects the offset from the epochs by the batches, so that no batch that both logs have is
 * removed, and none stays that the leader lacks.
 */
function correctByBatches(offset: bigint, { divergent, ...found }: CommonEnd): bigint {
  const end = found.impliedEndOffset ?? found.commonEndOffset
  if (divergent !== undefined && divergent.offset < offset) return end ?? divergent.offset
  return highest(offset, end)
}

function latestEpochOf({ epochs, lastEpoch, expectedEndOffset }: Side): number {
  const listed = epochs.findLast(({ startOffset }) => startOffset <= expectedEndOffset)
  return Math.max(lastEpoch, listed?.epoch ?? -1)
}

/**
 * Returns the evidence that two replicas belong to different partitions, or undefined if there is
 * none. A copy may have any name, so names are proof only if both are in log directories, or if
 * they are different partitions of the same topic.
 */
function findPartitionMismatch(
  own: PartitionPath,
  other: PartitionPath,
): { readonly text: string; readonly isProven: boolean } | undefined {
  const [ownId, otherId] = [own, other].map(({ fs, dir }) => topicIdIn(fs, dir))
  const haveIds = ownId !== undefined && otherId !== undefined
  if (haveIds && ownId !== otherId)
    return { text: `it has topic id ${otherId}, not ${ownId}`, isProven: true }
  if (own.partition < 0 || other.partition < 0) return undefined
  const isProven =
    own.topic === other.topic || (own.logDir !== undefined && other.logDir !== undefined)
  if (own.topic !== other.topic && !haveIds)
    return { text: `it is of topic ${other.topic}, not ${own.topic}`, isProven }
  if (own.partition === other.partition) return undefined
  return { text: `it is partition ${other.partition}, not ${own.partition}`, isProven }
}

function otherPartitionError(follower: Side, leader: Side, why: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${leader.displayPath} is no replica of ${follower.displayPath}: ${why}`,
    {
      file: leader.displayPath,
      hint: 'name the same partition of the leader, or an offset with --to-offset',
    },
  )
}

function damagedLeaderError(
  follower: Side,
  leader: Side,
  damage: DamagedOffsets,
): CorruptBatchError {
  const { firstOffset: offset, message } = damage
  const repair = hasMounts(leader.path.fs)
    ? `"kafkats verify ${shellQuoted(leader.displayPath)}" shows the damage`
    : `"${repairCommand('recover', leader.displayPath, '--from', follower.displayPath, '--dry-run')}" shows whether this replica can repair it`
  return new CorruptBatchError(
    `${follower.displayPath} was not truncated, because ${leader.displayPath} is damaged at offset ${offset}, where the logs may diverge: ${message}`,
    { file: leader.displayPath, offset, hint: `name an intact replica as the leader; ${repair}` },
  )
}
