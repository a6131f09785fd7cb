/**
 * Finds the replicas in a result of `diff` that have diverged and can be truncated on disk, so that
 * the command can suggest how to make them match their leaders.
 */
import { KafkatsError } from '../../base/errors.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { ResolvedPath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { diskFileSystem, isDirectory } from '../../storage/index.ts'
import { type FollowerAndLeader, hasDivergedFromLeader, matchLeader } from './leader-match.ts'
import type { ReplicaDiff } from './replica-diff.ts'
import type { LogDirDiff } from './two-paths.ts'
import type { PartitionStates } from './cluster.ts'

/**
 * A replica that has diverged, and the replica that it can be truncated to match. Both are display
 * paths, as the user would write them.
 */
export interface DivergedPair {
  readonly follower: string
  readonly leader: string
}

/**
 * Returns the diverged replicas among two compared paths. The replica with the later leader epoch
 * is the leader. If the epochs are equal, either may be, and the pair is returned in both orders.
 */
export function divergedInPair(
  source: Source,
  paths: readonly ResolvedPath[],
  diff: ReplicaDiff | LogDirDiff,
): DivergedPair[] {
  const [a = [], b = []] = paths.map(partitionsAt)
  const [inA, inB] = [a, b].map((all) => new Map(all.map((each) => [each.name, each])))
  const compared =
    'partitions' in diff
      ? diff.partitions
          .filter((each) => 'same' in each)
          .map((each) => ({ ...each, a: inA?.get(each.partition), b: inB?.get(each.partition) }))
      : [{ ...diff, a: a[0], b: b[0] }]
  return compared
    .flatMap(({ a, b, onlyA, onlyB }) => [
      { follower: a, leader: b, alone: onlyA },
      { follower: b, leader: a, alone: onlyB },
    ])
    .flatMap(({ follower, leader, alone }) => {
      if (follower === undefined || leader === undefined || alone.batches === 0) return []
      if (!isOnDisk(source, follower.dir) || !needsTruncation({ follower, leader })) return []
      return {
        follower: source.toDisplayText(follower.displayPath),
        leader: source.toDisplayText(leader.displayPath),
      }
    })
}

/** Returns the replicas of a cluster that have diverged from their partition's best replica. */
export function divergedInCluster(
  source: Source,
  partitions: readonly PartitionStates[],
): DivergedPair[] {
  return partitions.flatMap(({ replicas }) => {
    const leader = replicas.find(({ isBest }) => isBest)?.path ?? null
    return replicas.flatMap(({ path, divergence }) =>
      divergence !== null && path !== null && leader !== null && isOnDisk(source, path)
        ? { follower: source.toDisplayText(path), leader: source.toDisplayText(leader) }
        : [],
    )
  })
}

function needsTruncation(replicas: FollowerAndLeader): boolean {
  try {
    return hasDivergedFromLeader(matchLeader(replicas))
  } catch (error) {
    // The truncation would be refused with the same error, so it is not suggested.
    if (error instanceof KafkatsError) return false
    throw error
  }
}

/** Returns whether a directory is on a disk, and not in an archive or a bucket. */
function isOnDisk({ mounts }: Source, dir: string): boolean {
  return mounts === undefined || bestEffort(() => isDirectory(diskFileSystem, dir)) === true
}
