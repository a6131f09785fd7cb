import { highest } from '../../base/collections/highest.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'
import {
  type EpochEntry,
  knownEpochs,
  offsetOfFileName,
  segmentBases,
  SwapView,
} from '../../storage/index.ts'
import { type Absence as MissingRange, absenceReasonOf } from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import type { RankedReplica } from '../../sources/locate/cluster/replicas.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { type ReplicaPosition, type DamagedReplicaBytes, ReplicaCursor } from './replica-cursor.ts'
import { MAX_DAMAGE } from './replica-diff.ts'

/**
 * Offsets of a replica that are damaged, or that are missing although nothing should have removed
 * them.
 */
export interface DamagedOffsets {
  readonly firstOffset: bigint
  /** The last offset, inclusive. Null if it is unknown, as at the end of a log. */
  readonly lastOffset: bigint | null
  /** The place where the damaged bytes begin, or null if the batches are missing altogether. */
  readonly place: ReplicaPosition | null
  readonly message: string
}

/**
 * The reason why a replica lacks an offset:
 * - `removed`: retention or compaction has removed it.
 * - `incomplete`: another rewrite, such as `erase`, has removed it.
 * - `damaged`: it lies in damaged bytes or in a lost range.
 * - `behind`: the log ends before it.
 */
export type ReplicaAbsence = 'removed' | 'incomplete' | 'damaged' | 'behind'

/**
 * A {@link ReplicaCursor} that also keeps track of the gap and the leader epoch before its current
 * batch. It can therefore say why its replica lacks an offset that another replica has, and it
 * collects the replica's damage on the way.
 */
export class ReplicaLog extends ReplicaCursor {
  /** The first offset that retention has left. */
  readonly startOffset: bigint
  readonly damage: DamagedOffsets[] = []
  /** The number of further damaged ranges that `damage` does not list. */
  moreDamage = 0
  /**
   * The number of offsets that cannot be read, not counting damage whose last offset is unknown.
   */
  unreadableOffsets = 0n
  /**
   * The leader epoch of the current batch, or of the last batch once the log has ended. A damaged
   * epoch is corrected.
   */
  epoch = NO_PARTITION_LEADER_EPOCH
  /**
   * Decides whether absent offsets are lost, or were removed on purpose. Its answer is the `fate`
   * of a range.
   */
  readonly #missing: MissingOffsets
  /**
   * The offsets that are lost before the first segment. They are reported when the cursor reaches
   * the first batch.
   */
  #lostStart: MissingRange | undefined
  /** The leader epoch of the last batch of the whole log. */
  readonly #lastEpoch: number
  /** The base offset of the last segment. */
  readonly #lastSegmentBase: bigint
  readonly #epochs: readonly EpochEntry[]
  readonly #headerCheck: HeaderCheck
  /** The first damage that the cursor skipped on its way to the current batch. */
  readonly #skipped: { damage?: DamagedReplicaBytes | undefined }
  #previousEpoch = NO_PARTITION_LEADER_EPOCH
  /** The offset after the previous batch. */
  #nextOffset: bigint
  /** The damage or loss just before the current batch, if any was reported. */
  #gap: DamagedOffsets | undefined
  /**
   * Whether the current gap was judged again, with the knowledge that another replica has records
   * in it.
   */
  #isJudgedByReplica = false
  /** The offset after those that are lost at the log end, or 0 if none are. */
  #lostEndOffset = 0n
  #segment = { file: '', baseOffset: 0n }
  #records: Iterator<LogRecord, void> | undefined
  #record: LogRecord | void = undefined

  /** @param from the offset at which the log is taken to begin */
  constructor(
    { path: partition, lastEpoch }: Pick<RankedReplica, 'path' | 'lastEpoch'>,
    from = 0n,
  ) {
    // The callback writes into a separate object, because `this` cannot be used before `super` has
    // returned.
    const skipped: { damage?: DamagedReplicaBytes | undefined } = {}
    super(partition, (damage) => (skipped.damage ??= damage), from)
    const { dir } = partition
    const fs = SwapView.over(partition.fs, dir)
    const bases = segmentBases(fs, dir)
    const [firstSegment = 0n] = bases
    this.#skipped = skipped
    this.#missing = new MissingOffsets(partition)
    const start = this.#missing.atStart()
    this.#lostStart = start?.fate === 'lost' && start.to > from ? start : undefined
    this.#lastEpoch = lastEpoch
    // Offsets that are lost before the first segment count as part of the log, so that they appear
    // as damage and not as removed by retention.
    this.startOffset = highest(
      from,
      this.#lostStart?.from ?? highest(firstSegment, this.logStartOffset),
    )
    this.#nextOffset = this.startOffset
    this.#lastSegmentBase = bases.at(-1) ?? 0n
    this.#epochs = knownEpochs(fs, dir)
    this.#headerCheck = HeaderCheck.ofPartition(fs, dir)
  }

  override advance(): void {
    if (this.batch !== undefined) this.#nextOffset = this.batch.lastOffset + 1n
    this.#previousEpoch = this.epoch
    this.#gap = this.#records = undefined
    super.advance()
    const { batch, place } = this
    if (place !== undefined && place.file !== this.#segment.file) {
      this.#segment = { file: place.file, baseOffset: offsetOfFileName(place.file) ?? 0n }
    }
    this.#checkGap()
    if (batch !== undefined && place !== undefined) this.#checkEpoch(batch, place)
  }

