import type { TopicImage } from '../internal-topics/metadata/image.ts'
import {
  hasLapsed,
  type HeldTopic,
  HOLD_DAYS,
  type MirrorHold,
  readHolds,
  releaseTopics,
} from '../internal-topics/placement/mirror-holds.ts'
import { namesText } from '../internal-topics/placement/notes.ts'

/** What restores ask of a mirror. Topics are named by their ids in the mirror. */
export class Holds {
  readonly #root: string
  readonly #onNote: (text: string) => void
  readonly #paths = new Map<string, string>()
  readonly #inPlace = new Set<string>()
  #finished: readonly MirrorHold[] = []
  /** A hold that cannot be read may concern any topic. */
  #unreadable: string | undefined

  constructor(root: string, onNote: (text: string) => void) {
    this.#onNote = onNote
    this.#root = root
  }

  /** Reads the holds again, and removes those that have lapsed. */
  read(): void {
    const { holds, unreadable } = readHolds(this.#root)
    this.#unreadable = unreadable[0]
    this.#finished = holds.filter(({ stage }) => stage === 'finished')
    this.#paths.clear()
    this.#inPlace.clear()
    for (const hold of holds) {
      if (hasLapsed(hold)) {
        releaseTopics(hold, () => true)
        if (hold.stage === 'writing') {
          this.#onNote(
            `the unfinished restore of ${namesText(hold.topics.map(({ targetName }) => targetName))} was not repeated for ${HOLD_DAYS} days, so the mirror no longer waits for it`,
          )
        }
        continue
      }
      for (const { topicId, isInPlace } of hold.topics) {
        if (hold.stage !== 'finished') this.#paths.set(topicId, hold.path)
        if (isInPlace) this.#inPlace.add(topicId)
      }
    }
  }

  /** The file of an unfinished restore, for which nothing of the topic may be removed or moved. */
  pathOf(topicId: string): string | undefined {
    return this.#paths.get(topicId) ?? this.#unreadable
  }

  /** Whether the next records of the topic in the cluster are restored ones, which must not be appended to their source. */
  isInPlace(topicId: string): boolean {
    return this.#inPlace.has(topicId)
  }

  /** The topics that finished restores have filled again. */
  get refills(): readonly HeldTopic[] {
    return this.#finished.flatMap(({ topics }) => topics)
  }

  /** Offers each of {@link refills} that no other restore reads, and forgets those that `settle` has dealt with. */
  release(settle: (refill: HeldTopic) => boolean): void {
    if (this.#finished.length === 0) return
    for (const hold of this.#finished)
      releaseTopics(hold, (each) => this.pathOf(each.topicId) === undefined && settle(each))
    this.read()
  }

  /** One sentence for each unfinished restore of these topics. */
  notes(topics: Iterable<TopicImage>): string[] {
    return [...Map.groupBy([...topics], ({ topicId }) => this.pathOf(topicId))].flatMap(
      ([path, own]) =>
        path === undefined
          ? []
          : `nothing is removed from ${namesText(own.map(({ name }) => name))}, because a restore has not finished; if that was interrupted, repeat it, or give it up by removing ${path}`,
    )
  }
}
