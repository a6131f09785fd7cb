/**
 * Drops repeated names from requests whose responses can be much larger than the requests. A few
 * bytes per name must not make the broker send the same megabytes again and again. Kafka answers
 * every repetition, but real clients repeat nothing.
 */
import { int32Key } from '../../base/collections/safe-key.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** Returns a filter that lets each name pass at most `most` times. */
export function withoutRepetitions(most = 1): (name: string) => boolean {
  const counts = new Map<string, number>()
  return (name) => {
    const count = (counts.get(name) ?? 0) + 1
    counts.set(name, count)
    return count <= most
  }
}

/** Removes the repeated partitions from a list of topics, even across entries of the same topic. */
export function* partitionsWithoutRepetitions<
  Topic extends {
    readonly name: string
    readonly topicId?: string
    readonly partitionIndexes: readonly number[]
  },
>(topics: readonly Topic[]): Steps<Topic[]> {
  const byTopic = new Map<string, Set<number>>()
  return yield* mapInSteps(topics, (topic) => {
    const key = `${topic.name} ${topic.topicId ?? ''}`
    const seen = byTopic.get(key) ?? new Set<number>()
    byTopic.set(key, seen)
    // Adds the index to the set, and tells from the set's growth whether it was new.
    const isNew = (index: number): boolean => seen.size < seen.add(int32Key(index)).size
    return { ...topic, partitionIndexes: topic.partitionIndexes.filter(isNew) }
  })
}