  /**
   * Reports the damaged bytes or lost offsets between the previous batch and the current one, or at
   * the end of the log.
   */
  #checkGap(): void {
    const { damage } = this.#skipped
    this.#skipped.damage = undefined
    if (damage !== undefined) {
      this.#reportGap(damage.message, { file: damage.file, position: damage.position })
    } else this.#reportIfLost(this.#lostStart ?? this.#judgeGap(false))
    this.#lostStart = undefined
    this.#isJudgedByReplica = false
    if (this.batch === undefined && this.#gap === undefined) this.#checkEnd()
  }

  /** Reports the offsets that are lost after the last batch, if there are any. */
  #checkEnd(): void {
    const end = this.#missing.atEnd(highest(this.#nextOffset, this.#lastSegmentBase))
    if (end?.fate !== 'lost') return
    this.#lostEndOffset = end.to
    this.#report({
      firstOffset: end.from,
      lastOffset: end.to - 1n,
      place: null,
      message: absenceReasonOf(end),
    })
  }

  /**
   * Corrects and reports a damaged leader epoch. No checksum covers it, and a flipped bit must not
   * be mistaken for a divergence.
   */
  #checkEpoch(batch: Batch, place: ReplicaPosition): void {
    const end = place.position + batch.sizeInBytes
    const right = this.#headerCheck.correctEpoch(batch, { segment: this.#segment.baseOffset, end })
    this.epoch = right ?? batch.partitionLeaderEpoch
    if (right === undefined) return
    const message = `the leader epoch is ${batch.partitionLeaderEpoch} instead of ${right}`
    this.#report({ firstOffset: batch.baseOffset, lastOffset: batch.lastOffset, place, message })
  }

  /** The end, exclusive, of the offsets between the previous batch and the current one. */
  get #gapEnd(): bigint {
    return this.batch?.baseOffset ?? this.#lastSegmentBase
  }

  /**
   * Asks what became of the offsets between the previous batch and the start of the current
   * segment. `isInReplica` says that another replica has records there.
   */
  #judgeGap(isInReplica: boolean): MissingRange | undefined {
    const to = this.batch === undefined ? this.#lastSegmentBase : this.#segment.baseOffset
    return this.#missing.between({ from: this.#nextOffset, to }, isInReplica)
  }

  #reportIfLost(range: MissingRange | undefined): void {
    if (range?.fate === 'lost') this.#reportGap(absenceReasonOf(range))
  }

  /** Records all offsets between the previous batch and the current one as unreadable. */
  #reportGap(message: string, place: ReplicaPosition | null = null): void {
    const [firstOffset, end] = [this.#nextOffset, this.#gapEnd]
    if (end > firstOffset) this.unreadableOffsets += end - firstOffset
    this.#gap = { firstOffset, lastOffset: end > firstOffset ? end - 1n : null, place, message }
    this.#report(this.#gap)
  }

  #report(damage: DamagedOffsets): void {
    if (this.damage.length < MAX_DAMAGE) this.damage.push(damage)
    else this.moreDamage++
  }

  /**
   * Returns the first record of the current batch at or after an offset. The offsets of successive
   * calls must not decrease.
   */
  recordFrom(offset: bigint): LogRecord | undefined {
    const from = offset > this.startOffset ? offset : this.startOffset
    if (this.#records === undefined) {
      this.#records = this.batch?.records()
      this.#record = this.#records?.next().value
    }
    while (this.#record !== undefined && this.#record.offset < from) {
      this.#record = this.#records?.next().value
    }
    return this.#record ?? undefined
  }

  /**
   * Returns whether this replica's leader epochs rule out that it ever had, or will have, a record
   * of this epoch at this offset.
   */
  contradicts(offset: bigint, epoch: number): boolean {
    if (epoch === NO_PARTITION_LEADER_EPOCH || this.epoch === NO_PARTITION_LEADER_EPOCH)
      return false
    // Epochs never decrease along a log, so the record's epoch must lie between those of the
    // batches around it.
    if (epoch < this.#previousEpoch) return true
    if (this.batch !== undefined && epoch > this.epoch) return true
    // After compaction or damage, only the checkpoint still shows where an epoch began.
    return (
      epoch < (this.batch === undefined ? this.#lastEpoch : this.epoch) &&
      this.#epochs.some((each) => each.epoch > epoch && each.startOffset <= offset)
    )
  }

  /**
   * Returns why this replica lacks an offset that another replica with the same history has. A gap
   * that has no explanation is added to `damage`.
   */
  explainAbsence(offset: bigint): ReplicaAbsence {
    if (offset < this.startOffset) return 'removed'
    const isInGap = offset < this.#gapEnd
    // The offset is past the last batch. The log is only behind, unless its end is damaged or lost.
    if (!isInGap && this.batch === undefined)
      return this.#gap?.lastOffset === null || offset < this.#lostEndOffset ? 'damaged' : 'behind'
    // The gap looked harmless by itself, but another replica has records in it, so it is judged
    // once more.
    if (isInGap && this.#gap === undefined && !this.#isJudgedByReplica) {
      this.#isJudgedByReplica = true
      this.#reportIfLost(this.#judgeGap(true))
    }
    if (isInGap && this.#gap !== undefined) return 'damaged'
    // The offset is neither damaged nor lost, so a rewrite of the segment has removed it.
    return this.isCompacted ? 'removed' : 'incomplete'
  }

  /** Whether the topic is compacted, or once was. */
  get isCompacted(): boolean {
    return this.#missing.isCompacted
  }

  /**
   * Returns whether the offset is in the current gap, and so among the {@link unreadableOffsets}.
   */
  isUnreadable(offset: bigint): boolean {
    return this.#gap !== undefined && offset >= this.#nextOffset && offset < this.#gapEnd
  }

  override close(): void {
    super.close()
    this.#headerCheck.close()
  }
}
