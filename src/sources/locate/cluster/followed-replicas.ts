/**
 * Supports `read --follow` on the log directories of a running cluster. The reader follows one
 * replica of a partition, which may fall behind, be truncated or disappear. This file compares it
 * with the other replicas, and says when to switch.
 */
import { join } from 'node:path'
import { lowest } from '../../../base/collections/highest.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import { performance } from '../../../base/platform/timers.ts'
import { topicIdIn } from '../../../storage/index.ts'
import type { ClusterPaths } from './cluster-paths.ts'
import { replicaExtentOf, type ReplicaExtent } from './replica-extent.ts'
import { ranked } from './replicas.ts'
import { type PartitionPath, logDirStateOf } from '../resolve-path.ts'

/**
 * The interval at which the replicas are compared. A healthy follower copies a batch in far less
 * time.
 */
const COMPARE_MS = 1000
/**
 * The time for which a replica's checkpointed high watermark may lag behind another's. Each broker
 * writes its high watermarks every 5 s, and not at the same moment as the others.
 */
const CHECKPOINT_LAG_MS = 10_000

/**
 * The leader epoch and the offset at which a log ends. The epoch is compared first, because a
 * leader that was cut off may have the longest log.
 */
export interface LogReach {
  readonly epoch: number
  readonly offset: bigint
}

/**
 * The position that a reader has reached, with the directory and the topic id of the replica that
 * it is reading.
 */
export interface ReadSoFar extends LogReach {
  readonly dir: string
  readonly topicId: string | undefined
}

interface SeenReplica extends ReplicaExtent {
  readonly path: PartitionPath
  readonly topicId: string | undefined
}

/** Tells a reader that follows one replica of a partition when to continue in another. */
export class FollowedReplicas {
  readonly #cluster: ClusterPaths
  readonly #name: string
  readonly #isCommitted: boolean
  /**
   * The most recent result for each replica, keyed by its directory. A replica is read again only
   * if `state` differs, which describes its first and last segment and its high watermark.
   */
  readonly #seen = new Map<string, { readonly state: string; readonly replica: SeenReplica }>()
  /** The topic ids that any replica has had so far. */
  readonly #seenIds = new Set<string | undefined>()
  /**
   * The topic ids that had been seen when the reader arrived at its current topic id. Any other id
   * belongs to a newer topic of the same name.
   */
  #previousIds: ReadonlySet<string | undefined> = new Set()
  #topicId: string | undefined
  #comparedAtMs = performance.now()
  /**
   * The end of the replica that was found ahead of the reader's, and the time at which that was
   * noticed. Undefined if no replica was ahead.
   */
  #lead: (LogReach & { readonly atMs: number }) | undefined

  /** @param isCommitted whether the reader stops at the checkpointed high watermark */
  constructor(cluster: ClusterPaths, { name, topic }: PartitionPath, isCommitted: boolean) {
    this.#cluster = cluster
    this.#name = name
    this.#isCommitted = isCommitted
    const found = cluster.replicas(topic).find((each) => each.name === name)
    for (const { topicId } of found?.replicas ?? []) this.#seenIds.add(topicId)
  }

  /** Whether it is time to call {@link findAhead} again. */
  get isDue(): boolean {
    return performance.now() >= this.#comparedAtMs + COMPARE_MS
  }

