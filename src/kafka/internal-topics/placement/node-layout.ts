import { join } from 'node:path'
import { memoized } from '../../../base/collections/memoized.ts'
import {
  type ConfigProperties,
  type FileSystem,
  isCheckpointedDir,
  lockLeftoversIn,
  parsePartitionDir,
  partitionDirName,
  pathIn,
  STRAY_DIR_SUFFIX,
  readSideFiles,
  type TopicPartition,
} from '../../../storage/index.ts'
import { byTopicAndNumber } from '../internal-topics.ts'
import { readDamagedMetadata } from '../metadata/damaged-log.ts'
import type { ConfigValues } from '../metadata/image.ts'
import { METADATA_DIR_NAME } from '../metadata/metadata-log.ts'
import { lastInSync, type PartitionState } from '../metadata/partition-state.ts'
import { type ReadableMetadata, readMetadataLeniently } from '../metadata/read-metadata-image.ts'
import type { MetadataState, TopicState } from '../metadata/metadata-state.ts'
import { cleanedTopics, type Compaction, compactionOf } from './compaction.ts'
import { bestEffort, ifIntact, isFailedRead } from '../../../base/machine-failure.ts'
import {
  directoriesNear,
  partitionDirsIn,
  type LogDirectory,
  logDirectoryAt,
} from './node-log-dirs.ts'
import { LogDirView } from './log-dir-view.ts'
import { type ConfigLayers, TopicConfigs } from './topic-configs.ts'
import { unlessRolledBack } from './zookeeper.ts'

/**
 * The location of a partition that the metadata log has, but that the named log directories lack.
 */
export type PartitionLocation =
  /**
   * The partition is in a log directory of this node that was not named. `path` is undefined if
   * that directory was not found nearby.
   */
  | { readonly kind: 'other-directory'; readonly path: string | undefined }
  /** This node has no replica of the partition. */
  | { readonly kind: 'other-brokers'; readonly brokers: readonly number[] }
  /**
   * The partition should be in the named directories. `directory` is the one that it is assigned
   * to, if that is known. `isReplaced` says that a newly formatted directory has taken the place of
   * the assigned one.
   */
  | {
      readonly kind: 'missing'
      readonly directory: string | undefined
      readonly isReplaced: boolean
    }

/** A partition that the metadata log has, but that the named log directories lack. */
export interface AbsentPartition extends TopicPartition {
  /** The partition's name, such as `orders-0`. */
  readonly name: string
  readonly location: PartitionLocation
  /** Whether another broker has a replica of the partition. */
  readonly hasOtherReplicas: boolean
}

export interface NodeLayoutOptions {
  readonly fs: FileSystem
  /**
   * Supplies the metadata state of a log directory, for a caller that has read it already or reads
   * it in its own way.
   */
  readonly stateOf?: ((dir: string) => MetadataState | undefined) | undefined
}

const NO_METADATA: ReadableMetadata = { found: undefined, notes: [], error: undefined }

/**
 * Answers from the metadata log where a node's partitions are, and which configs their topics have.
 * All callers ask this class.
 *
 * The named directories, which are those that the user gave, are often only a part of the data. A
 * node may have several log directories (JBOD), of which only one holds the metadata log, so the
 * others are searched for nearby (kafka/internal-topics/placement/node-log-dirs.ts). Other brokers have
 * other partitions, and older segments may be in remote storage
 * (kafka/internal-topics/placement/tiering.ts).
 *
 * Each file is read on first use, and only once. A damaged file counts as absent, and a failed read
 * is thrown.
 */
export class NodeLayout {
  readonly fs: FileSystem
  readonly #paths: readonly string[]
  readonly #stateOf: NodeLayoutOptions['stateOf']
  readonly #views = new Map<string, LogDirView>()
  #cluster: NodeLayout | undefined

  /** @param paths the log directories of one node that the user named */
  constructor(paths: readonly string[], options: NodeLayoutOptions) {
    this.fs = options.fs
    this.#paths = paths
    this.#stateOf = options.stateOf
  }

