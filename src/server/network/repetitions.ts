import { int32Key } from '../../base/collections/safe-key.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'

/**
 * For requests whose answers may be much larger than they are: a request of a few bytes a name must not make the broker answer
 * the same megabytes again and again. Kafka answers every repetition of a name; clients do not repeat any.
 * @returns a filter that lets a name pass `most` times
 */
export function withoutRepetitions(most = 1): (name: string) => boolean {
  const counts = new Map<string, number>()
  return (name) => {
    const count = (counts.get(name) ?? 0) + 1
    counts.set(name, count)
    return count <= most
  }
}

/** {@link withoutRepetitions} for the partitions of topics. */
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
    const isNew = (index: number): boolean => seen.size < seen.add(int32Key(index)).size
    return { ...topic, partitionIndexes: topic.partitionIndexes.filter(isNew) }
  })
}
