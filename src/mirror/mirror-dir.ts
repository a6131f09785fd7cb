/**
 * Manages the log directory into which the `mirror` command copies a cluster: its logs, its own
 * KRaft metadata, and the marker file that names the source cluster.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { runToCompletion } from '../base/concurrency/steps.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from '../kafka/internal-topics/internal-topics.ts'
import { randomUuid } from '../base/bytes/uuid.ts'
import type { CatalogTopic, TopicSetting } from '../kafka/client/catalog.ts'
import type {
  ConfigValues,
  MetadataChange,
  MetadataImage,
  TopicImage,
} from '../kafka/internal-topics/metadata/image.ts'
import { readMetadataImage } from '../kafka/internal-topics/metadata/read-metadata-image.ts'
import {
  CorruptBatchError,
  InvalidArgumentError,
  type KafkatsError,
  LossNotAcceptedError,
} from '../base/errors.ts'
import { isLocalToLog } from '../base/machine-failure.ts'
import { BrokerConfig } from '../server/config/broker-config.ts'
import { TOPIC_CONFIGS } from '../kafka/internal-topics/configs/topic-config-table.ts'
import { KraftMetadataStore } from '../server/metadata/kraft-metadata-store.ts'
import { planMetadata } from '../server/metadata/metadata-plan.ts'
import { reconcilePartitionDirs, type StrayDir } from '../server/topics/partition-dirs.ts'
import { topicProperties } from '../server/topics/topic-manager.ts'
import {
  type ConfigProperties,
  diskFileSystem,
  isLogDir,
  isLivePartitionDir,
  type Log,
  LogManager,
  MIRROR_NAME,
  type OfflineLog,
  replaceFile,
} from '../storage/index.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { registryBackupId } from '../kafka/internal-topics/placement/mirror-state.ts'
import { partitionDirsIn } from '../kafka/internal-topics/placement/node-log-dirs.ts'

/** The size limit of the marker file. */
const MAX_MARKER_BYTES = 65_536

/**
 * The content of a mirror's marker file: the source cluster, and the settings with which it is
 * copied.
 */
export interface MirrorOrigin {
  readonly clusterId: string
  /**
   * Whether Kafka's internal topics are copied too. The groups' offsets are then the records of the
   * cluster's `__consumer_offsets`.
   */
  readonly internal: boolean
  /** How long the mirror keeps what the cluster has deleted; the file has `"forever"` for Infinity. */
  readonly keepMs: number
}

/** A topic of the cluster; its settings are undefined if the user may not see them. */
export interface MirroredTopic extends CatalogTopic {
  readonly settings: readonly TopicSetting[] | undefined
}

/**
 * The open log directory of a mirror. It forms a cluster of one node with an id of its own, so that
 * a broker that is started on it by mistake does not join the source cluster. Topics keep their
 * ids, and partitions their leader epochs.
 */
export class MirrorDir {
  /** The path of the directory, as the user gave it. */
  readonly logDir: string
  readonly logs: LogManager
  readonly #store: KraftMetadataStore
  /**
   * Whether the mirror keeps records that the cluster deletes, in which case the copies are not
   * compacted.
   */
  readonly #keepsDeleted: boolean
  /** The topics whose compaction is suspended. */
  readonly #suspended = new Set<string>()
  readonly #failures = new Map<string, KafkatsError>()
  /** The topic id that `_schemas` has if it is the backup of a registry. */
  #registryBackupId = ''

  private constructor(
    logDir: string,
    logs: LogManager,
    store: KraftMetadataStore,
    keepsDeleted: boolean,
  ) {
    this.logDir = logDir
    this.#keepsDeleted = keepsDeleted
    this.logs = logs
    this.#store = store
  }

  /**
   * Opens a mirror, or creates one in an empty directory. The logs are recovered after a crash.
   * @throws InvalidArgumentError if the directory holds other logs, or the mirror of another
   * cluster; nothing is changed
   */
  static open(logDir: string, origin: MirrorOrigin): MirrorDir {
    ensureMirrorOf(logDir, origin.clusterId)
    const { keepMs } = origin
    const text = JSON.stringify({ ...origin, keepMs: keepMs === Infinity ? 'forever' : keepMs })
    const onLocked = (): void =>
      replaceFile(diskFileSystem, join(logDir, MIRROR_NAME), Buffer.from(`${text}\n`))
    const mirrorDir = MirrorDir.#open(logDir, { keepsDeleted: keepMs > 0, onLocked })
    mirrorDir.#registryBackupId = registryBackupId(origin.clusterId)
    return mirrorDir
  }

