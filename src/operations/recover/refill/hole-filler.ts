/**
 * Chooses, for `recover --from`, the batches from other copies of a partition that fill each hole
 * of the damaged log. A hole is a place where batches are damaged or missing
 * (operations/recover/refill/holes.ts). The choice must not bring back records that were deleted on
 * purpose, or take batches from a diverged replica.
 *
 * A hole has the offsets `from` to `to` and the damaged bytes `position` to `end`, both without
 * their ends. Its `isLoss` says that more than those bytes may be missing, `removal` names what may
 * have removed records there on purpose, and `model` is the log to copy if the whole directory is
 * lost. `Remains` compares a batch with the damaged bytes. Of a log, `expectedLog` is what its side
 * files say that it held, `cleanedTo` is the cleaner's checkpoint, and `isr` is `in`, `out`, or
 * `unknown` as for a mirror or a backup.
 */
import { closeAfter } from '../../../base/close-after.ts'
import { positionAmong } from '../../../base/collections/binary-search.ts'
import { highest, lowest } from '../../../base/collections/highest.ts'
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { targetCompaction } from '../../repair/target-compaction.ts'
import { Coverage } from './coverage.ts'
import { HoleLayout, type BatchRun } from './hole-layout.ts'
import { epochProblem, historyProblem } from './history.ts'
import { erasedBases, type ExaminedLog, type Hole } from './holes.ts'
import { keepsLatestValues } from './latest-values.ts'
import { Remains } from './remains.ts'
import type { PlacedBatch, LogCopy } from './log-copy.ts'
import type { OffsetRange } from '../../offset-range.ts'

/**
 * The content that replaces the bytes from `position` to `end` of a segment, and may continue in
 * new segments. `runs` are the batches to copy, and `lacking` the offsets that no source can
 * supply.
 */
export interface Fill extends Pick<Hole, 'segment' | 'position' | 'end' | 'isTail'> {
  readonly runs: readonly BatchRun[]
  readonly lacking: readonly OffsetRange[]
  /**
   * The ranges in which the source has removed records on purpose. It is present only if the
   * batches may differ from the original ones.
   */
  readonly omitted?: readonly OffsetRange[]
  /**
   * The offset to which the cleaner's checkpoint must be lowered, because the new batches are less
   * compacted.
   */
  readonly cleanedTo?: bigint
  /**
   * A replica outside the ISR that supplied batches which nothing proves to be the original ones.
   */
  readonly staleSource?: LogCopy | undefined
}

/** A fill, and the logs from which it was made. */
interface Attempt {
  readonly fill: Fill
  readonly logs: readonly LogCopy[]
}

/** Chooses the batches of other logs that fill the holes of one. */
export class HoleFiller {
  /** The reason why a log was not used for some hole, worded to follow its name in a message. */
  readonly problems = new Map<LogCopy, string>()
  /** The logs whose history differs from that of the damaged log at some hole. */
  readonly diverged = new Set<LogCopy>()
  readonly #examined: ExaminedLog
  readonly #others: readonly LogCopy[]
  readonly #holes: readonly Hole[]
  readonly #coverage: Coverage
  /**
   * The cached results of `keepsLatestValues`, by the new cleaner checkpoint and the directory of
   * the other log.
   */
  readonly #keepsValuesCache = new Map<string, boolean>()

  /** @param holes all holes that are to be filled, in offset order */
  constructor(
    examined: ExaminedLog,
    others: readonly LogCopy[],
    holes: readonly Hole[],
    coverage = new Coverage(examined.options),
  ) {
    this.#holes = holes
    this.#coverage = coverage
    this.#examined = examined
    this.#others = others
  }

  /**
   * Returns the first complete fill for a hole, or otherwise the one that lacks the fewest offsets.
   */
  fill(found: Hole): Fill {
    const { log } = this.#examined
    const others = this.#others.filter((other) =>
      this.#admits(other, historyProblem(log, other, found)),
    )
    return closeAfter(new Remains(log, found), (remains) => {
      const hole = found.where === 'log-end' ? this.#withLastBatches(found, others, remains) : found
      const { lacking } = new HoleLayout(this.#examined, hole, remains)
      let best: Fill = { ...hole, runs: [], lacking }
      for (const tier of tiersOf(others, hole)) {
        for (const fill of this.#candidates(hole, tier, remains)) {
          if (fill?.lacking.length === 0) return fill
          if (fill !== undefined && isBetter(fill, best)) best = fill
        }
      }
      return best
    })
  }

