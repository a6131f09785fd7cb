/** Compares two replicas of a partition, called A and B, batch by batch for the `diff` command. */
import type { Batch } from '../../records/batch.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type ReplicaPosition, type OnDamage, ReplicaCursor } from './replica-cursor.ts'
import type { OffsetRange } from '../offset-range.ts'

/**
 * The first batch in which two replicas differ. `file` and `position` are those in A, or in B if
 * only B has the batch.
 */
export interface FirstDifference extends ReplicaPosition {
  /** The batch's first offset. */
  readonly offset: bigint
  /** The batch's place in A, or null if A has nothing at that offset. */
  readonly a: ReplicaPosition | null
  /** The batch's place in B, or null if B has nothing at that offset. */
  readonly b: ReplicaPosition | null
}

/** The batches of one replica that the other lacks, or has with different bytes. */
export interface UnmatchedBatches {
  /** The runs of consecutive such batches, in order. */
  readonly ranges: readonly OffsetRange[]
  /** The number of further runs that `ranges` does not list. */
  readonly moreRanges: number
  readonly batches: number
  readonly records: number
  readonly bytes: number
}

/** Bytes of one replica that are damaged, and so could not be compared. */
export interface ReplicaDamage {
  readonly replica: 'a' | 'b'
  /** The name of the `.log` file. */
  readonly file: string
  readonly position: number
  readonly bytes: number
  readonly message: string
}

export interface ReplicaDiff {
  /** Whether both replicas have the same batches, and neither is damaged. */
  readonly same: boolean
  /**
   * The last offset up to which both replicas agree, from where the later of them begins. Null if
   * they agree on nothing. Everything after it would have to be removed from either to make them
   * agree again.
   */
  readonly commonOffset: bigint | null
  /** The leader epoch of the batch that holds `commonOffset`. */
  readonly commonEpoch: number | null
  readonly firstDifference: FirstDifference | null
  readonly onlyA: UnmatchedBatches
  readonly onlyB: UnmatchedBatches
  /**
   * The damage, in the order of the offsets. The other replica's batches at those offsets are
   * counted in `onlyA` or `onlyB`.
   */
  readonly damage: readonly ReplicaDamage[]
  /** The number of further damaged ranges that `damage` does not list. */
  readonly moreDamage: number
}

/** The result for one partition when two log directories are compared. */
export type PartitionDiff =
  | (ReplicaDiff & { readonly partition: string })
  | { readonly partition: string; readonly onlyIn: 'a' | 'b' }

const MAX_RANGES = 1000
/** The maximum number of damaged ranges that a result lists. */
export const MAX_DAMAGE = 1000

/**
 * Compares two replicas in offset order, by all bytes of each batch. The division into segments
 * does not matter, and records below a log start offset are ignored. Damage is reported and
 * skipped. Yields the number of bytes read from both so far.
 */
export function* diffReplicas(
  replicaA: PartitionPath,
  replicaB: PartitionPath,
): Generator<number, ReplicaDiff, void> {
  const damage = new DamageList()
  const a = new ReplicaCursor(replicaA, damage.of('a'))
  const b = new ReplicaCursor(replicaB, damage.of('b'))
  const comparison = new Comparison(a, b)
  yield* walkReplicas([a, b], (lastOffset) => comparison.step(lastOffset))
  const compared = comparison.result()
  const { list, more } = damage
  const same = compared.firstDifference === null && list.length === 0
  return { same, ...compared, damage: list, moreDamage: more }
}

/**
 * Reads any number of replicas side by side, each once, and closes their cursors. Yields the number
 * of bytes read so far.
 *
 * @param step is called with the smallest last offset among the current batches. The cursors whose
 * batch ends there advance afterwards.
 */
export function* walkReplicas(
  cursors: readonly Pick<ReplicaCursor, 'batch' | 'bytesPassed' | 'advance' | 'close'>[],
  step: (lastOffset: bigint) => void,
): Generator<number, void, void> {
  try {
    for (const cursor of cursors) cursor.advance()
    for (;;) {
      // The walk yields before each step, so that a cursor on a cluster can fetch its batch.
      yield cursors.reduce((sum, { bytesPassed }) => sum + bytesPassed, 0)
      const ends = cursors.map(({ batch }) => batch?.lastOffset)
      const lastOffset = smallestOf(ends)
      if (lastOffset === undefined) return
      step(lastOffset)
      for (const [at, cursor] of cursors.entries()) if (ends[at] === lastOffset) cursor.advance()
    }
  } finally {
    for (const cursor of cursors) cursor.close()
  }
}

export function smallestOf(offsets: readonly (bigint | undefined)[]): bigint | undefined {
  return offsets.reduce(
    (min, each) => (min === undefined || (each !== undefined && each < min) ? each : min),
    undefined,
  )
}