  /**
   * Returns the replica to switch to, or undefined to stay. The reader switches to a newer topic of
   * the same name at once. It switches to a replica that is ahead only if its own replica has not
   * reached the point at which the other was in an earlier comparison.
   */
  findAhead(read: ReadSoFar): PartitionPath | undefined {
    const atMs = (this.#comparedAtMs = performance.now())
    const reachOf = this.#isCommitted ? committedEndOf : logEndOf
    const { own, best, newer } = this.#compare(read, reachOf)
    const lead = this.#lead
    this.#lead = undefined
    if (newer !== undefined || best === undefined || own === undefined) return (newer ?? best)?.path
    // The reader's replica has caught up with the previous lead, or there was none. The present
    // lead is remembered for the next comparison.
    if (lead === undefined || !isAhead(lead, reachOf(own))) {
      this.#lead = { ...reachOf(best), atMs }
      return undefined
    }
    // The reader's replica is still behind. Within one epoch, its checkpointed high watermark may
    // only be late, so it gets more time.
    const mayLag = this.#isCommitted && lead.epoch === own.lastEpoch
    if (!mayLag || atMs >= lead.atMs + CHECKPOINT_LAG_MS) return best.path
    this.#lead = lead
    return undefined
  }

  /**
   * Returns a replacement for a replica that is gone or was truncated: a replica of a newer topic,
   * or a better replica that is not behind the reader's position. Returns undefined if there is
   * none.
   */
  findSubstitute(read: ReadSoFar): PartitionPath | undefined {
    const { best, newer } = this.#compare(read, logEndOf)
    return (newer ?? best)?.path
  }

  /**
   * Reads all replicas, and returns the reader's `own`, the `best` of those that are ahead of it,
   * and a replica of a `newer` topic with the same name.
   */
  #compare(
    read: ReadSoFar,
    reachOf: (replica: SeenReplica) => LogReach,
  ): Record<'own' | 'best' | 'newer', SeenReplica | undefined> {
    if (read.topicId !== this.#topicId) this.#previousIds = new Set(this.#seenIds)
    this.#topicId = read.topicId
    // A replica that cannot be read now is compared again the next time.
    const all = this.#cluster
      .replicaPathsOf(this.#name)
      .flatMap((path) => bestEffort(() => this.#replicaAt(path)) ?? [])
    const isSame = ({ topicId }: SeenReplica): boolean =>
      topicId === undefined || topicId === (read.topicId ?? topicId)
    const own = all.find((each) => each.path.dir === read.dir && isSame(each))
    const ahead = all.filter(
      (each) =>
        isSame(each) &&
        !isAhead(read, logEndOf(each)) &&
        (own === undefined || isAhead(reachOf(each), reachOf(own))),
    )
    const [best] = ranked(ahead, [
      // Retention may have removed the reader's next records from some replicas, so those rank
      // last.
      (each) => each.logStartOffset <= read.offset,
      (each) => each.lastEpoch,
      (each) => reachOf(each).offset,
    ])
    const [newer] = ranked(
      all.filter((each) => !isSame(each) && !this.#previousIds.has(each.topicId)),
      [(each) => each.lastTimestamp],
    )
    return { own, best, newer }
  }

  #replicaAt(path: PartitionPath): SeenReplica | undefined {
    const { fs, dir, logNames } = path
    const last = logNames.at(-1)
    const stat = last === undefined ? undefined : fs.stat(join(dir, last))
    if (stat === undefined) return undefined
    // The checkpoint is read before the log, so that it is never newer than the log.
    const highWatermark = logDirStateOf(path)?.highWatermark
    const state = [logNames[0], last, stat.inode, stat.size, stat.mtimeMs, highWatermark].join()
    const seen = this.#seen.get(dir)
    if (seen?.state === state) return seen.replica
    const replica = { path, topicId: topicIdIn(fs, dir), ...replicaExtentOf(path, 'headers') }
    this.#seen.set(dir, { state, replica })
    this.#seenIds.add(replica.topicId)
    return replica
  }
}

function logEndOf({ lastEpoch, logEndOffset }: ReplicaExtent): LogReach {
  return { epoch: lastEpoch, offset: logEndOffset }
}

function committedEndOf({ lastEpoch, logEndOffset, highWatermark }: ReplicaExtent): LogReach {
  return { epoch: lastEpoch, offset: lowest(logEndOffset, highWatermark) }
}

function isAhead(a: LogReach, b: LogReach): boolean {
  return a.epoch === b.epoch ? a.offset > b.offset : a.epoch > b.epoch
}
