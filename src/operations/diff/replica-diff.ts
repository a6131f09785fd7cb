import type { Batch } from '../../records/batch.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type BatchPlace, type OnDamage, ReplicaCursor } from './replica-cursor.ts'

export interface FirstDifference extends BatchPlace {
  /** First offset of the batch; `file` and `position` are those of A, or of B if only B has it. */
  readonly offset: bigint
  /** Null if A has nothing there. */
  readonly a: BatchPlace | null
  /** Null if B has nothing there. */
  readonly b: BatchPlace | null
}

export interface OffsetRange {
  readonly firstOffset: bigint
  /** Included. */
  readonly lastOffset: bigint
}

/** Batches that the other replica does not have, or not with the same bytes. */
export interface Alone {
  /** Runs of such batches, in order. */
  readonly ranges: readonly OffsetRange[]
  /** How many more runs there are than `ranges` lists. */
  readonly moreRanges: number
  readonly batches: number
  readonly records: number
  readonly bytes: number
}

/** Bytes of one replica that could not be compared. */
export interface ReplicaDamage {
  readonly replica: 'a' | 'b'
  /** Name of the `.log` file. */
  readonly file: string
  readonly position: number
  readonly bytes: number
  readonly message: string
}

export interface ReplicaDiff {
  /** They have the same batches, and nothing in them is damaged. */
  readonly same: boolean
  /**
   * Last offset up to which both agree from where the later of them begins; null if they agree on nothing. What follows
   * it in either would have to be removed to make them agree again.
   */
  readonly commonOffset: bigint | null
  /** Leader epoch of the batch with `commonOffset`. */
  readonly commonEpoch: number | null
  readonly firstDifference: FirstDifference | null
  readonly onlyA: Alone
  readonly onlyB: Alone
  /** In the order of the offsets. What was there in the other replica is in `onlyA` or `onlyB`. */
  readonly damage: readonly ReplicaDamage[]
  /** How many more there are than `damage` lists. */
  readonly moreDamage: number
}

/** A partition of two log directories. */
export type PartitionDiff =
  | (ReplicaDiff & { readonly partition: string })
  | { readonly partition: string; readonly onlyIn: 'a' | 'b' }

const MAX_RANGES = 1000
export const MAX_DAMAGE = 1000

/**
 * Compares two replicas batch by batch in offset order, by all bytes of each batch; how they are cut into segments does not
 * matter, and what is below a log start is left out. Damage is passed and reported. Yields how many bytes of both it has
 * passed.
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
 * Reads any number of replicas side by side, each of them once, and closes them. Yields how many bytes it has passed.
 *
 * @param step gets the smallest last offset of their batches; the replicas whose batch ends there advance afterwards
 */
export function* walkReplicas(
  cursors: readonly ReplicaCursor[],
  step: (lastOffset: bigint) => void,
): Generator<number, void, void> {
  try {
    for (const cursor of cursors) cursor.advance()
    for (;;) {
      const ends = cursors.map(({ batch }) => batch?.lastOffset)
      const lastOffset = smallestOf(ends)
      if (lastOffset === undefined) return
      step(lastOffset)
      for (const [at, cursor] of cursors.entries()) if (ends[at] === lastOffset) cursor.advance()
      yield cursors.reduce((sum, { bytesPassed }) => sum + bytesPassed, 0)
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
  readonly #onlyA = new AloneBatches()
  readonly #onlyB = new AloneBatches()
  /** Offsets below it are in one replica only because it begins earlier. */
  #sharedFrom: bigint | undefined
  #common: { readonly offset: bigint; readonly epoch: number } | undefined
  #differs = false
  #first: FirstDifference | null = null

  constructor(a: ReplicaCursor, b: ReplicaCursor) {
    this.#a = a
    this.#b = b
  }

  step(lastOffset: bigint): void {
    const [batchA, batchB] = [this.#a.batch, this.#b.batch]
    const sharedFrom = (this.#sharedFrom ??= laterStartOf(batchA, batchB))
    if (batchA !== undefined && this.#a.hasBatchOf(this.#b)) {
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
      this.#first ??= { ...place, offset, a: a?.place ?? null, b: b?.place ?? null }
    if (lastOffset >= sharedFrom) this.#differs = true
    if (batchA?.lastOffset === lastOffset) this.#onlyA.add(batchA)
    if (batchB?.lastOffset === lastOffset) this.#onlyB.add(batchB)
  }

  result(): Omit<ReplicaDiff, 'same' | 'damage' | 'moreDamage'> {
    return {
      commonOffset: this.#common?.offset ?? null,
      commonEpoch: this.#common?.epoch ?? null,
      firstDifference: this.#first,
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

/** Joins ranges of offsets into runs, and keeps the first of those. */
export class OffsetRuns {
  readonly #ranges: { firstOffset: bigint; lastOffset: bigint }[] = []
  #open: { firstOffset: bigint; lastOffset: bigint } | undefined
  #more = 0

  add({ firstOffset, lastOffset }: OffsetRange): void {
    if (this.#open !== undefined) {
      this.#open.lastOffset = lastOffset
      return
    }
    this.#open = { firstOffset, lastOffset }
    if (this.#ranges.length < MAX_RANGES) this.#ranges.push(this.#open)
    else this.#more++
  }

  /** The next range begins a new run. */
  end(): void {
    this.#open = undefined
  }

  result(): Pick<Alone, 'ranges' | 'moreRanges'> {
    return { ranges: this.#ranges, moreRanges: this.#more }
  }
}

class AloneBatches {
  readonly runs = new OffsetRuns()
  readonly #counts = { batches: 0, records: 0, bytes: 0 }

  add(batch: Batch): void {
    this.#counts.batches++
    this.#counts.records += countRecords(batch)
    this.#counts.bytes += batch.sizeInBytes
    this.runs.add({ firstOffset: batch.baseOffset, lastOffset: batch.lastOffset })
  }

  result(): Alone {
    return { ...this.runs.result(), ...this.#counts }
  }
}

export function countRecords(batch: Batch): number {
  return batch.count ?? [...batch.records()].length
}
