import assert from 'node:assert/strict'
import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { pendingSignals } from '../../base/concurrency/yield-every.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import {
  diskFileSystem,
  type FileSystem,
  isDataRoot,
  isFolder,
  isListedIn,
  isOfBrokerGroup,
  isValidTopicName,
  parsePartitionFolder,
  partitionFolderName,
  Readers,
  unfinishedIn,
} from '../../storage/index.ts'
import { isPartitionName, refuseTopicInLog } from '../../sources/locate/destination.ts'
import { Inputs } from '../../sources/locate/inputs.ts'
import { newCopies } from '../../sources/locate/new-copies.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { PartitionName } from '../../sources/read/record-pass.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { refuseOwnInput } from '../append/own-input.ts'
import type { AppendedTotals, AppendOutcome } from '../append/sink.ts'
import { HeldTopics, type NeededFiles } from '../../sources/locate/held-topics.ts'
import { type ListedPartition, waitOnListing } from '../../sources/locate/live-partition.ts'
import { refuse } from '../../sources/omission.ts'

/** Where a copy is written, and the name that it gets. */
export interface CopyPlace {
  readonly dir: string
  readonly shown: string
  /** What to write it with. */
  readonly fs: FileSystem
  /** The lock of the whole copy keeps other writers out of the directory. */
  readonly isLocked?: boolean
}

/** Makes a new partition of each source. After a failure or a signal none of them is left, so the same command can run again. */
export async function copyEach<
  S extends PartitionName & Pick<RecordSource, 'folder' | 'segment'>,
  T,
>(
  sources: readonly S[],
  destination: { readonly path: string; readonly flag?: string; readonly fs?: FileSystem },
  { signal, onNote }: { readonly signal: AbortSignal; readonly onNote: (text: string) => void },
  copy: (source: S, listed: ListedPartition, to: CopyPlace) => Promise<T>,
): Promise<readonly T[]> {
  const dirs = copyFolders(sources, destination.path)
  const inputs = new Inputs(sources.map(({ folder }) => folder?.dir))
  const { fs = diskFileSystem, flag } = destination
  // Copies of single partitions may run side by side into one directory.
  const created = newCopies(fs, dirs, inputs, { flag, locksAll: dirs.length > 1 })
  const placeOf = (shown: string, from: NonNullable<RecordSource['folder']>): CopyPlace => {
    const [dir = ''] = created.begin([shown], [from])
    return { dir, shown, fs: created.fileSystemOf([dir]), isLocked: created.locksAll }
  }
  const held = new HeldTopics(
    sources.flatMap(({ folder, segment }) => (folder ? { partition: folder, segment } : [])),
  )
  try {
    const copies: T[] = []
    for (const [i, source] of sources.entries()) {
      const shown = dirs[i] ?? ''
      const { folder, segment } = source
      assert(folder !== undefined, `${source.name} is no directory`)
      try {
        const needed: NeededFiles = ({ fs }) => fs.filesOf({ from: segment, to: segment })
        // A copy that continued after a truncation would mix two logs, so it begins again.
        copies.push(
          await waitOnListing(held.begin(folder, needed), (listed) =>
            copy(source, listed, placeOf(shown, folder)),
          ),
        )
      } catch (error) {
        held.reportDeleted(folder, error, {
          onNote: (text) => onNote(`${text}, so it is not copied`),
          onOmission: refuse,
        })
        created.drop(shown)
      }
      held.release(folder)
      await pendingSignals()
      signal.throwIfAborted()
    }
    created.finish()
    return copies
  } finally {
    held.close()
    created.close()
  }
}

/**
 * Fills a topic like {@link copyEach}, if it is new and not in a log directory. Otherwise it is an append in place.
 * Throws InvalidArgumentError if the topic is among the sources, unless the user has named the topic that is read.
 * @param append writes the topic into the directory that it is given. It gets a file system if that directory is staged, and
 *   otherwise what to call with each partition that it creates.
 */
export async function copyToTopic(
  from: {
    readonly paths: readonly string[]
    readonly sources: readonly RecordSource[]
    readonly isNamed: boolean
    readonly isDestination: boolean
  },
  to: {
    readonly root: string
    readonly topic: string
    readonly partitions: number | undefined
    /** A new topic gets so many unless the user has given a number. */
    readonly defaultPartitions: number
    readonly isDryRun: boolean
  },
  append: (
    root: string,
    writing: { readonly fs?: FileSystem; readonly onCreated?: (dir: string) => void },
  ) => Promise<AppendOutcome<AppendedTotals>>,
): Promise<AppendOutcome<AppendedTotals>> {
  const fs = diskFileSystem
  const { root, topic, partitions = to.defaultPartitions } = to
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
  refuseTopicInLog(root, topic)
  const copies = unfinishedIn(fs, root).filter(({ kind }) => kind === 'copy')
  const isOfTopic = (name: string): boolean =>
    parsePartitionFolder(name)?.topic === topic && !copies.some((copy) => isListedIn(copy, name))
  const isNew = !isFolder(fs, root) || (!isDataRoot(fs, root) && !fs.list(root).some(isOfTopic))
  const origins = from.sources.flatMap(({ folder }) => folder ?? [])
  if (to.isDryRun) return append(root, {})
  if (!isNew || !isValidTopicName(topic)) {
    let readers: Readers | undefined
    const onCreated = (dir: string): void =>
      (readers ??= new Readers(origins, dir)).limitDirectory(dir, isOfBrokerGroup(fs, root))
    return append(root, { onCreated })
  }
  const dirs = Array.from({ length: partitions }, (_, n) =>
    join(root, partitionFolderName(topic, n)),
  )
  return closeAfter(newCopies(fs, dirs, inputs), async (created) => {
    const staged = created.begin(dirs, origins)
    const writing = created.fileSystemOf(staged)
    // An append creates the log of a partition that gets no record only if its directory is missing.
    for (const dir of staged) fs.removeDirectory(dir)
    const outcome = await append(dirname(staged[0] ?? ''), { fs: writing })
    if (outcome.failure !== undefined) return { ...outcome, totals: [] }
    created.finish()
    return outcome
  })
}

/** Whether a topic of a directory is the one that is read. */
export function isOwnTopic(
  sources: readonly RecordSource[],
  { root, topic }: { readonly root: string; readonly topic: string },
): boolean {
  return sources.some(
    (source) =>
      source.topic === topic && new Inputs([source.folder?.dir]).includes(join(root, source.name)),
  )
}

function pathsOf({ folder }: RecordSource): string[] {
  if (folder === undefined) return []
  return [folder.dir, ...folder.logNames.map((name) => join(folder.dir, name))]
}

/**
 * The directory of each copy: the destination itself for one log if it has that log's name or a partition's, else a directory in it.
 *
 * Throws InvalidArgumentError for several partitions and a destination that is named like one.
 */
function copyFolders(sources: readonly PartitionName[], destination: string): string[] {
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

/** What is copied into a topic if the user names no source topic. Records of one topic may become another, but not those of several. */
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
  // Renamed files have no topic in common, so nothing is chosen among the files of one log.
  const isOneLog = isRenamed && named.named.every(({ kind }) => kind === 'file')
  return isOneLog ? named : named.with({ topic })
}
