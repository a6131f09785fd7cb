import { join } from 'node:path'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../errors.ts'
import {
  currentMounts,
  diskFileSystem,
  hasLiveWriter,
  LOG_SUFFIX,
  offsetOfFileName,
} from '../../storage/index.ts'
import {
  currentPartitions,
  needLog,
  resolvePath,
  rootStateOf,
  segmentOf,
  type PartitionPath,
} from '../locate/resolve-path.ts'
import type { PartitionName, ReadEvent, Selection, SourcePass } from './record-pass.ts'
import { FollowedFolder, type OpenedPass } from './followed-folder.ts'
import { RecordReader } from './record-reader.ts'
import { reopeningPass } from './reopening-pass.ts'
import type { SearchThreads } from './search-threads.ts'
import { remoteOffsetsOf, type Tiering } from '../../internal-topics/placement/tiering.ts'
import { REMOTE_HINT, remoteOffsetsText } from '../../internal-topics/placement/notes.ts'

/** What is to be read of a partition; `startAt` in place of an offset that may not be known yet. */
export interface SourceSelection extends Omit<Selection, 'startOffset'> {
  readonly startAt?: bigint | 'earliest' | 'latest' | undefined
  /** A search from the log start has found `startAt`, and would have taken earlier records too. */
  readonly wantsEarlier?: boolean | undefined
  /** In a directory, the records below the log start offset are read too, as far as they are still there. */
  readonly includesDeleted?: boolean | undefined
}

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
  /** The directory, if it is one. */
  readonly dir?: string | undefined
  /** What the log directory or the remote storage records; the first segment may begin later. */
  readonly logStartOffset?: bigint | undefined
  /** Base offset of the one segment that is read; undefined for all. */
  readonly segment?: bigint | undefined
}

/** A source that opens another one in its own way. */
export function derivedSource(
  from: RecordSource,
  own: Pick<RecordSource, 'open' | 'selectsLast'>,
): RecordSource {
  const { name, topic, partition, dir, sizeInBytes } = from
  const isBeingWritten = (): boolean => from.isBeingWritten()
  return { name, topic, partition, dir, sizeInBytes, isBeingWritten, ...own }
}