  readonly #namedDirs = once(() => this.#paths.map((path) => logDirectoryAt(this.fs, path)))
  readonly #nearbyDirs = once(() => directoriesNear(this.fs, this.#namedDirs()))
  readonly #namedPartitions = once(() => this.#partitionsIn(this.#namedDirs()))
  readonly #nearbyPartitions = once(() => this.#partitionsIn(this.#nearbyDirs()))

  readonly #metadataDir = once(() => {
    const hasLog = (path: string): boolean => this.fs.exists(join(path, METADATA_DIR_NAME))
    return this.#paths.find(hasLog) ?? this.#nearbyDirs().find(({ path }) => hasLog(path))?.path
  })

  readonly #metadata = once(() => {
    const dir = this.#metadataDir()
    if (dir === undefined) return NO_METADATA
    return unlessRolledBack(readMetadataLeniently(dir, this.fs), this.fs, this.#paths)
  })

  readonly #state = once(() => {
    const dir = this.metadataDir
    if (dir === undefined) return undefined
    return this.#stateOf === undefined ? this.metadata.found?.state : this.#stateOf(dir)
  })

  readonly #topics = once(
    () => new Map(Array.from(this.#state()?.topics.values() ?? [], (each) => [each.name, each])),
  )

  readonly #cleanedTopics = once(() => {
    const logDirs = [...this.#paths, ...this.nearbyDirectories]
    return new Set(logDirs.flatMap((logDir) => [...cleanedTopics(this.fs, logDir)]))
  })

  /**
   * Returns a layout of the same node that uses what can be salvaged from a damaged metadata log,
   * or this layout if the log is intact. Salvaged metadata may be outdated, so use it only to
   * protect records.
   * @internal
   */
  readonly despiteDamage = once((): NodeLayout => {
    const { fs } = this
    if (this.metadata.error === undefined) return this
    return new NodeLayout(this.#paths, {
      fs,
      stateOf: (dir) => ifIntact(() => readDamagedMetadata(fs, dir)),
    })
  })

  /** Returns the cached view of a log directory's checkpoints, by the directory's absolute path. */
  viewOf(logDir: string): LogDirView {
    const view = this.#views.get(logDir) ?? new LogDirView(this.fs, logDir)
    this.#views.set(logDir, view)
    return view
  }

  /**
   * Returns a view like {@link viewOf}, which includes what a broker or a repair has changed since.
   * @param fs may be the file system of a dry run, whose changes no other view shows
   */
  currentViewOf(logDir: string, fs = this.fs): LogDirView {
    const view = this.viewOf(logDir).renewed(fs)
    if (fs === this.fs) this.#views.set(logDir, view)
    return view
  }

  /** Returns the names of the partition directories in a log directory. Throws StorageIoError. */
  readonly partitionDirNamesIn = memoized((logDir: string): readonly string[] =>
    partitionDirsIn(this.fs, logDir),
  )

  /**
   * Returns the remains of dead writers' locks in a log directory. Undefined means that the search
   * failed, and that each lock must search for itself.
   * @internal
   */
  readonly lockLeftoversIn = memoized((logDir: string): readonly string[] | undefined =>
    bestEffort(() => lockLeftoversIn(this.fs, logDir)),
  )

  readonly sideFilesOf = memoized((partitionDir: string) => readSideFiles(this.fs, partitionDir))

  /** The log directory that holds the metadata log: a named one, or one of the same node nearby. */
  get metadataDir(): string | undefined {
    return this.#metadataDir()
  }

  /** Whether the metadata log is in a log directory that was not named. */
  get isMetadataElsewhere(): boolean {
    return this.metadataDir !== undefined && !this.#paths.includes(this.metadataDir)
  }

  get metadata(): ReadableMetadata {
    return this.#metadata()
  }

  get nodeId(): number | undefined {
    return this.#namedDirs().find(({ meta }) => meta?.nodeId !== undefined)?.meta?.nodeId
  }

  /**
   * Returns a topic's state, or undefined if the metadata log lacks the topic or cannot be read.
   */
  topic(name: string): TopicState | undefined {
    return this.#topics().get(name)
  }

  /**
   * Returns the configs that were set for a topic, or undefined if the metadata log lacks the topic
   * or cannot be read.
   */
  configsOf(topic: string): ConfigValues | undefined {
    if (this.topic(topic) === undefined) return this.#outdatedConfigs?.topicConfigs.get(topic)
    return this.#state()?.topicConfigs.get(topic) ?? new Map()
  }

  /**
   * Returns the configs that apply to a topic on this node, with their origins. For a topic that is
   * not in the metadata log, only the configs in `given` are known.
   */
  effectiveConfigsOf(topic: string, given?: ConfigProperties): TopicConfigs {
    return new TopicConfigs({ given, ...(this.configsOf(topic) && this.#layersOf(topic)) })
  }

  /**
   * Returns the topic's compaction, or undefined if it is not compacted or there is no evidence.
   */
  compactionOf(topic: string, given?: ConfigProperties): Compaction | undefined {
    return compactionOf(topic, {
      given,
      ...this.#layersOf(topic),
      wasCleaned: this.wasCleaned(topic),
    })
  }

  /**
   * Returns whether a cleaner's checkpoint lists a partition of the topic. The cleaner's gaps
   * remain even if the topic is no longer compacted.
   */
  wasCleaned(topic: string): boolean {
    return this.#cleanedTopics().has(topic)
  }

  /**
   * Returns whether the snapshot or any later metadata record has made the topic compacted.
   * @internal
   */
  wasSetToCompact(topic: string): boolean {
    return this.#state()?.onceCompactedTopics.has(topic) === true
  }

  /**
   * Returns the leader epoch since which a partition is known to have had its present replicas.
   * @internal
   */
  assignmentEpochOf({ topic, partition }: TopicPartition): number | undefined {
    const state = this.topic(topic)
    return state && this.#state()?.assignmentEpochs.get(state)?.[partition]
  }

  /**
   * Returns whether this node has the only in-sync replica, whose records are therefore all
   * committed.
   * @internal
   */
  isSoleInSync({ topic, partition }: TopicPartition): boolean {
    const state = this.topic(topic)?.partitions.get(partition)
    if (state === undefined) return false
    const [only, ...others] =
      state.replicas.length === 1 ? state.replicas : (lastInSync(state) ?? [])
    return only !== undefined && others.length === 0 && only === (this.nodeId ?? state.replicas[0])
  }

  /**
   * Links this node to the layout of its cluster, when the user has also named log directories of
   * other nodes.
   * @internal
   */
  join(cluster: NodeLayout): void {
    this.#cluster = cluster
  }

  /**
   * Returns the layout to ask about a topic: that of the cluster from {@link join}, unless there is
   * none or this node has a different topic of that name.
   * @internal
   */
  withClusterFor(topic: string): NodeLayout {
    const cluster = this.#cluster
    if (cluster === undefined) return this
    const own = this.topic(topic)
    return own === undefined || own.topicId === cluster.topic(topic)?.topicId ? cluster : this
  }

  /** The names of all topics of the cluster. Empty without a metadata log. */
  get topicNames(): readonly string[] {
    return [...this.#topics().keys()]
  }

  /** The other log directories of the node that were found near the named ones. */
  get nearbyDirectories(): readonly string[] {
    // No search is needed if the metadata shows that all log directories of the node were named.
    const isWhole = this.#state() !== undefined && !this.hasOtherDirectories
    return isWhole ? [] : this.#nearbyDirs().map(({ path }) => path)
  }

  /**
   * Says where a partition is that the named directories lack. Returns undefined if one of them has
   * it, or if the metadata log does not know it.
   */
  absenceOf({ topic, partition }: TopicPartition): AbsentPartition | undefined {
    const name = partitionDirName(topic, partition)
    if (this.#namedPartitions().has(name)) return undefined
    const state = this.topic(topic)?.partitions.get(partition)
    if (state === undefined) return undefined
    const hasOtherReplicas = state.replicas.some((id) => id !== (this.nodeId ?? state.replicas[0]))
    return {
      topic,
      partition,
      name,
      location: this.locationOf(name, state),
      hasOtherReplicas,
    }
  }

  /**
   * Returns all partitions of the cluster that the named directories lack, sorted by topic and
   * number.
   */
  absentPartitions(): readonly AbsentPartition[] {
    return [...this.#topics().values()]
      .flatMap(({ name: topic, partitions }) =>
        [...partitions.keys()].flatMap((partition) => this.absenceOf({ topic, partition }) ?? []),
      )
      .sort(byTopicAndNumber)
  }

  /**
   * Returns the partitions in the named directories if there is no readable metadata log, and
   * otherwise none.
   * @internal
   */
  partitionsWithoutMetadata(): readonly TopicPartition[] {
    if (this.#state() !== undefined) return []
    return [...this.#namedPartitions().keys()].flatMap((name) => parsePartitionDir(name) ?? [])
  }

  /**
   * Returns the names of the partition directories that a broker does not serve. Either it has
   * renamed them to `-stray`, or it will at its next start, because the metadata log does not place
   * them on this node.
   *
   * Kafka: LogManager.isStrayReplica
   */
  strayPartitions(): readonly string[] {
    return this.#namedDirs().flatMap(({ path }) =>
      this.#partitionDirNamesOrNone(path).filter((name) =>
        isCheckpointedDir(name)
          ? this.#isStray(path, name)
          : parsePartitionDir(name)?.suffix === STRAY_DIR_SUFFIX,
      ),
    )
  }

  /** Whether the node has registered log directories that were not named. */
  get hasOtherDirectories(): boolean {
    const registered = this.#registeredDirIds()
    if (registered.every((id) => this.#namedDirWithId(id) !== undefined)) return false
    // A single unmatched id may be no other directory: a node's only log directory gets a new id if
    // its meta.properties is written again.
    return registered.length > 1 || ![...this.#namedPartitions().keys()].some(isCheckpointedDir)
  }

  /**
   * The configs of a metadata log that is outdated because the migration to KRaft was rolled back.
   */
  get #outdatedConfigs(): ReadableMetadata['outdatedConfigs'] {
    return this.#stateOf === undefined ? this.metadata.outdatedConfigs : undefined
  }

  /**
   * Returns the configs that were set for a topic, for this broker and as the cluster's default.
   */
  #layersOf(topic: string): ConfigLayers {
    const byBroker = (this.#state() ?? this.#outdatedConfigs)?.brokerConfigs
    // Most clusters have no configs for single brokers, and then meta.properties need not be read.
    const nodeId = byBroker?.keys().some((id) => id !== '') === true ? this.nodeId : undefined
    return {
      configs: this.configsOf(topic),
      brokerConfigs: nodeId === undefined ? undefined : byBroker?.get(String(nodeId)),
      clusterConfigs: byBroker?.get(''),
    }
  }

  #isStray(dir: string, name: string): boolean {
    const { topic = '', partition = 0 } = parsePartitionDir(name) ?? {}
    return this.isStray({ topic, partition }, () => this.sideFilesOf(pathIn(dir, name)).topicId)
  }

  /**
   * Returns whether the metadata log does not place this replica on this node. It is false without
   * a metadata log.
   * @param topicIdOf returns the topic id in the replica's directory
   * @internal
   */
  isStray({ topic, partition }: TopicPartition, topicIdOf: () => string | undefined): boolean {
    if (this.#state() === undefined) return false
    const known = this.topic(topic)
    const replicas = known?.partitions.get(partition)?.replicas
    if (known === undefined || replicas === undefined) return true
    if (this.nodeId !== undefined && !replicas.includes(this.nodeId)) return true
    return (topicIdOf() ?? known.topicId) !== known.topicId
  }

  /** Decides where a partition is that the named directories lack. */
  protected locationOf(name: string, { replicas, directories }: PartitionState): PartitionLocation {
    const replica = this.nodeId === undefined ? 0 : replicas.indexOf(this.nodeId)
    if (replica === -1) return { kind: 'other-brokers', brokers: replicas }
    const directory = this.#namedDirWithId(directories[replica])?.path
    // The node has no other log directory in which the partition could be.
    if (!this.hasOtherDirectories) return { kind: 'missing', directory, isReplaced: false }
    // If a named directory has replaced a registered one, the unmatched id belongs to a disk that
    // is gone, and not to another directory.
    const replacement = this.#replacementDir()
    if (replacement !== undefined) {
      const isReplaced = directory === undefined
      return { kind: 'missing', directory: directory ?? replacement.path, isReplaced }
    }
    // Operators move partition directories between disks by hand, so a directory on a disk
    // overrides the recorded assignment.
    const path = this.#nearbyPartitions().get(name)
    if (path !== undefined) return { kind: 'other-directory', path }
    // The partition is on no disk nearby. It is missing if it is assigned to a named directory, and
    // otherwise taken to be in the directory to which it is assigned.
    if (directory !== undefined) return { kind: 'missing', directory, isReplaced: false }
    const assigned = this.#nearbyDirs().find(
      ({ meta }) => meta?.directoryId === directories[replica],
    )
    return { kind: 'other-directory', path: assigned?.path }
  }

  /**
   * Finds a named directory that has replaced a registered one: the node never registered it, and
   * at least as many directories were named as the node has registered.
   */
  readonly #replacementDir = once(() => {
    const registered = this.#registeredDirIds()
    // A separate metadata.log.dir is never registered, so it does not count.
    const forData = this.#namedDirs().filter(
      ({ path, meta }) =>
        registered.includes(meta?.directoryId ?? '') ||
        path !== this.metadataDir ||
        this.#partitionDirNamesOrNone(path).some(isCheckpointedDir),
    )
    if (forData.length < registered.length) return undefined
    return forData.find(({ meta }) => !registered.includes(meta?.directoryId ?? ''))
  })

  /** Returns the ids of the log directories that the node had when it last ran. */
  #registeredDirIds(): readonly string[] {
    return this.#state()?.brokers.get(this.nodeId ?? -1)?.logDirs ?? []
  }

  #namedDirWithId(id: string | undefined): LogDirectory | undefined {
    return this.#namedDirs().find(({ meta }) => id !== undefined && meta?.directoryId === id)
  }

  /**
   * Maps the name of each partition in these log directories to its log directory. A `-future`
   * replica counts, but a deleted or stray one does not.
   */
  #partitionsIn(directories: readonly LogDirectory[]): ReadonlyMap<string, string> {
    const found = new Map<string, string>()
    for (const { path } of directories) {
      for (const name of this.#partitionDirNamesOrNone(path)) {
        const parsed = parsePartitionDir(name)
        if (parsed === undefined || (parsed.suffix ?? '-future') !== '-future') continue
        found.set(partitionDirName(parsed.topic, parsed.partition), path)
      }
    }
    return found
  }

  #partitionDirNamesOrNone(dir: string): readonly string[] {
    return ifIntact(() => this.partitionDirNamesIn(dir)) ?? []
  }
}

/** Returns the layout of a log directory's node, by the directory's absolute path. */
export type NodeLookup = (logDir: string) => NodeLayout

/**
 * Returns a lookup that makes one layout for each log directory, so that partitions that are named
 * one by one share its checkpoints and its metadata.
 */
export function nodeLookup(fs: FileSystem): NodeLookup {
  return memoized((logDir) => new NodeLayout([logDir], { fs }))
}

/**
 * Wraps `compute` so that it runs once. A failed read is remembered and thrown again, so that
 * thousands of partitions do not each read the metadata log up to the failure.
 */
function once<T>(compute: () => T): () => T {
  let computed: { readonly value: T } | undefined
  let failure: Error | undefined
  return () => {
    if (failure !== undefined) throw failure
    try {
      return (computed ??= { value: compute() }).value
    } catch (error) {
      if (isFailedRead(error)) failure = error
      throw error
    }
  }
}
