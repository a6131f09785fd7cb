import { highest } from '../base/collections/highest.ts'
import {
  KafkatsError,
  LogClosedError,
  OffsetConflictError,
  StorageIoError,
} from '../base/errors.ts'
import { messageOf } from '../base/platform/system-errors.ts'
import { clearTimeout, nextTick, setTimeout } from '../base/platform/timers.ts'
import { yieldToEventLoop } from '../sources/operation.ts'
import {
  type DescriptorPool,
  type FileSystem,
  isOutOfSpace,
  type Log,
  type LogAppend,
  type LogSegment,
  SharedFileError,
  syncInBackground,
} from '../storage/index.ts'
import type { OpenedLeader } from '../operations/append/open-as-leader.ts'
import type { TruncationTarget, LogSettings } from './arguments.ts'
import { asksForCleanup, Cleanup } from './cleanup.ts'
import { RequestedCompactions } from './compaction.ts'
import { AppendEncoder, type EncodedAppend } from './append-encoder.ts'
import { withLibraryHint } from './hints.ts'
import { openDurably, descriptorPoolOf } from './open-durably.ts'
import type { AppendedOffsets, RecordToAppend } from './record-log.ts'
import { truncateOpenLog, truncationOffset } from './truncation.ts'
import { Checkpointer } from './checkpointer.ts'
import { ensureDeletable, deleteSegmentsBelow } from './deletion.ts'

/** A queued call of `append`. */
interface AppendCall extends EncodedAppend {
  readonly expectedOffset: bigint | undefined
  readonly resolve: (offsets: AppendedOffsets) => void
  readonly reject: (error: unknown) => void
  /**
   * The outcome of the call; undefined until it is written, and for a call that the log has
   * refused. It is delivered only after the sync. The caller of a conflict can therefore read the
   * records that came first, and gets their failure instead if they could not be stored.
   */
  result: AppendedOffsets | OffsetConflictError | undefined
}

/**
 * One entry of the writer's queue: consecutive appends, which share a write and a sync, or a
 * function that never rejects.
 */
type Job = AppendCall[] | (() => Promise<void>)

/** A change of the log that the writer reports to its readers. */
export type LogChange = 'appended' | 'truncated' | 'deleted' | 'failed'

/**
 * The writer of a log that was opened with `openLog`. It queues the calls that change the log, and
 * runs one job at a time. Appends that are queued together are written and synced as a group.
 *
 * - An append syncs only the active segment's `.log`. A roll syncs the older segment, and recovery
 *   rebuilds the indexes from the recovery point on.
 * - Storing the recovery point, and the compaction that the timer starts, run concurrently with the
 *   jobs. A truncation and the close end them first.
 * - The cleaner's passes for `compact()` also run concurrently with the jobs, and the close waits
 *   for them.
 * - A failure releases the lock at once, so that the application can open the log again.
 */
export class LogWriter {
  readonly log: Log
  /** The offset after the last append that has finished. */
  endOffset: bigint
  /** Retention and compaction; undefined if the configs ask for neither. */
  readonly cleanup: Cleanup | undefined
  readonly compactions: RequestedCompactions
  readonly #leader: OpenedLeader
  readonly #pool: DescriptorPool
  readonly #settings: LogSettings
  readonly #onChange: (change: LogChange) => void
  readonly #encoder: AppendEncoder
  readonly #checkpointer: Checkpointer
  #timer: NodeJS.Timeout | undefined
  readonly #jobs: Job[] = []
  #isRunning = false
  #leaderEpoch: number
  /**
   * The log's clock. It is set at the start of each job, so that the check of a call and its write
   * see the same time.
   */
  #now = BigInt(Date.now())
  #hasUnsyncedAppends = false
  #failure: unknown
  #isAbandoned = false

