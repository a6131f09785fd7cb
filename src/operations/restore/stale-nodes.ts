/**
 * Lets a restore continue with data that only a stale node of the source has. A stale node is a
 * broker that has missed a deletion, and still has the data on its disk: a topic that the cluster
 * had deleted, or records that other replicas have removed. A new restore leaves such data out, but
 * earlier releases restored it, and a restore that one of them began must continue with the same
 * records.
 */
import type { Cluster } from '../../kafka/client/cluster.ts'
import { listOffsets, LOG_END, LOG_START } from '../../kafka/client/list-offsets.ts'
import { configsIfDescribed } from '../../kafka/client/topic-admin.ts'
import { haveSameEnd } from '../../sources/locate/cluster/replicas.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { readTopics } from '../cluster/summary/partitions.ts'
import { hasRestoreMarker } from './leftover-configs.ts'
import type { RestoreTopicSelection } from './source-topics.ts'

/**
 * Returns the source with those of its deleted topics included that `--rename` names, or whose
 * restore has begun.
 * @param cluster the running cluster that is restored into
 */
export async function withDeletedTopics(
  cluster: Cluster,
  source: Source,
  { renames }: RestoreTopicSelection,
): Promise<Source> {
  // The user has chosen topics with `--topic`, and a source already includes a deleted topic that
  // is named there.
  if (source.topics !== undefined) return source
  const deletedTopics = new Set(
    source.clusters
      .flatMap((each) => each.replicas().filter((found) => each.isDeleted(found)))
      .map(({ topic }) => topic),
  )
  if (deletedTopics.size === 0) return source
  const namedTopics = [...renames.keys()]
  const newNames = new Set(renames.values())
  for (const { name, partitions } of (await readTopics(cluster)).topics) {
    // A name that `--rename` gives to another topic says nothing about the deleted topic of that
    // name.
    if (!deletedTopics.has(name) || newNames.has(name)) continue
    const places = partitions.map((_, partition) => ({ topic: name, partition }))
    const ends = await listOffsets(cluster, places, [LOG_START, LOG_END])
    const hasRecords = [...ends.values()].some(
      // A partition's result is a function that returns its offsets, or an error, which counts as
      // no records.
      (offsetsOrError) =>
        typeof offsetsOrError === 'function' &&
        offsetsOrError(LOG_END).offset > offsetsOrError(LOG_START).offset,
    )
    // The restore has begun if the topic has records, or has the value of `min.compaction.lag.ms`
    // with which a restore marks an unfinished topic.
    if (hasRecords || hasRestoreMarker((await configsIfDescribed(cluster, name))?.own ?? {}))
      namedTopics.push(name)
  }
  return source.with({ namedTopics })
}

/**
 * Returns the other replicas of each partition from which an earlier restore may have read more
 * records. They end where the chosen replica does, which is the one that a restore reads, and may
 * have records that it lacks. The result is keyed by the chosen replica's directory.
 */
export function fullerReplicas(source: Source): ReadonlyMap<string, readonly PartitionPath[]> {
  return new Map(
    source.replicas().flatMap(({ best, replicas }) => {
      // `best` is the chosen replica. There is none if all replicas belong to another topic of the
      // same name.
      if (best === undefined) return []
      const fuller = replicas.filter(
        (each) =>
          each.path.hasLog &&
          haveSameEnd(each, best) &&
          // The chosen replica is read from its `keptStartOffset`, which is above its log start
          // offset if it has missed a deletion of records. A replica that begins earlier, or is
          // larger, may have more records.
          (each.logStartOffset < best.keptStartOffset || each.bytes > best.bytes),
      )
      return [[best.path.dir, fuller.map(({ path }) => path)]]
    }),
  )
}
