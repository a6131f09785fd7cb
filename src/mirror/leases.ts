/**
 * Reads the leases in a mirror's directory. A lease is a file that a restore writes there before it
 * changes the cluster (kafka/internal-topics/placement/mirror-leases.ts). It keeps the mirror from
 * removing or moving the records that the restore reads, and from copying restored records back
 * into their source.
 */
import type { TopicImage } from '../kafka/internal-topics/metadata/image.ts'
import {
  hasLapsed,
  type LeasedTopic,
  LEASE_DAYS,
  type MirrorLease,
  readLeases,
  releaseTopics,
} from '../kafka/internal-topics/placement/mirror-leases.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'

/**
 * The leases of a mirror as of the last `read`. Topics are identified by their ids in the mirror.
 */
export class MirrorLeases {
  readonly #logDir: string
  readonly #onNote: (text: string) => void
  /** The lease file of an unfinished restore, by the id of each topic that it reads. */
  readonly #paths = new Map<string, string>()
  readonly #inPlace = new Set<string>()
  #finished: readonly MirrorLease[] = []
  /**
   * The path of a lease file that cannot be read. Such a lease may concern any topic, so it applies
   * to all.
   */
  #unreadable: string | undefined

  constructor(logDir: string, onNote: (text: string) => void) {
    this.#onNote = onNote
    this.#logDir = logDir
  }

  /** Reads the lease files again, and removes those that have expired. */
  read(): void {
    const { leases, unreadable } = readLeases(this.#logDir)
    this.#unreadable = unreadable[0]
    this.#finished = leases.filter(({ stage }) => stage === 'finished')
    this.#paths.clear()
    this.#inPlace.clear()
    for (const lease of leases) {
      if (hasLapsed(lease)) {
        releaseTopics(lease, () => true)
        if (lease.stage === 'writing') {
          this.#onNote(
            `the unfinished restore of ${namesText(lease.topics.map(({ targetName }) => targetName))} was not repeated for ${LEASE_DAYS} days, so the mirror no longer waits for it`,
          )
        }
        continue
      }
      for (const { topicId, isInPlace } of lease.topics) {
        // A finished restore reads nothing any more, but a topic that it has restored in place must
        // wait until `release` has settled it.
        if (lease.stage !== 'finished') this.#paths.set(topicId, lease.path)
        if (isInPlace) this.#inPlace.add(topicId)
      }
    }
  }

  /**
   * Returns the lease file of an unfinished restore that reads the topic, or undefined if there is
   * none. While there is one, nothing of the topic may be removed or moved.
   */
  pathOf(topicId: string): string | undefined {
    return this.#paths.get(topicId) ?? this.#unreadable
  }

  /**
   * Whether the topic is restored in place: its next records in the cluster are restored ones,
   * which must not be appended to the copy that they came from.
   */
  isInPlace(topicId: string): boolean {
    return this.#inPlace.has(topicId)
  }

  /** The topics that finished restores have written back to the cluster. */
  get refills(): readonly LeasedTopic[] {
    return this.#finished.flatMap(({ topics }) => topics)
  }

  /**
   * Calls `settle` for each of {@link refills} that no other restore reads, and removes the topic
   * from its lease if `settle` returns true.
   */
  release(settle: (refill: LeasedTopic) => boolean): void {
    if (this.#finished.length === 0) return
    for (const lease of this.#finished)
      releaseTopics(lease, (each) => this.pathOf(each.topicId) === undefined && settle(each))
    this.read()
  }

  /** Returns a note for each unfinished restore of these topics. */
  notes(topics: Iterable<TopicImage>): string[] {
    return [...Map.groupBy([...topics], ({ topicId }) => this.pathOf(topicId))].flatMap(
      ([path, own]) =>
        path === undefined
          ? []
          : `nothing is removed from ${namesText(own.map(({ name }) => name))}, because a restore has not finished; if that was interrupted, repeat it, or give it up by removing ${path}`,
    )
  }
}
