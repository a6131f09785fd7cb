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
import type { ProducerState } from '../producers/state.ts'
import { rebuildProducerState, type RebuildParams } from '../opening/producer-state-loader.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { SegmentContext } from '../segments/segment.ts'

const REPLAY_PAUSE_MS = 60_000n

/**
 * What an open partition consists of, and the offsets that hold it together:
 *
 *   logStartOffset <= lastStableOffset <= highWatermark <= logEndOffset
 *
 * (the first only while nothing truncates below it). Everything that changes a log works on one of these; `Log` is its door.
 *
 * Kafka: storage/internals/log/UnifiedLog.java
 */
export class LogState {
  readonly context: SegmentContext
  readonly local: LocalLog
  readonly leaderEpochs: LeaderEpochs
  /** Undefined if every call waits for the disk itself. */
  readonly flusher: LogFlusher | undefined
  /** Up to where `flush.messages` has asked for a flush. */
  flushDueAt: bigint | undefined
  /** See `LogOptions`. */
  readonly alwaysRebuilds: boolean
  readonly proof: LossProof
  /** Undefined if the caller of `Log.load` stores the log start itself. */
  readonly updateStoredStart: ((next: OffsetUpdate) => void) | undefined
  /** The next opening is expected to refuse a log that ends below its start, where Kafka would empty it. */
  readonly mustReachStart: boolean
  readonly #followsLogEnd: boolean
  readonly #lock: PartitionLock | undefined
  #producerState: ProducerState
  /** The disk has ended the replay. Any record that follows may be undecided. */
  #replayFailure: Error | undefined
  #nextReplayMs = 0n
  #producerStateIsLoaded: boolean
  /** Of a log that was opened read-only, once it has begun. */
  #replay: Steps<void> | undefined
  #logStartOffset: bigint
  #highWatermark: OffsetMetadata
  #status: 'open' | 'failed' | 'closed' = 'open'
  #isAsClosed: boolean
  /** A pass of the cleaner, between two of its steps. */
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
    this.#isAsClosed = opened.isAsClosed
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

  /** Without what follows from it; see `incrementLogStartOffset` and `truncateTo`. */
  set logStartOffset(offset: bigint) {
    this.#logStartOffset = offset
  }

  get logEndOffset(): bigint {
    return this.local.logEnd.offset
  }

  get highWatermark(): bigint {
    return this.#highWatermark.offset
  }

  /** Where readers of committed records stop: at the oldest transaction that is not decided. */
  get lastStableOffset(): bigint {
    const unstable = this.#firstUnstableOffset()
    const { highWatermark } = this
    return unstable !== undefined && unstable < highWatermark ? unstable : highWatermark
  }