  /**
   * Turns a directory that holds only the partitions of one topic into a log directory, by adding
   * metadata for that topic.
   */
  static openAround(
    logDir: string,
    topic: TopicImage,
    configs: ConfigValues = new Map(),
  ): MirrorDir {
    const { name, topicId, partitions } = topic
    const changes: MetadataChange[] = [
      { kind: 'create-topic', name, topicId, partitionCount: partitions.length, configs },
      ...epochChanges(topic, undefined),
    ]
    return MirrorDir.#open(logDir, { keepsDeleted: true, changes })
  }

  static #open(
    logDir: string,
    options: {
      readonly keepsDeleted: boolean
      readonly onLocked?: () => void
      readonly changes?: readonly MetadataChange[]
    },
  ): MirrorDir {
    const { keepsDeleted, onLocked, changes = [] } = options
    planMetadata(logDir)
    const found = readMetadataImage(logDir)
    let store: KraftMetadataStore | undefined
    const logs = LogManager.open(logDir, {
      // Records that recovery removes are fetched again. That is not enough for a mirror that keeps
      // deleted records, which the cluster may not have.
      acceptLoss: !keepsDeleted,
      ignoresLostOffsets: true,
      alwaysRebuilds: true,
      // The logs are opened before the metadata store, so until then their configs come from the
      // image that was read above.
      configOf: (topic) =>
        logProperties(topic, (store?.image ?? found)?.topicConfigs.get(topic), keepsDeleted),
      onLocked,
      isMirror: true,
    })
    try {
      store = KraftMetadataStore.open(logDir)
      const mirrorDir = new MirrorDir(logDir, logs, store, keepsDeleted)
      mirrorDir.#apply(changes)
      mirrorDir.#reconcile()
      return mirrorDir
    } catch (error) {
      store?.abandon()
      logs.abandon()
      throw error
    }
  }

  get image(): MetadataImage {
    return this.#store.image
  }

  /** The topics with a log that cannot be opened, and why. The other topics are copied all the same. */
  get failures(): ReadonlyMap<string, KafkatsError> {
    return this.#failures
  }

  log(topic: string, partition: number): Log {
    const managed = this.logs.logs.get(`${topic}-${partition}`)
    if (managed === undefined) throw new Error(`${topic}-${partition} is not in the mirror`)
    return managed.log
  }

  /**
   * Applies the cluster's changes of topics: new topics, more partitions, settings and leader
   * epochs. A topic that was deleted and created again has another id, so the partition directories
   * of its old copy are renamed as strays.
   * @returns the renamed directories
   */
  update(topics: readonly MirroredTopic[]): readonly StrayDir[] {
    const { image } = this.#store
    const strays = this.#apply(
      this.replacedBy(topics).map(({ topicId }) => ({ kind: 'delete-topic', topicId })),
    )
    this.#apply(topics.flatMap((topic) => changesFor(topic, this.#store.image)))
    for (const { name } of topics) {
      const configs = this.#store.image.topicConfigs.get(name)
      if (configs !== image.topicConfigs.get(name)) this.#configure(name)
    }
    return strays
  }

  /**
   * Suspends compaction for the topics that `isSuspended` selects, and resumes it for the others.
   */
  suspendCompaction(isSuspended: (topicId: string) => boolean): void {
    for (const { name, topicId } of this.image.topics.values()) {
      if (isSuspended(topicId) === this.#suspended.has(name)) continue
      if (!this.#suspended.delete(name)) this.#suspended.add(name)
      this.#configure(name)
    }
  }

  #configure(topic: string): void {
    const keepsDeleted = this.#keepsDeleted || this.#suspended.has(topic)
    this.logs.updateConfig(
      topic,
      logProperties(topic, this.image.topicConfigs.get(topic), keepsDeleted),
    )
  }

  /** Syncs the logs that have new records. */
  flush(): void {
    for (const { log } of this.logs.logs.values())
      if (log.recoveryPoint < log.logEndOffset) log.flush()
  }

  /** Returns the mirror's topics whose names belong to topics with other ids in the cluster. */
  replacedBy(topics: readonly CatalogTopic[]): readonly TopicImage[] {
    return topics.flatMap(({ name, topicId }) => {
      const known = this.image.topics.get(name)
      return known === undefined || known.topicId === topicId ? [] : known
    })
  }

  /** Deletes a topic and its records. */
  remove({ name: topic, topicId, partitions }: TopicImage): void {
    this.#store.apply([{ kind: 'delete-topic', topicId }])
    this.logs.delete(partitions.map((_, partition) => ({ topic, partition })))
    runToCompletion(this.logs.removeAllDeletedInSteps())
  }

  /** Returns the log of the groups' offsets, and creates it if it is missing. */
  offsetsLog(): Log {
    const { image } = this.#store
    if (!image.topics.has(OFFSETS_TOPIC)) {
      const configs = new Map([
        ['cleanup.policy', 'compact'],
        ['segment.bytes', '104857600'],
        ['compression.type', 'producer'],
      ])
      const made = { name: OFFSETS_TOPIC, topicId: randomUuid(), partitionCount: 1, configs }
      this.#apply([{ kind: 'create-topic', ...made }])
    }
    return this.log(OFFSETS_TOPIC, 0)
  }

  /** Whether `_schemas` is the backup of a schema registry, and not a copy of the cluster's topic. */
  get hasRegistryBackup(): boolean {
    return this.image.topics.get(SCHEMAS_TOPIC)?.topicId === this.#registryBackupId
  }

  /** Creates the log for the backup of a schema registry, unless the mirror has a `_schemas`. */
  beginRegistryBackup(): void {
    if (this.image.topics.has(SCHEMAS_TOPIC)) return
    // A registry may allow schemas that exceed the default limit of a batch. The log keeps to one
    // segment, so that a lost file leaves no gap that no later run could fill.
    const configs = new Map([
      ['cleanup.policy', 'compact'],
      ['max.message.bytes', '67108864'],
      ['segment.ms', String(Number.MAX_SAFE_INTEGER)],
    ])
    const made = {
      name: SCHEMAS_TOPIC,
      topicId: this.#registryBackupId,
      partitionCount: 1,
      configs,
    }
    this.#apply([{ kind: 'create-topic', ...made }])
  }

  /** Removes a backup that no read of a registry has filled, because it would keep out the cluster's topic. */
  removeEmptyRegistryBackup(): void {
    const topic = this.image.topics.get(SCHEMAS_TOPIC)
    if (topic?.topicId !== this.#registryBackupId || this.failures.has(SCHEMAS_TOPIC)) return
    if (this.log(SCHEMAS_TOPIC, 0).logEndOffset === 0n) this.remove(topic)
  }

  /**
   * Changes the metadata first and the partition directories second, so that the next opening
   * finishes what a crash interrupts.
   */
  #apply(changes: readonly MetadataChange[]): readonly StrayDir[] {
    if (changes.length === 0) return []
    this.#store.apply(changes)
    return changes.some(({ kind }) => CHANGES_AFFECTING_DIRS.includes(kind))
      ? this.#reconcile()
      : []
  }

  #reconcile(): readonly StrayDir[] {
    const strays = reconcilePartitionDirs(this.#store.image.topics, this.logs)
    for (const log of this.logs.offline.values()) {
      const error = errorOf(log)
      // A log that cannot be opened fails only its own topic, unless it holds the groups' offsets
      // or the error concerns more than that log.
      if (log.topic === OFFSETS_TOPIC || !isLocalToLog(error)) throw error
      this.#failures.set(log.topic, error)
    }
    return strays
  }

  close(): void {
    try {
      this.#store.close()
    } finally {
      this.logs.close({ brokerEpoch: this.#store.brokerEpoch })
    }
  }

  /** Leaves everything as a crash would; the next opening recovers it. */
  abandon(): void {
    this.#store.abandon()
    this.logs.abandon()
  }
}

const CHANGES_AFFECTING_DIRS: readonly MetadataChange['kind'][] = [
  'create-topic',
  'create-partitions',
  'delete-topic',
]

function errorOf({ dir, error }: OfflineLog): unknown {
  if (!(error instanceof LossNotAcceptedError)) return error
  const recover = `kafkats recover ${shellQuoted(dir)}`
  return new CorruptBatchError(error.message, {
    file: error.file,
    position: error.position,
    hint: `"${recover} --salvage DIR" copies them; after "${recover} --yes", the mirror fetches again what the cluster still has`,
  })
}

/**
 * Returns the config of a copy's log. Retention is off, because a mirror deletes only what the
 * cluster deletes: while the cluster is unreachable, the mirror may be the only copy.
 */
function logProperties(
  topic: string,
  configs: ConfigValues | undefined,
  keepsDeleted: boolean,
): ConfigProperties {
  const properties = topicProperties(new BrokerConfig(), configs, topic)
  // Compaction deletes records too.
  const policy = keepsDeleted && topic !== OFFSETS_TOPIC ? { 'cleanup.policy': 'delete' } : {}
  return { ...properties, ...policy, 'retention.ms': '-1', 'retention.bytes': '-1' }
}

function changesFor(topic: MirroredTopic, image: MetadataImage): MetadataChange[] {
  const { name, topicId, partitions, settings } = topic
  const mirroredTopic = image.topics.get(name)
  const configs = settings && configsOf(settings)
  const changes: MetadataChange[] = []
  if (mirroredTopic === undefined) {
    const made = { name, topicId, partitionCount: partitions.length }
    changes.push({ kind: 'create-topic', ...made, configs: configs ?? new Map() })
  } else {
    if (partitions.length > mirroredTopic.partitions.length) {
      changes.push({ kind: 'create-partitions', topicId, partitionCount: partitions.length })
    }
    const values = changedConfigs(image.topicConfigs.get(name) ?? new Map(), configs)
    if (values.size > 0) {
      changes.push({ kind: 'configure', resource: { type: 'topic', name }, values })
    }
  }
  return [...changes, ...epochChanges(topic, mirroredTopic)]
}

function epochChanges(
  { topicId, partitions }: CatalogTopic | TopicImage,
  mirroredTopic: TopicImage | undefined,
): MetadataChange[] {
  const changes: MetadataChange[] = []
  for (const [partition, { leaderEpoch }] of partitions.entries()) {
    if (leaderEpoch <= (mirroredTopic?.partitions[partition]?.leaderEpoch ?? 0)) continue
    changes.push({ kind: 'begin-epoch', topicId, partition, leaderEpoch })
  }
  return changes
}

/**
 * Converts a topic's settings to the configs of its copy. Broker-wide settings become topic
 * configs, unless they equal Kafka's defaults.
 */
function configsOf(settings: readonly TopicSetting[]): ConfigValues {
  return new Map(
    settings
      .filter(({ name, value, isOwn }) => isOwn || value !== TOPIC_CONFIGS.get(name)?.defaultValue)
      .map(({ name, value }) => [name, value]),
  )
}

/**
 * Returns the configs that differ, with undefined for those to remove. If `after` is unknown,
 * nothing changes.
 */
function changedConfigs(
  before: ConfigValues,
  after: ConfigValues | undefined,
): ReadonlyMap<string, string | undefined> {
  if (after === undefined) return new Map()
  return new Map<string, string | undefined>([
    ...[...before.keys()]
      .filter((name) => !after.has(name))
      .map((name) => [name, undefined] as const),
    ...[...after].filter(([name, value]) => before.get(name) !== value),
  ])
}

/**
 * Checks that a directory is the mirror of this cluster, or has no logs.
 * @throws InvalidArgumentError if it has a broker's files and is no mirror, or mirrors another
 * cluster
 */
function ensureMirrorOf(logDir: string, clusterId: string): void {
  const found = readMirrorOrigin(logDir)
  if (found?.clusterId === clusterId) return
  if (found !== undefined) {
    throw new InvalidArgumentError(
      `${logDir} is a mirror of the cluster ${found.clusterId}, but the brokers belong to the cluster ${clusterId}`,
      { file: logDir, hint: 'name another directory for this cluster' },
    )
  }
  if (!containsLogs(logDir)) return
  throw new InvalidArgumentError(`${logDir} has files of a broker and is not a mirror`, {
    file: logDir,
    hint: 'name an empty directory, or one that does not exist',
  })
}

/**
 * Whether a directory has partitions or other files of a broker. A mirror whose first run failed
 * early may have only its marker file.
 */
export function containsLogs(logDir: string): boolean {
  return (
    existsSync(logDir) &&
    (isLogDir(diskFileSystem, logDir) ||
      partitionDirsIn(diskFileSystem, logDir).some(isLivePartitionDir))
  )
}

/** Reads the marker file of a mirror. Returns undefined if the directory is not a mirror. */
export function readMirrorOrigin(logDir: string): MirrorOrigin | undefined {
  const path = join(logDir, MIRROR_NAME)
  if (!existsSync(path)) return undefined
  try {
    const text = diskFileSystem.readFile(path, MAX_MARKER_BYTES).toString()
    const { clusterId, internal, keepMs = 0 } = JSON.parse(text) as Partial<Record<string, unknown>>
    if (typeof clusterId === 'string') {
      // An invalid `keepMs` counts as forever, so that it never causes a deletion.
      const isTime = typeof keepMs === 'number' && keepMs >= 0
      return { clusterId, internal: internal === true, keepMs: isTime ? keepMs : Infinity }
    }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new InvalidArgumentError(`${path} does not name a cluster`, {
    file: path,
    hint: 'begin a new mirror in another directory',
  })
}
