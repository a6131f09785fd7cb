import { join } from 'node:path'
import { hasLiveWriter, logFileName } from '../../storage/index.ts'
import { logBytesOf, type PartitionPath } from '../locate/resolve-path.ts'
import type { NamedLog, Source } from '../locate/source.ts'
import type { PartitionName, SourcePass, SourceSelection } from './record-pass.ts'
import { type FolderOptions, FolderReader } from './folder-reader.ts'
import { HeldTopics } from '../locate/held-topics.ts'
import type { ListedPartition } from '../locate/live-partition.ts'
import { memoized } from '../../base/collections/memoized.ts'
import type { JoinedLog } from '../locate/joined-log.ts'
import { type JoinedPart, JoinedReader } from './joined-reader.ts'
import { survey } from '../locate/survey.ts'
import type { ReadRange } from '../locate/elsewhere.ts'

export type { SourceSelection }

/** A partition whose records can be read, in a directory or on a cluster. */
export interface RecordSource extends PartitionName {
  /** Begins to read. Close what it returns. Throws OffsetOutOfRangeError for a start outside the log. */
  open(selection: SourceSelection): SourcePass | Promise<SourcePass>
  /** Whether another process is writing right now, so that an incomplete end is not damage. */
  isBeingWritten(): boolean
  /** Bytes of its batches; undefined if that is not known. */
  readonly sizeInBytes: number | undefined
  /** `open` counts `last` among the selected records; see `openSelected`, which others need for it. */
  readonly selectsLast?: boolean | undefined
  /** Falling offsets at which a search for the last selected records can begin. Without them it begins at the log start. */
  readonly backwardStarts?: ((selection: SourceSelection) => Iterable<bigint>) | undefined
  /** The directory, if it is one. */
  readonly folder?: PartitionPath | undefined
  /** The same directory, read through a listing of it. */
  readonly onListing?: ((listed: ListedPartition) => RecordSource) | undefined
  /** Base offset of the one segment that is read; undefined for all. */
  readonly segment?: bigint | undefined
  readonly joined?: JoinedPart | undefined
}

export type SourcesWrapper = (sources: readonly RecordSource[]) => readonly RecordSource[]

/** What a reader that follows topics is told. */
export interface TopicChanges {
  /**
   * The partitions that have appeared since the last call. Throws if a cluster has replaced the
   * only topic that is followed.
   */
  added(): readonly RecordSource[]
  /** Resolves as soon as a response has arrived since the last call, and after `ms` at the latest. */
  wait(ms: number): Promise<void>
}

/** Partitions, with the threads or the connections through which they are read. Close it. */
export interface OpenedRecords {
  readonly sources: readonly RecordSource[]
  /** A cluster has them, and so do the log directories in which several topics are followed. */
  readonly changes?: TopicChanges | undefined
  close(): Promise<void>
}

/** A source that opens another one in its own way. */
export function derivedSource(
  from: RecordSource,
  own: Pick<RecordSource, 'open' | 'selectsLast'>,
): RecordSource {
  const { name, topic, partition, folder, backwardStarts, segment, joined } = from
  return {
    name,
    topic,
    partition,
    folder,
    backwardStarts,
    segment,
    joined,
    isBeingWritten: () => from.isBeingWritten(),
    // In a bucket, the size can take many requests.
    get sizeInBytes() {
      return from.sizeInBytes
    },
    ...own,
  }
}

export interface SourceReading {
  readonly range?: ReadRange
  /** The records that are here are delivered before those that are elsewhere are reported, as for a reader that prints them. */
  readonly deliversPart?: boolean
}

/** The records of each chosen partition or segment. Throws InvalidArgumentError if others are elsewhere. */
export function sourcesOf(source: Source, reading: SourceReading = {}): RecordSource[] {
  surveyRecords(source, reading)
  return sourcesOfLogs(source, source.logs())
}

/** {@link sourcesOf} with one source for all named files of a log. */
export function wholeSourcesOf(source: Source): RecordSource[] {
  surveyRecords(source, {})
  return sourcesOfLogs(source, source.wholeLogs())
}

function surveyRecords(source: Source, { range, deliversPart = false }: SourceReading): void {
  survey(source, 'records', { range })
  if (!deliversPart) source.omissions.refuse('elsewhere')
}

function sourcesOfLogs(source: Source, logs: readonly NamedLog[]): RecordSource[] {
  const readerOf = memoized((log: JoinedLog) => new JoinedReader(log))
  const held = source.keep(() => new HeldTopics(logs))
  return logs.map(({ partition, segment, joined }) =>
    folderSource(partition, {
      held,
      segment,
      joined: joined && { reader: readerOf(joined.log), file: joined.file },
      isPartReported: () => source.omissions.has('elsewhere'),
      replicaHint: (error) => source.replicaHint(error),
      findCluster: () => (segment === undefined ? source.choosingCluster(partition) : undefined),
    }),
  )
}

export function folderSource(partition: PartitionPath, options: FolderOptions = {}): RecordSource {
  const { fs, dir, root } = partition
  const { segment, joined } = options
  const reader = new FolderReader(partition, options)
  return {
    name: partition.name,
    topic: partition.topic,
    partition: partition.partition,
    open: (selection) => reader.open(selection),
    backwardStarts: (selection) => reader.backwardStarts(selection),
    isBeingWritten: () => hasLiveWriter(fs, dir, root),
    folder: partition,
    onListing: (listed) => folderSource(listed, options),
    segment,
    joined,
    get sizeInBytes() {
      if (segment === undefined) return logBytesOf(partition)
      return fs.stat(join(dir, logFileName(segment)))?.size ?? 0
    },
  }
}

/** Bytes of all sources, undefined if one of them does not know. */
export function sizeOfSources(sources: readonly RecordSource[]): number | undefined {
  const sizes = sources.map(({ sizeInBytes }) => sizeInBytes ?? Number.NaN)
  const sum = sizes.reduce((total, size) => total + size, 0)
  return Number.isNaN(sum) ? undefined : sum
}
