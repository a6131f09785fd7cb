import { KafkatsError } from '../../base/errors.ts'
import type { FlushQueue } from '../flush/flush-queue.ts'
import type { LogCleanerManager } from './log-cleaner-manager.ts'
import { partitionDirName } from '../files/names.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { FileSystem } from '../files/file-system.ts'
import { pathIn } from '../files/path-in.ts'
import { parseLogConfig } from '../config/log-config.ts'
import type { DeletedDirs } from './deleted-dirs.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { LogManagerOptions, ManagedLog, OfflineLog, TopicPartition } from './managed-log.ts'
import type { OpenLogs } from './open-logs.ts'
import type { LogOptions } from '../opening/options.ts'
import { permitWithoutCuts } from '../opening/consent.ts'
import type { Permit } from '../opening/permit.ts'
import { openWithConsent } from '../opening/with-consent.ts'
import type { Log } from '../log/log.ts'
import { segmentLimit } from '../segments/segment-limit.ts'
import { openRecoveredInMemory } from '../log/recovered-view.ts'
import { topicIdIn } from '../checkpoints/damaged-files.ts'
import { listPartitionDirs } from './partition-dirs.ts'
import { openRecoveringIfUnclean, type StartupState } from './startup-state.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import type { Checkpoints } from './checkpoints.ts'
import type { WaitingLogs } from './waiting-logs.ts'
import { ChangeRefused } from '../locks/before-lock-file-system.ts'

/**
 * The number of logs up to which all are opened before anything is served. That takes no longer
 * than a client needs to connect.
 */
export const OPENED_AT_ONCE = 100

type Opening = LogOptions & Pick<LogManagerOptions, 'permit'>

/** The parts of a `LogManager` that opening a log reads or changes. */
interface ManagerParts {
  readonly logDir: string
  readonly fs: DescriptorPool
  readonly options: LogManagerOptions & { readonly fs: DescriptorPool }
  readonly logs: OpenLogs
  readonly offline: Map<string, OfflineLog>
  readonly waiting: WaitingLogs
  readonly deleted: DeletedDirs
  readonly startup: StartupState
  readonly cleaner: LogCleanerManager
  readonly checkpoints: Checkpoints
  readonly flushQueue: FlushQueue
  readonly isClosing: () => boolean
}

/** Opens the logs of a log directory for its `LogManager`. Each partition ends up open, waiting for its first use, or offline. */
export class LogOpener {
  readonly #parts: ManagerParts
  readonly #segmentLimit: ReturnType<typeof segmentLimit>
  #configChanges = 0

