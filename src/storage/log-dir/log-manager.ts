import { join, resolve } from 'node:path'
import {
  InvalidArgumentError,
  type KafkatsError,
  LogClosedError,
  LossNotAcceptedError,
} from '../../base/errors.ts'
import { checkArgument, checkedOptions, PATH } from '../../base/text/options.ts'
import { FlushQueue } from '../flush/flush-queue.ts'
import { LogCloser } from './log-closer.ts'
import { LogCleanerManager } from './log-cleaner-manager.ts'
import { CLEAN_SHUTDOWN_NAME } from '../locks/log-dir-state.ts'
import { PARTITION_METADATA_NAME, STRAY_DIR_SUFFIX, partitionDirName } from '../files/names.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import { diskFileSystem } from '../files/disk.ts'
import { makeDurableDirectory, syncDirInBackground } from '../files/file-operations.ts'
import { pathIn } from '../files/path-in.ts'
import { tryRemoveTree } from '../files/remove-tree.ts'
import { parseLogConfig, type ConfigProperties } from '../config/log-config.ts'
import { DeletedDirs, retirePartitionDir } from './deleted-dirs.ts'
import { forAll, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { refuseUnfinishedLogDir } from '../journal/journal.ts'
import { LogOpener, OPENED_AT_ONCE } from './log-opener.ts'
import { LogsOnDemand } from './logs-on-demand.ts'
import type {
  PartitionCreationOptions,
  IdentifiedPartition,
  ManagedLogDir,
  LogManagerOptions,
  ManagedLog,
  OfflineLog,
  TopicPartition,
} from './managed-log.ts'
import { MANAGER_OPTION_TYPES } from './option-types.ts'
import type { Log } from '../log/log.ts'
import { permitForAnyLoss } from '../opening/consent.ts'
import { OpenLogs } from './open-logs.ts'
import {
  type ReopenContext,
  reopenFailed,
  reopenFrom,
  reopeningOptionsOf,
  ReopenSchedule,
} from './reopen-failed.ts'
import type { BatchCodecs } from '../segments/stepwise-decompression.ts'
import { StartupState } from './startup-state.ts'
import { Checkpoints } from './checkpoints.ts'
import { markClosed, markOpen, readLogDirCheckpoint } from './checkpoint-files.ts'
import { CLEANER_OFFSET_CHECKPOINT_NAME } from '../checkpoints/offset-checkpoint.ts'
import { writePartitionMetadata } from '../checkpoints/partition-metadata.ts'
import { pooledFileSystemOf } from './replaced-dir-guard.ts'
import { lockLogDir, type LogDirLock } from '../locks/log-dir-lock.ts'
import { LogMaintenance } from './log-maintenance.ts'
import { WaitingLogs } from './waiting-logs.ts'
import { ChangeRefused, type BeforeLockFileSystem } from '../locks/before-lock-file-system.ts'

export type { LogManagerOptions, ManagedLog, OfflineLog, TopicPartition } from './managed-log.ts'

type PooledOptions = LogManagerOptions & { readonly fs: DescriptorPool }

/**
 * Manages all logs of a log directory, which is locked while they are open. Opening recovers what a
 * crash has left. A clean close writes the checkpoints and the clean marker, by which a broker or
 * the next opening skips that recovery.
 *
 * Each partition is open, offline because it could not be opened, or waiting. In a large log
 * directory, a log that has nothing to repair may wait to be opened until its first use.
 *
 * A job that ends in `InSteps` works only while its generator is advanced, so that a server can
 * respond between the steps. A log that fails does not stop the others, and the first failure is
 * thrown after all were tried.
 *
 * Kafka: storage/internals/log/LogManager.java (core/log/LogManager.scala)
 */
export class LogManager {
  /** The absolute path of the log directory. */
  readonly root: string
  readonly #fs: DescriptorPool
  readonly #options: PooledOptions
  #lock: LogDirLock | undefined
  /**
   * The file system that refuses changes until {@link begin}, if the manager was made by
   * {@link openBeforeLock}.
   */
  #beforeLock: BeforeLockFileSystem | undefined
  readonly #logs = new OpenLogs()
  readonly #offline = new Map<string, OfflineLog>()
  /** The logs that are not opened yet, and are still as the last stop has left them. */
  readonly #waiting = new WaitingLogs()
  readonly #onDemand = new LogsOnDemand(this.#logs, this.#waiting, (name) =>
    this.#opener.openWaiting(name),
  )
  readonly #deleted: DeletedDirs
  readonly #startup: StartupState
  readonly #cleaner: LogCleanerManager
  readonly #checkpoints: Checkpoints
  readonly #maintenance = new LogMaintenance(this.#logs)
  readonly #opener: LogOpener
  readonly #flushQueue = new FlushQueue()
  readonly #retries = new ReopenSchedule()
  #isClosed = false
  #closer: LogCloser | undefined

  private constructor(logDir: string, options: PooledOptions, lock: LogDirLock | undefined) {
    this.root = logDir
    // The cache of checked ranges takes memory, so only `#startup` keeps it, and drops it when all
    // logs are open.
    this.#options = { ...options, verifiedLogs: undefined }
    this.#fs = options.fs
    this.#lock = lock
    this.#deleted = new DeletedDirs(this.#fs, logDir)
    this.#startup = new StartupState(this.#fs, logDir, options)
    const cleaned =
      options.readOnly === true
        ? new Map<string, bigint>()
        : readLogDirCheckpoint(this.#fs, logDir, CLEANER_OFFSET_CHECKPOINT_NAME)
    this.#cleaner = new LogCleanerManager(
      cleaned,
      this.#logs,
      options.dedupeBufferBytes,
      (kind, canWait) =>
        this.#checkpoints.writeSome(kind, canWait && options.backgroundSync === true),
      options.keepsTopic,
    )
    this.#checkpoints = new Checkpoints({
      fs: this.#fs,
      logDir,
      logs: this.#logs,
      waiting: this.#waiting,
      offline: this.#offline,
      startup: this.#startup,
      cleaner: this.#cleaner,
    })
    this.#opener = new LogOpener({
      logDir,
      fs: this.#fs,
      options: this.#options,
      logs: this.#logs,
      offline: this.#offline,
      waiting: this.#waiting,
      deleted: this.#deleted,
      startup: this.#startup,
      cleaner: this.#cleaner,
      checkpoints: this.#checkpoints,
      flushQueue: this.#flushQueue,
      isClosing: () => this.#closer !== undefined,
    })
  }

  /**
   * Opens every partition directory of a log directory, which is created if it does not exist. Logs that cannot be opened are
   * {@link offline}, and so are those that would lose valid records without `acceptLoss`.
   * @throws PartitionLockedError if a broker or another writer has the log directory
   */
  static open(root: string, options: LogManagerOptions): LogManager {
    checkArgument(root, 'the directory', PATH)
    options = checkedOptions(options, 'LogManager.open', MANAGER_OPTION_TYPES)
    const fs = options.fs ?? diskFileSystem
    const path = resolve(root)
    refuseUnfinishedLogDir(fs, path)
    if (options.readOnly !== true) makeDurableDirectory(fs, path)
    // The lock is taken on the plain file system, because it is an open file whose descriptor the
    // pool must never evict.
    const pooled = { ...options, fs: pooledFileSystemOf(fs, path, options.maxOpenFiles) }
    if (options.readOnly === true) {
      const manager = new LogManager(path, pooled, undefined)
      manager.#opener.openAll()
      return manager
    }
    const lock = lockLogDir(fs, path, options, 'broker')
    try {
      options.onLocked?.()
      const manager = new LogManager(path, pooled, lock)
      markOpen(fs, path)
      // Removed files are freed synchronously here, because a recovery may need their space.
      pooled.fs.freeAtOnce(() => manager.#opener.openAll(options.ahead))
      return manager
    } catch (error) {
      lock.release()
      throw error
    }
  }

  /**
   * Opens a cleanly closed log directory without locking or changing it. Nothing can be written
   * until {@link begin}. In a large log directory, logs that have nothing to repair wait until
   * their first use, or for {@link openNext}.
   * @param openedAtOnce the number of logs up to which all are opened here, and none waits
   * @returns undefined if the directory was not closed cleanly, or a log has something to repair
   * @internal
   */
  static openBeforeLock(
    logDir: string,
    options: LogManagerOptions & { readonly fs: BeforeLockFileSystem },
    openedAtOnce = OPENED_AT_ONCE,
  ): LogManager | undefined {
    const { fs } = options
    const path = resolve(logDir)
    if (!fs.exists(join(path, CLEAN_SHUTDOWN_NAME))) return undefined
    refuseUnfinishedLogDir(fs, path)
    const pool = pooledFileSystemOf(fs, path, options.maxOpenFiles)
    // This permit allows any truncation, but no loss can follow. The file system refuses a
    // truncation like any other change, and the caller then rehearses the opening in a trial
    // (storage/opening/trial.ts).
    const permit = permitForAnyLoss()
    const manager = new LogManager(path, { ...options, fs: pool, permit }, undefined)
    manager.#beforeLock = fs
    try {
      manager.#opener.openAll(fs.unwatched, openedAtOnce)
      if (!fs.hasRefused) return manager
    } catch (error) {
      manager.abandon()
      if (!(error instanceof ChangeRefused)) throw error
    }
    manager.abandon()
    return undefined
  }

  /**
   * Locks a log directory that {@link openBeforeLock} has opened, after which it can be written. If
   * that fails, the manager is closed.
   * @param onLocked is called before anything else changes
   * @throws PartitionLockedError as {@link open} does
   * @internal
   */
  begin(onLocked: () => void): void {
    try {
      // The lock is written directly to the disk, because the manager's file system allows no
      // change yet.
      this.#lock = lockLogDir(diskFileSystem, this.root, this.#options, 'broker')
      onLocked()
      this.#beforeLock?.allowChanges()
      markOpen(diskFileSystem, this.root)
    } catch (error) {
      this.abandon()
      throw error
    }
  }

  /**
   * The logs that are not offline, by `topic-partition`. Getting a log that is not open yet opens
   * it.
   */
  get logs(): ReadonlyMap<string, ManagedLog> {
    return this.#onDemand
  }

  /** @internal The logs of {@link logs} that are open by now. */
  get opened(): ReadonlyMap<string, ManagedLog> {
    return this.#logs
  }

  /** @internal The logs of {@link logs} that wait to be opened. */
  get waiting(): ReadonlyMap<string, IdentifiedPartition> {
    return this.#waiting
  }

  /** @internal How many of {@link logs} wait to be opened. */
  get waitingCount(): number {
    return this.#waiting.size
  }

  /** @internal The partitions of {@link logs}, without opening any log. */
  get partitions(): readonly IdentifiedPartition[] {
    return [...this.#logs.values(), ...this.#waiting.values()]
  }

  /**
   * @internal Opens one of the waiting logs. Returns false if none is left, or {@link closeNext}
   * was called.
   */
  openNext(): boolean {
    const [name] = this.#waiting.keys()
    if (name === undefined) this.#startup.verifiedLogs = undefined
    if (name === undefined || this.#closer !== undefined) return false
    this.#opener.openWaiting(name)
    return true
  }

  /** The partitions that could not be opened, each with its `error`. */
  get offline(): ReadonlyMap<string, OfflineLog> {
    return this.#offline
  }

  /**
   * The one log directory of this manager, as a list, so that `LogManager` and `LogDirectories`
   * have the same interface.
   * @internal
   */
  get directories(): readonly ManagedLogDir[] {
    return [{ path: this.root, logs: this.logs, failure: undefined }]
  }

  /** @internal Whether the last writer had closed every log. */
  get wasClosedCleanly(): boolean {
    return this.#startup.wasClean
  }

  /**
   * @internal Writes in the background the checkpoints that {@link create} would otherwise have to
   * write synchronously. Returns undefined if there are none.
   */
  prepareCreation({ topic, partition }: TopicPartition): Promise<void> | undefined {
    if (!this.#checkpoints.mayName(partitionDirName(topic, partition))) return undefined
    return this.#checkpoints.writeAllInBackground()
  }

  /**
   * Creates the directory of a new partition, and opens its log.
   * @param topicId 22 characters of base64url, which are written to `partition.metadata`
   * @throws InvalidArgumentError if the partition exists already
   */
  create(partition: TopicPartition, topicId: string): ManagedLog
  /**
   * @internal With `backgroundSync`, the topic id is written by the time that `Log.pending`
   * resolves.
   */
  create(partition: TopicPartition, topicId: string, how?: PartitionCreationOptions): ManagedLog
  create(
    { topic, partition }: TopicPartition,
    topicId: string,
    how: PartitionCreationOptions = {},
  ): ManagedLog {
    const name = partitionDirName(topic, partition)
    if (this.#closer !== undefined) throw new LogClosedError(`${this.root} is being closed`)
    this.#deleted.freeName(name)
    if (this.#logs.has(name) || this.#fs.exists(pathIn(this.root, name))) {
      throw new InvalidArgumentError(`the partition ${name} already exists`, {
        file: pathIn(this.root, name),
      })
    }
    // The startup may have read the offsets of a deleted partition with the same name.
    this.#startup.forget(name)
    this.#cleaner.forget(name)
    try {
      // The checkpoints are rewritten first, so that after a crash the new partition does not get
      // the entries of a deleted one with the same name.
      if (this.#checkpoints.mayName(name)) this.#checkpoints.write({ withCleaner: true })
      const isInBackground = how.backgroundSync === true
      const backgroundSync = isInBackground
        ? this.#opener.backgroundSyncOf(topic, name, topicId)
        : undefined
      const id =
        backgroundSync === undefined ? { topicId } : { knownTopicId: topicId, backgroundSync }
      // The log is opened without the offsets of the startup, which may be those of a deleted
      // partition with the same name.
      return runToCompletion(
        this.#opener.open({ topic, partition }, { cleanShutdown: true, ...id }),
      )
    } catch (error) {
      // A partly created directory would obstruct the next attempt.
      tryRemoveTree(this.#fs, pathIn(this.root, name))
      throw error
    }
  }

  /**
   * Closes partitions and renames their directories to `…-delete`. {@link removeDeletedInSteps}
   * removes them later, so a crash in between leaves directories that every broker knows to remove.
   * It tries all partitions before it throws the first failure.
   */
  delete(which: TopicPartition | readonly TopicPartition[]): void
  /**
   * @internal With `sync: false`, the caller makes the new names durable with {@link syncLogDir}.
   */
  delete(
    which: TopicPartition | readonly TopicPartition[],
    options: { sync?: boolean | undefined },
  ): void
  delete(which: TopicPartition | readonly TopicPartition[], { sync = true } = {}): void {
    const partitions = 'topic' in which ? [which] : which
    let hasChanged = false
    try {
      forAll(partitions, (partition) => (hasChanged = this.#delete(partition) || hasChanged))
    } finally {
      if (hasChanged && sync) this.#fs.syncDirectory(this.root)
    }
  }

  /** @internal Syncs the entries of the log directory in the background. */
  syncLogDir(): Promise<void> {
    return this.#flushQueue.run('', () => syncDirInBackground(this.#fs, this.root))
  }

  /** Deletes one partition. Returns false if it is unknown or has no directory. */
  #delete(partition: TopicPartition): boolean {
    const name = partitionDirName(partition.topic, partition.partition)
    const isKnown = this.logs.has(name) || this.#offline.has(name)
    const config = this.#waiting.has(name)
      ? parseLogConfig(this.#options.configOf(partition.topic))
      : this.#logs.get(name)?.log.config
    this.forget(partition)
    if (!isKnown || !this.#fs.exists(pathIn(this.root, name))) return false
    this.#deleted.retire(name, this.#now() + (config?.fileDeleteDelayMs ?? 0n))
    return true
  }

  /**
   * Closes a partition that belongs to no topic, and renames its directory to `…-stray`, as a
   * broker does. The directory is no longer served, and stays until the user removes it.
   * @returns the directory's new name
   * @internal
   */
  setStray(partition: TopicPartition): string {
    this.forget(partition)
    const name = partitionDirName(partition.topic, partition.partition)
    const retiredName = retirePartitionDir(this.#fs, this.root, name, STRAY_DIR_SUFFIX)
    this.#fs.syncDirectory(this.root)
    return retiredName
  }

  /** @internal Writes the id of its topic into the directory of a partition that has none. */
  setTopicId({ log }: ManagedLog, topicId: string): void {
    writePartitionMetadata(this.#fs, join(log.dir, PARTITION_METADATA_NAME), {
      version: 0,
      topicId,
    })
  }

  /**
   * @internal Closes a partition without flushing it, and drops all state about it. Its directory
   * stays.
   */
  forget({ topic, partition }: TopicPartition): void {
    const name = partitionDirName(topic, partition)
    this.#fs.closeInTurns(() => this.#logs.get(name)?.log.abandon())
    this.#logs.delete(name)
    this.#waiting.delete(name)
    this.#offline.delete(name)
    if (this.#cleaner.offsets.has(name)) this.#checkpoints.addName(name)
    this.#cleaner.forget(name)
    this.#retries.end(name)
  }

  /**
   * Changes the configs of all open logs of a topic. Logs that are not open get theirs from
   * `configOf` when they are opened.
   * @throws InvalidConfigError for invalid configs, in which case nothing has changed
   */
  updateConfig(topic: string, properties: ConfigProperties): void {
    const config = parseLogConfig(properties)
    this.#opener.noteConfigChange()
    for (const { log } of this.#logs.ofTopic(topic)) log.updateConfig(config)
  }

  /** Removes the directories of deleted partitions whose `file.delete.delay.ms` is over. */
  removeDeletedInSteps(): Steps<void> {
    return this.#deleted.removeDue(this.#now())
  }

  /** @internal Removes the directories of all deleted partitions. */
  removeAllDeletedInSteps(): Steps<void> {
    return this.#deleted.removeAll(this.#now())
  }

  /** Flushes the logs whose `flush.ms` is over. */
  flushDirtyInSteps(): Steps<void> {
    return this.#maintenance.flushDirty(this.#now())
  }

  /** Applies retention to every log, and returns how many segments were deleted. */
  deleteOldSegments(): number {
    return runToCompletion(this.deleteOldSegmentsInSteps())
  }

  /** Works as {@link deleteOldSegments} in short steps. */
  deleteOldSegmentsInSteps(): Steps<number> {
    return this.#maintenance.deleteOldSegments(
      (log) =>
        this.#options.keepsTopic?.(log.topic) === true || this.#cleaner.postponeRetention(log),
    )
  }

  /** Compacts the logs that are dirty enough or overdue, the dirtiest first. The result has their `topic-partition`. */
  cleanDirtyInSteps(): Steps<readonly string[]>
  /** @internal The codecs compress and decompress large batches in another thread. */
  cleanDirtyInSteps(codecs?: BatchCodecs): Steps<readonly string[]>
  cleanDirtyInSteps(codecs?: BatchCodecs): Steps<readonly string[]> {
    return this.#cleaner.cleanDirty(this.#now(), codecs)
  }

  /** Forgets the producers that have not written for `producer.id.expiration.ms`. */
  removeExpiredProducersInSteps(): Steps<void> {
    return this.#maintenance.removeExpiredProducers()
  }

  /** Writes all checkpoints, as a broker does every minute. They are on the disk when the call returns. */
  checkpoint(): Promise<void> {
    // The write runs inside the promise, so that a failure rejects it and is not thrown.
    return new Promise((resolve) => {
      if (!this.#isClosed) this.#checkpoints.write({ withCleaner: true })
      resolve()
    })
  }

  /**
   * @internal Works as {@link checkpoint} in the background, where other threads wait for the disk.
   */
  checkpointAsync(): Promise<void> {
    return this.#checkpoints.writeAllInBackground()
  }

  /**
   * @internal Works as {@link checkpointAsync} for the high watermarks alone, which a broker writes
   * every 5 s.
   */
  checkpointHighWatermarksAsync(): Promise<void> {
    return this.#checkpoints.writeHighWatermarksInBackground()
  }

  /**
   * Closes one log, for a caller that cannot block until all are closed. {@link close} must follow.
   * @returns false if no log was left
   * @internal
   */
  closeNext(): boolean {
    this.#closer ??= new LogCloser(this.#logs, this.#options.readOnly === true, this.#fs)
    return this.#closer.next()
  }

  /**
   * Flushes and closes every log, and writes the checkpoints and then the clean marker. After a
   * failure the marker is not written, so that the next opening recovers the logs. The log
   * directory is unlocked in any case.
   */
  close(): void
  /**
   * @internal The clean marker gets the broker epoch. A controller that knows the same epoch takes
   * the stop for a clean one.
   */
  close(options?: { readonly brokerEpoch?: bigint | undefined }): void
  close(options: { readonly brokerEpoch?: bigint | undefined } = {}): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#checkpoints.close()
    this.#retries.close()
    while (this.closeNext());
    const failures = this.#closer?.failures ?? []
    try {
      if (failures.length === 0 && this.#options.readOnly !== true) {
        this.#checkpoints.write()
        // The marker is left out while a log still needs its recovery: an offline log, or a waiting
        // one after an unclean stop.
        const isRecovered = this.#startup.wasClean || this.#waiting.size === 0
        if (this.#offline.size === 0 && isRecovered)
          markClosed(this.#fs, this.root, options.brokerEpoch)
      }
    } finally {
      this.#waiting.clear()
      this.#lock?.release()
    }
    if (failures.length > 0) throw failures[0]
  }

  /** @internal Closes all logs as a crash would leave them, but releases the lock. */
  abandon(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#checkpoints.close()
    this.#retries.close()
    this.#waiting.clear()
    for (const { log } of this.#logs.values()) log.abandon()
    this.#lock?.release()
  }

  /** @internal Takes a partition offline. The other partitions are not affected. */
  setOffline(partition: TopicPartition, error: KafkatsError): void {
    this.#opener.setOffline(partition, error)
  }

  /**
   * Reopens the logs that have failed because of the disk: those whose last write left them
   * unusable, those that a disk error or another writer kept from being opened, and those that are
   * read-only for lack of space. Damaged logs stay as they are.
   * @param onReopened is called for each partition that can be written again, with its
   * `topic-partition`
   * @internal
   */
  reopenFailedInSteps(onReopened: (name: string, partition: TopicPartition) => void): Steps<void> {
    const logs: ReopenContext = {
      logDir: this.root,
      fs: this.#fs,
      logs: this.#logs,
      offline: this.#offline,
      retries: this.#retries,
      now: this.#now(),
      open: (name, partition, before) => this.#openAgain(name, partition, before),
      setOffline: (partition, error) => this.setOffline(partition, error),
    }
    return reopenFailed(logs, onReopened)
  }

  *#openAgain(name: string, partition: TopicPartition, before: Log | undefined): Steps<boolean> {
    const options = { ...this.#startup.optionsOf(name), ...reopeningOptionsOf(before) }
    const isWritable = yield* this.#opener.tryOpen(partition, options)
    const error = this.#offline.get(name)?.error
    // A log that would lose records is not tried again, so the operator must learn why.
    if (error instanceof LossNotAcceptedError) this.#options.onLateFailure?.(name, error)
    return isWritable
  }

  /**
   * Raises the start of a log that is read-only because the disk is full. The segments below the
   * new start are removed, and the log is reopened in the space that they had. The result is
   * whether the log can be written again.
   * @internal
   */
  *makeSpaceInSteps(partition: TopicPartition, logStartOffset: bigint): Steps<boolean> {
    const name = partitionDirName(partition.topic, partition.partition)
    const log = this.#logs.get(name)?.log
    if (log === undefined || !this.#retries.mayAttempt(name)) return false
    const steps = reopenFrom(log, logStartOffset, this.#fs, (how) =>
      this.#opener.tryOpen(partition, how),
    )
    return yield* this.#retries.attempt(name, steps)
  }

  #now(): bigint {
    return this.#options.now?.() ?? BigInt(Date.now())
  }
}
