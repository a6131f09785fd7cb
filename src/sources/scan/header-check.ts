/**
 * Detects a damaged base offset or leader epoch in a batch header. No checksum covers these two
 * fields, so they are compared with the neighbouring batches and the other files of the partition.
 * A claim is the offsets and the epoch as a header states them, and a walk is the caller's pass
 * over the batches in order, such as a `PartitionWalk` or that of `verify`.
 */
import { join } from 'node:path'
import { countWhile, firstAbove, positionAmong } from '../../base/collections/binary-search.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  type EpochEntry,
  type FileSystem,
  knownEpochs,
  LOG_SUFFIX,
  logFileName,
  offsetsOfFiles,
  SNAPSHOT_SUFFIX,
} from '../../storage/index.ts'
import { type BatchClaim, LaterBatches } from './later-batches.ts'

/** The location of a batch. */
export interface BatchEndPosition {
  /** The base offset in the name of the batch's `.log` file. */
  readonly segment: bigint
  /** The byte position after the batch. */
  readonly end: number
}

/** The state of a walk right before a batch. */
export interface Predecessor {
  /** The offset after the last batch that was found to be right. */
  readonly nextOffset: bigint
  /**
   * Whether the batch directly follows that one. It is false if damaged or unread bytes lie in
   * between, which may contain any number of offsets.
   */
  readonly isAdjacent: boolean
  /** The batch right before this one, if it was rejected for its offsets. */
  readonly leftOut?: BatchClaim | undefined
}

/** The reason why the offsets of a batch cannot be right. */
export interface OffsetProblem {
  /**
   * The kind of problem:
   *
   * - `below-segment`: the offsets are below the segment's base offset.
   * - `not-rising`: an earlier batch already has them.
   * - `next-segment`: they reach into the next segment.
   * - `contradicted`: the batches around this one fit together without it.
   */
  readonly kind: 'below-segment' | 'not-rising' | 'next-segment' | 'contradicted'
  /** The description, which completes a sentence that begins with "a batch's" or "its". */
  readonly text: string
}

/**
 * A warning that a batch overlaps a neighbour, and would fit on that neighbour's other side. The
 * neighbour counts as the false one, but either may be.
 */
export interface OffsetDoubt {
  readonly kind: 'doubt'
  /** The description, which completes a sentence that begins with "a batch's" or "its". */
  readonly text: string
}

/**
 * The facts from a partition's directory that the offsets and epochs of batches are compared with.
 */
interface Surroundings {
  /** The base offsets of the `.log` files, in rising order. */
  readonly bases: readonly bigint[]
  /** The paths of the same files. */
  readonly logs: readonly string[]
  /**
   * The offsets of the producer snapshots, in rising order. A writer closed the log or began a
   * segment at each of them.
   */
  readonly snapshots: readonly bigint[]
  readonly epochs: readonly EpochEntry[]
}

/**
 * Decides which batch of a partition has a false base offset or leader epoch. It goes by the
 * surrounding batches, the names of segments and snapshots, and `leader-epoch-checkpoint`. The
 * batches must be passed in the order of the log. Close it.
 */
export class HeaderCheck {
  readonly #fs: FileSystem
  readonly #around: Surroundings
  readonly #later: LaterBatches
  /** The index in `bases` of the segment that was asked for last. */
  #logIndex = 0
  /** The leader epoch of the previous batch. */
  #epoch: number | undefined
  /**
   * The number of the checkpoint's epochs that begin at or below the last offset of the previous
   * batch.
   */
  #begunEpochCount = 0

  private constructor(fs: FileSystem, around: Surroundings) {
    this.#fs = fs
    this.#around = around
    this.#later = new LaterBatches(fs, around.logs)
  }

  static ofPartition(fs: FileSystem, dir: string): HeaderCheck {
    const names = fs.list(dir)
    const isLog = (name: string): boolean =>
      name.endsWith(LOG_SUFFIX) && fs.stat(join(dir, name))?.isFile === true
    const bases = offsetsOfFiles(names.filter(isLog), LOG_SUFFIX)
    return new HeaderCheck(fs, {
      bases,
      logs: bases.map((base) => join(dir, logFileName(base))),
      snapshots: offsetsOfFiles(names, SNAPSHOT_SUFFIX),
      // An unreadable checkpoint is ignored. The neighbouring batches reveal a false header too, as
      // they must in a log without that file.
      epochs: bestEffort(() => knownEpochs(fs, dir)) ?? [],
    })
  }

