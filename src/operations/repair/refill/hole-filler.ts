import { highest } from '../../../collections/highest.ts'
import { MAX_INT64 } from '../../../bytes/limits.ts'
import type { OffsetRange } from '../offset-set.ts'
import { Filling, type Run } from './filling.ts'
import { FormerLog } from '../../locate/former-log.ts'
import { epochProblem, historyProblem } from './history.ts'
import { erasedBases, type Examined, type Hole, holesOf, isDamage } from './holes.ts'
import { Remains } from './remains.ts'
import type { PlacedBatch, Replica } from './replica.ts'
import { Survey } from './survey.ts'

/** What takes the place of some bytes of a segment, and follows it in new segments. */
export interface Fill extends Pick<Hole, 'segment' | 'position' | 'end' | 'isTail'> {
  readonly runs: readonly Run[]
  readonly lacking: readonly OffsetRange[]
}

/** Chooses the batches of other logs that fill the holes of one. */
export class HoleFiller {
  /** Why a log was not used for some hole, as it follows its name. */
  readonly problems = new Map<Replica, string>()
  /** The logs that have another history at some hole. */
  readonly diverged = new Set<Replica>()
  readonly #examined: Examined
  readonly #others: readonly Replica[]
  readonly #examinedOthers = new Map<Replica, Examined>()

  constructor(examined: Examined, others: readonly Replica[]) {
    this.#examined = examined
    this.#others = others
  }

  /** The first complete fill, or else the one that lacks least. */
  fill(found: Hole): Fill {
    const { log } = this.#examined
    const others = this.#others.filter((other) =>
      this.#admits(other, historyProblem(log, other, found)),
    )
    const remains = new Remains(log, found)
    try {
      const hole = found.where === 'log-end' ? this.#withLastBatches(found, others, remains) : found
      const choices = [...others.map((other) => [other]), ...(others.length > 1 ? [others] : [])]
      const { lacking } = new Filling(this.#examined, hole, remains)
      let best: Fill = { ...hole, runs: [], lacking }
      // A log that is compacted less has further batches between those that were here.
      for (const onlyRecognized of [false, true]) {
        for (const logs of choices) {
          const fill = this.#attempt(hole, logs, remains, onlyRecognized)
          if (fill?.lacking.length === 0) return fill
          if (fill !== undefined && isBetter(fill, best)) best = fill
        }
      }
      return best
    } finally {
      remains.close()
    }
  }

  #admits(other: Replica, problem: string | undefined): boolean {
    if (problem === undefined) return true
    this.diverged.add(other)
    this.#refuse(other, problem)
    return false
  }

  /** Damaged bytes at the log end prove the batches that can be recognized in them, though no other file names their offsets. */
  #withLastBatches(hole: Hole, others: readonly Replica[], remains: Remains): Hole {
    const { from, end, isTail, segment } = hole
    const wasClosed = from > segment && this.#examined.former.snapshots.includes(from)
    const heldBatch = end > hole.position && !isTail && !wasClosed
    let to = highest(hole.to, heldBatch ? from + 1n : from)
    let { position } = hole
    for (const batch of this.#batches({ ...hole, to: MAX_INT64 }, others)) {
      if (position >= end) break
      const fits = heldBatch && position + batch.size === end
      if (fits || remains.compare(batch, position) === 'same') to = highest(to, batch.endOffset)
      position += batch.size
    }
    return { ...hole, to }
  }

  #attempt(
    hole: Hole,
    logs: readonly Replica[],
    remains: Remains,
    onlyRecognized: boolean,
  ): Fill | undefined {
    const filling = new Filling(this.#examined, hole, remains)
    for (const batch of this.#batches(hole, logs)) {
      if (onlyRecognized && !filling.isInDamage) break
      if (!onlyRecognized || filling.recognizes(batch)) filling.add(batch)
      if (filling.problem !== undefined) return this.#refuse(batch.replica, filling.problem)
    }
    const fill = { ...hole, runs: filling.runs, lacking: filling.lacking }
    if (hole.removal === undefined || !filling.overflows || onlyRecognized) return fill
    const unlike = logs.find((other) => !this.#hasRemovedAlike(other, hole, filling))
    if (unlike !== undefined) {
      const by = hole.removal === 'erase' ? '"erase"' : 'compaction'
      return this.#refuse(
        unlike,
        `may have records from offset ${hole.from} on that ${by} has removed here`,
      )
    }
    const isWhole = fill.lacking.length > 0 && logs.every((other) => this.#isIntact(other, hole))
    return isWhole ? { ...fill, lacking: [] } : fill
  }

  #refuse(other: Replica, problem: string): undefined {
    if (!this.problems.has(other)) this.problems.set(other, problem)
  }

  /** Without the size of what is missing, this is all that keeps deleted records from coming back. */
  #hasRemovedAlike(other: Replica, hole: Hole, filling: Filling): boolean {
    const [own, its] = [this.#examined.former, new FormerLog(other)]
    const { removal } = hole
    const hasRemoved = (): boolean => filling.lacksRecords && this.#isIntact(other, hole)
    if (removal === 'erase') return erasedBases(other).length > 0 || hasRemoved()
    if (own.cleanedTo !== undefined && its.root !== undefined)
      return own.cleanedTo === its.cleanedTo
    return removal === 'possible-compaction' || filling.isIndexed || hasRemoved()
  }

  /** Whether the offsets that another log lacks in a hole were all removed on purpose. */
  #isIntact(log: Replica, { from, to }: Hole): boolean {
    if (log.hasMissed(from, to)) return false
    const examined = this.#examinedOthers.get(log) ?? {
      ...{ log, former: new FormerLog(log), survey: new Survey(log) },
      options: { ...this.#examined.options, fs: log.fs },
    }
    this.#examinedOthers.set(log, examined)
    const covers = (log.bases[0] ?? to) <= from && (examined.survey.gaps.at(-1)?.from ?? from) >= to
    return (
      covers && !holesOf(examined).some((its) => isDamage(its) && its.from < to && its.to > from)
    )
  }

  /** The batches that some logs have in a hole, each offset once. */
  *#batches(hole: Hole, logs: readonly Replica[]): Generator<PlacedBatch, void> {
    const walks = logs.map((other) => this.#batchesOf(other, hole))
    try {
      const heads = walks.map((walk) => walk.next().value ?? undefined)
      // A batch that does not adjoin the one before it in its own log may have false offsets.
      const ends = new Map<Replica, bigint>()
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

  *#batchesOf(other: Replica, hole: Hole): Generator<PlacedBatch, void> {
    const { log } = this.#examined
    const isStart = hole.before === undefined && !log.bases.includes(hole.segment)
    for (const batch of other.batches(hole.from, hole.to)) {
      if (batch.endOffset > hole.to || (batch.baseOffset < hole.from && !isStart)) continue
      const problem = epochProblem(log, hole, batch)
      if (problem !== undefined && !other.believesEpoch(batch)) continue
      if (!this.#admits(other, problem)) return
      yield batch
    }
  }
}

function isBetter(fill: Fill, than: Fill): boolean {
  const [a = 0n, b = 0n] = [fill, than].map(({ lacking }) =>
    lacking.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1n, 0n),
  )
  return a < b || (a === b && than.runs.length === 0)
}
