import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { TopicGoneError } from '../../kafka/client/refusal.ts'
import type { ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import { changeNote } from '../../read/partition/change-notes.ts'
import type { ReadEvent, PartitionPass } from '../../read/partition/listing-pass.ts'

/** The state of a topic with one topic id, from its first lookup on. */
interface FollowedTopic {
  readonly id: string
  readonly partitions: Set<number>
  /** The number of lookups that have found the topic. */
  foundCount: number
  isMissing: boolean
  isReplaced: boolean
}

/**
 * Tracks the deletion and re-creation of topics for a read with `--follow`. The partitions of a
 * missing topic are paused. They continue where they were if the same topic id is found again,
 * because a broker whose metadata lags also reports a topic as missing. A topic with another id is
 * a new one.
 */
export class FollowedClusterTopics {
  readonly #byName = new Map<string, FollowedTopic>()
  readonly #topicOf = new WeakMap<ClusterPartition, FollowedTopic>()
  readonly #notes: ReadEvent[] = []

  /** Takes the result of a lookup, and returns the partitions that no earlier one had. */
  newPartitionsOf(found: readonly ClusterPartition[]): ClusterPartition[] {
    return [...Map.groupBy(found, ({ topic }) => topic)].flatMap(([name, partitions]) => {
      const topic = this.#found(name, partitions[0]?.topicId ?? ZERO_UUID)
      const added = partitions.filter(({ partition }) => !topic.partitions.has(partition))
      for (const each of added) {
        topic.partitions.add(each.partition)
        this.#topicOf.set(each, topic)
      }
      return added
    })
  }

  #found(name: string, id: string): FollowedTopic {
    const known = this.#byName.get(name)
    if (known !== undefined) {
      // Without ids, only its absence shows that a topic was replaced.
      known.isReplaced = [id, known.id].includes(ZERO_UUID) ? known.isMissing : id !== known.id
      if (known.isReplaced)
        this.#note(`the topic ${name} was created again, and is read from its start`)
      else {
        if (known.isMissing) this.#note(`the topic ${name} is back; reading continues`)
        known.isMissing = false
        known.foundCount++
        return known
      }
    }
    const topic = {
      id,
      partitions: new Set<number>(),
      foundCount: 1,
      isMissing: false,
      isReplaced: false,
    }
    this.#byName.set(name, topic)
    return topic
  }

  /**
   * Opens the pass of a partition, which is one ordered read through it. The pass pauses after a
   * TopicGoneError, also one during `open`, until a lookup finds the topic again.
   * @param follow false for a preliminary search before the pass that follows; such a pass ends
   * instead of pausing, without a note
   */
  async open(
    from: ClusterPartition,
    follow: boolean,
    open: () => Promise<PartitionPass>,
  ): Promise<PartitionPass> {
    const topic = this.#topicOf.get(from)
    if (topic === undefined) return open()
    let pass: PartitionPass | undefined
    // This is the topic's `foundCount` when the pass last found the topic missing. The next lookup
    // that finds the topic raises the count, and so ends the pause.
    let missedAtCount = 0
    const isPaused = (): boolean => topic.isReplaced || missedAtCount === topic.foundCount
    const pause = (error: unknown): void => {
      if (!(error instanceof TopicGoneError)) throw error
      missedAtCount = topic.foundCount
      if (!topic.isMissing && !topic.isReplaced)
        this.#note(`the topic ${from.topic} was deleted; waiting until it exists again`)
      topic.isMissing = true
    }
    const begin = (): Promise<void> => open().then((opened) => void (pass = opened), pause)
    const next: PartitionPass['next'] = () => {
      if (follow && this.#notes.length > 0) return this.#notes.shift()
      if (topic.isReplaced) pass?.close()
      if (isPaused()) return undefined
      if (pass === undefined) return begin().then(next)
      const event = pass.next()
      return event instanceof Promise
        ? event.catch((error: unknown) => (pause(error), next()))
        : event
    }
    await begin()
    return {
      get isDone() {
        return isPaused() ? !follow : pass?.isDone === true
      },
      next,
      nextWindow: () => (isPaused() ? undefined : pass?.nextWindow()),
      refresh: () => (isPaused() ? undefined : pass?.refresh()),
      close: () => pass?.close(),
    }
  }

  #note(text: string): void {
    this.#notes.push(changeNote(text))
  }
}
