/**
 * Compares all replicas of a partition for `diff` on a cluster, and counts for each the records
 * that would be lost if it became the leader. The best replica is the one that reading commands
 * choose (sources/locate/cluster/replicas.ts).
 */
import { isDeepStrictEqual } from 'node:util'
import type { LogRecord } from '../../records/record.ts'
import type { RankedReplica } from '../../sources/locate/cluster/replicas.ts'
import { recordCountOf, OffsetRuns, smallestOf, walkReplicas } from './replica-diff.ts'
import { type DamagedOffsets, ReplicaLog } from './replica-log.ts'
import type { OffsetRange } from '../offset-range.ts'

/**
 * The records that a replica lacks and that other replicas hold intact. Each counts once, and
 * transaction markers do not count.
 */
export interface Loss {
  readonly records: number
  /**
   * The number of those records that are only in replicas which have diverged from the best one.
   */
  readonly divergedRecords: number
  /** The offsets of the records, in order. */
  readonly ranges: readonly OffsetRange[]
  /** The number of further ranges that `ranges` does not list. */
  readonly moreRanges: number
}

export interface Divergence {
  /** The first offset at which the replica is known to contradict the best one. */
  readonly offset: bigint
  /** The replica's own leader epoch there. */
  readonly epoch: number
}

/** The result of comparing a replica with the other replicas of its partition. */
export interface ReplicaVerdict {
  /** The first that applies of `damaged`, `diverged`, `incomplete` and `behind`, or else `complete`. */
  readonly state: 'complete' | 'behind' | 'incomplete' | 'diverged' | 'damaged'
  readonly divergence: Divergence | null
  /** The records that would be lost if this replica were elected leader. */
  readonly lost: Loss
  /**
   * The number of records of other replicas that retention or compaction has removed from this one.
   * They do not count as lost.
   */
  readonly removedRecords: number
  readonly damage: readonly DamagedOffsets[]
  /** The number of further damaged ranges that `damage` does not list. */
  readonly moreDamage: number
  /**
   * The directories of other replicas that have intact copies of the batches which are damaged in
   * this one.
   */
  readonly repairFrom: readonly string[]
}

export interface ReplicaLosses {
  /** One verdict for each replica, in their order. */
  readonly verdicts: readonly ReplicaVerdict[]
  /** The records that would be lost if an empty replica were elected leader. */
  readonly everything: Loss
  /** The number of offsets that are damaged in the best replica and intact in none. */
  readonly unreadableOffsets: bigint
}

/** A batch or a single record, with the replicas that hold it. */
interface SharedRecords extends OffsetRange {
  readonly epoch: number
  readonly records: number
  readonly holders: ComparedReplica[]
}

/**
 * Reads all replicas of a partition side by side, and counts what each lacks. Yields the number of
 * bytes read so far.
 *
 * @param ranked the replicas, the best first
 */
export function* replicaLosses(
  ranked: readonly RankedReplica[],
): Generator<number, ReplicaLosses, void> {
  const replicas: ComparedReplica[] = []
  try {
    for (const each of ranked) replicas.push(new ComparedReplica(each))
  } catch (error) {
    for (const { log } of replicas) log.close()
    throw error
  }
  const comparison = new Comparison(replicas)
  yield* walkReplicas(
    replicas.map(({ log }) => log),
    (lastOffset) => comparison.step(lastOffset),
  )
  return comparison.result()
}

/** Compares the current batches of all replicas at each step of the walk, and keeps the totals. */
class Comparison {
  readonly #replicas: readonly ComparedReplica[]
  readonly #best: ComparedReplica | undefined
  readonly #everything = new LossCount()
  /** The first offset that has not been compared yet. */
  #nextOffset = 0n

  constructor(replicas: readonly ComparedReplica[]) {
    this.#replicas = replicas
    this.#best = replicas[0]
  }