  #firstUnstableOffset(): bigint | undefined {
    const { firstUnstableOffset, mapEndOffset } = this.producerState
    const unstable = firstUnstableOffset ?? (this.#replayFailure && mapEndOffset)
    return unstable !== undefined && unstable < this.#logStartOffset
      ? this.local.locate(this.#logStartOffset).offset
      : unstable
  }

  /** Producers and transactions; opened read-only, the log is replayed for it when it is first asked for. */
  get producerState(): ProducerState {
    if (!this.#producerStateIsLoaded) runToCompletion(this.loadProducerState())
    return this.#producerState
  }

  /** How many offsets {@link producerState} has to replay after the newest snapshot, and one for each producer in that; 0 only once it is loaded. */
  get unreplayedOffsets(): bigint {
    if (this.#producerStateIsLoaded) return 0n
    const { latestSnapshotOffset = this.#logStartOffset, latestSnapshotCount } = this.#producerState
    const isUsable = this.#replay === undefined && latestSnapshotOffset <= this.logEndOffset
    const from = isUsable ? latestSnapshotOffset : this.#logStartOffset
    const count = this.logEndOffset - from + BigInt(latestSnapshotCount)
    // Even an empty snapshot may turn out to be damaged.
    return count > 0n ? count : 1n
  }

  /** Several may do these steps at the same time. They throw once for damage, and the state then has what could be read; for a failure of the machine each time. */
  *loadProducerState(): Steps<void> {
    while (!this.#producerStateIsLoaded) {
      this.#replay ??= this.#rebuilding(this.logEndOffset, { highWatermark: this.highWatermark })
      // Also if the step throws.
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

  /** Makes the producer state what the log holds up to `lastOffset` (excluded). */
  rebuildProducerState(lastOffset: bigint, hadNoProducers?: boolean): void {
    const { flusher } = this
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

  /** Until that flush has ended, the high watermark does not pass the recovery point. */
  get isFlushDue(): boolean {
    return this.flushDueAt !== undefined && this.local.recoveryPoint < this.flushDueAt
  }

  /** Sets the high watermark, kept within log start and log end; returns what it became. */
  updateHighWatermark(offset: bigint): bigint {
    const { logEnd, recoveryPoint } = this.local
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
   * The high watermark with its place. As in Kafka, looking up the place of one that lies inside a batch moves it to
   * where the batch begins.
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

  /** Where a read ends, with its place. */
  upperBound(isolation: Isolation): OffsetMetadata {
    const { local } = this
    if (isolation === 'log_end') return local.logEnd
    const highWatermark = this.locateHighWatermark()
    if (isolation === 'read_uncommitted') return highWatermark
    const lastStableOffset = this.#committedEnd()
    return lastStableOffset < highWatermark.offset ? local.locate(lastStableOffset) : highWatermark
  }

  /** Where a walk ends. Undefined: everything in the files, even after damage that hides the log end. */
  isolationEnd(isolation: Isolation): bigint | undefined {
    if (isolation === 'log_end') return undefined
    return isolation === 'read_committed' ? this.#committedEnd() : this.highWatermark
  }

  #committedEnd(): bigint {
    this.#reportReplayFailure()
    return this.lastStableOffset
  }

  /** To who depends on the producers. They are replayed again, but not always: all other readers wait meanwhile. */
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

  /** The high watermark may not stay above a log end that came down, and if it was the end it stays the end. */
  keepHighWatermarkAtEnd(): void {
    if (this.highWatermark >= this.logEndOffset) this.updateHighWatermark(this.logEndOffset)
  }

  /** After an append: the end moved, and the high watermark with it unless it is the caller's. */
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

  /** Nothing was written since the last writer closed the log: there is nothing to make durable. */
  get isAsClosed(): boolean {
    return this.#isAsClosed
  }

  ensureWritable(): void {
    this.checkWritable()
    this.#isAsClosed = false
  }

  /** {@link ensureWritable} for who may find nothing to write. */
  checkWritable(): void {
    this.ensureOpen()
    const { dir, readOnly } = this.context
    if (!readOnly) return
    throw new InvalidArgumentError(`the log ${dir} was opened read-only`, { file: dir })
  }

  /** Runs something that writes; a failure in the middle makes the log unusable until it is opened again. */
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

  /** The pass is ended when something else needs the segments for itself. */
  beginCleaning(steps: Steps<unknown>): void {
    this.endCleaning()
    this.#cleaning = steps
  }

  /** The pass has come to its end, and its memory is free. */
  cleaned(steps: Steps<unknown>): void {
    if (this.#cleaning === steps) this.#cleaning = undefined
  }

  /** Called before segments are taken away or closed. The log is unusable if the disk keeps what the pass has begun to write. */
  endCleaning(): void {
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

  /** What is in memory may no longer agree with the files. The appends that wait for a flush are rejected, and so are cut. */
  fail(): void {
    const wasOpen = this.isOpen
    this.endCleaning()
    this.#status = 'failed'
    // A replica keeps them, because its followers may have fetched them.
    if (wasOpen && this.isFlushDue && this.#followsLogEnd) this.#cutRejected(this.highWatermark)
  }

  /** See `Log.failFrom`. */
  failFrom(offset: bigint): void {
    if (this.#status === 'closed') return
    this.fail()
    this.#cutRejected(offset)
  }

  /** Cuts the files as far as the disk allows. Recovery does the rest of a truncation. */
  #cutRejected(offset: bigint): void {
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

  /** Snapshots go before their records, because one beyond the log end would prove a loss after a crash. */
  removeSnapshotsAbove(offset: bigint): void {
    const { producerState, context } = this
    const doomed = producerState.snapshotOffsets.filter((each) => each > offset)
    for (const each of doomed.reverse()) producerState.removeSnapshotOf(each)
    if (doomed.length > 0) context.fs.syncDirectory(context.dir)
  }

  /** See `Log.close`. */
  close(sync: boolean, flush: boolean): void {
    const { context, local } = this
    this.endCleaning()
    if (flush) this.checkWritable()
    if (this.#status === 'failed' || context.readOnly) this.abandon()
    if (this.#status === 'closed') return
    this.#status = 'failed' // until everything below has been done
    const syncs = sync && !this.#isAsClosed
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
    this.endCleaning()
    this.#status = 'closed'
    this.local.closeHandles()
    this.#lock?.abandon()
  }
}
