import { join } from 'node:path'
import { countWhile, firstAbove, positionAmong } from '../../base/collections/count-while.ts'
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
import { type BatchClaim, LaterBatches } from './false-offsets.ts'

/** Where a batch is. */
export interface BatchPlace {
  /** The offset in the name of its `.log` file. */
  readonly segment: bigint
  /** Byte position after it. */
  readonly end: number
}

/** What a walk knows of the log before a batch. */
export interface Predecessor {
  /** The offset after the last batch that was found to be right. */
  readonly nextOffset: bigint
  /** False if damaged or unread bytes lie in between. They may hold any number of offsets. */
  readonly isAdjacent: boolean
  /** The batch right before, if it was left out for its offsets. */
  readonly leftOut?: BatchClaim | undefined
}

/** Why the offsets of a batch cannot be right. */
export interface OffsetProblem {
  /**
   * `below-segment`: they are below the segment's first. `not-rising`: a batch before has them. `next-segment`: they reach into
   * it. `contradicted`: the batches around it fit together without it.
   */
  readonly kind: 'below-segment' | 'not-rising' | 'next-segment' | 'contradicted'
  /** After "a batch's" or "its". */
  readonly text: string
}

/** A batch overlaps a neighbour, and would fit on its other side. The neighbour counts as the false one, but either may be. */
export interface OffsetDoubt {
  readonly kind: 'doubt'
  /** After "a batch's" or "its". */
  readonly text: string
}

/** What says whether offsets and epochs of batches can be right. */
interface Surroundings {
  /** Of the `.log` files, in order. */
  readonly bases: readonly bigint[]
  /** Of the same files. */
  readonly logs: readonly string[]
  /** Offsets at which a writer closed the log, or began a segment, in order. */
  readonly snapshots: readonly bigint[]
  readonly epochs: readonly EpochEntry[]
}

/**
 * Decides which batch of a partition has a false base offset or leader epoch, which no checksum covers: by the batches around
 * it, the names of segments and snapshots, and `leader-epoch-checkpoint`. Ask in the order of the log. Close it.
 */
