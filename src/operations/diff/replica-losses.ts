import { isDeepStrictEqual } from 'node:util'
import type { LogRecord } from '../../records/record.ts'
import type { Replica as RankedReplica } from '../../sources/locate/replicas.ts'
import {
  countRecords,
  type OffsetRange,
  OffsetRuns,
  smallestOf,
  walkReplicas,
} from './replica-diff.ts'
import { type DamagedOffsets, ReplicaLog } from './replica-log.ts'

/** Records that other replicas hold intact. Each counts once, and transaction markers do not count. */
export interface Loss {
  readonly records: number
  /** How many of them are only in replicas that have diverged from the best one. */
  readonly divergedRecords: number
  /** Their offsets, in order. */
  readonly ranges: readonly OffsetRange[]
  /** How many more ranges there are than `ranges` lists. */
  readonly moreRanges: number
}

export interface Divergence {
  /** The first offset at which the replica is known to contradict the best one. */
  readonly offset: bigint
  /** The replica's own leader epoch there. */
  readonly epoch: number
}

/** What the comparison with the other replicas of its partition shows of a replica. */
export interface ReplicaVerdict {
  /** The first that applies of `damaged`, `diverged`, `incomplete` and `behind`, or else `complete`. */
  readonly state: 'complete' | 'behind' | 'incomplete' | 'diverged' | 'damaged'
  readonly divergence: Divergence | null
  /** What electing it would lose. */
  readonly lost: Loss
  /** Records of other replicas that its retention or compaction has removed. They do not count as lost. */
  readonly removedRecords: number
  readonly damage: readonly DamagedOffsets[]
  /** How many more there are than `damage` lists. */
  readonly moreDamage: number
  /** The directories of other replicas that hold batches intact which are damaged here. */
  readonly repairFrom: readonly string[]
}

export interface ReplicaLosses {
  /** In the order of the replicas. */
  readonly verdicts: readonly ReplicaVerdict[]
  /** What electing an empty replica would lose. */
  readonly everything: Loss
  /** How many offsets are damaged in the best replica and intact in none. */
  readonly unreadableOffsets: bigint
}

/** A batch or a single record, and the replicas that hold it. */
interface Held extends OffsetRange {
  readonly epoch: number
  readonly records: number
  readonly holders: Replica[]
}

/**
 * Compares all replicas of a partition in one pass, and counts what each lacks. Yields how many bytes it has passed.
 *
 * @param ranked with the best one first
 */
