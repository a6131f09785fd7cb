import {
  InvalidArgumentError,
  KafkatsError,
  LogClosedError,
  StorageIoError,
} from '../../base/errors.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import { LogFlusher } from '../flush/log-flusher.ts'
import type { OffsetMetadata } from '../segments/fetch.ts'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { OffsetUpdate } from '../checkpoints/stored-offsets.ts'
import type { LossProof } from '../segments/loss-proof.ts'
import { LocalLog } from '../segments/local-log.ts'
import type { LogConfig } from '../config/log-config.ts'
import type { OpenedLog } from '../opening/opener.ts'
import type { Isolation, LogOptions } from '../opening/options.ts'
import type { PartitionLock } from '../locks/partition-lock.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { rebuildProducerState, type RebuildParams } from '../opening/producer-state-loader.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { SegmentContext } from '../segments/segment.ts'

/** The least time between two attempts to repeat a replay of the producer state that has failed. */
const REPLAY_PAUSE_MS = 60_000n

/**
 * The mutable state of an open log: its segments, leader epochs, producer state and offsets. `Log`
 * is its public interface, and the other files of this directory implement `Log`'s operations on
 * it. The offsets satisfy
 *
 *   logStartOffset <= lastStableOffset <= highWatermark <= logEndOffset
 *
 * (the first only while nothing truncates below the log start offset).
 *
 * Kafka: storage/internals/log/UnifiedLog.java
 */
export class LogState {
  readonly context: SegmentContext
  readonly local: LocalLog
  readonly leaderEpochs: LeaderEpochs
  /**
   * Syncs the log's files in other threads. It is undefined if every call waits for the disk
   * itself.
   */
  readonly flusher: LogFlusher | undefined
  /**
   * The offset up to which `flush.messages` has required a flush, or undefined if it has required
   * none.
   */
  flushDueAt: bigint | undefined
  /**
   * Whether the producer state is always rebuilt and checked against the log, even where Kafka
   * skips that. See `LogOptions.alwaysRebuilds`.
   */
  readonly alwaysRebuilds: boolean
  /** Tells from the log's indexes, snapshots and checkpoints whether absent offsets are lost. */
  readonly proof: LossProof
  /**
   * Updates the log start offset that is stored on disk. It is undefined if the caller of
   * `Log.load` stores the offset itself.
   */
  readonly updateStoredStart: ((next: OffsetUpdate) => void) | undefined
  /**
   * Whether the log must end at or above its start offset, because the next opening is expected to
   * refuse it otherwise. Kafka would empty such a log.
   */
  readonly mustReachStart: boolean
  /**
   * Whether the high watermark moves with the log end offset, instead of being set by the caller.
   */
  readonly #followsLogEnd: boolean
  readonly #lock: PartitionLock | undefined
  #producerState: ProducerState
  /**
   * The I/O error that ended the replay of the producer state, if any. Each record beyond the
   * replayed part may belong to an undecided transaction.
   */
  #replayFailure: Error | undefined
  #nextReplayMs = 0n
  #producerStateIsLoaded: boolean
  /** The running replay of a read-only log's producer state, or undefined if it has not begun. */
  #replay: Steps<void> | undefined
  #logStartOffset: bigint
  #highWatermark: OffsetMetadata
  #status: 'open' | 'failed' | 'closed' = 'open'
  #isUnchangedSinceClose: boolean
  /** The pass of the cleaner that is in progress, if any, suspended between two of its steps. */
  #cleaning: Steps<unknown> | undefined