  step(lastOffset: bigint): void {
    const holders = this.#replicas.filter(
      ({ log: { batch } }) => batch !== undefined && batch.baseOffset <= lastOffset,
    )
    const batch = this.#sharedBatch(holders, lastOffset)
    if (batch !== undefined) this.#count([batch])
    else
      for (const versions of recordsOf(holders, this.#nextOffset, lastOffset)) this.#count(versions)
    this.#nextOffset = lastOffset + 1n
  }

  /**
   * Returns the current batch if all holders have it identically, so that it can be counted as a
   * whole. Returns undefined if the batches differ or a log starts inside the batch, and only then
   * are records decoded.
   */
  #sharedBatch(holders: ComparedReplica[], lastOffset: bigint): SharedRecords | undefined {
    const first = holders[0]?.log
    if (first?.batch === undefined) return undefined
    const { batch, epoch } = first
    const firstOffset = batch.baseOffset
    // No part of the batch may have been counted in an earlier step, no log may start inside it,
    // and all holders must have the same bytes.
    const isWhole =
      firstOffset >= this.#nextOffset &&
      this.#replicas.every(
        ({ log }) => log.startOffset <= firstOffset || log.startOffset > lastOffset,
      ) &&
      holders.every(
        ({ log }) =>
          log === first || (log.batch?.baseOffset === firstOffset && log.hasSameBatchAs(first)),
      )
    if (!isWhole) return undefined
    return {
      firstOffset,
      lastOffset,
      epoch,
      records: batch.isControl ? 0 : recordCountOf(batch),
      holders,
    }
  }

  /**
   * Counts the records against each replica that lacks them.
   * @param versions the contents that the replicas have at the same offsets. There are several if
   * replicas contradict each other.
   */
  #count(versions: readonly SharedRecords[]): void {
    for (const shared of versions) {
      const others = this.#replicas.filter((each) => !shared.holders.includes(each))
      const contradictingReplicas = others.filter((each) => each.contradicts(shared, versions))
      // Records count as diverged if the best replica contradicts them.
      const isDiverged = contradictingReplicas.some((each) => each === this.#best)
      this.#everything.add(shared, isDiverged)
      for (const replica of others) {
        if (contradictingReplicas.includes(replica)) replica.divergeFrom(shared, isDiverged)
        else replica.countMissing(shared, isDiverged)
      }
      // A replica that has the only version lacks nothing here, so its current range of lost
      // offsets ends.
      if (versions.length === 1) for (const { lost } of shared.holders) lost.runs.end()
    }
  }

  result(): ReplicaLosses {
    return {
      verdicts: this.#replicas.map((each) => each.verdict(this.#best)),
      everything: this.#everything.result(),
      unreadableOffsets: this.#best?.unreadableOffsets ?? 0n,
    }
  }
}

/** Yields, for each offset of the range, the different records that the replicas have there. */
function* recordsOf(
  replicas: readonly ComparedReplica[],
  firstOffset: bigint,
  lastOffset: bigint,
): Generator<readonly SharedRecords[], void, void> {
  for (let from = firstOffset; ;) {
    const offset = smallestOf(replicas.map(({ log }) => log.recordFrom(from)?.offset))
    if (offset === undefined || offset > lastOffset) return
    const versions: (SharedRecords & { readonly record: LogRecord })[] = []
    for (const replica of replicas) {
      const record = replica.log.recordFrom(offset)
      if (record?.offset !== offset) continue
      const { epoch, batch } = replica.log
      const records = batch?.isControl === true ? 0 : 1
      const same = versions.find(
        (each) => each.epoch === epoch && isDeepStrictEqual(each.record, record),
      )
      if (same !== undefined) same.holders.push(replica)
      else
        versions.push({
          firstOffset: offset,
          lastOffset: offset,
          epoch,
          records,
          holders: [replica],
          record,
        })
    }
    yield versions
    from = offset + 1n
  }
}

