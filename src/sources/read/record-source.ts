import { join } from 'node:path'
import { OffsetOutOfRangeError } from '../../base/errors.ts'
import { hasLiveWriter, LOG_SUFFIX, offsetOfFileName } from '../../storage/index.ts'
import { rootStateOf, type PartitionPath } from '../locate/resolve-path.ts'
import type { Source } from '../locate/source.ts'
import { doubtText } from '../outcomes/lost-marker.ts'
import type { PartitionName, ReadEvent, SourcePass, SourceSelection } from './record-pass.ts'
import { FollowedFolder, type OpenedPass } from './followed-folder.ts'
import { LossWatch, type ReplicaHint } from './loss-watch.ts'
import { RecordReader } from './record-reader.ts'
import { reopeningPass } from './reopening-pass.ts'
import type { SearchThreads } from './search-threads.ts'
import { remoteOffsetsOf, type Tiering } from '../../internal-topics/placement/tiering.ts'
import { REMOTE_HINT, remoteOffsetsText } from '../../internal-topics/placement/notes.ts'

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
  /** What the log directory or the remote storage records; the first segment may begin later. */
  readonly logStartOffset?: bigint | undefined
  /** Base offset of the one segment that is read; undefined for all. */
  readonly segment?: bigint | undefined
}

/** What a cluster tells a reader that follows a topic. */
export interface TopicChanges {
  /** The partitions that have appeared since the last call, for a reader of the whole topic. Throws if the topic was replaced. */
  added(): readonly RecordSource[]
  /** Resolves as soon as a response has arrived since the last call, and after `ms` at the latest. */
  wait(ms: number): Promise<void>
}

/** A source that opens another one in its own way. */
export function derivedSource(
  from: RecordSource,
  own: Pick<RecordSource, 'open' | 'selectsLast'>,
): RecordSource {
  const { name, topic, partition, folder, sizeInBytes, backwardStarts } = from
  const isBeingWritten = (): boolean => from.isBeingWritten()
  return { name, topic, partition, folder, sizeInBytes, backwardStarts, isBeingWritten, ...own }
}

/** The records of each chosen partition or segment. @param threads for searches in them */
export function sourcesOf(source: Source, threads?: SearchThreads): RecordSource[] {
  const logs = source.logs()
  source.checkLostLogs()
  const replicaHint: ReplicaHint = (error) => source.replicaHint(error)
  return logs.map(({ partition, segment }) =>
    folderSource(partition, segment, threads, replicaHint),
  )
}

/** @param segment base offset of the one segment to read */
export function folderSource(
  partition: PartitionPath,
  segment?: bigint,
  threads?: SearchThreads,
  replicaHint?: ReplicaHint,
): RecordSource {
  const { fs, dir, root } = partition
  return {
    name: partition.name,
    topic: partition.topic,
    partition: partition.partition,
    open: (selection) => {
      const folder = { partition, segment, threads, replicaHint }
      if (fs.mounts !== undefined)
        return reopeningPass((offset) => openFolder(folder, selection, offset))
      if (selection.follow !== true) return openFolder(folder, selection).pass
      return new FollowedFolder(dir, (startOffset) => openFolder(folder, selection, startOffset))
    },
    backwardStarts: (selection) => {
      const logStartOffset = rootStateOf(partition)?.logStartOffset
      return new RecordReader(dir, { fs, logStartOffset, segment }).backwardStarts(selection)
    },
    isBeingWritten: () => hasLiveWriter(fs, dir, root),
    folder: partition,
    segment,
    get logStartOffset() {
      return rootStateOf(partition)?.logStartOffset ?? fs.mounts?.remotePartOf(dir)?.logStartOffset
    },
    get sizeInBytes() {
      return logBytes(partition, segment)
    },
  }
}

interface SourceFolder {
  readonly partition: PartitionPath
  readonly segment: bigint | undefined
  readonly threads: SearchThreads | undefined
  readonly replicaHint: ReplicaHint | undefined
}

/**
 * @param continueAt where a reader that follows the directory continues, moved into the log; by default the selection's start
 */
function openFolder(
  { partition, segment, threads, replicaHint }: SourceFolder,
  { startAt, wantsEarlier, includesDeleted, ...selection }: SourceSelection,
  continueAt?: bigint,
): OpenedPass {
  const state = rootStateOf(partition)
  const reader = new RecordReader(partition.dir, {
    fs: partition.fs,
    node: partition.node,
    logStartOffset: includesDeleted === true ? undefined : state?.logStartOffset,
    highWatermark: state?.highWatermark,
    segment,
    corrects: selection.corrects === true && selection.follow !== true,
    threads,
  })
  const remote = segment === undefined ? remoteOffsetsOf(partition.node, partition.dir) : undefined
  if (remote !== undefined && continueAt === undefined)
    refuseRemoteStart(partition, remote, startAt)
  // A segment that is named by itself lacks nothing.
  const losses = segment === undefined ? new LossWatch(partition, reader, replicaHint) : undefined
  const asked = startAt === 'latest' ? reader.logEndOffset : startAt
  const startOffset = typeof asked === 'bigint' ? (losses?.startFor(asked) ?? asked) : undefined
  const pass = reader.read(
    continueAt === undefined
      ? { ...selection, startOffset }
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
  const noteDoubts = (): void => {
    for (const doubt of pass.newDoubts().toReversed())
      notes.push({ kind: 'note', text: doubtText(doubt, partition.shown) })
  }
  noteDoubts()
  const watched =
    continueAt === undefined ? { startAt, wantsEarlier } : { startAt: pass.startOffset }
  const next = losses?.watch(pass, { ...selection, ...watched }) ?? (() => pass.next())
  return {
    startOffset: pass.startOffset,
    pass: {
      get isDone() {
        return pass.isDone
      },
      next: () => notes.pop() ?? letIn(next()),
      nextWindow: () => pass.nextWindow(),
      refresh: () => {
        pass.refresh(rootStateOf(partition)?.highWatermark)
        noteDoubts()
      },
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
  }).withNearest(offset < remote.logStartOffset ? remote.logStartOffset : offset)
}

/** While the walk waits for a thread, so that its end is noticed. */
function letIn(event: ReadEvent | undefined): ReadEvent | undefined | Promise<ReadEvent> {
  if (event?.kind !== 'passed' || event.bytes > 0) return event
  return new Promise((resolve) => {
    setImmediate(resolve, event)
  })
}

function logBytes({ fs, dir }: PartitionPath, segment: bigint | undefined): number {
  return fs
    .list(dir)
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .filter((name) => segment === undefined || offsetOfFileName(name) === segment)
    .reduce((sum, name) => sum + (fs.stat(join(dir, name))?.size ?? 0), 0)
}

/** Bytes of all sources, undefined if one of them does not know. */
export function sizeOfSources(sources: readonly RecordSource[]): number | undefined {
  const sizes = sources.map(({ sizeInBytes }) => sizeInBytes ?? Number.NaN)
  const sum = sizes.reduce((total, size) => total + size, 0)
  return Number.isNaN(sum) ? undefined : sum
}
