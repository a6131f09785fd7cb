import { dirname, join } from 'node:path'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import { encodePartitionMetadata } from '../checkpoints/partition-metadata.ts'
import type { OpenFile } from '../files/file-system.ts'
import {
  replaceFile,
  replaceFileInBackground,
  syncInBackground,
  syncDirInBackground,
} from '../files/file-operations.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME } from '../files/names.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'
import { SerialQueue } from '../../base/concurrency/serial-queue.ts'

/**
 * The most times that the active segment is synced in the background for one roll. A coordinator
 * may append during each sync, so after this many the roll itself syncs the rest.
 */
const SYNCS_BEFORE_ROLL = 3

/** A log's entry in the recovery point checkpoint of its log directory. */
export interface RecoveryPointCheckpoint {
  /** Called when a producer snapshot is durable and the recovery point has reached its segment. */
  onSnapshot(producerCount: number): void
  /**
   * Whether the checkpoint file may have a higher recovery point than the log, as it does after a
   * truncation.
   */
  isTooHigh(): boolean
  /**
   * Writes the checkpoint if it is too high. A start always recovers the last segment, so this can
   * wait until the next roll. Kafka writes it after each truncation: LogManager.truncateTo.
   */
  lower(): void
  /**
   * Does the work of {@link lower} in the background. It never rejects, because a later call of
   * {@link lower} runs into the same failure and reports it.
   */
  lowerInBackground(): Promise<void>
}

/**
 * The options with which a log syncs its files in other threads, instead of blocking the event
 * loop.
 */
export interface BackgroundSyncOptions {
  /** Runs a job when its turn at the disk has come (storage/flush/flush-queue.ts). */
  readonly run: (job: () => Promise<void>) => Promise<void>
  /** Called with the error when a failed job has made the log unusable. */
  readonly onFailure: (error: unknown) => void
  readonly checkpoint?: RecoveryPointCheckpoint
  /**
   * The topic id of a new log. It is written to `partition.metadata`, which is durable before the
   * first record is written.
   */
  readonly newTopicId?: string | undefined
}

/** The parts of a log that its flusher uses. */
interface FlushedLog {
  readonly local: LocalLog
  readonly leaderEpochs: LeaderEpochs
  readonly producerState: { readonly size: number }
  readonly isOpen: boolean
  ensureOpen(): void
  fail(): void
  advanceHighWatermark(): void
}

/**
 * Tracks what a broker's log has yet to make durable, and runs the jobs that sync it in other
 * threads, one after the other. The log stays in use meanwhile. A caller that depends on the
 * outcome and cannot wait does the same work synchronously with {@link settle}.
 *
 * The recovery point rises only when everything below it is durable, and a failed sync makes the
 * log unusable. Jobs reject with StorageIoError, or with LogClosedError if the log was closed
 * meanwhile.
 */
