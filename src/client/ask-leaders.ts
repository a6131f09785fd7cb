import { KafkatsError } from '../base/errors.ts'
import { byPartitionName } from './by-partition-name.ts'
import { topicFailure } from './catalog.ts'
import { type Cluster, isRetriable, metadataRequest } from './cluster.ts'
import { METADATA } from './exchanges.ts'
import { nameOf, type Place } from './place.ts'
import { refusal } from './refusal.ts'

/** Asks a leader about its partitions, and returns the answer or the error of each. An error that it throws counts for all. */
export type LeaderQuestion<T> = (
  leader: number,
  places: readonly Place[],
) => Promise<(place: Place) => T | KafkatsError>

/**
 * Asks each leader once about all its partitions. A partition without a leader fails at once, because it should not hold up the
 * others; other retriable failures are repeated.
 *
 * @returns by {@link nameOf}, the answer of each partition or why it has none
 */
export async function askLeaders<T>(
  cluster: Cluster,
  places: readonly Place[],
  ask: LeaderQuestion<T>,
): Promise<ReadonlyMap<string, T | KafkatsError>> {
  const results = new Map<string, T | KafkatsError>()
  let open = places
  const attempt = async (): Promise<KafkatsError[]> => {
    const names = [...new Set(open.map(({ topic }) => topic))]
    const { topics } = await cluster.sendToAny(METADATA, metadataRequest(names))
    const known = byPartitionName(topics)
    const undescribed = new Map(topics.map((topic) => [topic.name, topicFailure(cluster, topic)]))
    const failed = new Map<Place, KafkatsError>()
    const fromLeader = async ([leader, own]: [number, Place[]]): Promise<void> => {
      const resultOf = leader < 0 ? undefined : await ask(leader, own).catch(failureOfAll)
      for (const place of own) {
        const result = resultOf?.(place) ?? undescribed.get(place.topic)
        results.set(nameOf(place), result ?? withoutLeader(place))
        if (result instanceof KafkatsError && isRetriable(result)) failed.set(place, result)
      }
    }
    await Promise.all(
      Array.from(
        Map.groupBy(open, (place) => known.get(nameOf(place))?.leaderId ?? -1),
        fromLeader,
      ),
    )
    open = [...failed.keys()]
    return [...failed.values()]
  }
  if (places.length > 0) await cluster.retryingParts(attempt, (failures) => failures)
  return results
}

function failureOfAll(error: unknown): () => KafkatsError {
  if (error instanceof KafkatsError) return () => error
  throw error
}

function withoutLeader(place: Place): KafkatsError {
  return refusal('LEADER_NOT_AVAILABLE', `${nameOf(place)} has no leader`)
}
