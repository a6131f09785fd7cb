/**
 * The source of a command: the logs that its paths, `--topic` and `--partition` select.
 *
 * Three terms recur. A path is named if the user gave it. A partition is chosen if it matches the
 * topics and the partition number that the user asked for. The best replica of a partition is the
 * one that is read when the log directories of a cluster are named
 * (sources/locate/cluster/replicas.ts).
 *
 * A resolved path is a `file`, a `partition` directory or a `data-root`, which is a log directory.
 * The views of the paths narrow step by step: `named` has all of them, `chosen` only the chosen
 * partitions, and `best` one replica of each. `logs` and `partitions` flatten `best` into a list.
 *
 * A source also carries the command's notes, which are messages that do not affect the exit status,
 * and its omissions, which are the parts of the source that the answer lacks (sources/omission.ts).
 */
import { dirname, resolve } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { InvalidArgumentError, type KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import { byTopic, isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  type FileSystem,
  inStoredCase,
  type UnrelatedJournalTest,
  parseFileName,
  type TopicPartition,
  topicsOfJournal,
} from '../../storage/index.ts'
import { findGonePartition, lostPartitions } from '../losses/lost-partitions.ts'
import { mountsOf, type SourceMounts } from './source-mounts.ts'
import { groupByNode, requireResolvedLogDir, nodeOf, type NodePaths } from './cluster/nodes.ts'
import {
  currentPartitions,
  type LogDirPath,
  type FilePath,
  logBytesOf,
  requireLog,
  type PartitionPath,
  type ResolvedPath,
  resolvePath,
  segmentOf,
  toDisplayText,
  withTopicId,
} from './resolve-path.ts'
import { lostLogErrors } from '../losses/loss-report.ts'
import { ClusterPaths } from './cluster/cluster-paths.ts'
import { groupByCluster, resolvePaths } from './cluster/cluster-grouping.ts'
import {
  choiceNotes,
  deletedTopicNotes,
  namedReplicaNotes,
  otherReplicasHint,
  repeatNotes,
} from './cluster/replica-notes.ts'
import { type PartitionReplicas, pathToRead } from './cluster/replicas.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { shortList } from '../../base/text/short-list.ts'
import { untilNoneMoves } from './partition/live-partition.ts'
import { isDeletedSegment, undeletedLog } from './files/deleted-segment.ts'
import { type JoinedFiles, JoinedLog, joinFiles, type SegmentFile } from './files/joined-log.ts'
import { archiveGuessNotes, dirGuessNotes } from './files/join-guesses.ts'
import { findSkippedEntries, type SkippedEntry } from './skipped/skipped-entries.ts'
import { skippedEntryNotes, type ProposedCommand } from './skipped/skipped-entry-notes.ts'
import { TopicSelection } from './topic-selection.ts'
import { type Omission, omissionOf, Omissions, refuse } from '../omission.ts'
import { type NodeLayout, nodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import { asDirectoryOfLogs, freeLogsOf } from './freely-named-logs.ts'

/** The maximum number of topic names in a hint. */
const MAX_LISTED = 10

/** The topic and the partition number to read. All topics and partitions are read by default. */
export interface TopicChoice {
  readonly topic?: string | undefined
  /** Several topics, as an alternative to `topic`. */
  readonly topics?: TopicSelection | undefined
  readonly partition?: number | undefined
}

export interface SourceOptions extends TopicChoice {
  /**
   * Whether a log directory stands only for the users' topics, without Kafka's internal ones. It
   * has no effect if a topic is chosen.
   */
  readonly skipsInternal?: boolean | undefined
  /**
   * Whether `logs` and `partitions` return every replica in the log directories of a cluster, and
   * not only the best one.
   */
  readonly allReplicas?: boolean | undefined
  /**
   * Whether the topic or a path may name a partition whose directory is lost, for a caller that
   * reports or rebuilds it.
   */
  readonly takesLost?: boolean | undefined
  /**
   * Whether a directory also stands for the logs in it that are not named like partitions. Each of
   * those is a topic with the name of its directory. With `apart`, they are not added to the
   * directory's partitions, for a caller that calls `freeLogsOf` itself.
   */
  readonly takesFreeLogs?: boolean | 'apart' | undefined
  /**
   * The topics that the caller selects on its own. Like `topic`, they are included even if the
   * cluster has deleted them.
   */
  readonly namedTopics?: readonly string[] | undefined
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * The command's collection of omissions, which all its sources share. By default a new one is
   * created.
   */
  readonly omissions?: Omissions | undefined
}

/** The log of a partition, or one segment of it. */
export interface NamedLog {
  readonly partition: PartitionPath
  /** The base offset of the single segment, or undefined for the whole log. */
  readonly segment: bigint | undefined
  /** Set if the segment forms one log with other named files (sources/locate/files/joined-log.ts). */
  readonly joined?: { readonly log: JoinedLog; readonly file: SegmentFile } | undefined
}

interface NamedSegments extends JoinedFiles {
  readonly files: ReadonlyMap<FilePath, SegmentFile>
}

/** Returns the topics that `topic` or `topics` chooses, or undefined if all topics are chosen. */
export function chosenTopicsOf({ topic, topics }: TopicChoice): TopicSelection | undefined {
  // A JavaScript caller may pass null for no topic.
  return topics ?? (topic === undefined || topic === null ? undefined : new TopicSelection([topic]))
}

/**
 * Resolves paths, a topic and a partition number to the nodes, partitions and segments on a file
 * system. Every command and function that reads gets them from this class. `openSource` creates a
 * source for paths that may lead into buckets and archives.
 *
 * For the log directories of a cluster, `logs`, `partitions` and the nodes give the best replica of
 * each partition, and emit notes on the choice. `named`, `chosen` and `chosenPaths` have all
 * replicas, for commands that check or change files.
 *
 * Paths are resolved once, when they are first needed. That throws NotAPartitionError for a path
 * that is not Kafka's data, and InvalidArgumentError for a topic or a partition that is not there.
 */
export class Source implements TopicChoice {
  readonly fs: FileSystem
  /**
   * The buckets, archives and streams behind the paths. Undefined if all paths are ordinary paths
   * on the disk.
   */
  readonly mounts: SourceMounts | undefined
  readonly paths: readonly string[]
  readonly topic: string | undefined
  readonly partition: number | undefined
  readonly allReplicas: boolean
  /** The flags with which another command reaches the same buckets. */
  readonly remoteFlags: readonly string[] = []
  /** The parts of this source that the answer lacks. */
  readonly omissions: Omissions
  /**
   * The resources that are closed with this source. Undefined for a source that is never closed.
   */
  protected openResources: { close(): void }[] | undefined
  readonly #onNote: SourceOptions['onNote']
  readonly #takesLost: boolean
  readonly #takesFreeLogs: boolean | 'apart'
  readonly #skipsInternal: boolean
  readonly #namedTopics: SourceOptions['namedTopics']
  readonly #givenTopics: TopicSelection | undefined
  #topics: TopicSelection | undefined
  /**
   * Whether the paths have unfinished writes to topics that were not chosen, which were ignored
   * when the paths were resolved.
   */
  #hasUnrelatedJournal = false
  #named: readonly ResolvedPath[] | undefined
  #displayDirs: ReadonlyMap<string, string> | undefined
  #knownPartitions: readonly TopicPartition[] | undefined
  #node: NodePaths | undefined
  #clusters: readonly ClusterPaths[] | undefined
  #segments: NamedSegments | undefined
  readonly #notedTexts = new Set<string>()
  #skippedEntries: readonly SkippedEntry[] | undefined
  /** The absolute paths of the skipped entries that have already been reported. */
  readonly #notedPaths = new Set<string>()

  constructor(fs: FileSystem, paths: readonly string[], options: SourceOptions = {}) {
    this.fs = fs
    this.mounts = mountsOf(fs)
    this.paths = paths.map(inStoredCase)
    this.topic = options.topic
    this.partition = options.partition
    this.allReplicas = options.allReplicas === true
    this.#takesLost = options.takesLost === true
    this.#takesFreeLogs = options.takesFreeLogs ?? false
    this.#onNote = options.onNote
    this.omissions = options.omissions ?? new Omissions((text) => this.note(text))
    this.#namedTopics = options.namedTopics
    this.#givenTopics = chosenTopicsOf(options)
    this.#skipsInternal = options.skipsInternal === true && this.#givenTopics === undefined
  }

  /**
   * The chosen topics, or undefined if all are chosen. Throws InvalidArgumentError for an invalid
   * expression.
   */
  get topics(): TopicSelection | undefined {
    const given = this.#givenTopics
    if (given?.hasExpressions !== true) return given
    return (this.#topics ??= given.among(
      new Set(this.named.flatMap(partitionsAt).map(({ topic }) => topic)),
    ))
  }

  /** Whether a partition is among the chosen ones. */
  readonly chooses = ({ topic, partition }: TopicPartition): boolean =>
    partition === (this.partition ?? partition) &&
    (this.topics?.has(topic) ?? !(this.#skipsInternal && isKafkaInternalTopic(topic)))

  /**
   * Whether the unfinished write that a journal records concerns only topics that are not chosen,
   * so that it can be ignored.
   */
  readonly #isUnrelatedJournal: UnrelatedJournalTest = (work) => {
    const [given, topics] = [this.#givenTopics, topicsOfJournal(work)]
    // A damaged journal names no topic, and may concern any of them.
    if (given?.hasExpressions !== false || topics.length === 0) return false
    if (topics.some((topic) => given.has(topic))) return false
    return (this.#hasUnrelatedJournal = true)
  }

  /**
   * The resolved paths, regardless of the chosen topics. A directory that contains the log
   * directories of a cluster is replaced by them.
   */
  get named(): readonly ResolvedPath[] {
    const resolveOne: typeof resolvePath = (path, fs, nodes = nodeLookup(fs)) => {
      try {
        return (
          (this.#takesLost ? findGonePartition(path, fs) : undefined) ??
          resolvePath(path, fs, nodes, this.paths, this.#isUnrelatedJournal)
        )
      } catch (error) {
        if (this.#takesFreeLogs === false) throw error
        return asDirectoryOfLogs(error, { fs, path, nodes })
      }
    }
    return (this.#named ??= untilNoneMoves(this.fs, () =>
      resolvePaths(this.paths, this.fs, resolveOne),
    ).map((found, _, all) =>
      this.#takesFreeLogs === true && found.kind === 'data-root' ? withFreeLogs(found, all) : found,
    ))
  }

  /**
   * {@link named} restricted to the chosen topics: the paths of other topics are left out, and a
   * log directory has only the chosen partitions.
   */
  get chosen(): readonly ResolvedPath[] {
    if (this.topics === undefined && !this.#skipsInternal) return this.named
    this.#requireAmong(this.named.flatMap(partitionsAt))
    return this.named.flatMap((found): ResolvedPath[] => {
      const partitions = this.#chosenAt(found)
      if (found.kind === 'data-root') return [{ ...found, partitions }]
      return partitions.length > 0 ? [found] : []
    })
  }

  /**
   * The paths for a command that works on files. If topics are chosen, each log directory is
   * replaced by their partition directories.
   */
  get chosenTargets(): readonly ResolvedPath[] {
    if (this.topics === undefined) return this.named
    return this.chosen.flatMap((found) => (found.kind === 'data-root' ? found.partitions : found))
  }

  /**
   * The display paths of {@link chosenTargets}. If no topic is chosen, they may include paths that
   * cannot be resolved.
   */
  get chosenPaths(): readonly string[] {
    if (this.topics === undefined && !this.#hasCluster()) return this.paths
    return this.chosenTargets.map(({ displayPath }) => displayPath)
  }

  /**
   * {@link chosenTargets} without the log directories of a cluster that have no log, such as that
   * of a new broker. If a path is invalid and no topic is chosen, all paths are returned
   * unresolved, so that the caller can report it and continue with the others.
   */
  get logTargets(): readonly (string | ResolvedPath)[] {
    if (this.topics !== undefined) return this.chosenTargets
    if (!this.#hasCluster()) return bestEffort(() => this.named) ?? this.paths
    return this.named.filter((found) => found.kind !== 'data-root' || withLogs(found).length > 0)
  }

  /** The clusters of which the log directories of several nodes are named. */
  get clusters(): readonly ClusterPaths[] {
    return (this.#clusters ??= groupByCluster(this.named, this.fs).map(
      (logDirs) => new ClusterPaths(logDirs, this.fs),
    ))
  }

  /**
   * The cluster to which all paths belong. Undefined unless they are all log directories of one
   * cluster, and of several of its nodes.
   */
  get cluster(): ClusterPaths | undefined {
    const [first] = this.clusters
    return this.named.every((found) => this.clusterOf(found) === first) ? first : undefined
  }

  /**
   * The layout of the cluster for each log directory of {@link clusters}, keyed by the directory's
   * absolute path.
   */
  get layouts(): ReadonlyMap<string, ClusterPaths['layout']> {
    return new Map(
      this.clusters.flatMap(({ logDirs, layout }) => logDirs.map(({ dir }) => [dir, layout])),
    )
  }

  clusterOf(found: ResolvedPath): ClusterPaths | undefined {
    if (found.kind !== 'data-root') return undefined
    return this.clusters.find(({ logDirs }) => logDirs.some(({ dir }) => dir === found.dir))
  }

  /**
   * Returns the cluster among whose replicas a partition is chosen, or undefined if the partition
   * is read exactly as it was named.
   */
  choosingCluster({ dir }: PartitionPath): ClusterPaths | undefined {
    if (this.allReplicas || this.named.some((it) => it.kind === 'partition' && it.dir === dir))
      return undefined
    return this.clusters.find(({ logDirs }) => logDirs.some((each) => each.dir === dirname(dir)))
  }

  /**
   * Returns the ranked replicas of each chosen partition of {@link clusters}, without emitting
   * notes on the choice.
   */
  replicas(): readonly PartitionReplicas[] {
    this.#requireAmong(this.named.flatMap(partitionsAt))
    return this.clusters.flatMap((cluster) => this.#replicasIn(cluster))
  }

  /**
   * Returns {@link chosen} with each partition of a cluster only once. Its best replica takes the
   * position of the replica that was named first.
   */
  best(): readonly ResolvedPath[] {
    const { chosen, allReplicas } = this
    const keyOf = ({ dir, name }: PartitionPath): string => (allReplicas ? dir : name)
    // Each cluster's best replicas are removed from this map as they are handed out, so that a
    // later replica of the same partition finds none and is dropped.
    const remaining = new Map(
      this.clusters.map((each) => [each, new Map(this.#bestIn(each).map((it) => [keyOf(it), it]))]),
    )
    const best = chosen.map((found) => {
      const cluster = this.clusterOf(found)
      const ofCluster = cluster && remaining.get(cluster)
      if (ofCluster === undefined) return found
      const partitions = partitionsAt(found).flatMap((each) => {
        const replica = ofCluster.get(keyOf(each))
        ofCluster.delete(keyOf(each))
        // A log that is not named like a partition (number -1) has no replicas, and always stays.
        return replica ?? (allReplicas || each.partition < 0 ? each : [])
      })
      return { ...found, partitions }
    })
    const logDirs = best.filter((found) => found.kind === 'data-root')
    if (!allReplicas && logDirs.length > 1)
      this.#noteOnce(repeatNotes(logDirs.flatMap(currentPartitions)))
    return best
  }

  /**
   * Whether the paths stand for a list of partitions, even if that list turns out to have one
   * element. That is so for several paths, for a log directory, and for a running cluster, which
   * has no path, unless a single partition of a single topic is chosen in the last two.
   */
  get isList(): boolean {
    if (this.paths.length > 1) return true
    const isOne = this.partition !== undefined && this.topics?.isSeveral !== true
    return !isOne && this.named.every(({ kind }) => kind === 'data-root')
  }

  /**
   * Whether worker threads can read this source. They open files on the disk, so they cannot read a
   * bucket, an archive or a deleted segment.
   */
  get allowsThreads(): boolean {
    return this.mounts === undefined && !this.named.some(isDeletedSegment)
  }

  /**
   * Returns the chosen logs. Those of each path are sorted by topic and partition number, and
   * several chosen topics come one after the other. A named file must be the `.log` or
   * `.log.deleted` of a segment. Reading a log fails if its topic is deleted and created again
   * after this call.
   */
  logs(): readonly NamedLog[] {
    const logs = this.best().flatMap((found): NamedLog[] =>
      found.kind === 'file'
        ? [this.#joinedAt(found) ?? logOfFile(found)]
        : withLogs(found).map((partition) => ({ partition, segment: undefined })),
    )
    this.#requireAmong(logs.map(({ partition }) => partition))
    if (this.#skipsInternal) this.#reportInternal(logs)
    // The files that form one log count as a single replica, which their first file stands for.
    const distinct = logs.map((each) => each.joined?.log.placed[0].file ?? each)
    if (!this.allReplicas) this.#noteOnce(namedReplicaNotes(distinct, this.named))
    if (this.topics?.isSeveral === true)
      logs.sort((a, b) => byTopic(a.partition.topic, b.partition.topic))
    // The result is memoized so that the files of one directory keep sharing one `PartitionPath`,
    // and thus one listing.
    const identified = memoized(withTopicId)
    return logs.map((each) => ({ ...each, partition: identified(each.partition) }))
  }

  /**
   * Like {@link logs}, for commands that write or send a log as a unit. The named files that form
   * one log are returned as one partition that has only them.
   */
  wholeLogs(): readonly NamedLog[] {
    const logs = Map.groupBy(this.logs(), (each) => each.joined?.log ?? each)
    return [...logs].flatMap(([log, files]) => {
      if (!(log instanceof JoinedLog)) return log
      // A file that could not be placed in the log has no batch, but its damage must still be
      // reported.
      const damaged = files.filter(
        ({ partition, joined }) =>
          joined !== undefined &&
          log.spanOf(joined.file) === undefined &&
          logBytesOf(partition) > 0,
      )
      return [...damaged, { partition: log.namedFilesOnly, segment: undefined }]
    })
  }

  /** Returns the logs that consist of several of the named files. */
  joinedLogs(): readonly JoinedLog[] {
    return [...new Set(this.#namedSegments().logs.values())]
  }

  /**
   * Returns the chosen partitions that have a log. A named file stands for its whole partition, and
   * a note says so.
   * @param options.joinsFiles whether the files that form one log give a single partition, and not
   * one partition each
   */
  partitions({ joinsFiles = false } = {}): readonly PartitionPath[] {
    const taken = new Set<JoinedLog>()
    const partitions = this.best().flatMap((found) => {
      if (found.kind !== 'file') return withLogs(found)
      const { name, displayPath, partition } = found
      if (parseFileName(name) === undefined) {
        throw new NotAPartitionError(`${displayPath} is not a file of a partition`, {
          file: displayPath,
          hint: 'name the partition directory',
        })
      }
      this.noteWhole(partition)
      const log = joinsFiles ? this.#joinedAt(found)?.joined?.log : undefined
      if (log === undefined) return withLogs(partition)
      if (taken.has(log)) return []
      taken.add(log)
      return log.whole
    })
    this.#requireAmong(partitions)
    return partitions
  }

  /**
   * Returns the one node whose log directories are named, with all its partitions. A cluster is
   * presented as one node. Throws InvalidArgumentError for any other paths.
   */
  node(): NodePaths {
    const { cluster } = this
    if (cluster === undefined) {
      this.#refuseOtherCluster()
      return (this.#node ??= nodeOf(this.named, this.fs))
    }
    this.#noteChoice(cluster)
    return (this.#node ??= cluster.asNode(this.#pathsToRead(cluster, cluster.replicas())))
  }

  /**
   * Throws InvalidArgumentError if several nodes of a cluster are named. It protects commands that
   * would change or serve only some of the replicas.
   */
  requireOneNode(): void {
    if (this.clusters.length > 0) nodeOf(this.named, this.fs)
  }

  /**
   * Words a hint on how other replicas can help with an error in a chosen replica. Returns
   * undefined for an error in any other file.
   */
  replicaHint({ file }: KafkatsError): string | undefined {
    if (file === undefined || this.allReplicas) return undefined
    const found = this.#clusters?.flatMap((cluster) => cluster.replicasAt(file) ?? [])[0]
    return found && otherReplicasHint(found, this.mounts === undefined)
  }

  /**
   * Returns a source with the same paths and other options. It reuses the resolved paths if it can.
   */
  with(options: SourceOptions): Source {
    const { fs, paths, topic, partition, allReplicas } = this
    const own = {
      topic,
      topics: this.#severalTopics,
      partition,
      allReplicas,
      skipsInternal: this.#skipsInternal,
      namedTopics: this.#namedTopics,
      onNote: this.#onNote,
      omissions: this.omissions,
    }
    const other = new Source(fs, paths, { ...own, ...options })
    const { named } = this
    // The new source may choose the topics whose unfinished writes were ignored here, so it must
    // then resolve the paths itself.
    if (!this.#hasUnrelatedJournal) other.#named = named
    other.openResources = this.openResources
    other.#clusters = this.clusters
    return other
  }

  /** Returns a source with other paths, and the same choice of topics, notes and omissions. */
  withPaths(paths: readonly string[]): Source {
    const { fs, topic, partition, allReplicas, omissions } = this
    const [topics, onNote] = [this.#severalTopics, this.#onNote]
    return new Source(fs, paths, { topic, topics, partition, allReplicas, onNote, omissions })
  }

  /** {@link node} with only the chosen partitions. */
  chosenNode(): NodePaths {
    const logDirs = new Map(
      this.chosen.map(requireResolvedLogDir).map((logDir) => [logDir.dir, logDir]),
    )
    const { cluster } = this
    if (cluster !== undefined) return cluster.asNode(this.#bestIn(cluster))
    return { node: this.node().node, logDirs: [...logDirs.values()] }
  }

  /** Converts a path, or a sentence that contains paths, to the form that the user would write. */
  toDisplayText(text: string): string {
    return toDisplayText(this.fs, text)
  }

  /**
   * Returns the directory of a named partition as the user wrote it. Any other path is returned
   * unchanged.
   */
  protected displayDir(dir: string): string {
    if (this.#named === undefined) return dir
    this.#displayDirs ??= new Map(
      this.#named.flatMap(partitionsAt).map((it) => [it.dir, it.displayPath]),
    )
    return this.#displayDirs.get(dir) ?? dir
  }

  note(text: string): void {
    this.#onNote?.(this.toDisplayText(text))
  }

  /**
   * Emits a note that the command works on a whole partition, although the user named only one of
   * its files.
   */
  noteWhole(partition: PartitionPath): void {
    const { displayPath } = partition
    const text = `this command works on the whole partition ${displayPath}, and not on one of its files`
    if (partition.origin.standaloneFile !== undefined || this.#notedTexts.has(text)) return
    this.#noteOnce([text])
    this.#noteSkippedEntries(findSkippedEntries(this, [partition]))
  }

  /**
   * The files and directories inside the named directories that look like logs, but are not read
   * (sources/locate/skipped/skipped-entries.ts).
   */
  get skippedEntries(): readonly SkippedEntry[] {
    return (this.#skippedEntries ??= findSkippedEntries(this, this.wholePartitions()))
  }

  /**
   * Emits the notes on {@link skippedEntries}, and on guesses about which files form one log.
   * @param options.except the paths that the caller reports on its own
   */
  noteSkippedEntries({
    command,
    except = [],
  }: {
    readonly command?: ProposedCommand | undefined
    readonly except?: readonly string[]
  } = {}): void {
    if (this.#onNote === undefined) return
    // The links in an archive were already reported when it was opened.
    for (const path of [...except, ...(this.mounts?.links ?? [])])
      this.#notedPaths.add(resolve(path))
    this.#noteSkippedEntries(this.skippedEntries, command)
    const chosen = this.named.filter(
      (each) => each.kind !== 'partition' || this.#chosenAt(each).length > 0,
    )
    const ofArchives = this.mounts === undefined ? [] : archiveGuessNotes(chosen)
    this.#noteOnce([...dirGuessNotes(chosen), ...ofArchives])
  }

  /** The omissions for the partitions whose whole log is gone. Many share one. */
  lostLogs(isWanted = this.chooses): readonly Omission[] {
    return lostLogErrors(this, isWanted).map((error) => omissionOf(error, 'lost'))
  }

  /**
   * Opens a resource that stays open until the source is closed. If this source is never closed,
   * nothing is opened and undefined is returned.
   */
  keep<T extends { close(): void }>(open: () => T): T | undefined {
    if (this.openResources === undefined) return undefined
    const opened = open()
    this.openResources.push(opened)
    return opened
  }

  /**
   * Closes the resources that {@link keep} has opened, and returns the omissions that have not been
   * reported. The caller must turn them into its exit status or its rejection.
   */
  close(): readonly Omission[] {
    for (const each of this.openResources?.splice(0) ?? []) each.close()
    return this.omissions.take()
  }

  /**
   * Returns one layout for each named cluster, and one for each named node that is in no such
   * cluster.
   */
  nodeLayouts(): readonly NodeLayout[] {
    const logDirs = this.named.filter((found) => found.kind === 'data-root')
    const alone = logDirs.filter((logDir) => this.clusterOf(logDir) === undefined)
    return groupByNode(alone, this.fs)
      .map(({ node }) => node)
      .concat(this.clusters.map(({ layout }) => layout))
  }

  /**
   * Returns the partitions whose records an output may contain, with all their replicas. The
   * output's permissions must not allow more readers than theirs do.
   */
  origins(): readonly PartitionPath[] {
    return this.named.flatMap((found) => this.#chosenAt(found))
  }

  /**
   * Returns the chosen partitions that are named as a whole and not by one of their files, with all
   * their replicas.
   */
  wholePartitions(): readonly PartitionPath[] {
    return this.named
      .filter(({ kind }) => kind !== 'file')
      .flatMap((found) => this.#chosenAt(found))
  }

  #noteSkippedEntries(all: readonly SkippedEntry[], command?: ProposedCommand): void {
    const found = all.filter(({ path }) => !this.#notedPaths.has(resolve(path)))
    for (const { path } of found) this.#notedPaths.add(resolve(path))
    this.#noteAll(skippedEntryNotes(this.fs, found, command))
  }

  #namedSegments(): NamedSegments {
    if (this.#segments === undefined) {
      const paths = this.chosen.filter((found) => found.kind === 'file')
      const logs = paths.length < 2 ? [] : paths.filter(isSegment)
      // A directory is listed once for all its files.
      const partitions = new Map(logs.map(({ partition }) => [partition.displayPath, partition]))
      const fileOf = (found: FilePath): SegmentFile =>
        logOfFile({
          ...found,
          partition: partitions.get(found.partition.displayPath) ?? found.partition,
        })
      const files = new Map(logs.map((found) => [found, fileOf(found)]))
      this.#segments = { files, ...joinFiles(this.fs, [...files.values()]) }
      this.#noteAll(this.#segments.notes)
    }
    return this.#segments
  }

  /**
   * Returns the log that a named file forms with others, or undefined if it is joined to no other
   * file.
   */
  #joinedAt(found: FilePath): NamedLog | undefined {
    const { files, logs } = this.#namedSegments()
    const file = files.get(found)
    const log = file && logs.get(file)
    return file && log && { ...file, joined: { log, file } }
  }

  /**
   * An invalid path is ignored here, because commands that work on files report it themselves and
   * continue with the other paths.
   */
  #hasCluster(): boolean {
    return bestEffort(() => this.clusters.length > 0) === true
  }

  #refuseOtherCluster(): void {
    const [cluster] = this.clusters
    const other = this.named
      .map(requireResolvedLogDir)
      .find((logDir) => this.clusterOf(logDir) !== cluster)
    if (cluster === undefined || other === undefined) return
    throw new InvalidArgumentError(
      `${cluster.logDirs[0]?.displayPath} and ${other.displayPath} are not log directories of one cluster`,
      { file: other.displayPath, hint: 'run the command once for each cluster' },
    )
  }

  /**
   * Returns the ranked replicas of the chosen partitions, and records an omission for each replica
   * that could not be read.
   */
  #replicasIn(cluster: ClusterPaths): readonly PartitionReplicas[] {
    const topics = this.topics?.chosenOf(cluster.topicNames)
    const all = topics?.flatMap((topic) => cluster.replicas(topic)) ?? cluster.replicas()
    const chosen = all.filter(this.chooses)
    for (const { replicas } of chosen)
      for (const { omission } of replicas) if (omission !== undefined) this.omissions.add(omission)
    return chosen
  }

  #bestIn(cluster: ClusterPaths): readonly PartitionPath[] {
    this.#noteChoice(cluster)
    return this.#pathsToRead(cluster, this.#replicasIn(cluster))
  }

  /**
   * Returns the path to read for the best replica of each partition. Deleted topics that the user
   * has not named are left out, unless all replicas are wanted.
   */
  #pathsToRead(cluster: ClusterPaths, all: readonly PartitionReplicas[]): readonly PartitionPath[] {
    if (this.allReplicas) return all.flatMap(({ best }) => best?.path ?? [])
    return all.flatMap((each) =>
      each.best === undefined || this.#leavesOut(cluster, each) ? [] : pathToRead(each.best),
    )
  }

  /**
   * Whether a partition is left out because its topic was deleted and the user has not named that
   * topic.
   */
  #leavesOut(cluster: ClusterPaths, found: PartitionReplicas): boolean {
    const { topic } = found
    const isNamed =
      this.topics?.isNamed(topic) === true || this.#namedTopics?.includes(topic) === true
    return !isNamed && cluster.isDeleted(found)
  }

  #noteChoice(cluster: ClusterPaths): void {
    if (this.allReplicas) return
    cluster.requireMetadataFor(this.#replicasIn(cluster))
    const { layout } = cluster
    const byFate = Map.groupBy(this.#replicasIn(cluster), (each) => this.#leavesOut(cluster, each))
    this.#noteOnce([
      ...layout.metadataNotes,
      ...choiceNotes(byFate.get(false) ?? [], layout),
      ...deletedTopicNotes(byFate.get(true) ?? []),
    ])
  }

  #noteOnce(texts: readonly string[]): void {
    this.#noteAll(texts.filter((text) => !this.#notedTexts.has(text)))
    for (const text of texts) this.#notedTexts.add(text)
  }

  #noteAll(texts: readonly string[]): void {
    for (const text of texts) this.note(text)
  }

  /**
   * Throws unless every chosen topic name and expression matches one of the partitions in `found`.
   * A topic whose logs are lost is accepted as long as some other log can be read.
   */
  #requireAmong(found: readonly TopicPartition[]): void {
    const { topics, partition } = this
    if (topics === undefined) return
    const where = this.paths.join(', ')
    const present = new Set(found.filter(this.chooses).map(({ topic }) => topic))
    const absent = topics.names.filter((topic) => !present.has(topic))
    if (present.size === 0 && this.#takesLost && lostPartitions(this, this.chooses).length > 0)
      return
    for (const topic of absent) {
      // A lost topic is reported after the records of the others.
      if (this.lostLogs((each) => isChosen({ topic, partition }, each)).length === 0)
        requireChosen({ topic, partition }, found, where)
    }
    const known = topics.hasExpressions ? this.#matchablePartitions() : []
    requireMatched(topics, partition, known, where)
    if (present.size > 0) return
    const [lost, ...others] = this.lostLogs()
    if (lost !== undefined) {
      // The first loss is thrown and ends the command, so the pending ones are discarded to avoid
      // reporting it twice.
      this.omissions.take('lost')
      if (topics.isSeveral) others.forEach(this.omissions.add)
      refuse(lost)
    }
    requireChosen({ topic: known.find(this.chooses)?.topic, partition }, found, where)
  }

  /**
   * Emits a note if a named metadata log is left out as internal. Throws if no log remains, unless
   * one is lost.
   */
  #reportInternal(logs: readonly NamedLog[]): void {
    if (logs.length === 0 && this.lostLogs().length === 0) {
      const internal = this.named
        .flatMap(partitionsAt)
        .find(({ topic }) => isKafkaInternalTopic(topic))
      throw new InvalidArgumentError(`${this.paths.join(', ')} has no records of a user's topic`, {
        hint: internal && `an internal topic is read by its name: --topic ${internal.topic}`,
      })
    }
    if (!this.#skipsMetadataLog || !this.named.some(isOfMetadataLog)) return
    this.#noteOnce([`the metadata log is left out; --topic ${METADATA_TOPIC} reads it`])
  }

  /**
   * Whether a named metadata log is left out. It contains the brokers' passwords, and a shell's
   * `data/*-0` names it among the other partitions, so it is read only if nothing else is named.
   */
  get #skipsMetadataLog(): boolean {
    return this.#skipsInternal && !this.named.every(isOfMetadataLog)
  }

  /**
   * Returns the partitions that an expression can match, including those that exist only in the
   * metadata log.
   */
  #matchablePartitions(): readonly TopicPartition[] {
    return (this.#knownPartitions ??= [
      ...this.named.filter(isOfTopic).flatMap(partitionsAt),
      ...this.nodeLayouts().flatMap((layout) => layout.absentPartitions()),
    ])
  }

  /** The value of the option `topics`, to pass on to a derived source. */
  get #severalTopics(): TopicSelection | undefined {
    return this.topic === undefined ? this.#givenTopics : undefined
  }

  /** The chosen partitions at a path. */
  #chosenAt(found: ResolvedPath): readonly PartitionPath[] {
    const { topics } = this
    // A partition that the user has named by its own path is read even if it is internal. Only the
    // metadata log may still be left out.
    if (this.#skipsInternal && found.kind !== 'data-root')
      return isOfMetadataLog(found) && this.#skipsMetadataLog ? [] : partitionsAt(found)
    return partitionsAt(found).filter(
      (each) => this.chooses(each) && (isOfTopic(found) || (topics?.isNamed(each.topic) ?? true)),
    )
  }
}

export function isChosen(
  { topic, topics, partition }: TopicChoice,
  found: TopicPartition,
): boolean {
  return (
    (topics?.has(found.topic) ?? found.topic === (topic ?? found.topic)) &&
    found.partition === (partition ?? found.partition)
  )
}

/**
 * Throws InvalidArgumentError if a chosen topic or partition is not among the partitions in
 * `found`.
 * @param where the place that was searched, for the message
 */
export function requireChosen(
  choice: TopicChoice,
  found: readonly TopicPartition[],
  where: string,
): void {
  const { partition } = choice
  const topics = chosenTopicsOf(choice)
  for (const topic of topics?.names ?? []) requireTopic(topic, partition, found, where)
  if (topics !== undefined) requireMatched(topics, partition, found, where)
}

function requireMatched(
  topics: TopicSelection,
  partition: number | undefined,
  known: readonly TopicPartition[],
  where: string,
): void {
  topics.refuseLeftOut(known)
  const unmatched = topics.findUnmatched(known, where, partition)
  if (unmatched !== undefined)
    throw new InvalidArgumentError(unmatched.message, { hint: unmatched.hint })
}

function requireTopic(
  topic: string,
  partition: number | undefined,
  found: readonly TopicPartition[],
  where: string,
): void {
  if (found.some((each) => isChosen({ topic, partition }, each))) return
  const numbers = found.filter((each) => each.topic === topic).map((each) => each.partition)
  if (numbers.length > 0) {
    throw new InvalidArgumentError(`${where} has no partition ${partition} of ${topic}`, {
      hint: `there are ${numbers.join(', ')}`,
    })
  }
  const topics = [...new Set(found.map((each) => each.topic))]
  const listed = shortList(topics, MAX_LISTED, (count) => `, and ${count} more`)
  throw new InvalidArgumentError(`${where} has no records of the topic ${topic}`, {
    hint: topics.length === 0 ? 'it holds no partition with a log' : `there are ${listed}`,
  })
}

/**
 * Returns the partitions at a resolved path: the current ones of a log directory, the partition
 * itself, or the partition of a file.
 */
export function partitionsAt(found: ResolvedPath): readonly PartitionPath[] {
  if (found.kind === 'data-root') return currentPartitions(found)
  return [found.kind === 'file' ? found.partition : found]
}

/**
 * Whether a path can belong to a topic. A shell's `data/*` also names other files and directories,
 * which a topic expression must not match.
 */
function isOfTopic(found: ResolvedPath): boolean {
  if (found.kind === 'file') return isSegment(found) && found.partition.partition >= 0
  return found.kind === 'data-root' || found.partition >= 0
}

function isOfMetadataLog(found: ResolvedPath): boolean {
  return found.kind !== 'data-root' && partitionsAt(found)[0]?.topic === METADATA_TOPIC
}

function isSegment(file: FilePath): boolean {
  const { kind, suffix } = parseFileName(file.name) ?? {}
  return kind === 'log' && (suffix === '' || isDeletedSegment(file))
}

function logOfFile(file: FilePath): SegmentFile {
  return isDeletedSegment(file)
    ? undeletedLog(file)
    : { partition: file.partition, segment: segmentOf(file) }
}

function withFreeLogs(logDir: LogDirPath, named: readonly ResolvedPath[]): LogDirPath {
  const free = freeLogsOf(logDir, named)
  const taken = new Set(free.map(({ name }) => name))
  const otherNames = logDir.otherNames.filter((name) => !taken.has(name))
  return { ...logDir, partitions: [...logDir.partitions, ...free], otherNames }
}

/**
 * Returns the partitions at a path that have a log. A partition that is named directly must have
 * one, or NotAPartitionError is thrown.
 */
function withLogs(found: PartitionPath | LogDirPath): readonly PartitionPath[] {
  if (found.kind === 'partition') return [requireLog(found)]
  return currentPartitions(found).filter(({ hasLog }) => hasLog)
}
