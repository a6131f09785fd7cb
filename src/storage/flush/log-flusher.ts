import { dirname, join } from 'node:path'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import { encodePartitionMetadata } from '../checkpoints/partition-metadata.ts'
import type { OpenFile } from '../files/file-system.ts'
import {
  replaceFile,
  replaceFileAside,
  syncAside,
  syncFolderAside,
} from '../files/file-operations.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME } from '../files/names.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'
import { SerialQueue } from '../../base/concurrency/serial-queue.ts'

/** A coordinator may append while a segment is synced for its roll. After so many syncs the roll itself does the rest. */
const SYNCS_BEFORE_ROLL = 3

/** The recovery point of a log in the checkpoint of its log directory. */
export interface RootCheckpoint {
  /** Told that a snapshot is durable, and that the recovery point has reached its segment. */
  onSnapshot(producerCount: number): void
  /** The file may have a higher one than the log, as after a truncation. */
  isTooHigh(): boolean
  /**
   * Writes it if it is too high. A start always recovers the last segment, so this can wait for the
   * next roll. Kafka writes it after each truncation: LogManager.truncateTo.
   */
  lower(): void
  /** Never rejects: {@link lower} meets the same failure. */
  lowerAside(): Promise<void>
}

/** How a broker's log leaves waiting for the disk to other threads. */
export interface BackgroundSyncOptions {
  /** Does a job when the disk has time for it. */
  readonly run: (job: () => Promise<void>) => Promise<void>
  /** Told why a job has left the log unusable. */
  readonly onFailure: (error: unknown) => void
  readonly checkpoint?: RootCheckpoint
  /** Of a new log, for `partition.metadata`, which is durable before the first record is written. */
  readonly newTopicId?: string | undefined
}

/** What a flusher needs of its log. */
interface Owner {
  readonly local: LocalLog
  readonly leaderEpochs: LeaderEpochs
  readonly producerState: { readonly size: number }
  readonly isOpen: boolean
  ensureOpen(): void
  fail(): void
  advanceHighWatermark(): void
}

/**
 * What a broker's log has yet to make durable, and the jobs that do it in other threads, one after the other. The log is in use
 * meanwhile; whoever depends on the outcome and cannot wait does the same at once ({@link settle}).
 *
 * The recovery point rises only when all below it is durable, and a sync that fails makes the log unusable. Jobs reject with
 * StorageIoError, or with LogClosedError if the log has ended meanwhile.
 */
export class LogFlusher {
  readonly #log: Owner
  readonly #options: BackgroundSyncOptions
  readonly #jobs = new SerialQueue()
  /** Segments whose name and snapshot, and the indexes before which, may not be on the disk. */
  #added: readonly { readonly baseOffset: bigint; readonly snapshot: string | undefined }[] = []
  /** A flush that has not begun: all who ask meanwhile share it. */
  #nextFlush: Promise<void> | undefined
  #isWritingEpochsNext = false
  /** What `partition.metadata` is to hold, until that is durable. */
  #metadata: Buffer | undefined