  /** Returns a fresh check for another walk over the same files, without listing them again. */
  forNewWalk(): HeaderCheck {
    return new HeaderCheck(this.#fs, this.#around)
  }

  /** Returns a check for a single `.log` file, without the other files of its directory. */
  static ofLog(fs: FileSystem, path: string, segment: bigint): HeaderCheck {
    return new HeaderCheck(fs, { bases: [segment], logs: [path], snapshots: [], epochs: [] })
  }

  /** Returns the base offset of the next segment; undefined for the last one. */
  baseAfter(segment: bigint): bigint | undefined {
    return firstAbove(this.#around.bases, segment)
  }

  /**
   * Returns the problem with the offsets of a batch; undefined if nothing speaks against them. A
   * gap alone is no problem, because compaction and `erase` leave gaps.
   */
  offsetProblem(
    claim: BatchClaim,
    place: BatchEndPosition,
    before: Predecessor,
  ): OffsetProblem | undefined {
    const found = this.#judge(claim, place, before)
    return found?.kind === 'doubt' ? undefined : found
  }

  /**
   * Like {@link offsetProblem}, but it also returns a doubt for a batch that overlaps its false
   * neighbour. That is for a reader that may begin or end between the two, and so not see the
   * neighbour's problem.
   */
  offsetProblemOrDoubt(
    claim: BatchClaim,
    place: BatchEndPosition,
    before: Predecessor,
  ): OffsetProblem | OffsetDoubt | undefined {
    const found = this.#judge(claim, place, before)
    const { leftOut } = before
    if (found !== undefined || leftOut === undefined) return found
    const { baseOffset, lastOffset } = claim
    const isInDoubt =
      // The batch overlaps the rejected one, and would also fit after it. There is no doubt if it
      // ends exactly at the newest snapshot.
      baseOffset <= leftOut.lastOffset &&
      leftOut.lastOffset + lengthOf(claim) < this.offsetLimit(place) &&
      lastOffset + 1n !== this.#around.snapshots.at(-1)
    return isInDoubt ? doubt(claim, `the batch before, which ends at ${leftOut.lastOffset}`) : found
  }

  /**
   * Returns the offset that a batch must lie below, whatever it claims: the start of the next
   * intact batch, or of the next segment.
   */
  offsetLimit({ segment, end }: BatchEndPosition): bigint {
    const log = this.#logIndexOf(segment)
    if (log < 0) return MAX_INT64
    return this.#later.nextIn(log, end)?.baseOffset ?? this.#around.bases[log + 1] ?? MAX_INT64
  }

  #judge(
    claim: BatchClaim,
    place: BatchEndPosition,
    before: Predecessor,
  ): OffsetProblem | OffsetDoubt | undefined {
    const { baseOffset, lastOffset } = claim
    const { segment, end } = place
    const { bases, logs } = this.#around
    const log = this.#logIndexOf(segment)
    // Retention has just removed the segment.
    if (log < 0) return undefined
    const next = bases[log + 1]
    const first = before.nextOffset > segment ? before.nextOffset : segment
    const isInSegment = next === undefined || lastOffset < next
    // This is the usual case: the batch follows without a gap, and stays in its segment.
    if (baseOffset === first && lastOffset >= first && isInSegment) return undefined
    const problem = (kind: OffsetProblem['kind'], why: string): OffsetProblem => ({
      kind,
      text: `offsets ${baseOffset} to ${lastOffset} ${why}`,
    })
    if (baseOffset < segment) {
      return problem('below-segment', `are below the segment's base offset ${segment}`)
    }
    if (baseOffset < first || lastOffset < baseOffset) {
      return problem('not-rising', `do not follow ${first - 1n}`)
    }
    if (!isInSegment) {
      // If the next segment is gone, the cleaner of a running broker has merged the two since they
      // were listed.
      if (!this.#fs.exists(logs[log + 1] ?? '')) return undefined
      return problem('next-segment', `reach into the next segment, which begins at ${next}`)
    }
    // The batch follows a gap. If it overlaps later batches, they decide which side is false. Even
    // if they favour this one, it is in doubt if it would also fit before the next.
    if (this.#later.anyBeginsUpTo(lastOffset, log, end)) {
      if (offsetsContradict(claim, first, this.#later.after(log, end)))
        return problem('contradicted', 'contradict the batches after it')
      const limit = this.offsetLimit(place)
      const isInDoubt = limit <= lastOffset && first + lengthOf(claim) <= limit
      return isInDoubt ? doubt(claim, `the next batch, which begins at ${limit}`) : undefined
    }
    // The last batch of the log has no later ones, so only the newest snapshot can contradict it.
    const isEnd = before.isAdjacent && this.#wouldEndLog(claim, first)
    if (!isEnd || this.#later.after(log, end).length > 0) return undefined
    return problem('contradicted', 'contradict the producer snapshot at the log end')
  }

  /**
   * Whether the last batch, which follows a gap, would end exactly where the log was closed if it
   * began at `first`. Only the newest snapshot can name that offset, because each restart leaves an
   * older one.
   */
  #wouldEndLog({ baseOffset, lastOffset, epoch }: BatchClaim, first: bigint): boolean {
    const { bases, snapshots } = this.#around
    const end = first + lastOffset - baseOffset + 1n
    if (end !== snapshots.at(-1) || end < (bases.at(-1) ?? 0n)) return false
    // A broker that truncates inside a batch or a gap leaves a snapshot there too, and continues in a new epoch.
    return epoch === undefined || epochBegunAt(this.#around.epochs, baseOffset) !== epoch
  }

  /**
   * Returns the right base offset of a batch with an {@link offsetProblem}, or undefined if it
   * cannot be known. It is known if a single bit was flipped, and the batch then fills the gap
   * between its neighbours, or up to the log end that a snapshot names. If more bits differ, it may
   * be a batch from elsewhere that was written to a wrong place.
   */
  correctOffset(
    batch: Batch,
    { segment, end }: BatchEndPosition,
    expected: bigint,
  ): bigint | undefined {
    const log = this.#logIndexOf(segment)
    if (batch.magic < MAGIC_VALUE_V2 || log < 0) return undefined
    const { baseOffset, lastOffset } = claimOf(batch)
    const first = expected > segment ? expected : segment
    const flipped = BigInt.asUintN(64, baseOffset ^ first)
    // More than one bit differs.
    if ((flipped & (flipped - 1n)) !== 0n) return undefined
    const after = first + lastOffset - baseOffset + 1n
    const [next] = this.#later.after(log, end)
    const isEnd = next === undefined && positionAmong(this.#around.snapshots, after) >= 0
    return next?.baseOffset === after || isEnd ? first : undefined
  }

  /**
   * Returns the right leader epoch of a batch if the one in its header is false; undefined if
   * nothing speaks against that. The batch's offsets must be right.
   */
  correctEpoch(batch: Batch, { segment, end }: BatchEndPosition): number | undefined {
    if (batch.magic < MAGIC_VALUE_V2) return undefined
    const { epochs } = this.#around
    const epoch = batch.partitionLeaderEpoch
    const next = epochs[this.#begunEpochCount]
    // The epoch is that of the previous batch, and the checkpoint begins no new one here.
    if (epoch === this.#epoch && (next === undefined || next.startOffset > batch.baseOffset)) {
      return undefined
    }
    const claim = claimOf(batch)
    const later = (): readonly BatchClaim[] => {
      const log = this.#logIndexOf(segment)
      return log < 0 ? [] : this.#later.after(log, end)
    }
    const right = rightEpoch(claim, this.#epoch, later, epochs)
    this.#epoch = right ?? epoch
    this.#begunEpochCount = countWhile(
      epochs.length,
      (n) => (epochs[n]?.startOffset ?? 0n) <= claim.lastOffset,
    )
    return right
  }

  #logIndexOf(segment: bigint): number {
    const { bases } = this.#around
    if (bases[this.#logIndex] !== segment) this.#logIndex = positionAmong(bases, segment)
    return this.#logIndex
  }

  close(): void {
    this.#later.close()
  }
}

function lengthOf({ baseOffset, lastOffset }: BatchClaim): bigint {
  return lastOffset - baseOffset + 1n
}

function doubt({ baseOffset, lastOffset }: BatchClaim, neighbour: string): OffsetDoubt {
  return { kind: 'doubt', text: `offsets ${baseOffset} to ${lastOffset} overlap ${neighbour}` }
}

/** Reads the fields of a header that no checksum covers. */
export function claimOf(batch: Batch): BatchClaim {
  if (!(batch instanceof RecordBatch)) {
    const { lastOffset } = batch
    return { baseOffset: lastOffset, lastOffset, epoch: undefined }
  }
  const { baseOffset, lastOffsetDelta, partitionLeaderEpoch: epoch } = batch
  return { baseOffset, lastOffset: lastOffsetDelta === 0 ? baseOffset : batch.lastOffset, epoch }
}

/**
 * Whether the later batches show that a batch's offsets are false. It scores the best rising
 * sequence of batches with and without this one: first by how many batches stay, and then by how
 * many fit together without a gap. A dropped batch explains a gap of its own length.
 *
 * @param expected the offset after the previous batch
 */
function offsetsContradict(
  batch: BatchClaim,
  expected: bigint,
  later: readonly BatchClaim[],
): boolean {
  const before = { baseOffset: expected - 1n, lastOffset: expected - 1n, epoch: undefined }
  const all = [before, batch, ...later]
  const lengths = all.map(lengthOf)
  // A batch that stays scores more than all exact fits together.
  const keptBatchScore = all.length + 1
  // `bestScores[n]` is the best score of the batches after `all[n]` if that one stays. `best`
  // computes it for `all[from]`, with the next batch chosen from the index `first` on.
  const bestScores: number[] = []
  const best = (from: number, first: number): number => {
    let most = 0
    let dropped = 0n
    for (let to = first; to < all.length; to++) {
      const gap = (all[to]?.baseOffset ?? 0n) - (all[from]?.lastOffset ?? 0n) - 1n
      if (gap >= 0n)
        most = Math.max(most, keptBatchScore + (gap === dropped ? 1 : 0) + (bestScores[to] ?? 0))
      dropped += lengths[to] ?? 0n
    }
    return most
  }
  for (let at = all.length - 1; at > 0; at--) bestScores[at] = best(at, at + 1)
  const gap = batch.baseOffset - expected
  const withIt = keptBatchScore + (gap === 0n ? 1 : 0) + (bestScores[1] ?? 0)
  // This forbids the batch in question, which is `all[1]`.
  bestScores[1] = -Infinity
  return best(0, 1) > withIt
}

/**
 * Returns the right leader epoch of a batch if the one in its header is false; undefined if nothing
 * speaks against that. Epochs never decrease along a log.
 *
 * @param before the epoch of the previous batch; undefined for the first
 * @param known the entries of `leader-epoch-checkpoint`. A broker adds an epoch there before it
 * writes a batch with it.
 */
function rightEpoch(
  { baseOffset, epoch }: BatchClaim,
  before: number | undefined,
  later: () => readonly BatchClaim[],
  known: readonly EpochEntry[],
): number | undefined {
  const listed = epochBegunAt(known, baseOffset)
  if (epoch === undefined || epoch === NO_PARTITION_LEADER_EPOCH) return undefined
  if (epoch === (listed ?? before)) return undefined
  const batches = later()
  const next = batches.flatMap((batch) => batch.epoch ?? [])
  // The checkpoint begins another epoch at this batch, and the next batch confirms that.
  if (listed !== undefined && next[0] === listed) return listed
  if (epoch === before) return undefined
  const [firstListed] = known
  // A broker forgets the epochs below the log start offset, whose batches may still be in their segment.
  const isForgotten =
    firstListed === undefined || (baseOffset < firstListed.startOffset && epoch < firstListed.epoch)
  // The epoch is too high if more of the later batches fit without it. For the last batch, it is
  // too high if the checkpoint should list it and does not.
  const isTooHigh =
    next.length > 0
      ? mostRising(next, before ?? 0) > mostRising(next, epoch)
      : !isForgotten && !known.some((entry) => entry.epoch === epoch)
  const first = batches.find((batch) => batch.epoch === epoch)
  // DeleteRecords moves the first entry to the new log start, and leaves the batches before it in their segment.
  const beginsLater =
    first !== undefined &&
    epochBegunAt(known, first.baseOffset) === epoch &&
    epoch !== firstListed?.epoch
  // The epoch is false if it decreases, is too high, or begins only at a later batch according to
  // the checkpoint.
  if (epoch >= (before ?? 0) && !isTooHigh && !beginsLater) return undefined
  const right = before ?? next.find((each) => each >= 0) ?? known.at(-1)?.epoch
  return right === epoch ? undefined : right
}

/** Returns the epoch whose checkpoint entry begins exactly at `offset`, if any. */
function epochBegunAt(epochs: readonly EpochEntry[], offset: bigint): number | undefined {
  const entry = epochs[countWhile(epochs.length, (n) => (epochs[n]?.startOffset ?? 0n) < offset)]
  return entry?.startOffset === offset ? entry.epoch : undefined
}

/**
 * Returns the length of the longest subsequence of `epochs` that is at least `from` and never
 * decreases.
 */
function mostRising(epochs: readonly number[], from: number): number {
  const lengths: number[] = []
  for (const [at, epoch] of epochs.entries()) {
    const before = lengths.filter((_, i) => (epochs[i] ?? 0) <= epoch)
    lengths[at] = epoch < from ? 0 : Math.max(0, ...before) + 1
  }
  return Math.max(0, ...lengths)
}
