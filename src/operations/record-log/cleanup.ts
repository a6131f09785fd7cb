import { lowest } from '../../base/collections/highest.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import {
  BatchWorkers,
  cleanableRange,
  type CleanableRange,
  type ConfigProperties,
  isWorthCleaning,
  type Log,
  type PartitionWriter,
} from '../../storage/index.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { nextTurn, performance } from '../../base/platform/timers.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { absenceText } from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import type { LogSettings } from './arguments.ts'
import type { Checkpointer } from './checkpointer.ts'
import { type ReadHold, ReadHolds } from './read-holds.ts'

/** Whether a program's configs ask for retention or compaction. */
export function asksForCleanup(config: ConfigProperties): boolean {
  const limits = [config['retention.ms'], config['retention.bytes']]
  return asksForCompaction(config) || limits.some((limit) => Number(limit) >= 0)
}

export function asksForCompaction(config: ConfigProperties): boolean {
  return config['cleanup.policy']?.includes('compact') === true
}

/** A pass of the cleaner lets the program's other work run at least this often. */
const SHORTEST_SLICE_MS = 2
const LONGEST_SLICE_MS = 50

/** A pass of the cleaner that `compact()` has begun. */
interface RequestedPass {
  /** The offset below which the pass may compact. */
  readonly endOffset: bigint
  /** Resolves to how far the pass got before its map of keys was full, or to undefined if it was ended. */
  readonly cleanerOffset: Promise<bigint | undefined>
}

/**
 * Runs the retention and the compaction that a program has asked for. Their failure is a note,
 * because it belongs to no append. Only a pass of `compact()` rejects instead.
 */
export class Cleanup {
  readonly #writer: PartitionWriter
  readonly #checkpointer: Checkpointer
  readonly #settings: LogSettings
  readonly holds: ReadHolds
  /** The last pass of the cleaner. It never rejects. */
  pass: Promise<unknown> = Promise.resolve()
  /** The last failure. It is not noted again if the timer meets it again. */
  failure: unknown
  #isStopped = false
  /** The log start at which damage was found. Until records are removed, a pass would only find it again. */
  #damagedAt: bigint | undefined

  /** @param onDue asks for another {@link begin} where no timer does, because a read that has limited a pass has ended */
  constructor(
    writer: PartitionWriter,
    checkpointer: Checkpointer,
    settings: LogSettings,
    onDue: () => void,
  ) {
    this.#writer = writer
    this.#checkpointer = checkpointer
    this.#settings = settings
    this.holds = new ReadHolds(writer.log.config.deleteRetentionMs, () => {
      if (!this.#hasTimer) onDue()
    })
  }

  get #hasTimer(): boolean {
    return this.#settings.cleanupIntervalMs !== undefined
  }

  /** Runs retention, and begins a {@link pass} if one is due. Nothing else may change the log until it resolves. */
  async begin(now: bigint): Promise<void> {
    this.#isStopped = false
    try {
      const range = await this.#run(this.#prepare(now))
      if (range === undefined) return
      const end = range.firstUncleanableOffset
      // A read may have begun since the range was chosen.
      if (this.holds.limit(end, now) === end)
        this.pass = this.#compact(range, now, this.#hasTimer).catch(this.#note)
    } catch (error) {
      this.#note(error)
    }
  }

  /**
   * Like {@link begin}, but it rolls a segment that has records below `goal`, and begins a pass
   * however little of the log is dirty.
   * @returns undefined if a read forbids the pass for now
   */
  async beginRequested(goal: bigint, now: bigint): Promise<RequestedPass | undefined> {
    const { log, offsets } = this.#writer
    this.#isStopped = false
    if ((log.segments.at(-1)?.baseOffset ?? 0n) < goal) await this.#run(log.rollInSteps())
    await this.#run(this.#retain())
    const range = cleanableRange(log, { checkpoint: offsets.cleanerOffset, now })
    const endOffset = range.firstUncleanableOffset
    if (endOffset === log.segments[0]?.baseOffset)
      return { endOffset, cleanerOffset: Promise.resolve(endOffset) }
    if (!this.holds.anyEndsBefore(endOffset)) await this.#run(this.#prepareRewrite(endOffset))
    // A read may also have begun during that preparation.
    if (this.holds.anyEndsBefore(endOffset)) {
      const holds = this.holds.longHolds(endOffset, now)
      if (holds.length > 0) this.#noteHolds(holds)
      return undefined
    }
    const request = {
      // A pass ends with its dirty part, so a clean log needs one to lose its expired tombstones.
      firstDirtyOffset: lowest(range.firstDirtyOffset, endOffset - 1n),
      firstUncleanableOffset: endOffset,
      removesBelow: log.logStartOffset,
      keepsTombstonesFrom: this.holds.neededTombstonesFrom(now),
    }
    const cleanerOffset = this.#compact(request, now, true)
    this.pass = cleanerOffset.catch((error: unknown) => void (this.failure = error))
    return { endOffset, cleanerOffset }
  }

