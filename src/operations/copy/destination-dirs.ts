/**
 * Creates the destination directories of the `copy` and `redact` commands. New partitions are
 * staged: they are written in a temporary place, and get their names only when all are complete.
 */
import assert from 'node:assert/strict'
import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { pendingSignals } from '../../base/concurrency/yield-every.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  diskFileSystem,
  type FileSystem,
  isLogDir,
  isDirectory,
  isInJournal,
  isOfBrokerGroup,
  isValidTopicName,
  parsePartitionDir,
  partitionDirName,
  SourceReaders,
  journalsIn,
} from '../../storage/index.ts'
import {
  isPartitionName,
  refuseTopicInLog,
} from '../../sources/locate/destinations/append-destination.ts'
import { Inputs } from '../../sources/locate/destinations/inputs.ts'
import { newCopyDestinations } from '../../sources/locate/destinations/copy-destinations.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { PartitionName } from '../../read/partition/listing-pass.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { refuseOwnInput } from '../append/own-input.ts'
import type { AppendedTotals, FeedOutcome } from '../append/sink.ts'
import { PinnedTopics, type NeededFiles } from '../../sources/locate/partition/pinned-topics.ts'
import {
  type ListedPartition,
  waitOnListing,
} from '../../sources/locate/partition/live-partition.ts'
import { refuse } from '../../sources/omission.ts'

/**
 * The destination of one partition's copy: `dir` is the staged directory that is written, and
 * `displayPath` is its final path as the user gave it.
 */
export interface CopyDestination {
  readonly dir: string
  readonly displayPath: string
  /** The file system with which to write the copy. */
  readonly fs: FileSystem
  /** The lock of the whole copy keeps other writers out of the directory. */
  readonly isLocked?: boolean
}

/**
 * Creates a new partition directory for each source, and calls `copy` to fill it. After a failure
 * or a signal none of them is left, so the same command can run again.
 */
export async function copyEach<
  S extends PartitionName & Pick<PartitionSource, 'partitionDir' | 'segment'>,
  T,
>(
  sources: readonly S[],
  destination: { readonly path: string; readonly flag?: string; readonly fs?: FileSystem },
  { signal, onNote }: { readonly signal: AbortSignal; readonly onNote: (text: string) => void },
  copy: (source: S, listed: ListedPartition, to: CopyDestination) => Promise<T>,
): Promise<readonly T[]> {
  const dirs = destinationDirs(sources, destination.path)
  const inputs = new Inputs(sources.map(({ partitionDir }) => partitionDir?.dir))
  const { fs = diskFileSystem, flag } = destination
  // Copies of single partitions may run side by side into one directory.
  const created = newCopyDestinations(fs, dirs, inputs, { flag, locksAll: dirs.length > 1 })
  const destinationOf = (
    displayPath: string,
    from: NonNullable<PartitionSource['partitionDir']>,
  ): CopyDestination => {
    const [dir = ''] = created.begin([displayPath], [from])
    return { dir, displayPath, fs: created.fileSystemOf([dir]), isLocked: created.locksAll }
  }
  const pinned = new PinnedTopics(
    sources.flatMap(({ partitionDir, segment }) =>
      partitionDir ? { partition: partitionDir, segment } : [],
    ),
  )
  try {
    const copies: T[] = []
    for (const [i, source] of sources.entries()) {
      const displayPath = dirs[i] ?? ''
      const { partitionDir, segment } = source
      assert(partitionDir !== undefined, `${source.name} is no directory`)
      try {
        const needed: NeededFiles = ({ fs }) => fs.filesOf({ from: segment, to: segment })
        // If the source is truncated meanwhile, its copy begins again, because to continue would
        // mix two logs.
        copies.push(
          await waitOnListing(pinned.begin(partitionDir, needed), (listed) =>
            copy(source, listed, destinationOf(displayPath, partitionDir)),
          ),
        )
      } catch (error) {
        pinned.reportDeleted(partitionDir, error, {
          onNote: (text) => onNote(`${text}, so it is not copied`),
          onOmission: refuse,
        })
        created.drop(displayPath)
      }
      pinned.release(partitionDir)
      await pendingSignals()
      signal.throwIfAborted()
    }
    created.finish()
    return copies
  } finally {
    pinned.close()
    created.close()
  }
}

/**
 * Copies records into a topic on disk. If the topic is new and not in a broker's log directory, it
 * is staged as in {@link copyEach}. Otherwise the records are appended in place.
 *
 * Throws InvalidArgumentError if the topic is among the sources, unless the user has named the
 * topic that is read.
 * @param append writes the topic into the directory that it is given. It gets a file system if that
 * directory is staged, and otherwise a callback for each partition that it creates.
 */