  constructor(
    fs: FileSystem,
    path: string,
    settings: LogSettings,
    onChange: (change: LogChange) => void,
  ) {
    const leader = openDurably(fs, path, settings, {
      now: () => this.#now,
      backgroundSync: { run: (job) => job(), onFailure: (error) => (this.#failure ??= error) },
    })
    this.#leader = leader
    this.#pool = descriptorPoolOf(fs)
    this.#settings = settings
    this.#onChange = onChange
    this.log = leader.writer.log
    this.endOffset = this.log.logEndOffset
    this.#leaderEpoch = leader.latestEpoch
    this.#encoder = new AppendEncoder(this.log.config, settings.compression)
    this.#checkpointer = new Checkpointer(leader.writer, settings.onNote)
    this.cleanup = asksForCleanup(settings.config)
      ? new Cleanup(leader.writer, this.#checkpointer, settings, () =>
          this.#enqueue(() => this.#cleanUp()),
        )
      : undefined
    this.compactions = new RequestedCompactions(
      {
        log: this.log,
        cleanup: this.cleanup,
        inTurn: (work) =>
          this.#inTurn(async () => {
            await this.#endBackgroundWork()
            this.ensureSound()
            return work(this.#now)
          }),
        onFailure: (error) => this.#inTurn(() => this.#releaseIfFailed(error)),
      },
      settings,
    )
  }

  /** Finishes the opening: it updates the stored offsets, and runs the first cleanup. */
  start(): Promise<void> {
    return this.#inTurn(async () => {
      // If the stored log start was lost, the checkpoint is written anew, so that the next opening
      // does not report that again.
      await this.#writing(() => this.#checkpointer.renew(this.#leader.hasLostStart))
      await this.#cleanUp()
      this.ensureSound()
    })
  }

  /** Throws LogClosedError after a failed write or sync. */
  ensureSound(): void {
    const cause = this.#failure
    if (cause === undefined) return
    const { dir } = this.log
    throw new LogClosedError(`${dir} must be opened again after a failure: ${messageOf(cause)}`, {
      file: dir,
      cause,
    })
  }

  /**
   * Encodes the records and queues their append. Throws for a record that cannot be encoded. Every
   * other outcome goes to `resolve` or `reject`.
   */
  append(
    records: readonly RecordToAppend[],
    expectedOffset: bigint | undefined,
    resolve: AppendCall['resolve'],
    reject: AppendCall['reject'],
  ): void {
    const { batches, trustsRecords } = this.#encoder.encode(records)
    const call = { batches, trustsRecords, expectedOffset, resolve, reject, result: undefined }
    const last = this.#jobs.at(-1)
    if (Array.isArray(last)) last.push(call)
    else this.#enqueue([call])
  }

  truncate(goal: TruncationTarget): Promise<void> {
    return this.#inTurn(async () => {
      const { log } = this
      this.ensureSound()
      const offset = truncationOffset(log, goal, this.#leaderEpoch)
      if (offset >= log.logEndOffset) return
      await this.#endBackgroundWork()
      await this.#writing(async () => {
        truncateOpenLog(this.#leader.writer, offset, this.#settings.onNote)
        this.#leaderEpoch = log.leaderEpochs.latestEpoch ?? this.#leaderEpoch
        this.endOffset = log.logEndOffset
        this.#onChange('truncated')
        await this.#settle()
        await this.#checkpointer.renew()
      })
    })
  }

  deleteRecords(offset: bigint): Promise<void> {
    return this.#inTurn(async () => {
      const { log } = this
      this.ensureSound()
      ensureDeletable(log, offset)
      // The stored log start is confirmed by the position of a batch, and a compaction moves all
      // batches but those of the active segment. If that has none, the compaction is stopped first.
      if (this.#activeSegment.size === 0) await this.#endBackgroundWork()
      await this.#writing(async () => {
        if (offset > log.logStartOffset) await this.#raiseLogStart(offset)
        await this.#settle()
        deleteSegmentsBelow(log, offset)
      })
    })
  }

  /**
   * Stores a new log start. On a full disk the segments are deleted first, to make room for the
   * checkpoint.
   */
  async #raiseLogStart(offset: bigint): Promise<void> {
    try {
      await this.#checkpointer.raiseLogStart(offset)
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      this.#pool.freeAtOnce(() => deleteSegmentsBelow(this.log, offset))
      await this.#checkpointer.raiseLogStart(offset)
    }
    this.#onChange('deleted')
  }

  flush(): Promise<void> {
    return this.#inTurn(() => this.#writing(() => this.#syncResolved()))
  }

  /**
   * Waits for the queued calls, syncs the log and releases its lock. After a failure it rejects
   * only if an append that has resolved may not be on the disk.
   */
  async close(): Promise<void> {
    await this.compactions.close()
    return this.#inTurn(async () => {
      await this.#endBackgroundWork()
      clearTimeout(this.#timer)
      if (this.#failure !== undefined && !this.#hasUnsyncedAppends) return
      await this.#writing(() => this.#syncResolved())
      const { writer, isOnlyReplica } = this.#leader
      writer.close({ flush: true, isOnlyReplica })
    })
  }

  /**
   * Runs retention and compaction. With `cleanupIntervalMs`, the compaction continues concurrently
   * with the next jobs, and then sets the timer for the next run.
   */
  async #cleanUp(): Promise<void> {
    const { cleanup } = this
    const { cleanupIntervalMs } = this.#settings
    if (cleanup === undefined || !this.log.isOpen) return
    // The cleaner runs one pass at a time, and appends must not wait for a pass of `compact()`. The
    // cleanup is therefore queued again after those passes.
    const { drained } = this.compactions
    if (drained !== undefined) return void drained.then(() => this.#enqueue(() => this.#cleanUp()))
    await cleanup.begin(this.#now)
    if (cleanupIntervalMs === undefined) {
      await cleanup.pass
      return this.#releaseIfFailed()
    }
    void cleanup.pass.then(() => {
      if (!this.log.isOpen) return this.#enqueue(() => this.#releaseIfFailed())
      this.#timer = setTimeout(
        () => this.#enqueue(() => this.#cleanUp()),
        cleanupIntervalMs,
      ).unref()
    })
    await this.#releaseIfFailed()
  }

  async #endBackgroundWork(): Promise<void> {
    await this.cleanup?.stop()
    await this.#checkpointer.drained
    await this.#releaseIfFailed()
  }

  /** Releases the log if background work, which has no call to reject, has left it unusable. */
  async #releaseIfFailed(cause = this.cleanup?.failure): Promise<void> {
    while (this.log.pending !== undefined) await this.log.pending
    if (!this.log.isOpen) await this.#fail(cause)
  }

  /** Queues `work` as a job, and returns its result. */
  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => this.#enqueue(() => work().then(resolve, reject)))
  }

  #enqueue(job: Job): void {
    this.#jobs.push(job)
    if (this.#isRunning) return
    this.#isRunning = true
    nextTick(this.#runNext)
  }

  /**
   * Runs the next job. `nextTick` comes after all pending promise callbacks, so the callers that
   * one job has resolved can all add their appends to the next.
   */
  readonly #runNext = (): void => {
    const pause = yieldToEventLoop()
    if (pause !== undefined) return void pause.then(this.#runNext)
    const job = this.#jobs.shift()
    this.#isRunning = job !== undefined
    if (job === undefined) return
    this.#now = BigInt(Date.now())
    void (Array.isArray(job) ? this.#commit(job) : job()).then(() => nextTick(this.#runNext))
  }

  /** Writes and syncs a group of appends, and then resolves or rejects each call. */
  async #commit(calls: readonly AppendCall[]): Promise<void> {
    const { log } = this
    const segment = this.#activeSegment
    const segmentCount = log.segments.length
    let bytes = 0
    for (const { batches } of calls) for (const { length } of batches) bytes += length
    try {
      this.ensureSound()
      const prepared = this.#prepare(bytes)
      if (prepared !== undefined) await prepared
      this.#writeInOrder(calls)
      // Queued calls keep their batches in the encoder's buffer, so it is reused only if there are
      // none.
      if (this.#jobs.length === 0) this.#encoder.reuseMemory()
      if (log.pending !== undefined) await this.#settle()
      if (this.#settings.sync) await this.#sync()
      else this.#hasUnsyncedAppends = true
    } catch (error) {
      await this.#fail(error)
      for (const { reject } of calls) reject(error)
      return
    }
    this.endOffset = log.logEndOffset
    this.#onChange('appended')
    const behind = this.#checkpointer.onAppended(
      bytes,
      Math.max(0, log.segments.length - segmentCount),
    )
    if (behind !== undefined) await behind
    // Without a timer, the cleanup runs after each roll, and the calls wait for it.
    if (this.#activeSegment !== segment && this.#settings.cleanupIntervalMs === undefined)
      await this.#cleanUp()
    for (const { result, resolve, reject } of calls) {
      if (result instanceof OffsetConflictError) reject(result)
      else if (result !== undefined) resolve(result)
    }
  }

  /**
   * Starts the background syncs that a roll or the first batch of an epoch has to wait for. Returns
   * undefined if none is needed.
   */
  #prepare(bytes: number): Promise<void> | undefined {
    return this.log
      .prepareAppend({ bytes, leaderEpoch: this.#leaderEpoch, isWanted: () => true })
      ?.then(() => this.#settle())
  }

  /**
   * Writes the calls in order, and checks each `expectedOffset`. The log may refuse any call, so
   * that check is made only after all earlier calls are written.
   */
  #writeInOrder(calls: readonly AppendCall[]): void {
    let start = 0
    for (let at = 0; at < calls.length; at++) {
      const call = calls[at] as AppendCall
      const { expectedOffset } = call
      if (expectedOffset === undefined) continue
      if (start < at) this.#write(calls.slice(start, at))
      const { dir, logEndOffset } = this.log
      // `start` is the first call that is still to be written. A call with a conflict is left out.
      start = expectedOffset === logEndOffset ? at : at + 1
      if (start === at) continue
      call.result = new OffsetConflictError(
        `the append expects offset ${expectedOffset}, but the log ends at ${logEndOffset}`,
        {
          file: dir,
          offset: expectedOffset,
          logEndOffset,
          hint: 'read what has changed, and decide again',
        },
      )
    }
    if (start < calls.length) this.#write(start === 0 ? calls : calls.slice(start))
  }

  /**
   * Appends the batches of the calls, and sets each call's `result`. It rejects the calls that the
   * log refuses, and throws if the log itself fails.
   */
  #write(calls: readonly AppendCall[]): void {
    const { log } = this
    const leaderEpoch = this.#leaderEpoch
    // The log refuses a single batch as a whole, so only a call with several batches is checked
    // first.
    const accepted = calls.filter((call) => call.batches.length < 2 || this.#isAcceptable(call))
    const appends: LogAppend[] = []
    for (const { batches, trustsRecords } of accepted)
      for (const bytes of batches)
        appends.push({ bytes, leaderEpoch, trustsRecords, trustsChecksum: true })
    let lastOffset = log.logEndOffset - 1n
    const outcomes = log.appendAllAsLeader(appends)
    for (const outcome of outcomes)
      if ('error' in outcome && (outcome.error instanceof StorageIoError || !log.isOpen))
        throw outcome.error
    let end = 0
    for (const call of accepted) {
      end += call.batches.length
      // There is one outcome for each batch, and that of a call's last batch stands for the call.
      const outcome = call.batches.length === 0 ? undefined : outcomes[end - 1]
      if (outcome !== undefined && 'error' in outcome) {
        call.reject(withLibraryHint(outcome.error))
        continue
      }
      const firstOffset = lastOffset + 1n
      lastOffset = outcome?.info.lastOffset ?? lastOffset
      call.result = { firstOffset, lastOffset }
    }
  }

  /** Rejects a call before any of its batches is written, if the log would refuse one of them. */
  #isAcceptable({ batches, reject }: AppendCall): boolean {
    try {
      for (const bytes of batches) this.log.checkAsLeader(bytes)
      return true
    } catch (error) {
      reject(withLibraryHint(error))
      return false
    }
  }

  get #activeSegment(): LogSegment {
    return this.log.segments.at(-1) as LogSegment
  }

  async #sync(): Promise<void> {
    const synced = syncInBackground(this.#activeSegment.file)
    try {
      this.log.ensureInPlace()
    } finally {
      await synced
    }
  }

  /** Syncs the appends that have resolved without a sync, as they do with `sync: false`. */
  async #syncResolved(): Promise<void> {
    if (this.#hasUnsyncedAppends) await this.#sync()
    this.#hasUnsyncedAppends = false
  }

  /** Waits for the log's background syncs, and throws their failure. */
  async #settle(): Promise<void> {
    while (this.log.pending !== undefined) await this.log.pending
    if (this.#failure !== undefined) throw this.#failure as Error
  }

  /** Runs work that writes to the disk, and fails the log if the work throws. */
  async #writing(work: () => Promise<void>): Promise<void> {
    this.ensureSound()
    try {
      await work()
    } catch (error) {
      // A truncation that finds no room to copy a linked segment has changed nothing.
      if (!(error instanceof SharedFileError && this.log.isOpen)) await this.#fail(error)
      throw error
    }
  }

  /**
   * Gives up the log after a failure: it stops the background work, rolls back the unfinished
   * appends and releases the lock.
   */
  async #fail(error: unknown): Promise<void> {
    if (this.#isAbandoned) return
    this.#isAbandoned = true
    this.#failure ??= error
    this.#onChange('failed')
    await this.#endBackgroundWork()
    clearTimeout(this.#timer)
    const { writer } = this.#leader
    // The failed log is rolled back to its last finished append, but not below the stored recovery
    // point. A recovery point beyond the log end would later be taken as proof of a loss.
    const recoveryPoint = (writer.offsets.recoveryPoint?.batch.lastOffset ?? -1n) + 1n
    this.log.failFrom(highest(this.endOffset, recoveryPoint))
    try {
      writer.abandon()
    } catch (second) {
      // A disk that has failed may fail again, and the caller is to see the first error.
      if (!(second instanceof KafkatsError)) throw second
    }
  }
}
