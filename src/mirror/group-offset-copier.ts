import type { Cluster } from '../kafka/client/cluster.ts'
import {
  type GroupCommit,
  type GroupCommits,
  readGroupCommits,
} from '../kafka/client/group-offsets.ts'
import { nameOfPartition } from '../kafka/client/partition-id.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { Log, TopicPartition } from '../storage/index.ts'
import type { DelayedDeletions } from './delayed-deletions.ts'
import { MirroredOffsets, offsetKeyText } from './mirrored-offsets.ts'
import type { MirrorCopy } from './mirror-copy.ts'

/**
 * Copies the committed offsets of the cluster's consumer groups into a mirror. The offsets are read
 * before the records are fetched and written afterwards, so that none lies beyond the end of the
 * copied partition.
 */
export class GroupOffsetCopier {
  readonly stored: MirroredOffsets
  readonly #deletions: DelayedDeletions
  /**
   * The result of the last `read`. Its `unknown` has the error of each group that could not be
   * read.
   */
  #lastRead: GroupCommits | undefined

  constructor(log: Log, deletions: DelayedDeletions) {
    this.stored = new MirroredOffsets(log)
    this.#deletions = deletions
  }

  /**
   * The groups whose offsets could not be read. Null if the groups could not even be listed, and
   * undefined before the first `read`.
   */
  get unreadGroups(): readonly string[] | null | undefined {
    if (this.#lastRead === undefined) return undefined
    return this.#lastRead.listingFailures.length > 0
      ? null
      : [...this.#lastRead.unknown.keys()].sort()
  }

  /**
   * The first error that kept offsets from being read, if any. A group that the user is not
   * authorized to read is no failure.
   */
  get failure(): KafkatsError | undefined {
    if (this.#lastRead === undefined) return undefined
    const { listingFailures, unknown } = this.#lastRead
    return [...listingFailures, ...unknown.values()].find(
      ({ kafkaError }) => kafkaError !== 'GROUP_AUTHORIZATION_FAILED',
    )
  }

  async read(cluster: Cluster, mayRepeat: () => boolean): Promise<void> {
    const expected = this.stored.commits.map(({ group }) => group)
    this.#lastRead = await readGroupCommits(cluster, { expected, mayRepeat })
  }

  /**
   * Stores the offsets of the last `read`, and removes those that the cluster has deleted once the
   * time of `--keep` has passed.
   * @returns the removed offsets
   */
  write(copies: ReadonlyMap<string, MirrorCopy>): readonly GroupCommit[] {
    if (this.#lastRead === undefined) return []
    const { commits } = this.#lastRead
    // An offset beyond the end of the copy would be out of range for a consumer.
    this.stored.commit(
      commits.filter(
        (each) => each.offset <= (copies.get(nameOfPartition(each))?.log.logEndOffset ?? -1n),
      ),
    )
    // An offset is removed only if its partition is being copied, and no restore has a lease on it
    // (mirror/leases.ts).
    const due = this.stored
      .missingFrom(this.#lastRead)
      .filter((each) => copies.get(nameOfPartition(each))?.isLeased === false)
      .filter((each) => this.#deletions.observe(offsetKeyText(each), each.offset) === each.offset)
    this.stored.remove(due)
    for (const each of [...commits, ...due]) this.#deletions.forget(offsetKeyText(each))
    return due
  }

  /**
   * Removes the offsets of partitions whose copy has been moved away, so that they are never
   * applied to the records of a later copy.
   */
  forget(isGone: (place: TopicPartition) => boolean): void {
    this.#lastRead &&= {
      ...this.#lastRead,
      commits: this.#lastRead.commits.filter((each) => !isGone(each)),
    }
    this.stored.removeDurably(isGone)
  }
}