export async function copyToTopic(
  from: {
    readonly paths: readonly string[]
    readonly sources: readonly PartitionSource[]
    readonly isNamed: boolean
    readonly isDestination: boolean
  },
  to: {
    readonly logDir: string
    readonly topic: string
    readonly partitions: number | undefined
    /** The partition count of a new topic, unless the user has given one. */
    readonly defaultPartitions: number
    readonly isDryRun: boolean
  },
  append: (
    logDir: string,
    writing: { readonly fs?: FileSystem; readonly onCreated?: (dir: string) => void },
  ) => Promise<FeedOutcome<AppendedTotals>>,
): Promise<FeedOutcome<AppendedTotals>> {
  const fs = diskFileSystem
  const { logDir, topic, partitions = to.defaultPartitions } = to
  const inputs = new Inputs([...from.paths, ...from.sources.flatMap(pathsOf)])
  if (!from.isNamed)
    refuseOwnInput(
      to,
      inputs,
      'name another destination, or another topic with --topic; --from-topic names the topic to replay',
    )
  if (from.isDestination && to.partitions !== undefined)
    throw new InvalidArgumentError(
      '--partitions cannot change a topic that is replayed into itself',
    )
  refuseTopicInLog(logDir, topic)
  // A partition that the journal of an unfinished copy names does not count as an existing one.
  const copyJournals = journalsIn(fs, logDir).filter(({ kind }) => kind === 'copy')
  const isOfTopic = (name: string): boolean =>
    parsePartitionDir(name)?.topic === topic &&
    !copyJournals.some((copy) => isInJournal(copy, name))
  const isNew =
    !isDirectory(fs, logDir) || (!isLogDir(fs, logDir) && !fs.list(logDir).some(isOfTopic))
  const origins = from.sources.flatMap(({ partitionDir }) => partitionDir ?? [])
  if (to.isDryRun) return append(logDir, {})
  // The records are appended in place. A partition directory that the append creates is limited to
  // those who may read the sources.
  if (!isNew || !isValidTopicName(topic)) {
    let readers: SourceReaders | undefined
    const onCreated = (dir: string): void =>
      (readers ??= new SourceReaders(origins, dir)).limitDirectory(dir, isOfBrokerGroup(fs, logDir))
    return append(logDir, { onCreated })
  }
  const dirs = Array.from({ length: partitions }, (_, n) =>
    join(logDir, partitionDirName(topic, n)),
  )
  return closeAfter(newCopyDestinations(fs, dirs, inputs), async (created) => {
    const staged = created.begin(dirs, origins)
    const writing = created.fileSystemOf(staged)
    // The empty staged directories are removed, because an append creates the log of a partition
    // that gets no record only if its directory is missing.
    for (const dir of staged) fs.removeDirectory(dir)
    const outcome = await append(dirname(staged[0] ?? ''), { fs: writing })
    if (outcome.failure !== undefined) return { ...outcome, totals: [] }
    created.finish()
    return outcome
  })
}

/** Whether the destination topic in a directory is the very topic that is read. */
export function isOwnTopic(
  sources: readonly PartitionSource[],
  { logDir, topic }: { readonly logDir: string; readonly topic: string },
): boolean {
  return sources.some(
    (source) =>
      source.topic === topic &&
      new Inputs([source.partitionDir?.dir]).includes(join(logDir, source.name)),
  )
}

function pathsOf({ partitionDir }: PartitionSource): string[] {
  if (partitionDir === undefined) return []
  return [partitionDir.dir, ...partitionDir.logNames.map((name) => join(partitionDir.dir, name))]
}

/**
 * Returns the directory of each copy. A single log is copied to the destination itself if that has
 * the log's name or is named like a partition. Otherwise each copy is a directory inside the
 * destination.
 *
 * Throws InvalidArgumentError for several partitions and a destination that is named like one.
 */
function destinationDirs(sources: readonly PartitionName[], destination: string): string[] {
  if (sources.length === 1 && sources[0]?.name === basename(resolve(destination)))
    return [destination]
  if (!isPartitionName(destination)) return sources.map(({ name }) => join(destination, name))
  if (sources.length === 1) return [destination]
  const areDistinct = new Set(sources.map(({ name }) => name)).size === sources.length
  throw new InvalidArgumentError(
    `${destination} is the name of one partition, and there are ${sources.length} to copy`,
    {
      file: destination,
      hint: areDistinct ? 'name a directory for them' : 'copy each to a directory of its own',
    },
  )
}

/**
 * Narrows a source to the topic that is copied into `newTopic`, if the user names no source topic.
 * A source with a single topic is copied under the new name. From a source with several, the topic
 * named `newTopic` is taken.
 */
export function sourceForTopic(named: Source, newTopic: string): Source {
  const [only, ...others] = new Set(
    named
      .with({ onNote: undefined })
      .wholeLogs()
      .map(({ partition }) => partition.topic),
  )
  // A log directory that has only its metadata log has no topic to rename.
  const isRenamed = others.length === 0 && !(only === METADATA_TOPIC && named.isList)
  const topic = isRenamed ? only : newTopic
  // Files that the user has named are taken as one log without a choice of topic, because renamed
  // files have no topic in common.
  const isOneLog = isRenamed && named.named.every(({ kind }) => kind === 'file')
  return isOneLog ? named : named.with({ topic })
}
