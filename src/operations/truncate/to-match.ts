/**
 * The work of `truncate --to-match`, which truncates a follower's log where it diverges from its
 * leader's. This file finds the leader's copy and the offset, and operations/truncate/run.ts
 * then truncates the log.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { findFile, isSameFile } from '../../base/platform/file-identity.ts'
import { repairCommand } from '../../sources/hints.ts'
import { requireLog, type PartitionPath, toDisplayText } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import { hasMounts, topicIdIn } from '../../storage/index.ts'
import {
  type FollowerAndLeader,
  hasDivergedFromLeader,
  type LeaderMatch,
  matchLeader,
} from '../diff/leader-match.ts'
import type { RepairResult } from '../repair/result.ts'
import type { RepairOptions } from '../repair/run-repair.ts'
import { truncatePartition } from './run.ts'

/**
 * Finds the leader's copy of a partition in `source`. It is the named partition directory, the
 * matching one in a log directory, or the best replica in a cluster. Throws InvalidArgumentError if
 * there is no single such copy, or if it is the follower itself.
 *
 * @param source the paths of `--to-match`, already limited to the follower's topic and partition if
 * its directory name gives them
 */
export function findLeaderCopy(follower: PartitionPath, source: Source): PartitionPath {
  const [named] = source.named
  const where = source.toDisplayText(source.paths.join(', '))
  const hint = "name the leader's directory of this partition"
  if (named?.kind === 'file')
    throw new InvalidArgumentError(`${where} is a file, and no partition`, { file: where, hint })
  const [leader, second] =
    named?.kind === 'partition' ? [requireLog(named)] : copiesIn(source, follower)
  if (leader === undefined || second !== undefined) {
    throw new InvalidArgumentError(
      `nothing tells which partition of ${where} is the leader of ${follower.displayPath}`,
      { file: where, hint },
    )
  }
  if (!isSameFile(findFile(leader.dir), findFile(follower.dir))) return leader
  const is = source.clusters.length > 0 ? `the best replica in ${where}` : 'named as its own leader'
  throw new InvalidArgumentError(`${follower.displayPath} is ${is}`, {
    file: follower.displayPath,
    hint,
  })
}

/**
 * Returns the partitions of the source that may be the leader's copy. If the follower's directory
 * was renamed, they are found by its topic id, which identifies one only if that topic has a single
 * partition there.
 */
function copiesIn(source: Source, { fs, dir }: PartitionPath): readonly PartitionPath[] {
  if (source.topic !== undefined) return source.logs().map(({ partition }) => partition)
  const all = source.best().flatMap(partitionsAt)
  const topicId = topicIdIn(fs, dir)
  return all.filter(
    (each) => each.hasLog && (topicId === undefined || topicIdIn(each.fs, each.dir) === topicId),
  )
}

/**
 * Removes what a follower would remove before it fetches from its leader.
 *
 * Throws as {@link matchLeader} does. Unless the loss is accepted, it also throws
 * InvalidArgumentError if the leader may merely be behind the follower.
 */
export function truncateToMatch(replicas: FollowerAndLeader, options: RepairOptions): RepairResult {
  const { follower, leader } = replicas
  const fingerprintBefore = fingerprint(options.fs, follower.dir)
  const match = matchLeader(replicas)
  const { offset, latestEpochs } = match
  const leaderPath = toDisplayText(leader.fs, leader.displayPath)
  if (offset !== undefined && !hasDivergedFromLeader(match) && !options.acceptLoss) {
    const known = latestEpochs.leader < 0 ? 'none' : `only epoch ${latestEpochs.leader}`
    const why =
      latestEpochs.follower > latestEpochs.leader
        ? `it has reached leader epoch ${latestEpochs.follower}, and ${leaderPath} knows ${known}, so that is not its leader`
        : `${leaderPath} has no later leader epoch, and is only behind it`
    const swapped = hasMounts(leader.fs)
      ? ''
      : `if the two are swapped, try "${repairCommand('truncate', leaderPath, '--to-match', follower.displayPath, '--dry-run')}"; `
    throw new InvalidArgumentError(`${follower.displayPath} was not truncated, because ${why}`, {
      file: follower.displayPath,
      hint: `${swapped}--accept-loss removes the newer records from offset ${offset} on`,
    })
  }
  const goal = {
    kind: 'to-match',
    offset,
    notes: notesOn(match, leaderPath),
    fingerprintBefore,
  } as const
  return truncatePartition(follower, goal, options)
}

/** Returns the sentences that explain the comparison with the leader in the result. */
function notesOn({ offset, reason, laterStart }: LeaderMatch, leader: string): string[] {
  const notes: string[] = []
  if (offset === undefined) {
    const verdict =
      laterStart === undefined ? 'nothing has diverged' : 'no leader epoch has diverged'
    notes.push(`${verdict} from ${leader}, so there is nothing to truncate`)
  } else if (reason === 'other-records') {
    notes.push(
      `it diverges from ${leader} at offset ${offset} within one leader epoch, which a broker would not notice`,
    )
  } else if (reason === 'beyond-end') notes.push(`${leader} has nothing from offset ${offset} on`)
  else notes.push(`it diverges from ${leader} at offset ${offset}`)
  if (laterStart !== undefined) {
    notes.push(
      `the leader's log begins only at offset ${laterStart}, so the records before it cannot be compared`,
    )
  }
  return notes
}
