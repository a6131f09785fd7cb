/**
 * Applies fetch responses to one partition of a mirror, and reports the offsets that the cluster
 * deleted or compacted before they could be copied.
 */
import { basename } from 'node:path'
import { highest } from '../base/collections/highest.ts'
import { type LeaderRange, PartitionCopy } from '../kafka/client/replica-fetcher/partition-copy.ts'
import { divergingEpochOf } from '../kafka/client/replica-fetcher/replica-fetch.ts'
import { CorruptBatchError } from '../base/errors.ts'
import { isRepartitionTopic } from '../kafka/internal-topics/internal-topics.ts'
import { restoreCommand } from '../kafka/internal-topics/placement/mirror-retired-records.ts'
import type { PartitionData } from '../kafka/protocol/messages/fetch-response.ts'
import { batchesIn } from '../records/batches.ts'
import { copyToStrayDir } from '../server/adopt/copy-partition.ts'
import { batchFrom, type Log } from '../storage/index.ts'
import type { DelayedDeletions } from './delayed-deletions.ts'
import { fillGap } from './gap.ts'
import type { MirrorLeases } from './leases.ts'
import { repeatsStart } from './repeated-start.ts'

interface MirrorCopyOptions {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly log: Log
  readonly deletions: DelayedDeletions
  /** The previous log end offset, if the mirror has lost the end of this log. */
  readonly lostEndOffset: bigint | undefined
  /**
   * The offset at which the records end that a restore has sent from this copy, if the cluster has
   * deleted them again.
   */
  readonly restoredEndOffset: bigint | undefined
  readonly leases: MirrorLeases
  readonly now: () => number
  readonly onNote: (text: string) => void
  /** Called with the number of offsets that the copy had, and removed because the cluster has deleted them. */
  readonly onRemoved: (offsetCount: bigint) => void
  /**
   * Returns whether the mirror has ever had all of the topic. Offsets that were deleted before then
   * do not count as a gap.
   */
  readonly wasComplete: () => boolean
  /** Called before the copy skips offsets that the cluster has deleted, and that the mirror has never had. */
  readonly onGap: (firstOffset: bigint, lastOffset: bigint) => void
  /** Called before a copy that is not empty skips offsets that the cluster has compacted away. */
  readonly onCleaned: () => void
  /**
   * Called at most once, if compacted offsets lie in the end of the log that the mirror has lost.
   */
  readonly onCleanedEnd: () => void
  /** Called when the copy first reaches the high watermark. */
  readonly onCaughtUp: () => void
}

/**
 * A partition of a mirror. Unlike a follower replica, it saves the records that the cluster has
 * lost before it truncates them, and it can keep records that the cluster deletes.
 */
export class MirrorCopy extends PartitionCopy {
  readonly #options: MirrorCopyOptions
  /**
   * The oldest high watermark that the copy has not reached, and the time at which the leader
   * reported it.
   */
  #target: { readonly offset: bigint; readonly seenMs: number } | undefined
  /**
   * The latest time for which the copy has all records that the leader had. Undefined until this
   * run has caught up once.
   */
  completeMs: number | undefined
  /** The time at which this run last found the copy empty. */
  emptyMs: number | undefined
  #hasCleanedEnd = false