/** The topic to read, and the partition of it; all by default. */
export interface TopicChoice {
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

/**
 * The partitions of paths, of each in the order of topics and numbers.
 *
 * Throws InvalidArgumentError for a topic or a partition that is not among them.
 *
 * @param only the topic to take, and the partition of it; all by default
 * @param threads for searches in the sources
 */
export function sourcesOf(
  paths: readonly string[],
  only: TopicChoice = {},
  threads?: SearchThreads,
): RecordSource[] {
  return chosenPartitions(
    paths.flatMap((path) => sourcesOfPath(path, threads)),
    only,
    paths,
  )
}

/** Those of the partitions of `paths` that are chosen. Throws InvalidArgumentError for a topic or a partition that is not among them. */
export function chosenPartitions<P extends PartitionName>(
  found: P[],
  { topic, partition }: TopicChoice,
  paths: readonly string[],
): P[] {
  if (topic === undefined) return found
  const ofTopic = found.filter((source) => source.topic === topic)
  if (ofTopic.length === 0) {
    const topics = [...new Set(found.map((source) => source.topic))]
    const listed = topics.slice(0, MAX_LISTED).join(', ')
    const more = topics.length > MAX_LISTED ? `, and ${topics.length - MAX_LISTED} more` : ''
    throw new InvalidArgumentError(`${paths.join(', ')} has no records of the topic ${topic}`, {
      hint: topics.length === 0 ? 'it holds no partition with a log' : `there are ${listed}${more}`,
    })
  }
  if (partition === undefined) return ofTopic
  const one = ofTopic.filter((source) => source.partition === partition)
  if (one.length > 0) return one
  throw new InvalidArgumentError(`${paths.join(', ')} has no partition ${partition} of ${topic}`, {
    hint: `there are ${ofTopic.map((source) => source.partition).join(', ')}`,
  })
}

const MAX_LISTED = 10

/**
 * Whether a list of partitions is named: several paths, a log directory or a topic of a cluster, however many partitions it has.
 *
 * @param only the topic and the partition that are chosen among them
 */
export function namesList(paths: readonly string[], only: TopicChoice = {}): boolean {
  const [path, ...others] = paths
  if (others.length > 0) return true
  if (only.partition !== undefined) return false
  return path === undefined || resolvePath(path).kind === 'data-root'
}

/** One partition, those of a log directory, or one segment of a partition. */
function sourcesOfPath(path: string, threads?: SearchThreads): RecordSource[] {
  const resolved = resolvePath(path)
  switch (resolved.kind) {
    case 'partition':
      return [folderSource(needLog(resolved), undefined, threads)]
    case 'data-root':
      return currentPartitions(resolved)
        .filter(({ hasLog }) => hasLog)
        .map((each) => folderSource(each, undefined, threads))
    case 'file':
      return [folderSource(resolved.partition, segmentOf(resolved), threads)]
  }
}

/** @param segment base offset of the one segment to read */
export function folderSource(
  partition: PartitionPath,
  segment?: bigint,
  threads?: SearchThreads,
): RecordSource {
  const { dir, root } = partition
  return {
    name: partition.name,
    topic: partition.topic,
    partition: partition.partition,
    open: (selection) => {
      const folder = { partition, segment, threads }
      if (currentMounts() !== undefined)
        return reopeningPass((offset) => openFolder(folder, selection, offset))
      if (selection.follow !== true) return openFolder(folder, selection).pass
      return new FollowedFolder(dir, (startOffset) => openFolder(folder, selection, startOffset))
    },
    isBeingWritten: () => hasLiveWriter(diskFileSystem, dir, root),
    dir,
    segment,
    get logStartOffset() {
      return (
        rootStateOf(partition)?.logStartOffset ?? currentMounts()?.remotePartOf(dir)?.logStartOffset
      )
    },
    get sizeInBytes() {
      return logBytes(dir, segment)
    },
  }
}

interface SourceFolder {
  readonly partition: PartitionPath
  readonly segment: bigint | undefined
  readonly threads: SearchThreads | undefined
}

/**
 * @param continueAt where a reader that follows the directory continues, moved into the log; by default the selection's start
 */
function openFolder(
  { partition, segment, threads }: SourceFolder,
  { startAt, wantsEarlier, includesDeleted, ...selection }: SourceSelection,
  continueAt?: bigint,
): OpenedPass {
  const state = rootStateOf(partition)
  const reader = new RecordReader(partition.dir, {
    logStartOffset: includesDeleted === true ? undefined : state?.logStartOffset,
    highWatermark: state?.highWatermark,
    segment,
    corrects: selection.corrects === true && selection.follow !== true,
    threads,
  })
  const remote = segment === undefined ? remoteOffsetsOf(partition.node, partition.dir) : undefined
  if (remote !== undefined && continueAt === undefined)
    refuseRemoteStart(partition, remote, startAt)
  const startOffset = startAt === 'latest' ? reader.logEndOffset : startAt
  const pass = reader.read(
    continueAt === undefined
      ? { ...selection, startOffset: startOffset === 'earliest' ? undefined : startOffset }
      : {
          ...selection,
          last: undefined,
          startOffset: reader.nearest(continueAt),
        },
  )
  // Remote records are left out unless the selection begins at a local offset. A time does not say that: timestamps need not rise.
  const isLocal =
    continueAt !== undefined ||
    ((startAt ?? 'earliest') !== 'earliest' && wantsEarlier !== true) ||
    (selection.last !== undefined && pass.startOffset > reader.logStartOffset)
  const notes = remote === undefined || isLocal ? [] : [remoteNote(partition, remote)]
  const { undecidedOffset } = pass
  if (segment !== undefined && undecidedOffset !== undefined) {
    const text = `reading stops at offset ${undecidedOffset}, the last stable offset of the segments in ${partition.shown}`
    notes.push({ kind: 'note', text })
  }
  return {
    startOffset: pass.startOffset,
    pass: {
      get isDone() {
        return pass.isDone
      },
      next: () => notes.pop() ?? letIn(pass.next()),
      refresh: () => pass.refresh(rootStateOf(partition)?.highWatermark),
      close: () => pass.close(),
    },
  }
}

function remoteNote({ name }: PartitionPath, remote: Tiering): ReadEvent {
  const text = `${remoteOffsetsText(name, remote)}; those records are left out. ${REMOTE_HINT}`
  return { kind: 'note', text }
}

/** Throws OffsetOutOfRangeError for a start that Kafka serves, and that is not on this disk. */
function refuseRemoteStart(
  { name, dir }: PartitionPath,
  remote: Tiering,
  offset: SourceSelection['startAt'],
): void {
  if (typeof offset !== 'bigint' || offset >= remote.localLogStartOffset) return
  const message =
    offset < remote.logStartOffset
      ? `offset ${offset} is outside the log, which begins at ${remote.logStartOffset}`
      : `offset ${offset} is not on this disk`
  throw new OffsetOutOfRangeError(`${message}: ${remoteOffsetsText(name, remote)}`, {
    file: dir,
    offset,
    hint: `${REMOTE_HINT}; --offset ${remote.localLogStartOffset} is the first one on this disk`,
  })
}

/** While the walk waits for a thread, so that its end is noticed. */
function letIn(event: ReadEvent | undefined): ReadEvent | undefined | Promise<ReadEvent> {
  if (event?.kind !== 'passed' || event.bytes > 0) return event
  return new Promise((resolve) => {
    setImmediate(resolve, event)
  })
}

function logBytes(dir: string, segment: bigint | undefined): number {
  return diskFileSystem
    .list(dir)
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .filter((name) => segment === undefined || offsetOfFileName(name) === segment)
    .reduce((sum, name) => sum + (diskFileSystem.stat(join(dir, name))?.size ?? 0), 0)
}

/** Bytes of all sources, undefined if one of them does not know. */
export function sizeOfSources(sources: readonly RecordSource[]): number | undefined {
  const sizes = sources.map(({ sizeInBytes }) => sizeInBytes ?? Number.NaN)
  const sum = sizes.reduce((total, size) => total + size, 0)
  return Number.isNaN(sum) ? undefined : sum
}