  /**
   * Yields the possible fills, best first. The original batches come before batches that only mean
   * the same to a consumer.
   */
  *#candidates(
    hole: Hole,
    others: readonly LogCopy[],
    remains: Remains,
  ): Generator<Fill | undefined, void> {
    // Each log is tried alone, and then all of them merged.
    const choices = [...others.map((other) => [other]), ...(others.length > 1 ? [others] : [])]
    const attempts: Attempt[] = []
    // The second round takes only the batches that the damaged bytes confirm, because a less
    // compacted log has further batches between the original ones.
    for (const onlyRecognized of [false, true]) {
      for (const logs of choices) {
        const fill = this.#attempt(hole, logs, remains, onlyRecognized)
        if (fill !== undefined && !onlyRecognized) attempts.push({ fill, logs })
        yield fill
      }
    }
    const { log, options } = this.#examined
    const isCompacted =
      targetCompaction(log, options) !== undefined ||
      [log, ...others].some(({ expectedLog }) => hole.from < (expectedLog.cleanedTo ?? 0n))
    // The original batches are not to be had. A compacted log may take batches that are compacted
    // differently. Otherwise an earlier attempt may turn out to lack only offsets that were removed
    // on purpose.
    if (isCompacted && hole.model === undefined)
      for (const other of others) yield this.#fillFromOtherCompaction(hole, other)
    else for (const attempt of attempts) yield this.#withoutRemoved(hole, attempt)
  }

  /**
   * Returns the fill without the lacking offsets that an intact replica lacks too. Those were
   * removed on purpose, and are not missing here either.
   */
  #withoutRemoved(hole: Hole, { fill, logs }: Attempt): Fill | undefined {
    const { runs } = fill
    // The batches must reach the end of the hole, because a gap after the last one would look like
    // a lost segment.
    const fillsHole = runs.at(-1)?.endOffset === hole.to && bytesOf(runs) > hole.end - hole.position
    if (hole.model === undefined && !fillsHole) return undefined
    // A log proves nothing if some of its batches were refused or skipped, because it does not
    // really lack them.
    const hasSkippedBatches = (other: LogCopy): boolean =>
      this.problems.has(other) ||
      (other.isr === 'out' &&
        logs.length < this.#others.length &&
        this.#others.some(({ isr }) => isr === 'in'))
    // A witness is a log whose gaps count as deliberate: a replica of the cluster, or any log if a
    // whole directory is rebuilt.
    const witnesses = logs.filter(
      (other) => (other.isr !== 'unknown' || hole.model !== undefined) && !hasSkippedBatches(other),
    )
    const isRemoved = (from: bigint, to: bigint): boolean =>
      witnesses.some((other) => this.#coverage.isIntact(other, { from, to }))
    const omitted = new Set(
      isRemoved(hole.from, hole.to)
        ? fill.lacking
        : fill.lacking.filter((range) => isRemoved(range.firstOffset, range.lastOffset + 1n)),
    )
    return {
      ...fill,
      omitted: [...omitted],
      lacking: fill.lacking.filter((range) => !omitted.has(range)),
    }
  }

  /**
   * Returns a fill from a log that is compacted differently, if every key keeps its latest value.
   * Replicas roll at different offsets, so their cleaners seldom get equally far.
   */
  #fillFromOtherCompaction(hole: Hole, other: LogCopy): Fill | undefined {
    const { log, expectedLog } = this.#examined
    const [own = 0n, theirs = 0n] = [expectedLog.cleanedTo, other.expectedLog.cleanedTo]
    // A copy that is no replica of the cluster is used only if both logs have a cleaner checkpoint.
    // Where `erase` has removed records, the other log must have been erased too.
    const isComparable = other.isr !== 'unknown' || (own > 0n && theirs > 0n)
    if (!isComparable || (hole.removal === 'erase' && erasedBases(other).length === 0))
      return undefined
    const from = highest(hole.from, expectedLog.logStartOffset)
    if (!this.#coverage.isIntact(other, { from, to: hole.to })) return undefined
    const layout = new HoleLayout(this.#examined, hole)
    for (const batch of this.#mergedBatches(hole, [other])) layout.add(batch)
    const { runs } = layout
    // Batches beyond the size of the damaged bytes may hold records that were erased here.
    if (this.diverged.has(other) || (!hole.isLoss && layout.overflows)) return undefined
    if (hole.where === 'log-end' && runs.at(-1)?.endOffset !== hole.to) return undefined
    // The cleaner's checkpoint is lowered only if it is not beyond the hole, because it would
    // otherwise leave the gaps of later segments unexplained.
    const dirtyFrom = highest(theirs, hole.segment)
    const cleanedTo = own <= hole.to && dirtyFrom < own ? dirtyFrom : own
    const ownEnd = highest(0n, this.#examined.survey.gaps.at(-1)?.from, this.#holes.at(-1)?.to)
    const { to: theirEnd } = this.#coverage.of(other)
    const endOffset = lowest(ownEnd, theirEnd)
    const key = `${cleanedTo} ${other.dir}`
    // The logs can be compared only if both reach as far as either has been compacted.
    const keepsValues =
      this.#keepsValuesCache.get(key) ??
      (endOffset >= highest(own, theirs) &&
        ifIntact(() =>
          keepsLatestValues({ log, other, holes: this.#holes, endOffset, cleanedTo }),
        ) === true)
    this.#keepsValuesCache.set(key, keepsValues)
    if (!keepsValues)
      return this.#refuse(other, 'is compacted differently, so that a key could get another value')
    this.problems.delete(other)
    return {
      ...hole,
      runs,
      lacking: [],
      omitted: layout.lacking,
      staleSource: staleSourceOf(runs),
      ...(cleanedTo < own && { cleanedTo }),
    }
  }

  /** Returns whether there is no problem. Otherwise it records the log as diverged. */
  #admits(other: LogCopy, problem: string | undefined): boolean {
    if (problem === undefined) return true
    this.diverged.add(other)
    this.#refuse(other, problem)
    return false
  }

  /**
   * Extends a hole at the log end over the batches that can be recognized in its damaged bytes.
   * These bytes prove that the batches existed, even if no other file has their offsets.
   */
  #withLastBatches(hole: Hole, others: readonly LogCopy[], remains: Remains): Hole {
    const { from, end, isTail, segment } = hole
    // A producer snapshot at the hole's first offset shows that the log once ended there. Damaged
    // bytes that are neither that nor a torn write held at least one batch.
    const wasClosed =
      from > segment && positionAmong(this.#examined.expectedLog.snapshots, from) >= 0
    const heldBatch = end > hole.position && !isTail && !wasClosed
    let to = highest(hole.to, heldBatch ? from + 1n : from)
    let { position } = hole
    for (const batch of this.#mergedBatches({ ...hole, to: MAX_INT64 }, others)) {
      if (position >= end) break
      const fits = heldBatch && position + batch.size === end
      if (fits || remains.compare(batch, position) === 'same') to = highest(to, batch.endOffset)
      position += batch.size
    }
    return { ...hole, to }
  }

  /**
   * Tries to fill a hole from `logs`, and returns undefined if they are refused. With
   * `onlyRecognized`, it takes only the batches that the damaged bytes confirm.
   */
  #attempt(
    hole: Hole,
    logs: readonly LogCopy[],
    remains: Remains,
    onlyRecognized: boolean,
  ): Fill | undefined {
    const layout = new HoleLayout(this.#examined, hole, remains)
    // `mayBeNew` means that the fill may have batches of which the damaged bytes show nothing.
    // In-sync replicas then overrule the others, unless records may have been removed here.
    const mayBeNew = hole.isLoss && !onlyRecognized
    for (const batch of this.#mergedBatches(hole, logs, mayBeNew && hole.removal === undefined)) {
      if (onlyRecognized && !layout.isInDamage) break
      if (!onlyRecognized || layout.recognizes(batch)) layout.add(batch)
      if (layout.problem !== undefined) return this.#refuse(batch.replica, layout.problem)
    }
    const { runs, lacking, overflows } = layout
    const fill = {
      ...hole,
      runs,
      lacking,
      staleSource: mayBeNew && overflows ? staleSourceOf(runs) : undefined,
    }
    // The fill cannot bring back removed records if none were removed here, or if it stays within
    // the damaged bytes. Otherwise every source must have removed the same records.
    if (hole.removal === undefined || !overflows || onlyRecognized) return fill
    const unlike = logs.find((other) => !this.#hasRemovedAlike(other, hole, layout))
    if (unlike !== undefined) {
      const by = hole.removal === 'erase' ? '"erase"' : 'compaction'
      return this.#refuse(
        unlike,
        `may have records from offset ${hole.from} on that ${by} has removed here`,
      )
    }
    // Offsets that all sources lack although they are intact there were removed on purpose, and are
    // not missing.
    const isWhole =
      fill.lacking.length > 0 && logs.every((other) => this.#coverage.isIntact(other, hole))
    return isWhole ? { ...fill, lacking: [] } : fill
  }

  #refuse(other: LogCopy, problem: string): undefined {
    if (!this.problems.has(other)) this.problems.set(other, problem)
  }

  /**
   * Whether another log seems to have removed the same records as this one, by compaction or
   * `erase`. If the size of the missing part is unknown, this check is all that keeps deleted
   * records from coming back.
   */
  #hasRemovedAlike(other: LogCopy, hole: Hole, layout: HoleLayout): boolean {
    const [own, theirs] = [this.#examined.expectedLog, other.expectedLog]
    const { removal } = hole
    const hasRemoved = (): boolean => layout.lacksRecords && this.#coverage.isIntact(other, hole)
    if (removal === 'erase') return erasedBases(other).length > 0 || hasRemoved()
    // If the cleaner checkpoints of both logs are known, they decide. Otherwise it is enough that
    // compaction is only a possibility, that an index entry confirms the batches, or that the
    // source has gaps here too.
    if (own.cleanedTo !== undefined && theirs.logDirState !== undefined)
      return own.cleanedTo === theirs.cleanedTo
    return removal === 'possible-compaction' || layout.isIndexed || hasRemoved()
  }

  /**
   * Whether a batch of a replica outside the ISR must be skipped, because an in-sync replica has
   * deleted its offsets, or has them intact and so shows better what is left of it.
   */
  #isOverruled({ replica, baseOffset: from, endOffset: to }: PlacedBatch): boolean {
    const inSync = this.#others.filter((other) => other.isr === 'in' && !this.problems.has(other))
    const deleter = inSync.find(({ expectedLog }) => to <= expectedLog.logStartOffset)
    if (deleter === undefined)
      return inSync.some((other) => this.#coverage.isIntact(other, { from, to }))
    this.#refuse(replica, `is not in sync, and has records that ${deleter.displayPath} has deleted`)
    return true
  }

  /**
   * Merges the batches that some logs have in a hole, so that each offset occurs once. With
   * `followsIsr`, in-sync replicas overrule the others.
   */
  *#mergedBatches(
    hole: Hole,
    logs: readonly LogCopy[],
    followsIsr = false,
  ): Generator<PlacedBatch, void> {
    const walks = logs.map((other) => this.#batchesOf(other, hole, followsIsr))
    try {
      const heads = walks.map((walk) => walk.next().value ?? undefined)
      // A batch that directly follows the previous one of its own log is preferred, because any
      // other may have false offsets.
      const ends = new Map<LogCopy, bigint>()
      const skips = ({ replica, baseOffset }: PlacedBatch): number =>
        Number(baseOffset !== (ends.get(replica) ?? hole.from))
      for (;;) {
        const [batch] = heads
          .filter((head) => head !== undefined)
          .sort(
            (a, b) => Number(a.baseOffset - b.baseOffset) || skips(a) - skips(b) || b.size - a.size,
          )
        if (batch === undefined) return
        yield batch
        for (const [i, walk] of walks.entries()) {
          for (
            let head = heads[i];
            head !== undefined && head.baseOffset < batch.endOffset;
            head = heads[i]
          ) {
            ends.set(head.replica, head.endOffset)
            heads[i] = walk.next().value ?? undefined
          }
        }
      }
    } finally {
      for (const walk of walks) walk.return()
    }
  }

  *#batchesOf(other: LogCopy, hole: Hole, followsIsr: boolean): Generator<PlacedBatch, void> {
    const { log } = this.#examined
    // A batch may begin before the hole only if the hole is the lost first segment, whose start may
    // lie inside a batch.
    const isStart = hole.before === undefined && positionAmong(log.bases, hole.segment) < 0
    for (const batch of other.batches(hole.from, hole.to)) {
      if (batch.endOffset > hole.to || (batch.baseOffset < hole.from && !isStart)) continue
      const problem = epochProblem(log, hole, batch)
      // An epoch that the source's own files contradict is damage in the source and no divergence,
      // so only this batch is skipped.
      if (problem !== undefined && !other.hasPlausibleEpoch(batch)) continue
      if (!this.#admits(other, problem)) return
      if (!followsIsr || other.isr !== 'out' || !this.#isOverruled(batch)) yield batch
    }
  }
}

/**
 * Returns the sets of logs to try, with the in-sync replicas first. If only damaged bytes are to be
 * replaced, the ISR does not matter, because those bytes show which batches they were.
 */
function tiersOf(others: readonly LogCopy[], { isLoss }: Hole): (readonly LogCopy[])[] {
  if (!isLoss) return [others]
  const tiers = [
    others.filter(({ isr }) => isr === 'in'),
    others.filter(({ isr }) => isr !== 'out'),
    others,
  ]
  // A tier is left out if it adds no log to the one before it.
  return tiers.filter(({ length }, i) => length > (tiers[i - 1]?.length ?? 0))
}

function staleSourceOf(runs: readonly BatchRun[]): LogCopy | undefined {
  return runs.find(({ first }) => first.replica.isr === 'out')?.first.replica
}

function bytesOf(runs: readonly BatchRun[]): number {
  return runs.reduce((sum, { bytes }) => sum + bytes, 0)
}

/**
 * Whether `fill` lacks fewer offsets than `than`, or equally many while `than` has no batches at
 * all.
 */
function isBetter(fill: Fill, than: Fill): boolean {
  const [a = 0n, b = 0n] = [fill, than].map(({ lacking }) =>
    lacking.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1n, 0n),
  )
  return a < b || (a === b && than.runs.length === 0)
}
