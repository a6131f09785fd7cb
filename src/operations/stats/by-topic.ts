import { COMPRESSION_TYPES, type CompressionType } from '../../records/compression.ts'
import type { ResolvedPath } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { parsePartitionDir, topicIdIn } from '../../storage/index.ts'
import { segmentsOfSource, type SegmentSummaries } from '../summary/named-segments.ts'
import { statsOf, type StatsOptions } from './run.ts'
import { type CodecShare, type PartitionStats, ratioOf } from './sums.ts'

/** A topic, as `stats --by topic --json` prints it. */
export interface TopicStats {
  readonly topic: string
  readonly partitions: number
  /** The number of records, without control records. */
  readonly records: number
  /** The size of the `.log` files, in one replica of each partition. */
  readonly bytes: number
  readonly batches: number
  /** The codecs that hold records, beginning with the one that takes the most bytes. */
  readonly codecs: readonly CompressionType[]
  /**
   * The uncompressed size of the records divided by their compressed size. Null without records.
   */
  readonly ratio: number | null
  /** The mean size of a batch as it is stored. Null without batches. */
  readonly meanBatchBytes: number | null
  /**
   * The share of the uncompressed records that their headers take, from 0 to 1. Null without
   * records.
   */
  readonly headerShare: number | null
}

/**
 * The work of `stats --by topic`: sums up one replica of each partition by topic, the largest topic
 * first.
 */
export async function topicStatsOf(
  source: Source,
  options: StatsOptions,
): Promise<SegmentSummaries<TopicStats>> {
  const all = segmentsOfSource(source, oneReplicaEach(source))
  const { results, errors } = await statsOf(source, { ...options, countsKeys: false }, all)
  const byTopic = Map.groupBy(
    results,
    ({ partition }) => parsePartitionDir(partition)?.topic ?? partition,
  )
  const topics = Array.from(byTopic, ([topic, partitions]) => sumPartitions(topic, partitions))
  topics.sort((a, b) => b.bytes - a.bytes || (a.topic < b.topic ? -1 : 1))
  return { results: topics, errors, isList: true }
}

/**
 * Returns the paths to read, with one replica of each partition. Among the log directories of a
 * cluster the source chooses the best. Among replicas that are named one by one, the largest
 * counts.
 */
function oneReplicaEach(source: Source): ResolvedPath[] {
  const best = source.best()
  const named = best.filter((found) => found.kind === 'partition')
  const replicas = Map.groupBy(named, ({ fs, dir, name }) => `${name} ${topicIdIn(fs, dir) ?? ''}`)
  const smaller = new Set<ResolvedPath>(
    [...replicas.values()].flatMap((same) =>
      same.toSorted((a, b) => usedBytesOf(b) - usedBytesOf(a)).slice(1),
    ),
  )
  if (smaller.size > 0)
    source.note(
      'some of the named directories look like replicas of one partition, so only the largest of each counts',
    )
  return best.filter(
    (found) =>
      !smaller.has(found) &&
      (found.kind !== 'data-root' || partitionsAt(found).some(({ hasLog }) => hasLog)),
  )
}

function sumPartitions(topic: string, partitions: readonly PartitionStats[]): TopicStats {
  const sum = (of: (each: PartitionStats) => number | undefined): number =>
    partitions.reduce((total, each) => total + (of(each) ?? 0), 0)
  const ofCodec = (type: CompressionType, name: keyof CodecShare): number =>
    sum((each) => each.compression[type]?.[name])
  const codecs = COMPRESSION_TYPES.filter((type) => ofCodec(type, 'records') > 0)
  const ofCodecs = (name: keyof CodecShare): number =>
    codecs.reduce((total, type) => total + ofCodec(type, name), 0)
  const records = sum((each) => each.records)
  const batches = sum((each) => each.batches)
  const ratio = ratioOf({
    bytes: ofCodecs('bytes'),
    uncompressedBytes: ofCodecs('uncompressedBytes'),
  })
  const headerShare = sum((each) => each.headerBytes) / sum((each) => each.recordBytes?.total)
  return {
    topic,
    partitions: partitions.length,
    records,
    bytes: sum((each) => each.bytes),
    batches,
    codecs: codecs.toSorted((a, b) => ofCodec(b, 'bytes') - ofCodec(a, 'bytes')),
    ratio: records === 0 ? null : ratio,
    meanBatchBytes:
      batches === 0 ? null : Math.round(sum((each) => each.batchBytes?.total) / batches),
    headerShare: records === 0 ? null : Math.round(headerShare * 10_000) / 10_000,
  }
}
