/**
 * Runs retention and compaction for a log that was opened with `openLog`. A pass is one run of
 * Kafka's log cleaner over a range of the log. Reads that follow the log can limit a pass with
 * their pins (open-log/read-pins.ts). A note is a message for the `onNote` callback
 * of the application.
 */
import { lowest } from '../base/collections/highest.ts'
import { awaitInSteps, type Steps } from '../base/concurrency/steps.ts'
import {
  BatchWorkers,
  cleanableRange,
  type CleanableRange,
  type ConfigProperties,
  isWorthCleaning,
  type Log,
  type PartitionWriter,
} from '../storage/index.ts'
import { CorruptBatchError } from '../base/errors.ts'
import { nextTurn, performance } from '../base/platform/timers.ts'
import { messageOf } from '../base/platform/system-errors.ts'
import { hasPolicy } from '../kafka/internal-topics/placement/destination-configs.ts'
import { absenceText } from '../sources/losses/absence.ts'
import { MissingOffsets } from '../sources/losses/missing-offsets.ts'
import type { LogSettings } from './arguments.ts'
import type { Checkpointer } from './checkpointer.ts'
import { type ReadPin, ReadPins } from './read-pins.ts'

/** Whether the configs that were given to `openLog` ask for retention or compaction. */
export function asksForCleanup(config: ConfigProperties): boolean {
  const limits = [config['retention.ms'], config['retention.bytes']]
  return asksForCompaction(config) || limits.some((limit) => Number(limit) >= 0)
}

export function asksForCompaction(config: ConfigProperties): boolean {
  return hasPolicy(config, 'compact')
}

/**
 * The bounds of the time for which the cleaner runs before it lets the application's other work
 * run.
 */
const SHORTEST_SLICE_MS = 2
const LONGEST_SLICE_MS = 50

/** A pass of the cleaner that `compact()` has begun. */
interface RequestedPass {
  /** The offset below which the pass may compact. */
  readonly endOffset: bigint
  /**
   * Resolves to the offset that the pass reached, which is below `endOffset` if its offset map
   * filled up, or to undefined if the pass was stopped.
   */
  readonly cleanerOffset: Promise<bigint | undefined>
}

/**
 * Runs the retention and the compaction that the application has asked for. A failure is reported
 * as a note, because there is no call to reject. The exception is a pass that `compact()` has
 * requested, which rejects that call.
 */
export class Cleanup {
  readonly #writer: PartitionWriter
  readonly #checkpointer: Checkpointer
  readonly #settings: LogSettings
  readonly pins: ReadPins
  /**
   * The latest pass of the cleaner. The promise resolves when the pass has ended, and never
   * rejects.
   */
  pass: Promise<unknown> = Promise.resolve()
  /**
   * The latest failure, or undefined. It is not reported again if the next run fails with the same
   * message.
   */
  failure: unknown
  #isStopped = false
  /**
   * The log start offset at the time when damage was found. No pass begins until the log start
   * changes or the cleanup is stopped, because it would only find the damage again.
   */
  #damagedAt: bigint | undefined

  /**
   * @param onDue asks the writer to call {@link begin} again, because a read that limited a pass
   * has ended. It is not called if a timer runs the cleanup anyway.
   */
  constructor(
    writer: PartitionWriter,
    checkpointer: Checkpointer,
    settings: LogSettings,
    onDue: () => void,
  ) {
    this.#writer = writer
    this.#checkpointer = checkpointer
    this.#settings = settings
    this.pins = new ReadPins(writer.log.config.deleteRetentionMs, () => {
      if (!this.#hasTimer) onDue()
    })
  }

  get #hasTimer(): boolean {
    return this.#settings.cleanupIntervalMs !== undefined
  }

  /**
   * Runs retention, and begins a {@link pass} if one is due. The caller must not change the log
   * until the returned promise resolves.
   */
  async begin(now: bigint): Promise<void> {
    this.#isStopped = false
    try {
      const range = await this.#run(this.#prepare(now))
      if (range === undefined) return
      const end = range.firstUncleanableOffset
      // A read may have begun since the range was chosen.
      if (this.pins.limit(end, now) === end)
        this.pass = this.#compact(range, now, this.#hasTimer).catch(this.#noteFailure)
    } catch (error) {
      this.#noteFailure(error)
    }
  }

  /**
   * Runs retention and begins a pass for `compact()`. Unlike {@link begin}, it first rolls the
   * active segment if that has records below `goal`, and it begins a pass however little of the log
   * is dirty.
   * @returns undefined if the pin of a read forbids the pass for now
   */
  async beginRequested(goal: bigint, now: bigint): Promise<RequestedPass | undefined> {
    const { log, offsets } = this.#writer
    this.#isStopped = false
    if ((log.segments.at(-1)?.baseOffset ?? 0n) < goal) await this.#run(log.rollInSteps())
    await this.#run(this.#retain())
    const range = cleanableRange(log, { checkpoint: offsets.cleanerOffset, now })
    const endOffset = range.firstUncleanableOffset
    // No segment lies below the first uncleanable offset, so there is nothing to compact.
    if (endOffset === log.segments[0]?.baseOffset)
      return { endOffset, cleanerOffset: Promise.resolve(endOffset) }
    if (!this.pins.anyEndsBefore(endOffset)) await this.#run(this.#prepareRewrite(endOffset))
    // A read may also have begun during that preparation.
    if (this.pins.anyEndsBefore(endOffset)) {
      const pins = this.pins.longPins(endOffset, now)
      if (pins.length > 0) this.#warnOfLongPins(pins)
      return undefined
    }
    const request = {
      // The cleaner stops at the end of the dirty range. A clean log therefore gets a dirty range
      // of one offset, or its expired tombstones would not be removed.
      firstDirtyOffset: lowest(range.firstDirtyOffset, endOffset - 1n),
      firstUncleanableOffset: endOffset,
      removesBelow: log.logStartOffset,
      keepsTombstonesFrom: this.pins.neededTombstonesFrom(now),
    }
    const cleanerOffset = this.#compact(request, now, true)
    this.pass = cleanerOffset.catch((error: unknown) => void (this.failure = error))
    return { endOffset, cleanerOffset }
  }