  constructor(options: MirrorCopyOptions) {
    const { log, topicId, onNote } = options
    const name = `${options.topic}-${options.partition}`
    super({
      ...options,
      // A mirror begins a new segment at its log end offset, whereas a follower begins it at the next
      // batch. The gaps that compaction leaves then lie inside segments. A gap between segments would
      // look like a lost file once the topic is no longer compacted.
      rollsAtLogEnd: true,
      beforeTruncation: (offset) => {
        const { logEndOffset, segments } = log
        const first = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0]
        const fromSegment = first?.baseOffset ?? 0n
        const savedDir = copyToStrayDir(log.dir, log.dir, { topicId, link: false, fromSegment })
        onNote(
          `the cluster has lost offsets ${offset} to ${logEndOffset - 1n} of ${name}; the mirror keeps them in ${basename(savedDir)}, and ${restoreCommand(savedDir, options.topic)} restores that`,
        )
      },
    })
    this.#options = options
  }

  /**
   * Whether a restore has a lease on the copy (mirror/leases.ts), so that nothing may be removed.
   */
  get isLeased(): boolean {
    return this.#options.leases.pathOf(this.topicId) !== undefined
  }

  /** Whether the copy has not yet regained the offsets that it has lost at its end. */
  get lacksLostEnd(): boolean {
    return this.log.logEndOffset < (this.#options.lostEndOffset ?? 0n)
  }

  /** Whether the copy has reached every high watermark that the leader has reported. */
  get isAtEnd(): boolean {
    return this.#target === undefined
  }

  override applyResponse(data: PartitionData): number {
    const { log } = this
    if (log.sizeInBytes === 0) this.emptyMs = this.#options.now()
    else if (Buffer.isBuffer(data.records)) this.#findCleaned(data.records)
    const bytes = this.#apply(data)
    if (divergingEpochOf(data) === undefined) this.#trackHighWatermark(data.highWatermark)
    return bytes
  }

  #findCleaned(records: Buffer): void {
    const { onCleaned, onCleanedEnd, lostEndOffset = 0n } = this.#options
    const intactEndOffset = endOfUncleaned(records, this.log.logEndOffset)
    if (intactEndOffset === undefined) return
    onCleaned()
    // `onCleanedEnd` concerns only compaction within the offsets that the mirror once had and lost.
    if (intactEndOffset >= lostEndOffset || this.#hasCleanedEnd) return
    this.#hasCleanedEnd = true
    onCleanedEnd()
  }

  #trackHighWatermark(highWatermark: bigint): void {
    const { logEndOffset } = this.log
    const latest = { offset: highWatermark, seenMs: this.#options.now() }
    // After an unclean election the high watermark may be lower than before.
    if (this.#target === undefined || highWatermark < this.#target.offset) this.#target = latest
    if (logEndOffset < this.#target.offset) return
    if (this.completeMs === undefined) this.#options.onCaughtUp()
    const isAtEnd = logEndOffset >= highWatermark
    this.completeMs = (isAtEnd ? latest : this.#target).seenMs
    this.#target = isAtEnd ? undefined : latest
  }

  #apply(data: PartitionData): number {
    const { deletions, onNote } = this.#options
    const { records, logStartOffset = -1n } = data
    const key = `${this.topicId}/${this.partition}`
    // The copy follows the leader's log start offset only as far as `--keep` allows, and not at all
    // under a lease. -1 leaves its log start offset as it is.
    const dueLogStartOffset =
      logStartOffset < 0n || this.isLeased ? undefined : deletions.observe(key, logStartOffset)
    if (this.#keepsRecords && Buffer.isBuffer(records)) {
      // The cluster has deleted all that the copy has, and continues with the copy's first record,
      // as it does after a restore that left no lease.
      if (logStartOffset === this.log.logEndOffset && repeatsStart(this.log, records)) {
        onNote(
          `${this.name} repeats its first record at offset ${logStartOffset}; if it was restored, this mirror has those records twice, and a new one has them once`,
        )
      }
      const taken = this.#takeEndOfBatch(records)
      if (taken > 0) return taken
    }
    return this.#countRemoved(() =>
      super.applyResponse({ ...data, logStartOffset: dueLogStartOffset ?? -1n }),
    )
  }

  /**
   * Handles a fetch offset outside the leader's log. If the leader's log starts beyond the end of
   * the copy, the copy either starts over there, as a follower does, or keeps its records and fills
   * the gap.
   */
  override outOfRange(range: LeaderRange): void {
    const { log, name } = this
    const { deletions, lostEndOffset, restoredEndOffset, wasComplete, onNote, onGap } =
      this.#options
    const follow = (): void => this.#countRemoved(() => super.outOfRange(range))
    // Retention has not overtaken the copy, so a follower's handling applies.
    if (range.logStartOffset <= log.logEndOffset) return follow()
    // Retention has overtaken a first copy, which has never been complete. That is no gap: the copy
    // starts at the leader's log start offset, and saves any records that it must keep, unless it
    // is leased or belongs to a repartition topic.
    const isBeginning = !wasComplete() && (log.sizeInBytes === 0 || this.emptyMs !== undefined)
    if (isBeginning && !this.#keepsRecords) return follow()
    if (isBeginning && !this.isLeased && !isRepartitionTopic(this.topic))
      return this.#beginAgain(range)
    // Offsets that the mirror has lost were copied once, so they are reported as a loss and not as
    // a gap.
    const first = highest(log.logEndOffset, lostEndOffset, restoredEndOffset)
    const isMissed = first < range.logStartOffset
    if (isMissed) onGap(first, range.logStartOffset - 1n)
    // The copy starts over if it has nothing to keep. With `--keep`, even an empty copy fills the
    // offsets that it has missed.
    if (!this.#keepsRecords && !(isMissed && deletions.areKept)) return follow()
    for (const offset of fillGap(log, range.logStartOffset)) {
      onNote(
        `the transaction from offset ${offset} of ${name} counts as aborted, because its end may be among those offsets`,
      )
    }
  }

  /**
   * Restarts the copy at the leader's log start offset, after retention has overtaken the first
   * run. The copy then has no gap, and the records so far are kept in a directory beside it.
   */
  #beginAgain(range: LeaderRange): void {
    const { log, name, topic, topicId } = this
    const savedDir = copyToStrayDir(log.dir, log.dir, { topicId, link: true })
    super.outOfRange(range)
    this.#options.onNote(
      `the cluster deleted the first records of ${name} while they were copied, so the copy begins at offset ${range.logStartOffset}; the mirror keeps what it had in ${basename(savedDir)}, and ${restoreCommand(savedDir, topic)} restores that`,
    )
  }

  /** Whether the copy has records that must outlast their deletion in the cluster. */
  get #keepsRecords(): boolean {
    return (this.#options.deletions.areKept || this.isLeased) && this.log.sizeInBytes > 0
  }

  /**
   * Appends the rest of a batch that straddles the log end offset. That happens after a gap, which
   * ends at the leader's log start offset, and that offset may lie inside a batch.
   * @returns the size of the whole batch, or 0 if the records do not begin with such a batch
   */
  #takeEndOfBatch(records: Buffer): number {
    const { log } = this
    const [first] = batchesIn(records)
    if (first === undefined || first.magic < 2) return 0
    if (first.baseOffset >= log.logEndOffset || first.lastOffset < log.logEndOffset) return 0
    first.ensureValid()
    log.appendEachAsFollower(batchFrom(first, log.logEndOffset).buffer)
    return first.sizeInBytes
  }

  #countRemoved<T>(change: () => T): T {
    const { logStartOffset, logEndOffset } = this.log
    const result = change()
    const end = this.log.logStartOffset < logEndOffset ? this.log.logStartOffset : logEndOffset
    if (end > logStartOffset) this.#options.onRemoved(end - logStartOffset)
    return result
  }
}

/**
 * Finds the first sign of compaction. Returns the offset after the leading batches that have a
 * record at every offset from `startOffset` on, or undefined if all batches do.
 */
function endOfUncleaned(records: Buffer, startOffset: bigint): bigint | undefined {
  let next = startOffset
  try {
    for (const batch of batchesIn(records)) {
      const { baseOffset, lastOffset, count } = batch
      if (baseOffset > next || (count ?? Infinity) <= lastOffset - baseOffset) return next
      next = lastOffset + 1n
    }
  } catch (error) {
    // The damage is reported when the batches are appended.
    if (!(error instanceof CorruptBatchError)) throw error
  }
  return undefined
}