class Comparison {
  readonly #a: ReplicaCursor
  readonly #b: ReplicaCursor
  readonly #onlyA = new UnmatchedCounter()
  readonly #onlyB = new UnmatchedCounter()
  /**
   * The first offset of the replica that begins later. A batch below it is in one replica only
   * because that one begins earlier.
   */
  #sharedFrom: bigint | undefined
  /** The last offset up to which the replicas agree, and the leader epoch there. */
  #common: { readonly offset: bigint; readonly epoch: number } | undefined
  /**
   * Whether the replicas have differed at or after `#sharedFrom`. Equal batches after that no
   * longer raise `#common`.
   */
  #differs = false
  #firstDifference: FirstDifference | null = null

  constructor(a: ReplicaCursor, b: ReplicaCursor) {
    this.#a = a
    this.#b = b
  }

  step(lastOffset: bigint): void {
    const [batchA, batchB] = [this.#a.batch, this.#b.batch]
    const sharedFrom = (this.#sharedFrom ??= laterStartOf(batchA, batchB))
    if (batchA !== undefined && this.#a.hasSameBatchAs(this.#b)) {
      if (!this.#differs) this.#common = { offset: lastOffset, epoch: batchA.partitionLeaderEpoch }
      this.#onlyA.runs.end()
      this.#onlyB.runs.end()
      return
    }
    // The difference is in one batch, or in both if they overlap.
    const [a, b] = [this.#a, this.#b].map(({ batch, place }) =>
      batch !== undefined && batch.baseOffset <= lastOffset ? { batch, place } : undefined,
    )
    const offset = smallestOf([a?.batch.baseOffset, b?.batch.baseOffset]) ?? lastOffset
    const place = a?.place ?? b?.place
    if (place !== undefined)
      this.#firstDifference ??= { ...place, offset, a: a?.place ?? null, b: b?.place ?? null }
    if (lastOffset >= sharedFrom) this.#differs = true
    // A batch may take part in several steps, so it is counted only in the one in which it ends.
    if (batchA?.lastOffset === lastOffset) this.#onlyA.add(batchA)
    if (batchB?.lastOffset === lastOffset) this.#onlyB.add(batchB)
  }

  result(): Omit<ReplicaDiff, 'same' | 'damage' | 'moreDamage'> {
    return {
      commonOffset: this.#common?.offset ?? null,
      commonEpoch: this.#common?.epoch ?? null,
      firstDifference: this.#firstDifference,
      onlyA: this.#onlyA.result(),
      onlyB: this.#onlyB.result(),
    }
  }
}

function laterStartOf(a: Batch | undefined, b: Batch | undefined): bigint {
  if (a === undefined || b === undefined) return 0n
  return a.baseOffset > b.baseOffset ? a.baseOffset : b.baseOffset
}

class DamageList {
  readonly list: ReplicaDamage[] = []
  more = 0

  of(replica: 'a' | 'b'): OnDamage {
    return (damage) => {
      if (this.list.length < MAX_DAMAGE) this.list.push({ replica, ...damage })
      else this.more++
    }
  }
}

/**
 * Merges consecutive ranges of offsets into runs. It lists the first {@link MAX_RANGES} runs, and
 * only counts the rest.
 */
export class OffsetRuns {
  readonly #ranges: { firstOffset: bigint; lastOffset: bigint }[] = []
  #openRun: { firstOffset: bigint; lastOffset: bigint } | undefined
  #more = 0

  add({ firstOffset, lastOffset }: OffsetRange): void {
    if (this.#openRun !== undefined) {
      this.#openRun.lastOffset = lastOffset
      return
    }
    this.#openRun = { firstOffset, lastOffset }
    if (this.#ranges.length < MAX_RANGES) this.#ranges.push(this.#openRun)
    else this.#more++
  }

  /** Ends the current run, so that the next range begins a new one. */
  end(): void {
    this.#openRun = undefined
  }

  result(): Pick<UnmatchedBatches, 'ranges' | 'moreRanges'> {
    return { ranges: this.#ranges, moreRanges: this.#more }
  }
}

class UnmatchedCounter {
  readonly runs = new OffsetRuns()
  readonly #counts = { batches: 0, records: 0, bytes: 0 }

  add(batch: Batch): void {
    this.#counts.batches++
    this.#counts.records += recordCountOf(batch)
    this.#counts.bytes += batch.sizeInBytes
    this.runs.add({ firstOffset: batch.baseOffset, lastOffset: batch.lastOffset })
  }

  result(): UnmatchedBatches {
    return { ...this.runs.result(), ...this.#counts }
  }
}

export function recordCountOf(batch: Batch): number {
  return batch.count ?? [...batch.records()].length
}