  /**
   * Stops the running pass, before a truncation or the close. The segments that the pass has
   * already replaced stay compacted.
   */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.pass
    this.#damagedAt = undefined
  }

  *#retain(): Steps<void> {
    const { log } = this.#writer
    yield* log.deleteOldSegmentsInSteps(Infinity)
    yield log.pending
  }

  /** Runs retention, and returns the range to compact, or undefined if no pass is due. */
  *#prepare(now: bigint): Steps<CleanableRange | undefined> {
    const { log, offsets, logDir } = this.#writer
    yield* this.#retain()
    const { logStartOffset, segments } = log
    if (!asksForCompaction(this.#settings.config) || this.#damagedAt === logStartOffset)
      return undefined
    // Outside a log directory, the stored log start is confirmed by the position of a batch. The
    // cleaner moves all batches but those of the active segment, so compaction waits until that
    // segment has one.
    const hidesRecords = logDir === undefined && logStartOffset > (segments[0]?.baseOffset ?? 0n)
    if (hidesRecords && segments.at(-1)?.size === 0) return undefined
    const activeBase = segments.at(-1)?.baseOffset ?? 0n
    const unlimited = { checkpoint: offsets.cleanerOffset, now }
    const from = { ...unlimited, limit: this.pins.limit(activeBase, now) }
    const range = cleanableRange(log, from)
    if (!(yield* isWorthCleaning(log, range, from))) {
      // The application is warned of a slow read only if a pass would be due without the pins.
      const pins = this.pins.longPins(activeBase, now)
      if (
        pins.length > 0 &&
        (yield* isWorthCleaning(log, cleanableRange(log, unlimited), unlimited))
      )
        this.#warnOfLongPins(pins)
      return undefined
    }
    yield* this.#prepareRewrite(range.firstUncleanableOffset)
    return range
  }

  *#prepareRewrite(endOffset: bigint): Steps<void> {
    if (!this.#settings.acceptLoss) refuseLoss(this.#writer.log)
    // The recovery point must pass the segments first. A recovery of compacted segments would miss
    // the transaction markers that have expired.
    yield* awaitInSteps(this.#checkpointer.raiseRecoveryPoint({ compactedBelow: endOffset }))
  }

  #warnOfLongPins(pins: readonly ReadPin[]): void {
    for (const pin of pins) pin.isNoted = true
    this.#settings.onNote(
      `the compaction of ${this.#writer.log.dir} waits for a read that has been unfinished for over a minute; if that read is no longer needed, call return() on its iterator`,
    )
  }

  /**
   * Runs one pass of the cleaner, and then stores the recovery point and the cleaner offset.
   * @returns the new cleaner offset, or undefined if the pass was stopped
   */
  async #compact(
    request: Parameters<Log['cleanInSteps']>[0],
    now: bigint,
    isBesideAppends: boolean,
  ): Promise<bigint | undefined> {
    this.pins.beginPass(request.firstUncleanableOffset, now)
    // With codec workers, the cleaner also leaves its syncs to other threads.
    const codecs = isBesideAppends ? new BatchWorkers() : undefined
    let cleanerOffset: bigint | undefined
    try {
      const result = await this.#run(this.#writer.log.cleanInSteps({ ...request, codecs }))
      return (cleanerOffset = result?.endOffset)
    } finally {
      this.pins.endPass()
      codecs?.close()
      await this.#checkpointer.raiseRecoveryPoint({ cleanerOffset })
    }
  }

  /**
   * Runs steps in time slices, between which the event loop runs. Each slice is as long as the
   * application's work before it, within the bounds, so that the cleanup keeps up with the appends.
   * Returns undefined if the cleanup is stopped meanwhile.
   */
  async #run<Result>(steps: Steps<Result | undefined>): Promise<Result | undefined> {
    let sliceEndMs = performance.now() + SHORTEST_SLICE_MS
    for (;;) {
      const step = this.#isStopped ? steps.return(undefined) : steps.next()
      if (step.done === true) return step.value
      const pausedMs = performance.now()
      // A step yields a promise that it must wait for, or undefined if it only offers a pause.
      if (step.value === undefined && pausedMs < sliceEndMs) continue
      await step.value
      await nextTurn()
      const nowMs = performance.now()
      sliceEndMs = nowMs + Math.min(Math.max(nowMs - pausedMs, SHORTEST_SLICE_MS), LONGEST_SLICE_MS)
    }
  }

  readonly #noteFailure = (error: unknown): void => {
    const { dir, logStartOffset } = this.#writer.log
    if (error instanceof CorruptBatchError) this.#damagedAt = logStartOffset
    if (this.failure === undefined || messageOf(error) !== messageOf(this.failure))
      this.#settings.onNote(`retention or compaction of ${dir} has failed: ${messageOf(error)}`)
    this.failure = error
  }
}

/**
 * Throws CorruptBatchError if offsets between two segments are lost. The cleaner would merge the
 * segments around them, and the loss would then look like compaction.
 */
function refuseLoss({ fs, dir }: Log): void {
  const absences = new MissingOffsets({ fs, dir, isCleaned: true }).within()
  const lost = absences.find(({ fate, where }) => fate === 'lost' && where === 'between')
  if (lost !== undefined) throw new CorruptBatchError(absenceText(lost), { file: dir })
}
