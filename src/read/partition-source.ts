/**
 * Defines `PartitionSource`, the interface through which commands read the records of one
 * partition, and creates the sources for files. Not to be confused with a `Source`, which is all
 * that a command's paths name.
 *
 * A source opens passes. A pass is one ordered walk over the selected records, which delivers
 * batches and reports as events. For a directory, each layer wraps the next:
 *
 * 1. `PartitionSourcePipeline` (read/partition-source-pipeline.ts) yields sources that decode and
 *    filter.
 * 2. A `PartitionSource` yields a `PartitionPass` for each selection.
 * 3. `LivePartitionReader` (read/partition/live-partition-reader.ts) yields a `LivePartitionPass`, which
 *    lists the directory again whenever a broker changes it.
 * 4. `ListingReader` (read/partition/listing-reader.ts) yields a `ListingPass`, which selects the
 *    batches of one such listing.
 * 5. `PartitionWalk` (sources/scan/partition-walk.ts) yields every batch, and the damage between
 *    them.
 */
import { join } from 'node:path'
import { hasLiveWriter, logFileName } from '../storage/index.ts'
import { logBytesOf, type PartitionPath } from '../sources/locate/resolve-path.ts'
import type { NamedLog, Source } from '../sources/locate/source.ts'
import type { PartitionName, PartitionPass, SourceSelection } from './partition/listing-pass.ts'
import {
  type LivePartitionReaderOptions,
  LivePartitionReader,
} from './partition/live-partition-reader.ts'
import { PinnedTopics } from '../sources/locate/partition/pinned-topics.ts'
import type { ListedPartition } from '../sources/locate/partition/live-partition.ts'
import { memoized } from '../base/collections/memoized.ts'
import type { JoinedLog } from '../sources/locate/files/joined-log.ts'
import { type JoinedPart, JoinedReader } from './partition/joined-reader.ts'
import { survey } from '../sources/locate/survey.ts'
import type { RequestedRange } from '../sources/locate/skipped/elsewhere-omissions.ts'

export type { SourceSelection }

/** A partition whose records can be read, in a directory or on a cluster. */
export interface PartitionSource extends PartitionName {
  /**
   * Opens a pass over the selected records. Close it. Throws OffsetOutOfRangeError for a start
   * outside the log.
   */
  open(selection: SourceSelection): PartitionPass | Promise<PartitionPass>
  /**
   * Whether another process is writing to the partition right now, so that an incomplete last batch
   * is not damage.
   */
  isBeingWritten(): boolean
  /** The total size of the partition's batches; undefined if that is not known. */
  readonly sizeInBytes: number | undefined
  /**
   * Whether `open` itself counts `last` among the records that a filter selects. Other sources need
   * `openSelected` for that.
   */
  readonly selectsLast?: boolean | undefined
  /**
   * Returns falling offsets at which a search for the last selected records can begin. If it is
   * absent, the search begins at the log start.
   */
  readonly backwardStarts?: ((selection: SourceSelection) => Iterable<bigint>) | undefined
  /** The partition directory; undefined for a partition of a cluster, or a merge of several. */
  readonly partitionDir?: PartitionPath | undefined
  /** Returns a source for the same directory that reads through the given listing of it. */
  readonly onListing?: ((listed: ListedPartition) => PartitionSource) | undefined
  /** The base offset of the one segment that is read; undefined if all are read. */
  readonly segment?: bigint | undefined
  /**
   * Present if the segment is one of several files that the user has named, and that are read as
   * one log.
   */
  readonly joined?: JoinedPart | undefined
}

export type SourcesWrapper = (sources: readonly PartitionSource[]) => readonly PartitionSource[]

/** The changes that a read which follows whole topics has to take in. */
export interface FollowedTopicChanges {
  /**
   * Returns the partitions that have appeared since the last call. Throws if a cluster has replaced
   * the only topic that is followed.
   */
  added(): readonly PartitionSource[]
  /**
   * Resolves as soon as a cluster's response has arrived since the last call, and after `ms` at the
   * latest.
   */
  wait(ms: number): Promise<void>
}

