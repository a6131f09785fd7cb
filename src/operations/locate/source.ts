import { InvalidArgumentError, NotAPartitionError } from '../../errors.ts'
import { metadataFileNotes } from '../../internal-topics/metadata/read-metadata-image.ts'
import { absenceNotes, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { type FileSystem, parseFileName, type TopicPartition } from '../../storage/index.ts'
import { damageNotes } from './damage-notes.ts'
import { groupByNode, needDataRoot, nodeOf, type NodePaths } from './nodes.ts'
import {
  currentPartitions,
  type DataRootPath,
  needLog,
  type PartitionPath,
  type ResolvedPath,
  resolvePath,
  segmentOf,
  shownOn,
} from './resolve-path.ts'

const MAX_LISTED = 10

/** The topic to read, and the partition of it; all by default. */
export interface TopicChoice {
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

export interface SourceOptions extends TopicChoice {
  /** Takes each sentence on what reading does without. */
  readonly onNote?: ((text: string) => void) | undefined
}

/** The log of a partition, or one segment of it. */
export interface NamedLog {
  readonly partition: PartitionPath
  /** Base offset of the one segment; undefined for all. */
  readonly segment: bigint | undefined
}

/**
 * What paths, a topic and a partition stand for on a file system. Every command and function that reads asks this class for its
 * nodes and partitions, and `openSource` makes one for paths that may lead into buckets and archives.
 *
 * Paths are resolved once, when they are first needed. That throws NotAPartitionError for a path that is nothing of Kafka's, and
 * InvalidArgumentError for a topic or a partition that is not there.
 */
export class Source implements TopicChoice {
  readonly fs: FileSystem
  readonly paths: readonly string[]
  readonly topic: string | undefined
  readonly partition: number | undefined
  /** The flags with which another command reaches the same buckets. */
  readonly remoteFlags: readonly string[] = []
  readonly #onNote: SourceOptions['onNote']
  #named: readonly ResolvedPath[] | undefined
  #node: NodePaths | undefined

  constructor(fs: FileSystem, paths: readonly string[], options: SourceOptions = {}) {
    this.fs = fs
    this.paths = paths
    this.topic = options.topic
    this.partition = options.partition
    this.#onNote = options.onNote
  }

  /** What each path is, whatever topic is chosen. */
  get named(): readonly ResolvedPath[] {
    return (this.#named ??= this.paths.map((path) => resolvePath(path, this.fs)))
  }

  /** The same without other topics: their paths are left out, and a log directory has only the chosen partitions. */
  get chosen(): readonly ResolvedPath[] {
    if (this.topic === undefined) return this.named
    this.#requireAmong(this.named.flatMap(partitionsAt))
    return this.named.flatMap((found): ResolvedPath[] => {
      const partitions = partitionsAt(found).filter((each) => isChosen(this, each))
      if (found.kind === 'data-root') return [{ ...found, partitions }]
      return partitions.length > 0 ? [found] : []
    })
  }

  /** For those who work on files: with a topic, its partition directories take the place of a log directory. */
  get chosenPaths(): readonly string[] {
    if (this.topic === undefined) return this.paths
    return this.chosen.flatMap((found) =>
      found.kind === 'data-root' ? found.partitions.map(({ shown }) => shown) : found.shown,
    )
  }

  /** Whether a list is named: several paths, a log directory, or without any path a cluster, however many partitions they have. */
  get isList(): boolean {
    if (this.paths.length > 1) return true
    return this.partition === undefined && this.named.every(({ kind }) => kind === 'data-root')
  }

  /** Worker threads open files on the disk, so they cannot help with a bucket or an archive. */
  get allowsThreads(): boolean {
    return this.fs.mounts === undefined
  }

  /** The chosen logs, those of each path in the order of topics and numbers. A file must be the `.log` of a segment. */
  logs(): readonly NamedLog[] {
    const logs = this.chosen.flatMap((found): NamedLog[] =>
      found.kind === 'file'
        ? [{ partition: found.partition, segment: segmentOf(found) }]
        : withLogs(found).map((partition) => ({ partition, segment: undefined })),
    )
    this.#requireAmong(logs.map(({ partition }) => partition))
    return logs
  }

  /** The chosen partitions that have a log. A file stands for its whole partition, which is noted. */
  partitions(): readonly PartitionPath[] {
    const partitions = this.chosen.flatMap((found) => {
      if (found.kind !== 'file') return withLogs(found)
      const { name, shown, partition } = found
      if (parseFileName(name) === undefined) {
        throw new NotAPartitionError(`${shown} is not a file of a partition`, {
          file: shown,
          hint: 'name the partition directory',
        })
      }
      this.noteWhole(partition)
      return withLogs(partition)
    })
    this.#requireAmong(partitions)
    return partitions
  }

  /** The one node whose log directories are named, with all its partitions. Throws InvalidArgumentError for other paths. */
  node(): NodePaths {
    return (this.#node ??= nodeOf(this.named, this.fs))
  }

  /** {@link node} with only the chosen partitions. */
  chosenNode(): NodePaths {
    const { node } = this.node()
    const roots = new Map(this.chosen.map(needDataRoot).map((root) => [root.dir, root]))
    return { node, roots: [...roots.values()] }
  }

  /** {@link node}, after a note on each of its files that is damaged and done without. */
  notedNode(): NodePaths {
    const found = this.node()
    this.#noteAll(found.roots.flatMap(({ dir }) => metadataFileNotes(dir, this.fs)))
    this.noteDamage()
    return found
  }

  /** A path, or a sentence that names paths, as the user would write them. */
  shown(text: string): string {
    return shownOn(this.fs, text)
  }

  note(text: string): void {
    this.#onNote?.(this.shown(text))
  }

  /** Notes that a file was named, and its whole partition is taken. */
  noteWhole({ shown }: PartitionPath): void {
    this.note(`this command works on the whole partition ${shown}, and not on one of its files`)
  }

  /** Notes which files beside the logs are damaged, for those who do without them. */
  noteDamage(): void {
    const all = this.named.flatMap((found) =>
      found.kind === 'data-root' ? found.partitions : partitionsAt(found),
    )
    this.#noteAll(damageNotes(all.filter((each) => isChosen(this, each))))
  }

  /** Notes which partitions the metadata log has and the named log directories lack. */
  noteAbsent(): void {
    const roots = this.named.filter((found) => found.kind === 'data-root')
    const here = new Set(roots.flatMap(currentPartitions).map(({ name }) => name))
    const absent = groupByNode(roots, this.fs)
      .flatMap(({ node }) => node.absentPartitions())
      .filter((each) => !here.has(each.name) && isChosen(this, each))
    this.#noteAll(absenceNotes([...new Map(absent.map((each) => [each.name, each])).values()]))
  }

  /** Notes which offsets are only in remote storage. */
  noteRemote(): void {
    const partitions = this.chosen.filter(({ kind }) => kind !== 'file').flatMap(partitionsAt)
    this.#noteAll(remoteNotes(partitions, 'are left out'))
  }

  /** Notes the absent partitions and the remote offsets. */
  noteLeftOut(): void {
    this.noteAbsent()
    this.noteRemote()
  }

  #noteAll(texts: readonly string[]): void {
    for (const text of texts) this.note(text)
  }

  #requireAmong(found: readonly TopicPartition[]): void {
    requireChosen(this, found, this.paths.join(', '))
  }
}

export function isChosen({ topic, partition }: TopicChoice, found: TopicPartition): boolean {
  return (
    found.topic === (topic ?? found.topic) && found.partition === (partition ?? found.partition)
  )
}

/**
 * Throws InvalidArgumentError if the chosen topic or partition is not among those that were found.
 * @param where what was searched, for the message
 */
export function requireChosen(
  choice: TopicChoice,
  found: readonly TopicPartition[],
  where: string,
): void {
  const { topic, partition } = choice
  if (topic === undefined || found.some((each) => isChosen(choice, each))) return
  const numbers = found.filter((each) => each.topic === topic).map((each) => each.partition)
  if (numbers.length > 0) {
    throw new InvalidArgumentError(`${where} has no partition ${partition} of ${topic}`, {
      hint: `there are ${numbers.join(', ')}`,
    })
  }
  const topics = [...new Set(found.map((each) => each.topic))]
  const listed = topics.slice(0, MAX_LISTED).join(', ')
  const more = topics.length > MAX_LISTED ? `, and ${topics.length - MAX_LISTED} more` : ''
  throw new InvalidArgumentError(`${where} has no records of the topic ${topic}`, {
    hint: topics.length === 0 ? 'it holds no partition with a log' : `there are ${listed}${more}`,
  })
}

function partitionsAt(found: ResolvedPath): readonly PartitionPath[] {
  if (found.kind === 'data-root') return currentPartitions(found)
  return [found.kind === 'file' ? found.partition : found]
}

/** Only a partition that is named by itself must have a log. */
function withLogs(found: PartitionPath | DataRootPath): readonly PartitionPath[] {
  if (found.kind === 'partition') return [needLog(found)]
  return currentPartitions(found).filter(({ hasLog }) => hasLog)
}