export class HeaderCheck {
  readonly #fs: FileSystem
  readonly #around: Surroundings
  readonly #later: LaterBatches
  /** Number of the segment that was asked for last. */
  #log = 0
  /** Of the batch before. */
  #epoch: number | undefined
  /** How many of the epochs begin at or below the end of the batch before. */
  #begun = 0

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
      // The neighbouring batches show a false header too, as they must in a log without this file.
      epochs: bestEffort(() => knownEpochs(fs, dir)) ?? [],
    })
  }

  /** A check for another walk over the same files, which are not listed again. */
  anew(): HeaderCheck {
    return new HeaderCheck(this.#fs, this.#around)
  }

  /** For a log without its directory. */
  static ofLog(fs: FileSystem, path: string, segment: bigint): HeaderCheck {
    return new HeaderCheck(fs, { bases: [segment], logs: [path], snapshots: [], epochs: [] })
  }

  /** The base offset of the next segment; undefined for the last one. */
  baseAfter(segment: bigint): bigint | undefined {
    return firstAbove(this.#around.bases, segment)
  }

  /** Undefined if nothing speaks against the offsets of a batch. A gap alone does not, because compaction and `erase` leave gaps. */
  offsetProblem(
    claim: BatchClaim,
    place: BatchPlace,
    before: Predecessor,
  ): OffsetProblem | undefined {
    const found = this.#judge(claim, place, before)
    return found?.kind === 'doubt' ? undefined : found
  }

  /** {@link offsetProblem} for a reader that may begin or end between two batches, and so not see the other one's problem. */
  offsetProblemOrDoubt(
    claim: BatchClaim,
    place: BatchPlace,
    before: Predecessor,
  ): OffsetProblem | OffsetDoubt | undefined {
    const found = this.#judge(claim, place, before)
    const { leftOut } = before
    if (found !== undefined || leftOut === undefined) return found
    const { baseOffset, lastOffset } = claim
    const isInDoubt =
      baseOffset <= leftOut.lastOffset &&
      leftOut.lastOffset + lengthOf(claim) < this.offsetLimit(place) &&
      lastOffset + 1n !== this.#around.snapshots.at(-1)
    return isInDoubt ? doubt(claim, `the batch before, which ends at ${leftOut.lastOffset}`) : found
  }

  /** The offset below which a batch lies whatever it claims: where the next intact batch or the next segment begins. */
  offsetLimit({ segment, end }: BatchPlace): bigint {
    const log = this.#logOf(segment)
    if (log < 0) return MAX_INT64
    return this.#later.nextIn(log, end)?.baseOffset ?? this.#around.bases[log + 1] ?? MAX_INT64
  }

  #judge(
    claim: BatchClaim,
    place: BatchPlace,
    before: Predecessor,
  ): OffsetProblem | OffsetDoubt | undefined {
    const { baseOffset, lastOffset } = claim
    const { segment, end } = place
    const { bases, logs } = this.#around
    const log = this.#logOf(segment)
    if (log < 0) return undefined // retention has just removed it
    const next = bases[log + 1]
    const first = before.nextOffset > segment ? before.nextOffset : segment
    const isInSegment = next === undefined || lastOffset < next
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
      // The cleaner of a running broker has merged the segments since they were listed.
      if (!this.#fs.exists(logs[log + 1] ?? '')) return undefined
      return problem('next-segment', `reach into the next segment, which begins at ${next}`)
    }
    if (this.#later.anyBeginsUpTo(lastOffset, log, end)) {
      if (offsetsContradict(claim, first, this.#later.after(log, end)))
        return problem('contradicted', 'contradict the batches after it')
      const limit = this.offsetLimit(place)
      const isInDoubt = limit <= lastOffset && first + lengthOf(claim) <= limit
      return isInDoubt ? doubt(claim, `the next batch, which begins at ${limit}`) : undefined
    }
    const isEnd = before.isAdjacent && this.#wouldEndLog(claim, first)
    if (!isEnd || this.#later.after(log, end).length > 0) return undefined
    return problem('contradicted', 'contradict the producer snapshot at the log end')
  }

  /**
   * Whether a batch after a gap would end where the log was closed if it began at `first`. Only the newest snapshot can name that
   * offset, because each restart leaves an older one.
   */
  #wouldEndLog({ baseOffset, lastOffset, epoch }: BatchClaim, first: bigint): boolean {
    const { bases, snapshots } = this.#around
    const end = first + lastOffset - baseOffset + 1n
    if (end !== snapshots.at(-1) || end < (bases.at(-1) ?? 0n)) return false
    // A broker that truncates inside a batch or a gap leaves a snapshot there too, and continues in a new epoch.
    return epoch === undefined || epochBegunAt(this.#around.epochs, baseOffset) !== epoch
  }

  /**
   * The base offset of a batch with an {@link offsetProblem}, if one bit was flipped and its records fill the gap between the
   * batches around it, or up to the log end that a snapshot names. With more than a bit it may be a batch from elsewhere, written
   * to a wrong place.
   */
  correctOffset(batch: Batch, { segment, end }: BatchPlace, expected: bigint): bigint | undefined {
    const log = this.#logOf(segment)
    if (batch.magic < MAGIC_VALUE_V2 || log < 0) return undefined
    const { baseOffset, lastOffset } = claimOf(batch)
    const first = expected > segment ? expected : segment
    const flipped = BigInt.asUintN(64, baseOffset ^ first)
    if ((flipped & (flipped - 1n)) !== 0n) return undefined
    const after = first + lastOffset - baseOffset + 1n
    const [next] = this.#later.after(log, end)
    const isEnd = next === undefined && positionAmong(this.#around.snapshots, after) >= 0
    return next?.baseOffset === after || isEnd ? first : undefined
  }

  /**
   * The right leader epoch of a batch whose offsets are right, if its header's is false; undefined if nothing speaks against
   * the header's.
   */
  correctEpoch(batch: Batch, { segment, end }: BatchPlace): number | undefined {
    if (batch.magic < MAGIC_VALUE_V2) return undefined
    const { epochs } = this.#around
    const epoch = batch.partitionLeaderEpoch
    const next = epochs[this.#begun]
    if (epoch === this.#epoch && (next === undefined || next.startOffset > batch.baseOffset)) {
      return undefined
    }
    const claim = claimOf(batch)
    const later = (): readonly BatchClaim[] => {
      const log = this.#logOf(segment)
      return log < 0 ? [] : this.#later.after(log, end)
    }
    const right = rightEpoch(claim, this.#epoch, later, epochs)
    this.#epoch = right ?? epoch
    this.#begun = countWhile(
      epochs.length,
      (n) => (epochs[n]?.startOffset ?? 0n) <= claim.lastOffset,
    )
    return right
  }

  #logOf(segment: bigint): number {
    const { bases } = this.#around
    if (bases[this.#log] !== segment) this.#log = positionAmong(bases, segment)
    return this.#log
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
 * Whether the batches after one show that its offsets are false: more of them can stay, or fit together without a gap, if it
 * goes. A dropped batch explains a gap of its own length.
 *
 * @param expected the offset after the batch before
 */
function offsetsContradict(
  batch: BatchClaim,
  expected: bigint,
  later: readonly BatchClaim[],
): boolean {
  const before = { baseOffset: expected - 1n, lastOffset: expected - 1n, epoch: undefined }
  const all = [before, batch, ...later]
  const lengths = all.map(lengthOf)
  // A batch that stays counts more than all the places at which two fit together.
  const kept = all.length + 1
  const values: number[] = []
  const best = (from: number, first: number): number => {
    let most = 0
    let dropped = 0n
    for (let to = first; to < all.length; to++) {
      const gap = (all[to]?.baseOffset ?? 0n) - (all[from]?.lastOffset ?? 0n) - 1n
      if (gap >= 0n) most = Math.max(most, kept + (gap === dropped ? 1 : 0) + (values[to] ?? 0))
      dropped += lengths[to] ?? 0n
    }
    return most
  }
  for (let at = all.length - 1; at > 0; at--) values[at] = best(at, at + 1)
  const gap = batch.baseOffset - expected
  const withIt = kept + (gap === 0n ? 1 : 0) + (values[1] ?? 0)
  values[1] = -Infinity
  return best(0, 1) > withIt
}

/**
 * The right leader epoch of a batch if its header's is false; undefined if nothing speaks against the header's. Epochs never
 * decrease along a log.
 *
 * @param before the epoch of the batch before; undefined for the first
 * @param known what `leader-epoch-checkpoint` lists. A broker adds an epoch there before it
 *   writes a batch with it.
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
  if (listed !== undefined && next[0] === listed) return listed
  if (epoch === before) return undefined
  const [firstListed] = known
  // A broker forgets the epochs below the log start offset, whose batches may still be in their segment.
  const isForgotten =
    firstListed === undefined || (baseOffset < firstListed.startOffset && epoch < firstListed.epoch)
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
  if (epoch >= (before ?? 0) && !isTooHigh && !beginsLater) return undefined
  const right = before ?? next.find((each) => each >= 0) ?? known.at(-1)?.epoch
  return right === epoch ? undefined : right
}

function epochBegunAt(epochs: readonly EpochEntry[], offset: bigint): number | undefined {
  const entry = epochs[countWhile(epochs.length, (n) => (epochs[n]?.startOffset ?? 0n) < offset)]
  return entry?.startOffset === offset ? entry.epoch : undefined
}

/** How many of the epochs, at most, are at least `from` and do not decrease. */
function mostRising(epochs: readonly number[], from: number): number {
  const lengths: number[] = []
  for (const [at, epoch] of epochs.entries()) {
    const before = lengths.filter((_, i) => (epochs[i] ?? 0) <= epoch)
    lengths[at] = epoch < from ? 0 : Math.max(0, ...before) + 1
  }
  return Math.max(0, ...lengths)
}