/** The sources of a read, with the threads or the connections that they use. Close it. */
export interface OpenedRecords {
  readonly sources: readonly PartitionSource[]
  /**
   * The watcher for new partitions. A cluster has one, and so do log directories in which several
   * topics are followed.
   */
  readonly changes?: FollowedTopicChanges | undefined
  close(): Promise<void>
}

/**
 * Returns a source for the same partition as `from`, with another `open`. Every wrapper of a source
 * is made with this.
 */
export function derivedSource(
  from: PartitionSource,
  own: Pick<PartitionSource, 'open' | 'selectsLast'>,
): PartitionSource {
  const { name, topic, partition, partitionDir, backwardStarts, segment, joined } = from
  return {
    name,
    topic,
    partition,
    partitionDir,
    backwardStarts,
    segment,
    joined,
    isBeingWritten: () => from.isBeingWritten(),
    // The size stays a getter, because in a bucket it can take many requests.
    get sizeInBytes() {
      return from.sizeInBytes
    },
    ...own,
  }
}

export interface SourceReading {
  readonly range?: RequestedRange
  /**
   * Whether the records that are here are delivered first, and those that are stored elsewhere are
   * only reported afterwards, as for `read`. By default such a read is refused.
   */
  readonly deliversPart?: boolean
}

/**
 * Returns a source for each selected partition or segment. Throws InvalidArgumentError if records
 * of the range are stored elsewhere, such as in a bucket that was not named.
 */
export function partitionSourcesOf(source: Source, reading: SourceReading = {}): PartitionSource[] {
  surveyRecords(source, reading)
  return sourcesOfLogs(source, source.logs())
}

/** Like {@link partitionSourcesOf}, but with one source for all named files of a log. */
export function wholeSourcesOf(source: Source): PartitionSource[] {
  surveyRecords(source, {})
  return sourcesOfLogs(source, source.wholeLogs())
}

function surveyRecords(source: Source, { range, deliversPart = false }: SourceReading): void {
  survey(source, 'records', { range })
  if (!deliversPart) source.omissions.refuse('elsewhere')
}

function sourcesOfLogs(source: Source, logs: readonly NamedLog[]): PartitionSource[] {
  const readerOf = memoized((log: JoinedLog) => new JoinedReader(log))
  // The pins keep segment files open, so that retention cannot delete them under the read. The
  // `Source` holds them for the whole command.
  const pins = source.keep(() => new PinnedTopics(logs))
  return logs.map(({ partition, segment, joined }) =>
    partitionDirSource(partition, {
      pins,
      segment,
      joined: joined && { reader: readerOf(joined.log), file: joined.file },
      isPartReported: () => source.omissions.has('elsewhere'),
      replicaHint: (error) => source.replicaHint(error),
      findCluster: () => (segment === undefined ? source.choosingCluster(partition) : undefined),
    }),
  )
}

/** Returns the source of a partition directory, or of one segment in it. */
export function partitionDirSource(
  partition: PartitionPath,
  options: LivePartitionReaderOptions = {},
): PartitionSource {
  const { fs, dir, logDir } = partition
  const { segment, joined } = options
  const reader = new LivePartitionReader(partition, options)
  return {
    name: partition.name,
    topic: partition.topic,
    partition: partition.partition,
    open: (selection) => reader.open(selection),
    backwardStarts: (selection) => reader.backwardStarts(selection),
    isBeingWritten: () => hasLiveWriter(fs, dir, logDir),
    partitionDir: partition,
    onListing: (listed) => partitionDirSource(listed, options),
    segment,
    joined,
    get sizeInBytes() {
      if (segment === undefined) return logBytesOf(partition)
      return fs.stat(join(dir, logFileName(segment)))?.size ?? 0
    },
  }
}

/** Returns the total size of the sources in bytes; undefined if one of the sizes is unknown. */
export function sizeOfSources(sources: readonly PartitionSource[]): number | undefined {
  const sizes = sources.map(({ sizeInBytes }) => sizeInBytes ?? Number.NaN)
  const sum = sizes.reduce((total, size) => total + size, 0)
  return Number.isNaN(sum) ? undefined : sum
}
