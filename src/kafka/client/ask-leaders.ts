import { KafkatsError } from '../../base/errors.ts'
import { byPartitionName } from './by-partition-name.ts'
import { topicFailure } from './catalog.ts'
import { type Cluster, isRetriable, metadataRequest } from './cluster.ts'
import { METADATA } from './exchanges.ts'
import { nameOfPartition } from './partition-id.ts'
import { refusal } from './refusal.ts'
import type { TopicPartition } from '../../storage/index.ts'

/**
 * Sends one request to a leader about its partitions, and returns a function that gives the result
 * or error of each partition. A KafkatsError that it throws becomes the error of all of them.
 */
export type LeaderQuestion<T> = (
  leader: number,
  places: readonly TopicPartition[],
) => Promise<(place: TopicPartition) => T | KafkatsError>

/**
 * Looks up the leaders of the partitions, and calls `ask` once for each leader with all its
 * partitions. A partition without a leader fails at once, so that it does not delay the others.
 * Partitions with any other retriable error are retried.
 *
 * @returns the result or error of each partition, keyed by a name such as `orders-0`
 */
export async function askLeaders<T>(
  cluster: Cluster,
  places: readonly TopicPartition[],
  ask: LeaderQuestion<T>,
): Promise<ReadonlyMap<string, T | KafkatsError>> {
  const results = new Map<string, T | KafkatsError>()
  let remaining = places
  const attempt = async (): Promise<KafkatsError[]> => {
    const names = [...new Set(remaining.map(({ topic }) => topic))]
    const { topics } = await cluster.sendToAny(METADATA, metadataRequest(names))
    const partitionsByName = byPartitionName(topics)
    const topicFailures = new Map(topics.map((topic) => [topic.name, topicFailure(cluster, topic)]))
    const failed = new Map<TopicPartition, KafkatsError>()
    const fromLeader = async ([leader, own]: [number, TopicPartition[]]): Promise<void> => {
      // The partitions without a leader are grouped under the id -1, and no broker is asked about
      // them.
      const resultOf = leader < 0 ? undefined : await ask(leader, own).catch(failureOfAll)
      for (const place of own) {
        const result = resultOf?.(place) ?? topicFailures.get(place.topic)
        results.set(nameOfPartition(place), result ?? withoutLeader(place))
        if (result instanceof KafkatsError && isRetriable(result)) failed.set(place, result)
      }
    }
    await Promise.all(
      Array.from(
        Map.groupBy(
          remaining,
          (place) => partitionsByName.get(nameOfPartition(place))?.leaderId ?? -1,
        ),
        fromLeader,
      ),
    )
    remaining = [...failed.keys()]
    return [...failed.values()]
  }
  if (places.length > 0) await cluster.retryingParts(attempt, (failures) => failures)
  return results
}

function failureOfAll(error: unknown): () => KafkatsError {
  if (error instanceof KafkatsError) return () => error
  throw error
}

function withoutLeader(place: TopicPartition): KafkatsError {
  return refusal('LEADER_NOT_AVAILABLE', `${nameOfPartition(place)} has no leader`)
}