  constructor(
    opened: OpenedLog,
    options: Pick<LogOptions, 'highWatermark' | 'backgroundSync' | 'alwaysRebuilds' | 'acceptLoss'>,
    updateStoredStart?: (next: OffsetUpdate) => void,
  ) {
    const { logStartOffset } = opened
    this.context = opened.context
    this.local = new LocalLog(opened)
    this.local.raiseRecoveryPoint(logStartOffset)
    this.leaderEpochs = opened.leaderEpochs
    this.#producerState = opened.producerState
    this.#producerStateIsLoaded = opened.producerStateIsLoaded
    this.flusher = options.backgroundSync && new LogFlusher(this, options.backgroundSync)
    this.alwaysRebuilds = options.alwaysRebuilds === true
    this.proof = opened.proof
    this.updateStoredStart = updateStoredStart
    this.mustReachStart = updateStoredStart !== undefined && options.acceptLoss !== true
    this.#lock = opened.lock
    this.#isUnchangedSinceClose = opened.isUnchangedSinceClose
    this.#logStartOffset = logStartOffset
    this.#highWatermark = { offset: logStartOffset }
    this.#followsLogEnd = options.highWatermark !== 'manual'
    if (this.#followsLogEnd) this.updateHighWatermark(this.logEndOffset)
  }

  get config(): LogConfig {
    return this.context.config
  }

  get logStartOffset(): bigint {
    return this.#logStartOffset
  }

  /**
   * Sets only the offset. `incrementLogStartOffset` and `truncateTo` also update the leader epochs
   * and the producer state.
   */
  set logStartOffset(offset: bigint) {
    this.#logStartOffset = offset
  }

  get logEndOffset(): bigint {
    return this.local.logEnd.offset
  }

  get highWatermark(): bigint {
    return this.#highWatermark.offset
  }

  /**
   * The offset at which `read_committed` readers stop: the first offset of the oldest undecided
   * transaction, or else the high watermark.
   */
  get lastStableOffset(): bigint {
    const unstable = this.#firstUnstableOffset()
    const { highWatermark } = this
    return unstable !== undefined && unstable < highWatermark ? unstable : highWatermark
  }

  #firstUnstableOffset(): bigint | undefined {
    const { firstUnstableOffset, mapEndOffset } = this.producerState
    // After a failed replay, everything beyond the replayed part counts as unstable.
    const unstable = firstUnstableOffset ?? (this.#replayFailure && mapEndOffset)
    return unstable !== undefined && unstable < this.#logStartOffset
      ? this.local.locate(this.#logStartOffset).offset
      : unstable
  }

  /**
   * The state of the producers and their transactions. A read-only log is replayed to build it at
   * the first use.
   */
  get producerState(): ProducerState {
    if (!this.#producerStateIsLoaded) runToCompletion(this.loadProducerState())
    return this.#producerState
  }

  /**
   * An estimate of the work that loading {@link producerState} still takes: the offsets after the
   * newest snapshot, plus one for each producer in that snapshot. It is 0 only once the state is
   * loaded.
   */
  get unreplayedOffsets(): bigint {
    if (this.#producerStateIsLoaded) return 0n
    const { latestSnapshotOffset = this.#logStartOffset, latestSnapshotCount } = this.#producerState
    const isUsable = this.#replay === undefined && latestSnapshotOffset <= this.logEndOffset
    const from = isUsable ? latestSnapshotOffset : this.#logStartOffset
    const count = this.logEndOffset - from + BigInt(latestSnapshotCount)
    // Even an empty snapshot may turn out to be damaged.
    return count > 0n ? count : 1n
  }

  /**
   * Loads the producer state in short steps. Several callers may run these steps at the same time,
   * and then share one replay. Damage is thrown once, and the state keeps what could be read. A
   * failure of the machine is thrown to every caller.
   */
  *loadProducerState(): Steps<void> {
    while (!this.#producerStateIsLoaded) {
      this.#replay ??= this.#rebuilding(this.logEndOffset, { highWatermark: this.highWatermark })
      // The flag is set before the step, so that it stays set if the step throws.
      this.#producerStateIsLoaded = true
      try {
        if (this.#replay.next().done === true) break
      } catch (error) {
        if (isTransientFailure(error)) this.#replayFailure = error as Error
        throw error
      }
      this.#producerStateIsLoaded = false
      yield
    }
    this.#reportReplayFailure()
    this.#producerState.onHighWatermarkUpdated(this.highWatermark)
  }

  /** Rebuilds the producer state from the log up to `lastOffset`, which is excluded. */
  rebuildProducerState(lastOffset: bigint, hadNoProducers?: boolean): void {
    const { flusher } = this
    // With a flusher, a snapshot that the rebuild writes is synced in the background.
    const syncLater =
      flusher && ((path: string) => flusher.segmentAdded(this.local.activeSegment.baseOffset, path))
    runToCompletion(this.#rebuilding(lastOffset, { hadNoProducers, syncLater }))
  }

  #rebuilding(
    lastOffset: bigint,
    rest: Pick<RebuildParams, 'hadNoProducers' | 'highWatermark' | 'syncLater'>,
  ): Steps<void> {
    return rebuildProducerState({
      producerState: this.#producerState,
      segments: this.local.segments,
      logStartOffset: this.#logStartOffset,
      lastOffset,
      reloadFromCleanShutdown: false,
      ...rest,
    })
  }

  /**
   * Whether a flush that `flush.messages` requires is outstanding. Until it ends, the high
   * watermark does not pass the recovery point.
   */
  get isFlushDue(): boolean {
    return this.flushDueAt !== undefined && this.local.recoveryPoint < this.flushDueAt
  }

  /**
   * Sets the high watermark to `offset`, limited to the range from the log start offset to the log
   * end offset. Returns the new value.
   */
  updateHighWatermark(offset: bigint): bigint {
    const { logEnd, recoveryPoint } = this.local
    // Records that wait for a required flush must not become visible, so the high watermark rises
    // only up to the recovery point.
    if (this.isFlushDue && offset > recoveryPoint && offset > this.highWatermark) {
      if (recoveryPoint <= this.highWatermark) return this.highWatermark
      offset = recoveryPoint
    }
    let next: OffsetMetadata = { offset }
    if (offset < this.#logStartOffset) next = { offset: this.#logStartOffset }
    else if (offset >= logEnd.offset) next = logEnd
    this.#highWatermark = next
    if (this.#producerStateIsLoaded) this.#producerState.onHighWatermarkUpdated(next.offset)
    return next.offset
  }

  /**
   * Returns the high watermark with its segment and byte position. As in Kafka, this lookup moves a
   * high watermark that lies inside a batch back to the start of that batch.
   */
  locateHighWatermark(): OffsetMetadata {
    if (this.#highWatermark.segmentBaseOffset === undefined) {
      this.#highWatermark = this.local.locate(this.highWatermark)
      if (this.#producerStateIsLoaded) {
        this.#producerState.onHighWatermarkUpdated(this.highWatermark)
      }
    }
    return this.#highWatermark
  }

  /**
   * Returns the offset at which a fetch with this isolation level ends, with its segment and byte
   * position.
   */
  upperBound(isolation: Isolation): OffsetMetadata {
    const { local } = this
    if (isolation === 'log_end') return local.logEnd
    const highWatermark = this.locateHighWatermark()
    if (isolation === 'read_uncommitted') return highWatermark
    const lastStableOffset = this.#committedEnd()
    return lastStableOffset < highWatermark.offset ? local.locate(lastStableOffset) : highWatermark
  }

  /**
   * Returns the offset at which an iteration with this isolation level ends. Undefined means the
   * end of the files, even beyond damage that hides the log end.
   */
  isolationEnd(isolation: Isolation): bigint | undefined {
    if (isolation === 'log_end') return undefined
    return isolation === 'read_committed' ? this.#committedEnd() : this.highWatermark
  }

  #committedEnd(): bigint {
    this.#reportReplayFailure()
    return this.lastStableOffset
  }

  /**
   * Throws the failure of the replay, if there was one, to a caller that depends on the producer
   * state. It also allows a new replay, but at most every `REPLAY_PAUSE_MS`, because all other
   * readers wait while one runs.
   */
  #reportReplayFailure(): void {
    const failure = this.#replayFailure
    if (failure === undefined) return
    if (this.context.now() >= this.#nextReplayMs) {
      this.#nextReplayMs = this.context.now() + REPLAY_PAUSE_MS
      this.#replayFailure = this.#replay = undefined
      this.#producerStateIsLoaded = false
    }
    throw failure
  }

  /**
   * Sets the high watermark to the log end offset if it is at or above it. This lowers it after a
   * truncation, and updates its position after a roll.
   */
  keepHighWatermarkAtEnd(): void {
    if (this.highWatermark >= this.logEndOffset) this.updateHighWatermark(this.logEndOffset)
  }

  /**
   * Moves the high watermark to the log end offset after an append, unless the caller manages it.
   */
  advanceHighWatermark(): void {
    if (this.#followsLogEnd) this.updateHighWatermark(this.logEndOffset)
  }

  get isOpen(): boolean {
    return this.#status === 'open'
  }

  ensureOpen(): void {
    if (this.#status === 'open') return
    const { dir } = this.context
    throw new LogClosedError(
      this.#status === 'closed'
        ? `the log ${dir} is closed`
        : `an earlier write to ${dir} failed; the log must be opened again, which repairs it`,
      { file: dir },
    )
  }

  /**
   * Whether nothing was written since the last writer closed the log, so that there is nothing to
   * make durable.
   */
  get isUnchangedSinceClose(): boolean {
    return this.#isUnchangedSinceClose
  }

  /** Throws unless the log is open for writing, and notes that it is about to be changed. */
  ensureWritable(): void {
    this.checkWritable()
    this.#isUnchangedSinceClose = false
  }

  /**
   * Like {@link ensureWritable}, but does not mark the log as changed, for a caller that may find
   * nothing to write.
   */
  checkWritable(): void {
    this.ensureOpen()
    const { dir, readOnly } = this.context
    if (!readOnly) return
    throw new InvalidArgumentError(`the log ${dir} was opened read-only`, { file: dir })
  }

  /**
   * Runs `work`, which changes the log. If it throws, the log is unusable until it is opened again.
   */
  writing<T>(work: () => T): T {
    this.ensureWritable()
    try {
      return work()
    } catch (error) {
      this.fail()
      throw error
    }
  }

  /** See `Log.ensureInPlace`. */
  ensureInPlace(): void {
    if (this.local.activeSegment.isInPlace) return
    if (this.isOpen) this.local.activeSegment.wasDisplaced = true
    this.fail()
    const { dir } = this.context
    throw new StorageIoError(
      `${dir} was removed, moved or replaced, or its active segment was truncated, while the log was open`,
      {
        file: dir,
        hint: 'put the directory back, restart the broker to continue with the files as they are, or delete the topic',
      },
    )
  }

  /**
   * Registers a pass of the cleaner, so that {@link abortCleaning} can abort it when another
   * operation needs the segments.
   */
  beginCleaning(steps: Steps<unknown>): void {
    this.abortCleaning()
    this.#cleaning = steps
  }

  /** Forgets a pass that has finished, so that its memory can be freed. */
  onCleaningFinished(steps: Steps<unknown>): void {
    if (this.#cleaning === steps) this.#cleaning = undefined
  }

  /**
   * Aborts the running pass of the cleaner, if any. Call it before segments are removed or closed.
   * The log becomes unusable if the pass's unfinished files cannot be deleted.
   */
  abortCleaning(): void {
    const steps = this.#cleaning
    this.#cleaning = undefined
    try {
      steps?.return(undefined)
    } catch (error) {
      // A `.cleaned` file that stays would undo a later swap after a crash. The next opening removes it.
      this.#status = 'failed'
      if (!(error instanceof StorageIoError)) throw error
    }
  }

  /**
   * Makes the log unusable, because its state in memory may no longer agree with the files. The
   * appends that wait for a flush are rejected, so they are truncated from the files.
   */
  fail(): void {
    const wasOpen = this.isOpen
    this.abortCleaning()
    this.#status = 'failed'
    // A replica, whose high watermark is set by the caller, keeps those appends, because its
    // followers may have fetched them.
    if (wasOpen && this.isFlushDue && this.#followsLogEnd)
      this.#truncateRejected(this.highWatermark)
  }

  /** See `Log.failFrom`. */
  failFrom(offset: bigint): void {
    if (this.#status === 'closed') return
    this.fail()
    this.#truncateRejected(offset)
  }

  /**
   * Truncates the files to `offset`, as far as the disk allows. The recovery at the next opening
   * does the rest of the truncation.
   */
  #truncateRejected(offset: bigint): void {
    const { context, local } = this
    try {
      if (offset >= this.logEndOffset || !local.activeSegment.isInPlace) return
      context.beforeTruncation?.(offset, offset)
      local.lowerRecoveryPoint(offset)
      this.removeSnapshotsAbove(offset)
      local.truncateTo(offset)
    } catch (error) {
      // The caller reports the first failure.
      if (!(error instanceof KafkatsError)) throw error
    }
  }

  /**
   * Removes the producer snapshots above `offset`. They must be removed before their records,
   * because after a crash a snapshot beyond the log end would be taken as proof of lost records.
   */
  removeSnapshotsAbove(offset: bigint): void {
    const { producerState, context } = this
    const toRemove = producerState.snapshotOffsets.filter((each) => each > offset)
    for (const each of toRemove.reverse()) producerState.removeSnapshotOf(each)
    if (toRemove.length > 0) context.fs.syncDirectory(context.dir)
  }

  /** See `Log.close`. */
  close(sync: boolean, flush: boolean): void {
    const { context, local } = this
    this.abortCleaning()
    if (flush) this.checkWritable()
    if (this.#status === 'failed' || context.readOnly) this.abandon()
    if (this.#status === 'closed') return
    // The log counts as failed until all the steps below have succeeded.
    this.#status = 'failed'
    const syncs = sync && !this.#isUnchangedSinceClose
    if (syncs) this.flusher?.settle()
    this.flusher?.settleTopicId()
    this.leaderEpochs.catchUp()
    if (flush && syncs) local.openUnflushedIndexes()
    local.close({ sync: syncs })
    this.producerState.takeSnapshot({ sync })
    if (syncs) {
      context.fs.syncDirectory(context.dir)
      if (flush) local.raiseRecoveryPoint(this.logEndOffset)
    }
    this.#lock?.release()
    this.#status = 'closed'
  }

  /** See `Log.abandon`. */
  abandon(): void {
    if (this.#status === 'closed') return
    this.abortCleaning()
    this.#status = 'closed'
    this.local.closeHandles()
    this.#lock?.abandon()
  }
}
