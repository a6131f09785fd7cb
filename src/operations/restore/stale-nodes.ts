/**
 * Lets a restore continue with data that only a stale node of the source has: a topic that the
 * cluster had deleted, or records that other replicas have removed. A new restore leaves such data
 * out, but earlier releases restored it, and a restore that one of them began must continue with
 * the same records.
 */
import type { Cluster } from '../../kafka/client/cluster.ts'
import { listOffsets, LOG_END, LOG_START } from '../../kafka/client/list-offsets.ts'
import { configsIfDescribed } from '../../kafka/client/topic-admin.ts'
import { haveSameEnd } from '../../sources/locate/cluster/replicas.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { readTopics } from '../cluster/summary/partitions.ts'
import { hasMarker } from './leftover-configs.ts'
import type { RestoreTopicSelection } from './source-topics.ts'

/**
 * Returns the source with those of its deleted topics included that `--rename` names, or whose
 * restore has begun.
 */
export async function withDeletedTopics(
  cluster: Cluster,
  source: Source,
  { renames }: RestoreTopicSelection,
): Promise<Source> {
  if (source.topics !== undefined) return source
  const deleted = new Set(
    source.clusters
      .flatMap((each) => each.replicas().filter((found) => each.isDeleted(found)))
      .map(({ topic }) => topic),
  )
  if (deleted.size === 0) return source
  const namedTopics = [...renames.keys()]
  const newNames = new Set(renames.values())
  for (const { name, partitions } of (await readTopics(cluster)).topics) {
    if (!deleted.has(name) || newNames.has(name)) continue
    const places = partitions.map((_, partition) => ({ topic: name, partition }))
    const ends = await listOffsets(cluster, places, [LOG_START, LOG_END])
    const hasRecords = [...ends.values()].some(
      (at) => typeof at === 'function' && at(LOG_END).offset > at(LOG_START).offset,
    )
    if (hasRecords || hasMarker((await configsIfDescribed(cluster, name))?.own ?? {}))
      namedTopics.push(name)
  }
  return source.with({ namedTopics })
}

/**
 * Returns the replicas that end where the chosen replica does and may have records that it lacks,
 * keyed by the chosen replica's directory.
 */
export function fullerReplicas(source: Source): ReadonlyMap<string, readonly PartitionPath[]> {
  return new Map(
    source.replicas().flatMap(({ best, replicas }) => {
      if (best === undefined) return []
      const fuller = replicas.filter(
        (each) =>
          each.path.hasLog &&
          haveSameEnd(each, best) &&
          (each.logStartOffset < best.keptStartOffset || each.bytes > best.bytes),
      )
      return [[best.path.dir, fuller.map(({ path }) => path)]]
    }),
  )
}
