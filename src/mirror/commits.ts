import type { Cluster } from '../client/cluster.ts'
import { type GroupCommit, type GroupCommits, readGroupCommits } from '../client/group-offsets.ts'
import { nameOf, type Place } from '../client/place.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { Log } from '../storage/index.ts'
import type { Deletions } from './deletions.ts'
import { MirroredOffsets, offsetKeyText } from './groups.ts'
import type { MirrorCopy } from './partition.ts'

/** Copies the committed offsets. They are read before the records and written after them, so that none lies beyond the copy. */
export class CommitCopy {
  readonly stored: MirroredOffsets
  readonly #deletions: Deletions
  #read: GroupCommits | undefined

  constructor(log: Log, deletions: Deletions) {
    this.stored = new MirroredOffsets(log)
    this.#deletions = deletions
  }

  /** Null if the groups could not be listed, and undefined before they are read. */
  get unreadGroups(): readonly string[] | null | undefined {
    if (this.#read === undefined) return undefined
    return this.#read.listingFailures.length > 0 ? null : [...this.#read.unknown.keys()].sort()
  }

  /** Why offsets are missing that the user may read. */
  get failure(): KafkatsError | undefined {
    if (this.#read === undefined) return undefined
    const { listingFailures, unknown } = this.#read
    return [...listingFailures, ...unknown.values()].find(
      ({ kafkaError }) => kafkaError !== 'GROUP_AUTHORIZATION_FAILED',
    )
  }

  async read(cluster: Cluster, mayRepeat: () => boolean): Promise<void> {
    const expected = this.stored.commits.map(({ group }) => group)
    this.#read = await readGroupCommits(cluster, { expected, mayRepeat })
  }

  /** @returns the offsets that it has removed, as the cluster did */
  write(copies: ReadonlyMap<string, MirrorCopy>): readonly GroupCommit[] {
    if (this.#read === undefined) return []
    const { commits } = this.#read
    // An offset beyond the end of the copy would be out of range for a consumer.
    this.stored.commit(
      commits.filter((each) => each.offset <= (copies.get(nameOf(each))?.log.logEndOffset ?? -1n)),
    )
    const due = this.stored
      .missingFrom(this.#read)
      .filter((each) => copies.get(nameOf(each))?.isHeld === false)
      .filter((each) => this.#deletions.see(offsetKeyText(each), each.offset) === each.offset)
    this.stored.remove(due)
    for (const each of [...commits, ...due]) this.#deletions.forget(offsetKeyText(each))
    return due
  }

  /** Removes the offsets in partitions whose records have moved away, so that they never count for later records. */
  forget(isGone: (place: Place) => boolean): void {
    this.#read &&= { ...this.#read, commits: this.#read.commits.filter((each) => !isGone(each)) }
    this.stored.removeDurably(isGone)
  }
}