  /** Ends the pass before a truncation or the close. The segments that it has replaced stay compacted. */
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

  *#prepare(now: bigint): Steps<CleanableRange | undefined> {
    const { log, offsets, root } = this.#writer
    yield* this.#retain()
    const { logStartOffset, segments } = log
    if (!asksForCompaction(this.#settings.config) || this.#damagedAt === logStartOffset)
      return undefined
    // While the cleaner moves the other batches, only one in the active segment confirms the log start.
    const hidesRecords = root === undefined && logStartOffset > (segments[0]?.baseOffset ?? 0n)
    if (hidesRecords && segments.at(-1)?.size === 0) return undefined
    const activeBase = segments.at(-1)?.baseOffset ?? 0n
    const unlimited = { checkpoint: offsets.cleanerOffset, now }
    const from = { ...unlimited, limit: this.holds.limit(activeBase, now) }
    const range = cleanableRange(log, from)
    if (!(yield* isWorthCleaning(log, range, from))) {
      const holds = this.holds.longHolds(activeBase, now)
      if (
        holds.length > 0 &&
        (yield* isWorthCleaning(log, cleanableRange(log, unlimited), unlimited))
      )
        this.#noteHolds(holds)
      return undefined
    }
    yield* this.#prepareRewrite(range.firstUncleanableOffset)
    return range
  }

  *#prepareRewrite(endOffset: bigint): Steps<void> {
    if (!this.#settings.acceptLoss) refuseLoss(this.#writer.log)
    // A recovery of compacted segments would miss the markers that have expired.
    yield* awaitInSteps(this.#checkpointer.raiseRecoveryPoint({ compactedBelow: endOffset }))
  }

  #noteHolds(holds: readonly ReadHold[]): void {
    for (const hold of holds) hold.isNoted = true
    this.#settings.onNote(
      `the compaction of ${this.#writer.log.dir} waits for a read that has been unfinished for over a minute; if that read is no longer needed, call return() on its iterator`,
    )
  }

  /** @returns the new cleaner offset, or undefined if the pass was ended */
  async #compact(
    request: Parameters<Log['cleanInSteps']>[0],
    now: bigint,
    isBesideAppends: boolean,
  ): Promise<bigint | undefined> {
    this.holds.beginPass(request.firstUncleanableOffset, now)
    // With these the cleaner also leaves its syncs to other threads.
    const codecs = isBesideAppends ? new BatchWorkers() : undefined
    let cleanerOffset: bigint | undefined
    try {
      const result = await this.#run(this.#writer.log.cleanInSteps({ ...request, codecs }))
      return (cleanerOffset = result?.endOffset)
    } finally {
      this.holds.endPass()
      codecs?.close()
      await this.#checkpointer.raiseRecoveryPoint({ cleanerOffset })
    }
  }

  /** The steps get as much time as the program has just taken, so that they keep up with its appends. */
  async #run<Result>(steps: Steps<Result | undefined>): Promise<Result | undefined> {
    let sliceEndMs = performance.now() + SHORTEST_SLICE_MS
    for (;;) {
      const step = this.#isStopped ? steps.return(undefined) : steps.next()
      if (step.done === true) return step.value
      const pausedMs = performance.now()
      if (step.value === undefined && pausedMs < sliceEndMs) continue
      await step.value
      await nextTurn()
      const nowMs = performance.now()
      sliceEndMs = nowMs + Math.min(Math.max(nowMs - pausedMs, SHORTEST_SLICE_MS), LONGEST_SLICE_MS)
    }
  }

  readonly #note = (error: unknown): void => {
    const { dir, logStartOffset } = this.#writer.log
    if (error instanceof CorruptBatchError) this.#damagedAt = logStartOffset
    if (this.failure === undefined || messageOf(error) !== messageOf(this.failure))
      this.#settings.onNote(`retention or compaction of ${dir} has failed: ${messageOf(error)}`)
    this.failure = error
  }
}

/** The cleaner would merge the segments around lost offsets, which then look compacted. */
function refuseLoss({ fs, dir }: Log): void {
  const absences = new MissingOffsets({ fs, dir, isCleaned: true }).within()
  const lost = absences.find(({ fate, where }) => fate === 'lost' && where === 'between')
  if (lost !== undefined) throw new CorruptBatchError(absenceText(lost), { file: dir })
}
