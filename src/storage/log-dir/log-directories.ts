import { sep } from 'node:path'
import { InvalidArgumentError, KafkatsError, StorageIoError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { ConfigProperties } from '../config/log-config.ts'
import { descriptorShares } from '../files/open-file-limit.ts'
import { partitionDirName } from '../files/names.ts'
import { forAll, forAllInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BatchCodecs } from '../segments/stepwise-decompression.ts'
import { JoinedMap } from './joined-map.ts'
import type {
  PartitionCreationOptions,
  IdentifiedPartition,
  ManagedLogDir,
  LogManagerOptions,
  ManagedLog,
  OfflineLog,
  TopicPartition,
} from './managed-log.ts'
import { LogManager } from './log-manager.ts'

/**
 * The operations that a broker needs on its logs. `LogManager` provides them for one log directory,
 * and {@link LogDirectories} for several.
 */
export type BrokerLogs = Pick<
  LogManager,
  | 'abandon'
  | 'checkpointAsync'
  | 'checkpointHighWatermarksAsync'
  | 'cleanDirtyInSteps'
  | 'close'
  | 'closeNext'
  | 'create'
  | 'deleteOldSegmentsInSteps'
  | 'directories'
  | 'flushDirtyInSteps'
  | 'logs'
  | 'makeSpaceInSteps'
  | 'offline'
  | 'openNext'
  | 'opened'
  | 'partitions'
  | 'prepareCreation'
  | 'removeAllDeletedInSteps'
  | 'removeDeletedInSteps'
  | 'removeExpiredProducersInSteps'
  | 'root'
  | 'setOffline'
  | 'setStray'
  | 'setTopicId'
  | 'syncLogDir'
  | 'updateConfig'
  | 'waitingCount'
  | 'wasClosedCleanly'
> & {
  delete(partitions: readonly TopicPartition[], options?: { sync?: boolean | undefined }): void
}

/**
 * The share of the logs' descriptors that their files get. The rest is for the connections to other
 * brokers.
 */
const FILE_DESCRIPTOR_SHARE = 3 / 4

/** The most logs of a failed log directory that one call of `takeOffline` takes offline. */
const OFFLINE_AT_ONCE = 100

/** A log directory and the id in its `meta.properties`. */
export interface IdentifiedLogDir {
  readonly path: string
  readonly directoryId: string
}

interface Directory {
  readonly id: string
  readonly logs: LogManager
  failure: KafkatsError | undefined
}

/**
 * The log directories of a broker, each with a {@link LogManager} of its own. A partition is in one of them. If one fails, its
 * partitions are offline, and the others are served.
 *
 * Kafka: core/log/LogManager.scala, liveLogDirs
 */
export class LogDirectories implements BrokerLogs {
  readonly #all: readonly Directory[]
  /** The logs of all log directories, by `topic-partition`. */
  readonly logs: ReadonlyMap<string, ManagedLog>
  readonly opened: ReadonlyMap<string, ManagedLog>
  readonly offline: ReadonlyMap<string, OfflineLog>

  private constructor(all: readonly Directory[]) {
    this.#all = all
    this.logs = new JoinedMap(all.map(({ logs }) => logs.logs))
    this.opened = new JoinedMap(all.map(({ logs }) => logs.opened))
    this.offline = new JoinedMap(all.map(({ logs }) => logs.offline))
  }

  /**
   * Opens all log directories as {@link LogManager.open} does. Two of them may have the same
   * partition name for different topic ids, until the older directory is retired as a stray.
   * @param brokerEpoch the epoch for the clean markers of the log directories that are closed again
   * because another cannot be opened
   * @throws InvalidArgumentError if a partition is in two log directories
   */
  static open(
    logDirs: readonly IdentifiedLogDir[],
    options: LogManagerOptions,
    brokerEpoch: bigint,
  ): LogDirectories {
    const maxOpenFiles = Math.floor(
      (descriptorShares().logs * FILE_DESCRIPTOR_SHARE) / logDirs.length,
    )
    const all: Directory[] = []
    try {
      for (const { path, directoryId: id } of logDirs) {
        const logs = LogManager.open(path, { maxOpenFiles, ...options })
        all.push({ id, logs, failure: undefined })
      }
      ensureNoDuplicatePartitions(all.map(({ logs }) => logs))
      return new LogDirectories(all)
    } catch (error) {
      for (const { logs } of all) ignoringDiskErrors(() => logs.close({ brokerEpoch }))
      throw error
    }
  }

  /** The paths of all log directories, separated by commas as in `log.dirs`. */
  get root(): string {
    return this.#all.map(({ logs }) => logs.root).join()
  }

  get directories(): readonly ManagedLogDir[] {
    return this.#all.map(({ logs: { root: path, logs }, failure }) => ({ path, logs, failure }))
  }

  /** The ids of the log directories that have failed. */
  get failedIds(): readonly string[] {
    return this.#all.filter(({ failure }) => failure !== undefined).map(({ id }) => id)
  }

  get partitions(): readonly IdentifiedPartition[] {
    return this.#all.flatMap(({ logs }) => logs.partitions)
  }

  get waitingCount(): number {
    return this.#all.reduce((sum, { logs }) => sum + logs.waitingCount, 0)
  }

  openNext(): boolean {
    return this.#all.some(({ logs }) => logs.openNext())
  }

  get wasClosedCleanly(): boolean {
    return this.#all.every(({ logs }) => logs.wasClosedCleanly)
  }

  get #online(): readonly Directory[] {
    return this.#all.filter(({ failure }) => failure === undefined)
  }

  /** Returns the id of the log directory that has a partition, or undefined if none has it. */
  directoryOf(partition: TopicPartition): string | undefined {
    return this.#holder(partition)?.id
  }

  /**
   * Returns the log directory that has a partition. Two may have its name, for different topic ids,
   * so one that has this very `ManagedLog` is preferred, and then one in which the name is not
   * offline.
   */
  #holder(wanted: TopicPartition): Directory | undefined {
    const name = partitionDirName(wanted.topic, wanted.partition)
    return (
      this.#all.find(({ logs }) => logs.logs.get(name) === wanted) ??
      this.#all.find(({ logs }) => logs.logs.has(name)) ??
      this.#all.find(({ logs }) => logs.offline.has(name))
    )
  }

  /**
   * Marks the log directory that an error came from as failed, so that it gets no new logs and no
   * maintenance. {@link takeOffline} must follow.
   * @param partition the partition whose log has failed. Without it, the error's file identifies
   * the log directory.
   * @returns false, without any change, if no log directory matches or no other is left
   */
  fail(error: unknown, partition?: TopicPartition): boolean {
    const file = error instanceof KafkatsError ? error.file : undefined
    const failed =
      (partition && this.#holder(partition)) ??
      this.#all.find(({ logs }) => `${file ?? ''}${sep}`.startsWith(`${logs.root}${sep}`))
    if (failed === undefined || this.#online.every((each) => each === failed)) return false
    if (failed.failure !== undefined) return true
    const { root } = failed.logs
    const options = { file: root, cause: error }
    failed.failure = new StorageIoError(`${root} failed: ${messageOf(error)}`, options)
    return true
  }

  /**
   * Takes some logs of failed log directories offline, and returns them. Call it until it returns
   * none.
   */
  takeOffline(): readonly TopicPartition[] {
    const taken: TopicPartition[] = []
    for (const { logs, failure } of this.#all) {
      if (failure === undefined) continue
      for (const managed of logs.opened.values()) {
        ignoringDiskErrors(() => logs.setOffline(managed, failure))
        if (taken.push(managed) === OFFLINE_AT_ONCE) return taken
      }
      ignoringDiskErrors(() => logs.abandon())
    }
    return taken
  }

  prepareCreation(partition: TopicPartition): Promise<void> | undefined {
    const writes = this.#online.flatMap(({ logs }) => logs.prepareCreation(partition) ?? [])
    return writes.length === 0 ? undefined : Promise.all(writes).then(() => undefined)
  }

  create(
    partition: TopicPartition,
    topicId: string,
    how: PartitionCreationOptions = {},
  ): ManagedLog {
    const online = this.#online
    const fewest = [...online].sort((a, b) => a.logs.logs.size - b.logs.logs.size)[0]
    const chosen = online.find(({ id }) => id === how.directoryId) ?? fewest
    if (chosen === undefined) throw new StorageIoError('every log directory has failed')
    return chosen.logs.create(partition, topicId, how)
  }

  delete(partitions: readonly TopicPartition[], { sync = true } = {}): void {
    const held = partitions.map((partition) => ({ partition, holder: this.#holder(partition) }))
    forAll(this.#all, (each) => {
      const here = held.filter(({ holder }) => holder === each)
      each.logs.delete(
        here.map(({ partition }) => partition),
        { sync },
      )
    })
  }

  async syncLogDir(): Promise<void> {
    await Promise.all(this.#online.map(({ logs }) => logs.syncLogDir()))
  }

  /**
   * Forgets offline logs that have a partition's name but belong to an earlier topic of that name.
   * Their directories stay as they are.
   */
  forgetNamesakes({ topic, partition, topicId }: IdentifiedPartition): void {
    for (const { logs } of this.#all) {
      const found = logs.offline.get(partitionDirName(topic, partition))
      if (found?.topicId !== undefined && found.topicId !== topicId) logs.forget(found)
    }
  }

  setStray(partition: TopicPartition): string {
    return this.#holderOf(partition).setStray(partition)
  }

  setTopicId(partition: ManagedLog, topicId: string): void {
    this.#holderOf(partition).setTopicId(partition, topicId)
  }

  setOffline(partition: TopicPartition, error: KafkatsError): void {
    this.#holderOf(partition).setOffline(partition, error)
  }

  *makeSpaceInSteps(partition: TopicPartition, logStartOffset: bigint): Steps<boolean> {
    const holder = this.#holder(partition)
    return holder !== undefined && (yield* holder.logs.makeSpaceInSteps(partition, logStartOffset))
  }

  #holderOf(partition: TopicPartition): LogManager {
    const holder = this.#holder(partition)
    if (holder !== undefined) return holder.logs
    const name = partitionDirName(partition.topic, partition.partition)
    throw new InvalidArgumentError(`no log directory has the partition ${name}`)
  }

  updateConfig(topic: string, properties: ConfigProperties): void {
    this.#forEach((logs) => logs.updateConfig(topic, properties))
  }

  removeDeletedInSteps(): Steps<void> {
    return forAllInSteps(this.#online, ({ logs }) => logs.removeDeletedInSteps())
  }

  removeAllDeletedInSteps(): Steps<void> {
    return forAllInSteps(this.#online, ({ logs }) => logs.removeAllDeletedInSteps())
  }

  flushDirtyInSteps(): Steps<void> {
    return forAllInSteps(this.#online, ({ logs }) => logs.flushDirtyInSteps())
  }

  *deleteOldSegmentsInSteps(): Steps<number> {
    let deleted = 0
    yield* forAllInSteps(this.#online, function* ({ logs }) {
      deleted += yield* logs.deleteOldSegmentsInSteps()
    })
    return deleted
  }

  *cleanDirtyInSteps(codecs?: BatchCodecs): Steps<readonly string[]> {
    const cleaned: string[] = []
    yield* forAllInSteps(this.#online, function* ({ logs }) {
      for (const name of yield* logs.cleanDirtyInSteps(codecs)) cleaned.push(name)
    })
    return cleaned
  }

  removeExpiredProducersInSteps(): Steps<void> {
    return forAllInSteps(this.#online, ({ logs }) => logs.removeExpiredProducersInSteps())
  }

  async checkpointAsync(): Promise<void> {
    await Promise.all(this.#online.map(({ logs }) => logs.checkpointAsync()))
  }

  async checkpointHighWatermarksAsync(): Promise<void> {
    await Promise.all(this.#online.map(({ logs }) => logs.checkpointHighWatermarksAsync()))
  }

  closeNext(): boolean {
    return this.#online.some(({ logs }) => logs.closeNext())
  }

  close(options: { readonly brokerEpoch?: bigint | undefined } = {}): void {
    while (this.takeOffline().length > 0);
    this.#forEach((logs) => logs.close(options))
  }

  abandon(): void {
    for (const { logs } of this.#all) ignoringDiskErrors(() => logs.abandon())
  }

  /**
   * Runs `work` for every log directory that has not failed. An error in one does not stop the
   * others.
   */
  #forEach(work: (logs: LogManager) => unknown): void {
    forAll(this.#online, ({ logs }) => work(logs))
  }
}

/**
 * Runs cleanup work and ignores its KafkatsError, because a failed disk may also refuse to close
 * files and to remove locks.
 */
function ignoringDiskErrors(work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
  }
}

/**
 * Throws InvalidArgumentError if a partition is in two log directories, as after a move between
 * them that a crash has interrupted.
 */
function ensureNoDuplicatePartitions(managers: readonly LogManager[]): void {
  const found = new Map<string, { readonly logDir: string; readonly topicId: string | undefined }>()
  for (const { root: logDir, logs, offline } of managers) {
    for (const name of [...logs.keys(), ...offline.keys()]) {
      const other = found.get(name)
      const topicId = (logs.get(name) ?? offline.get(name))?.topicId
      found.set(name, { logDir, topicId })
      if (other === undefined) continue
      // Different topic ids are allowed: the topic was created again after the first log directory
      // had failed.
      if (topicId !== undefined && other.topicId !== undefined && topicId !== other.topicId)
        continue
      // An empty log is what remains of a creation during which the disk failed.
      const empty = managers
        .map((each) => each.logs.get(name)?.log)
        .find((log) => log?.logEndOffset === 0n)
      throw new InvalidArgumentError(`${name} is in ${other.logDir} and in ${logDir}`, {
        file: logDir,
        hint:
          empty !== undefined
            ? `move ${empty.dir} out of the log directory: it has no records`
            : 'move one of the directories out of the log directory; the broker fetches what is missing from the other replicas',
      })
    }
  }
}