/** One replica, with the totals of what it was found to lack. */
class ComparedReplica {
  readonly log: ReplicaLog
  readonly lost = new LossCount()
  readonly #displayPath: string
  /** The first place at which this replica contradicts each other replica. */
  readonly #divergences = new Map<ComparedReplica | undefined, Divergence>()
  /** The replicas from which this one's damage could be repaired. */
  readonly #repairSources = new Set<ComparedReplica>()
  #removedRecords = 0
  /**
   * The first reason, other than damage or divergence, why this replica was found to lack records.
   */
  #shortfall: 'incomplete' | 'behind' | undefined
  /**
   * The number of this replica's unreadable offsets that another replica has, and the last of them.
   */
  #intactElsewhere = { count: 0n, lastOffset: -1n }

  constructor(found: RankedReplica) {
    this.log = new ReplicaLog(found)
    this.#displayPath = found.path.displayPath
  }

  /**
   * Returns whether records that this replica lacks belong to a history that contradicts its own.
   * They do if it has other records at the same offsets, if it has already diverged from all their
   * holders, or if its leader epochs rule them out.
   */
  contradicts(
    { firstOffset, epoch, holders }: SharedRecords,
    versions: readonly SharedRecords[],
  ): boolean {
    return (
      versions.some((each) => each.holders.includes(this)) ||
      holders.every((each) => this.#divergences.has(each)) ||
      this.log.contradicts(firstOffset, epoch)
    )
  }

  /**
   * Counts records of a contradicting history as lost, and notes the divergence in both replicas.
   */
  divergeFrom(shared: SharedRecords, isDiverged: boolean): void {
    this.lost.add(shared, isDiverged)
    for (const holder of shared.holders) {
      if (this.#divergences.has(holder)) continue
      this.#divergences.set(holder, { offset: shared.firstOffset, epoch: this.log.epoch })
      holder.#divergences.set(this, { offset: shared.firstOffset, epoch: shared.epoch })
    }
  }

  /** Counts missing records that fit this replica's own history. */
  countMissing(shared: SharedRecords, isDiverged: boolean): void {
    const absence = this.log.explainAbsence(shared.firstOffset)
    if (absence === 'removed') {
      this.#removedRecords += shared.records
      this.lost.runs.end()
      return
    }
    this.lost.add(shared, isDiverged)
    if (absence === 'damaged') this.#noteSource(shared)
    else this.#shortfall ??= absence
  }

  /**
   * Notes that other replicas have records which are damaged in this one. The best of them becomes
   * a source for a repair, unless one of them is a source already.
   */
  #noteSource({ firstOffset, lastOffset, holders }: SharedRecords): void {
    // If an offset has several versions, only the first counts, which is that of the better
    // replica.
    if (firstOffset <= this.#intactElsewhere.lastOffset) return
    this.#intactElsewhere.lastOffset = lastOffset
    if (this.log.isUnreadable(firstOffset))
      this.#intactElsewhere.count += lastOffset - firstOffset + 1n
    const [first] = holders
    if (first !== undefined && !holders.some((each) => this.#repairSources.has(each)))
      this.#repairSources.add(first)
  }

  get unreadableOffsets(): bigint {
    return this.log.unreadableOffsets - this.#intactElsewhere.count
  }

  verdict(best: ComparedReplica | undefined): ReplicaVerdict {
    const { damage, moreDamage } = this.log
    const divergence = this.#divergences.get(best) ?? null
    const stateIfIntact = divergence !== null ? 'diverged' : (this.#shortfall ?? 'complete')
    return {
      state: damage.length > 0 ? 'damaged' : stateIfIntact,
      divergence,
      lost: this.lost.result(),
      removedRecords: this.#removedRecords,
      damage,
      moreDamage,
      repairFrom: Array.from(this.#repairSources, (each) => each.#displayPath),
    }
  }
}

class LossCount {
  readonly runs = new OffsetRuns()
  #records = 0
  #divergedRecords = 0

  add(shared: SharedRecords, isDiverged: boolean): void {
    if (shared.records === 0) return
    this.runs.add(shared)
    this.#records += shared.records
    if (isDiverged) this.#divergedRecords += shared.records
  }

  result(): Loss {
    return { records: this.#records, divergedRecords: this.#divergedRecords, ...this.runs.result() }
  }
}