export class LogFlusher {
  readonly #log: FlushedLog
  readonly #options: BackgroundSyncOptions
  readonly #jobs = new SerialQueue()
  /**
   * The new segments for which the directory entry, the producer snapshot or the indexes of the
   * preceding segments may not be durable yet.
   */
  #unsyncedSegments: readonly {
    readonly baseOffset: bigint
    readonly snapshot: string | undefined
  }[] = []
  /**
   * A flush that is queued but has not begun. All callers of {@link flush} share it until it
   * begins.
   */
  #nextFlush: Promise<void> | undefined
  /** Whether a write of `leader-epoch-checkpoint` is queued and has not begun. */
  #isEpochWriteQueued = false
  /** The content of a new log's `partition.metadata`. It is undefined once that file is durable. */
  #metadata: Buffer | undefined

  constructor(log: FlushedLog, options: BackgroundSyncOptions) {
    this.#log = log
    this.#options = options
    const { newTopicId: topicId } = options
    if (topicId === undefined) return
    const bytes = encodePartitionMetadata(log.local.context.dir, { version: 0, topicId })
    this.#metadata = bytes
    this.#runDetached(async () => {
      const isWanted = (): boolean => this.#metadata !== undefined
      if (isWanted()) await this.#replace(PARTITION_METADATA_NAME, bytes, isWanted)
      this.#metadata = undefined
    })
  }

  /**
   * Writes `partition.metadata` synchronously if it is not durable yet. The log is unusable if that
   * fails.
   */
  settleTopicId(): void {
    if (this.#metadata === undefined) return
    const { fs, dir } = this.#log.local.context
    try {
      replaceFile(fs, join(dir, PARTITION_METADATA_NAME), this.#metadata)
    } catch (error) {
      this.#log.fail()
      throw error
    }
    this.#metadata = undefined
  }

  /**
   * A promise that resolves when the jobs that are queued now have ended, and never rejects. It is
   * undefined if there are no jobs.
   */
  get done(): Promise<void> | undefined {
    return this.#jobs.drained
  }

  get checkpoint(): RecoveryPointCheckpoint | undefined {
    return this.#options.checkpoint
  }

  /** Whether {@link settle} has nothing to do. */
  get isSettled(): boolean {
    return this.#unsyncedSegments.length === 0
  }

  /**
   * Syncs the files that must be durable before a roll creates the next segment. See
   * `LocalLog.roll`.
   */
  prepareRoll(): Promise<void> {
    return this.#run(async () => {
      const { local } = this.#log
      for (let i = 0; i < SYNCS_BEFORE_ROLL; i++) {
        if (!this.isSettled) await this.#flushUpTo(local.activeSegment.baseOffset)
        const { logEnd } = local
        await this.#sync(local.prepareRoll())
        // The segment is ready for the roll if nothing was appended, and no segment was added,
        // during the sync.
        if (local.logEnd === logEnd && this.isSettled) return
      }
    })
  }

  /** Syncs one file of the log, without changing the recovery point. */
  syncFile(file: OpenFile): Promise<void> {
    return this.#run(() => this.#sync([file]))
  }

  /**
   * Starts a background job that syncs what a roll, a truncation or a compaction's swap has left
   * unsynced, and then raises the recovery point.
   * @param snapshot the path of the producer snapshot that was written for the new segment, if any
   */
  segmentAdded(baseOffset: bigint, snapshot?: string): void {
    this.#unsyncedSegments = [...this.#unsyncedSegments, { baseOffset, snapshot }]
    this.#runDetached(async () => {
      await this.#flushUpTo(this.#log.local.activeSegment.baseOffset)
      if (snapshot !== undefined) this.checkpoint?.onSnapshot(this.#log.producerState.size)
    })
  }

  /**
   * Synchronously finishes the work that {@link segmentAdded} has begun. The caller must make the
   * log unusable if that fails.
   * @param upTo if all unsynced segments begin above this offset, nothing is done
   */
  settle(upTo?: bigint): void {
    if (!this.#unsyncedSegments.some(({ baseOffset }) => baseOffset <= (upTo ?? baseOffset))) return
    const { local } = this.#log
    for (const file of this.#openSnapshots()) file.sync()
    local.context.fs.syncDirectory(local.context.dir)
    local.flushUpTo(local.activeSegment.baseOffset)
    this.#unsyncedSegments = []
  }

  /**
   * The log directory, if the next flush must sync it, and otherwise undefined. A broker does not
   * wait for the directory entry of a new partition to be durable, so the first flush has to sync
   * it.
   */
  get unsyncedParent(): string | undefined {
    const { recoveryPoint, context } = this.#log.local
    const isFirst = this.checkpoint !== undefined && recoveryPoint === 0n
    return isFirst ? dirname(context.dir) : undefined
  }

  /** Resolves when everything that the log holds now is durable. */
  flush(): Promise<void> {
    return (this.#nextFlush ??= this.#run(async () => {
      const parent = this.unsyncedParent
      if (parent !== undefined) await syncDirInBackground(this.#log.local.context.fs, parent)
      this.#nextFlush = undefined
      return this.#flushUpTo(this.#log.local.logEnd.offset)
    }))
  }

  /**
   * Syncs the new snapshots, the segments from the recovery point up to `offset`, and the directory
   * if it may have a new segment. Then it raises the recovery point to `offset`.
   */
  async #flushUpTo(offset: bigint): Promise<void> {
    const { local } = this.#log
    const { activeSegment, recoveryPoint, truncationCount, context } = local
    const unsyncedSegments = this.#unsyncedSegments
    const segments = local.segments.range(recoveryPoint, offset)
    await this.#sync(this.#openSnapshots())
    for (const segment of segments) await this.#syncSegment(segment)
    // The directory entry of a segment that begins at or above the recovery point may not be
    // durable yet.
    if (
      unsyncedSegments.length > 0 ||
      segments.some(({ baseOffset }) => baseOffset >= recoveryPoint)
    ) {
      await syncDirInBackground(context.fs, context.dir)
    }
    this.#log.ensureOpen()
    this.#unsyncedSegments = this.#unsyncedSegments.filter(
      (each) => !unsyncedSegments.includes(each),
    )
    // After a truncation, these offsets may belong to other records, which have not been synced.
    if (local.truncationCount !== truncationCount) return
    if (local.activeSegment !== activeSegment && offset > activeSegment.baseOffset) {
      // A roll has changed the indexes since they were synced.
      return this.#flushUpTo(local.activeSegment.baseOffset)
    }
    local.raiseRecoveryPoint(offset)
    this.#log.advanceHighWatermark()
  }

  /**
   * Opens the snapshots that are not durable yet, one at a time. Each file is closed when the next
   * is requested.
   */
  *#openSnapshots(): Generator<OpenFile, void, void> {
    const { fs } = this.#log.local.context
    for (const { snapshot } of this.#unsyncedSegments) {
      if (snapshot === undefined || !fs.exists(snapshot)) continue
      const file = fs.open(snapshot, 'read-write')
      try {
        yield file
      } finally {
        file.close()
      }
    }
  }

  async #syncSegment(segment: LogSegment): Promise<void> {
    if (segment.file.isClosed !== true) await this.#sync(segment.filesToFlush())
  }

  /** Syncs files in the background, and skips those whose segment was deleted meanwhile. */
  async #sync(files: Iterable<OpenFile>): Promise<void> {
    for (const file of files) {
      if (file.isClosed !== true) await syncInBackground(file)
      this.#log.ensureOpen()
    }
  }

  /**
   * Makes `epoch` begin at the log end offset: first on the disk, then in memory. Does nothing if
   * the log changes meanwhile.
   */
  beginEpoch(epoch: number): Promise<void> {
    return this.#run(() => {
      const { local, leaderEpochs } = this.#log
      const startOffset = local.logEnd.offset
      const isWanted = (): boolean => local.logEnd.offset === startOffset
      return leaderEpochs.saveInBackground(this.#replaceEpochs, { epoch, startOffset, isWanted })
    }, isOutOfSpace)
  }

  /**
   * Starts a background write of `leader-epoch-checkpoint` if the file is behind the epochs in
   * memory.
   */
  writeEpochs(): void {
    const { leaderEpochs } = this.#log
    if (this.#isEpochWriteQueued || !leaderEpochs.isFileBehind) return
    this.#isEpochWriteQueued = true
    this.#runDetached(async () => {
      this.#isEpochWriteQueued = false
      if (leaderEpochs.isFileBehind) await leaderEpochs.saveInBackground(this.#replaceEpochs)
    }, isOutOfSpace)
  }

  readonly #replaceEpochs = (bytes: Buffer, isWanted: () => boolean): Promise<boolean> =>
    this.#replace(LEADER_EPOCH_CHECKPOINT_NAME, bytes, isWanted)

  #replace(name: string, bytes: Buffer, isWanted: () => boolean): Promise<boolean> {
    const { fs, dir } = this.#log.local.context
    return replaceFileInBackground(
      fs,
      join(dir, name),
      [bytes],
      () => this.#log.isOpen && isWanted(),
    )
  }

  /**
   * Queues a job that no caller waits for. A failure that makes the log unusable is reported
   * through `onFailure`.
   */
  #runDetached(job: () => Promise<void>, isHarmless?: (error: unknown) => boolean): void {
    this.#run(job, isHarmless).catch(() => undefined)
  }

  /**
   * Queues a job. If it fails, the log becomes unusable.
   * @param isHarmless recognizes the errors that leave the log as it was, and so keep it usable
   */
  #run(job: () => Promise<void>, isHarmless?: (error: unknown) => boolean): Promise<void> {
    const log = this.#log
    const guarded = async (): Promise<void> => {
      log.ensureOpen()
      const { recoveryPoint } = log.local
      try {
        await job()
      } catch (error) {
        log.ensureOpen()
        if (isHarmless?.(error) === true) throw error
        log.fail()
        // A sync that ran meanwhile may have raised the recovery point wrongly, because only Linux
        // reports the failure to that sync too.
        log.local.lowerRecoveryPoint(recoveryPoint)
        this.#options.onFailure(error)
        throw error
      }
    }
    return this.#jobs.enqueue(() => this.#options.run(guarded))
  }
}