  constructor(parts: ManagerParts) {
    this.#parts = parts
    this.#segmentLimit = segmentLimit(parts.logs, (notice) =>
      parts.options.onSegmentLimit?.(notice),
    )
  }

  /**
   * Records that a topic's configs have changed. A log that is being opened in steps has read its
   * configs already, and then reads them again.
   */
  noteConfigChange(): void {
    this.#configChanges++
  }

  /**
   * Opens all partitions at startup, and schedules the removal of the `…-delete` directories.
   * @param ahead the file system through which to check whether a log can wait for its first use.
   * Without it, or with at most `openedAtOnce` logs, none waits.
   */
  openAll(ahead?: FileSystem, openedAtOnce = OPENED_AT_ONCE): void {
    const now = this.#parts.options.now?.() ?? BigInt(Date.now())
    const { readOnly = false, knownOffline, knownWaiting, permit } = this.#parts.options
    const listed = [...listPartitionDirs(this.#parts.fs, this.#parts.logDir, readOnly)]
    const isLarge = listed.filter(({ suffix }) => suffix === undefined).length > openedAtOnce
    for (const { name, refusal, suffix, ...partition } of listed) {
      if (suffix === '-delete' && !readOnly) this.#parts.deleted.add(name, now)
      if (suffix !== undefined) continue
      const known = knownOffline?.get(name)
      const waiting = knownWaiting?.get(name)
      // A symbolic link goes offline. A log that the preceding trial has found offline or waiting
      // stays so without another check. Any other log waits if it can, and is opened otherwise.
      if (refusal !== undefined) this.setOffline(partition, refusal)
      else if (known !== undefined) this.#parts.offline.set(name, known)
      else if (waiting !== undefined) this.#parts.waiting.set(name, waiting)
      else if (isLarge && ahead !== undefined && this.#tryToLetWait(ahead, name, partition))
        continue
      else
        runToCompletion(this.tryOpen(partition, { ...this.#parts.startup.optionsOf(name), permit }))
    }
    if (this.#parts.waiting.size === 0) this.#parts.startup.verifiedLogs = undefined
  }

  /**
   * Adds a log to the waiting logs if it need not be opened before its first use, and returns
   * whether it was added.
   */
  #tryToLetWait(ahead: FileSystem, name: string, partition: TopicPartition): boolean {
    const stopState = this.#parts.startup.stopStateOf(name)
    const dir = pathIn(this.#parts.logDir, name)
    return stopState !== undefined && this.#parts.waiting.accept(ahead, dir, partition, stopState)
  }

  /**
   * Opens a log that has waited for its first use. A failure takes it offline, and goes to
   * `onLateFailure`.
   */
  openWaiting(name: string): void {
    const partition = this.#parts.waiting.get(name)
    // No log is opened while the others are being closed.
    if (partition === undefined || this.#parts.isClosing()) return
    this.#parts.waiting.delete(name)
    try {
      const known = { knownTopicId: partition.topicId, ...this.#parts.startup.optionsOf(name) }
      // The syncs may be deferred, because after a power loss the same recovery follows. Only a
      // truncation needs its changes to reach the disk in order, and this permit allows none.
      const open = (): boolean =>
        runToCompletion(this.tryOpen(partition, { ...known, permit: permitWithoutCuts() }))
      if (this.#parts.fs.withDeferredSyncs(open)) return
    } catch (error) {
      if (error instanceof ChangeRefused) throw error
      this.#parts.offline.set(name, { ...partition, dir: pathIn(this.#parts.logDir, name), error })
    }
    const failure = this.#parts.offline.get(name)?.error ?? this.#parts.logs.get(name)?.writeFailure
    this.#parts.options.onLateFailure?.(name, failure)
  }

  /** Takes a partition offline. The other partitions are not affected. */
  setOffline({ topic, partition }: TopicPartition, error: KafkatsError): void {
    const name = partitionDirName(topic, partition)
    const log = this.#parts.logs.get(name)?.log
    if (log !== undefined) this.#parts.startup.rememberOffsets(name, log)
    this.#parts.logs.delete(name)
    this.#parts.waiting.delete(name)
    const dir = pathIn(this.#parts.logDir, name)
    const topicId =
      log?.topicId ??
      (isOutOfSpace(error) ? bestEffort(() => topicIdIn(this.#parts.fs, dir)) : undefined)
    this.#parts.offline.set(name, { topic, partition, topicId, dir, error })
    log?.abandon()
  }

  /**
   * Opens an existing partition. If the disk has no space for its recovery, the log is opened
   * read-only, unless other replicas can lead the partition. After any other failure it is offline.
   * @returns whether the log was opened as asked, which means writable unless the whole manager is
   * read-only
   */
  *tryOpen({ topic, partition }: TopicPartition, options: Opening): Steps<boolean> {
    const name = partitionDirName(topic, partition)
    try {
      yield* this.open({ topic, partition }, { create: false, ...options })
      this.#parts.offline.delete(name)
      return true
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      try {
        if (!isOutOfSpace(error) || this.#parts.options.areReplicas === true) throw error
        yield* this.open({ topic, partition }, { ...options, readOnly: true }, error)
        this.#parts.offline.delete(name)
      } catch (second) {
        if (!(second instanceof KafkatsError)) throw second
        this.setOffline({ topic, partition }, error)
      }
      return false
    }
  }

  /**
   * Opens a log, and adds it to the manager's open logs.
   * @param writeFailure the reason why this log is opened with `readOnly` although the manager is
   * not read-only
   */
  *open(
    { topic, partition }: TopicPartition,
    { permit, ...options }: Opening,
    writeFailure?: unknown,
  ): Steps<ManagedLog> {
    const { configOf, readOnly, fs, now, areReplicas, toEnd } = this.#parts.options
    const name = partitionDirName(topic, partition)
    const dir = pathIn(this.#parts.logDir, name)
    // A read-only log that is served up to its log end ignores the checkpointed high watermark.
    const isToEnd = readOnly === true && toEnd?.({ topic, partition }) === true
    const highWatermark = isToEnd ? undefined : this.#parts.startup.highWatermarks.get(name)
    const changesBefore = this.#configChanges
    // A log whose recovery found no disk space is recovered only in memory, so that it can be read.
    const open = writeFailure === undefined ? openerWith(permit) : openRecoveredInMemory
    const log = yield* open(dir, {
      config: configOf(topic),
      highWatermark:
        highWatermark === undefined && areReplicas !== true ? 'logEndOffset' : 'manual',
      readOnly,
      isLogDirLocked: readOnly !== true,
      fs,
      now,
      clockSkew: this.#parts.options.clockSkew,
      producerIdExpirationMs: this.#parts.options.producerIdExpirationMs,
      alwaysRebuilds: this.#parts.options.alwaysRebuilds,
      isSynced: this.#parts.options.isSynced,
      acceptLoss: this.#parts.options.acceptLoss,
      onLoss: this.#parts.options.onLoss,
      ignoresLostOffsets: this.#parts.options.ignoresLostOffsets,
      // A broker must not wait for the disk when the log start moves, and stores the start with its
      // next checkpoint instead.
      updateLogStart:
        this.#parts.options.backgroundSync === true
          ? undefined
          : (_, next) => this.#parts.checkpoints.updateLogStart(name, next),
      backgroundSync: this.backgroundSyncOf(topic, name),
      hasTooManySegments: this.#parts.options.onSegmentLimit && this.#segmentLimit(name),
      beforeTruncation: (offset, lowestEnd = offset) => {
        this.#parts.checkpoints.lowerCommitted(name, lowestEnd)
        if (this.#parts.cleaner.lowerTo(name, offset))
          runToCompletion(this.#parts.checkpoints.writeSome('cleaner', false))
      },
      ...options,
    })
    try {
      if (this.#configChanges !== changesBefore) log.updateConfig(parseLogConfig(configOf(topic)))
      if (highWatermark !== undefined) log.updateHighWatermark(highWatermark)
      const managed = { topic, partition, log, topicId: log.topicId, writeFailure }
      this.#parts.logs.set(name, managed)
      return managed
    } catch (error) {
      log.abandon()
      throw error
    }
  }

  /**
   * Returns the options with which a log makes its syncs in other threads, or undefined if the
   * manager has no `backgroundSync`.
   */
  backgroundSyncOf(topic: string, name: string, newTopicId?: string): LogOptions['backgroundSync'] {
    if (this.#parts.options.backgroundSync !== true) return undefined
    const onFailure = (error: unknown): void => this.#parts.options.onLateFailure?.(name, error)
    const checkpoint = this.#parts.checkpoints.forPartition(name)
    return {
      run: (job) => this.#parts.flushQueue.run(topic, job),
      onFailure,
      checkpoint,
      newTopicId,
    }
  }
}

/**
 * Returns a function that opens a log with the permit, which lists the truncations that recovery
 * may make. Without one, the log is first rehearsed in memory if that is needed
 * (storage/opening/with-consent.ts).
 */
function openerWith(permit: Permit | undefined): (dir: string, options: LogOptions) => Steps<Log> {
  return (dir, options) =>
    openWithConsent(dir, { ...options, permit }, openRecoveringIfUnclean, 'header')
}