export function* replicaLosses(
  ranked: readonly RankedReplica[],
): Generator<number, ReplicaLosses, void> {
  const replicas: Replica[] = []
  try {
    for (const each of ranked) replicas.push(new Replica(each))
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

class Comparison {
  readonly #replicas: readonly Replica[]
  readonly #best: Replica | undefined
  readonly #everything = new LossCount()
  /** The offsets below it have been compared. */
  #nextOffset = 0n

  constructor(replicas: readonly Replica[]) {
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

  /** Records are decoded only where the batches differ, or where a log starts inside a batch. */
  #sharedBatch(holders: Replica[], lastOffset: bigint): Held | undefined {
    const first = holders[0]?.log
    if (first?.batch === undefined) return undefined
    const { batch, epoch } = first
    const firstOffset = batch.baseOffset
    const isWhole =
      firstOffset >= this.#nextOffset &&
      this.#replicas.every(
        ({ log }) => log.startOffset <= firstOffset || log.startOffset > lastOffset,
      ) &&
      holders.every(
        ({ log }) =>
          log === first || (log.batch?.baseOffset === firstOffset && log.hasBatchOf(first)),
      )
    if (!isWhole) return undefined
    return {
      firstOffset,
      lastOffset,
      epoch,
      records: batch.isControl ? 0 : countRecords(batch),
      holders,
    }
  }

  /** @param versions what the replicas have at the same offsets; more than one if they contradict each other */
  #count(versions: readonly Held[]): void {
    for (const held of versions) {
      const others = this.#replicas.filter((each) => !held.holders.includes(each))
      const opposed = others.filter((each) => each.contradicts(held, versions))
      const isDiverged = opposed.some((each) => each === this.#best)
      this.#everything.add(held, isDiverged)
      for (const replica of others) {
        if (opposed.includes(replica)) replica.divergeFrom(held, isDiverged)
        else replica.lack(held, isDiverged)
      }
      if (versions.length === 1) for (const { lost } of held.holders) lost.runs.end()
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

/** For each offset of the range, the different records that the replicas have there. */
function* recordsOf(
  replicas: readonly Replica[],
  firstOffset: bigint,
  lastOffset: bigint,
): Generator<readonly Held[], void, void> {
  for (let from = firstOffset; ;) {
    const offset = smallestOf(replicas.map(({ log }) => log.recordFrom(from)?.offset))
    if (offset === undefined || offset > lastOffset) return
    const versions: (Held & { readonly record: LogRecord })[] = []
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

/** One replica, and what it was found to lack. */
class Replica {
  readonly log: ReplicaLog
  readonly lost = new LossCount()
  readonly #shown: string
  readonly #divergences = new Map<Replica | undefined, Divergence>()
  readonly #sources = new Set<Replica>()
  #removedRecords = 0
  #shortfall: 'incomplete' | 'behind' | undefined
  /** How many of its unreadable offsets another replica has, and the last of them. */
  #elsewhere = { count: 0n, lastOffset: -1n }

  constructor(found: RankedReplica) {
    this.log = new ReplicaLog(found)
    this.#shown = found.path.shown
  }

  /** Whether records that it lacks belong to another history than its own. */
  contradicts({ firstOffset, epoch, holders }: Held, versions: readonly Held[]): boolean {
    return (
      versions.some((each) => each.holders.includes(this)) ||
      holders.every((each) => this.#divergences.has(each)) ||
      this.log.contradicts(firstOffset, epoch)
    )
  }

  /** Counts records of another history. */
  divergeFrom(held: Held, isDiverged: boolean): void {
    this.lost.add(held, isDiverged)
    for (const holder of held.holders) {
      if (this.#divergences.has(holder)) continue
      this.#divergences.set(holder, { offset: held.firstOffset, epoch: this.log.epoch })
      holder.#divergences.set(this, { offset: held.firstOffset, epoch: held.epoch })
    }
  }

  /** Counts records that fit its own history. */
  lack(held: Held, isDiverged: boolean): void {
    const absence = this.log.explainAbsence(held.firstOffset)
    if (absence === 'removed') {
      this.#removedRecords += held.records
      this.lost.runs.end()
      return
    }
    this.lost.add(held, isDiverged)
    if (absence === 'damaged') this.#noteSource(held)
    else this.#shortfall ??= absence
  }

  #noteSource({ firstOffset, lastOffset, holders }: Held): void {
    // Of several versions of an offset, the first is that of the better replica.
    if (firstOffset <= this.#elsewhere.lastOffset) return
    this.#elsewhere.lastOffset = lastOffset
    if (this.log.isUnreadable(firstOffset)) this.#elsewhere.count += lastOffset - firstOffset + 1n
    const [first] = holders
    if (first !== undefined && !holders.some((each) => this.#sources.has(each)))
      this.#sources.add(first)
  }

  get unreadableOffsets(): bigint {
    return this.log.unreadableOffsets - this.#elsewhere.count
  }

  verdict(best: Replica | undefined): ReplicaVerdict {
    const { damage, moreDamage } = this.log
    const divergence = this.#divergences.get(best) ?? null
    const intact = divergence !== null ? 'diverged' : (this.#shortfall ?? 'complete')
    return {
      state: damage.length > 0 ? 'damaged' : intact,
      divergence,
      lost: this.lost.result(),
      removedRecords: this.#removedRecords,
      damage,
      moreDamage,
      repairFrom: Array.from(this.#sources, (each) => each.#shown),
    }
  }
}

class LossCount {
  readonly runs = new OffsetRuns()
  #records = 0
  #divergedRecords = 0

  add(held: Held, isDiverged: boolean): void {
    if (held.records === 0) return
    this.runs.add(held)
    this.#records += held.records
    if (isDiverged) this.#divergedRecords += held.records
  }

  result(): Loss {
    return { records: this.#records, divergedRecords: this.#divergedRecords, ...this.runs.result() }
  }
}