  constructor(log: Owner, options: BackgroundSyncOptions) {
    this.#log = log
    this.#options = options
    const { newTopicId: topicId } = options
    if (topicId === undefined) return
    const bytes = encodePartitionMetadata(log.local.context.dir, { version: 0, topicId })
    this.#metadata = bytes
    this.#begin(async () => {
      const isWanted = (): boolean => this.#metadata !== undefined
      if (isWanted()) await this.#replace(PARTITION_METADATA_NAME, bytes, isWanted)
      this.#metadata = undefined
    })
  }

  /** Writes `partition.metadata` at once if it is not durable yet. The log is unusable if that fails. */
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

  /** Resolves when the jobs that there are now have ended, and never rejects; undefined if there are none. */
  get done(): Promise<void> | undefined {
    return this.#jobs.drained
  }

  get checkpoint(): RootCheckpoint | undefined {
    return this.#options.checkpoint
  }

  /** Whether {@link settle} has nothing to do. */
  get isSettled(): boolean {
    return this.#added.length === 0
  }

  /** Syncs what a roll needs on the disk before it makes the next segment; see `LocalLog.roll`. */
  prepareRoll(): Promise<void> {
    return this.#run(async () => {
      const { local } = this.#log
      for (let i = 0; i < SYNCS_BEFORE_ROLL; i++) {
        if (!this.isSettled) await this.#flushUpTo(local.activeSegment.baseOffset)
        const { logEnd } = local
        await this.#sync(local.prepareRoll())
        if (local.logEnd === logEnd && this.isSettled) return
      }
    })
  }

  /** Syncs one file of the log. The recovery point stays. */
  syncFile(file: OpenFile): Promise<void> {
    return this.#run(() => this.#sync([file]))
  }

  /** Syncs the rest of a roll, a truncation or a compaction's swap, then raises the recovery point. @param snapshot the path of the one that it has written */
  segmentAdded(baseOffset: bigint, snapshot?: string): void {
    this.#added = [...this.#added, { baseOffset, snapshot }]
    this.#begin(async () => {
      await this.#flushUpTo(this.#log.local.activeSegment.baseOffset)
      if (snapshot !== undefined) this.checkpoint?.onSnapshot(this.#log.producerState.size)
    })
  }

  /**
   * Finishes at once what {@link segmentAdded} has begun. The caller makes the log unusable if that fails.
   * @param upTo segments that begin above it are no reason to
   */
  settle(upTo?: bigint): void {
    if (!this.#added.some(({ baseOffset }) => baseOffset <= (upTo ?? baseOffset))) return
    const { local } = this.#log
    for (const file of this.#openSnapshots()) file.sync()
    local.context.fs.syncDirectory(local.context.dir)
    local.flushUpTo(local.activeSegment.baseOffset)
    this.#added = []
  }

  /** A broker does not wait for the name of a new partition, so the first flush has to sync the log directory. */
  get unsyncedParent(): string | undefined {
    const { recoveryPoint, context } = this.#log.local
    const isFirst = this.checkpoint !== undefined && recoveryPoint === 0n
    return isFirst ? dirname(context.dir) : undefined
  }

  /** Resolves when what the log holds now is durable. */
  flush(): Promise<void> {
    return (this.#nextFlush ??= this.#run(async () => {
      const parent = this.unsyncedParent
      if (parent !== undefined) await syncFolderAside(this.#log.local.context.fs, parent)
      this.#nextFlush = undefined
      return this.#flushUpTo(this.#log.local.logEnd.offset)
    }))
  }

  async #flushUpTo(offset: bigint): Promise<void> {
    const { local } = this.#log
    const { activeSegment, recoveryPoint, truncationCount, context } = local
    const added = this.#added
    const segments = local.segments.range(recoveryPoint, offset)
    await this.#sync(this.#openSnapshots())
    for (const segment of segments) await this.#syncSegment(segment)
    if (added.length > 0 || segments.some(({ baseOffset }) => baseOffset >= recoveryPoint)) {
      await syncFolderAside(context.fs, context.dir)
    }
    this.#log.ensureOpen()
    this.#added = this.#added.filter((each) => !added.includes(each))
    // Other records may have these offsets by now.
    if (local.truncationCount !== truncationCount) return
    if (local.activeSegment !== activeSegment && offset > activeSegment.baseOffset) {
      // A roll has changed the indexes since they were synced.
      return this.#flushUpTo(local.activeSegment.baseOffset)
    }
    local.raiseRecoveryPoint(offset)
    this.#log.advanceHighWatermark()
  }

  /** Each is closed when the next is asked for. */
  *#openSnapshots(): Generator<OpenFile, void, void> {
    const { fs } = this.#log.local.context
    for (const { snapshot } of this.#added) {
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

  /** Leaves out those whose segment was deleted meanwhile. */
  async #sync(files: Iterable<OpenFile>): Promise<void> {
    for (const file of files) {
      if (file.isClosed !== true) await syncAside(file)
      this.#log.ensureOpen()
    }
  }

  /** Makes `epoch` begin at the log end: first on the disk, then in memory. Does nothing if the log changes meanwhile. */
  beginEpoch(epoch: number): Promise<void> {
    return this.#run(() => {
      const { local, leaderEpochs } = this.#log
      const startOffset = local.logEnd.offset
      const isWanted = (): boolean => local.logEnd.offset === startOffset
      return leaderEpochs.saveAside(this.#replaceEpochs, { epoch, startOffset, isWanted })
    }, isOutOfSpace)
  }

  /** Writes the epochs if their file lags. */
  writeEpochs(): void {
    const { leaderEpochs } = this.#log
    if (this.#isWritingEpochsNext || !leaderEpochs.isFileBehind) return
    this.#isWritingEpochsNext = true
    this.#begin(async () => {
      this.#isWritingEpochsNext = false
      if (leaderEpochs.isFileBehind) await leaderEpochs.saveAside(this.#replaceEpochs)
    }, isOutOfSpace)
  }

  readonly #replaceEpochs = (bytes: Buffer, isWanted: () => boolean): Promise<boolean> =>
    this.#replace(LEADER_EPOCH_CHECKPOINT_NAME, bytes, isWanted)

  #replace(name: string, bytes: Buffer, isWanted: () => boolean): Promise<boolean> {
    const { fs, dir } = this.#log.local.context
    return replaceFileAside(fs, join(dir, name), [bytes], () => this.#log.isOpen && isWanted())
  }

  /** For a job that nobody waits for: `onFailure` tells what became of the log. */
  #begin(job: () => Promise<void>, isHarmless?: (error: unknown) => boolean): void {
    this.#run(job, isHarmless).catch(() => undefined)
  }

  /** @param isHarmless failures that leave the log as it was */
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
        // Only Linux reports a failure also to a sync that was made meanwhile.
        log.local.lowerRecoveryPoint(recoveryPoint)
        this.#options.onFailure(error)
        throw error
      }
    }
    return this.#jobs.enqueue(() => this.#options.run(guarded))
  }
}
