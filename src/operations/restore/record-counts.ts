import { countWhile } from '../../base/collections/binary-search.ts'
import type { Batch } from '../../records/batch.ts'
import type { SourceBatch } from '../copy/source-batch.ts'

/**
 * The number of records between each two neighbouring positions, keyed by the index of the later
 * position.
 */
type Counts = Map<number, number>

export interface UnendedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

/**
 * Counts the records of a source partition that a restore sends, in total and below each of some
 * positions. A position is an offset of the source, such as a group's committed offset, and the
 * count below it gives the matching offset in the cluster. The records of a transaction are counted
 * only when it ends, and only if it is restored.
 */
export class RecordCounts {
  readonly #positions: readonly bigint[]
  readonly #counts: Counts = new Map()
  readonly #openByProducer = new Map<bigint, UnendedTransaction & { readonly counts: Counts }>()
  /** For each producer, whether its batches up to an offset are restored. Neighbours with the same outcome share an entry. */
  readonly #outcomes = new Map<bigint, { lastOffset: bigint; readonly isRestored: boolean }[]>()

  constructor(positions: readonly bigint[]) {
    this.#positions = [...new Set(positions)].sort((a, b) => (a < b ? -1 : 1))
  }

  get openTransactions(): readonly UnendedTransaction[] {
    return [...this.#openByProducer.values()]
  }

  add({ batch, count, whole, records }: SourceBatch): void {
    const counts = batch.isTransactional ? this.#countsOfTransaction(batch) : this.#counts
    const index = this.#indexAfter(batch.lastOffset)
    if (whole !== undefined && this.#indexAfter(whole.baseOffset) === index)
      raise(counts, index, count)
    else for (const { offset } of records()) raise(counts, this.#indexAfter(offset), 1)
  }

  endTransaction(producerId: bigint, lastOffset: bigint, isRestored: boolean): void {
    const { counts = [] } = this.#openByProducer.get(producerId) ?? {}
    this.#openByProducer.delete(producerId)
    if (isRestored) for (const [index, count] of counts) raise(this.#counts, index, count)
    const outcomes = this.#outcomes.get(producerId) ?? []
    this.#outcomes.set(producerId, outcomes)
    const last = outcomes.at(-1)
    if (last?.isRestored === isRestored) last.lastOffset = lastOffset
    else outcomes.push({ lastOffset, isRestored })
  }

  /**
   * Whether the records of a batch that was added are restored: it is not transactional, or its
   * transaction has ended and was counted.
   */
  has(batch: Batch): boolean {
    if (!batch.isTransactional) return true
    const { producerId, baseOffset } = batch
    const outcomes = this.#outcomes.get(producerId) ?? []
    const ended = countWhile(outcomes.length, (n) => (outcomes[n]?.lastOffset ?? 0n) < baseOffset)
    return outcomes[ended]?.isRestored === true
  }

  /** Returns the number of all records, and of those below each position. */
  totals(): { readonly records: number; readonly below: ReadonlyMap<bigint, number> } {
    let sum = 0
    const below = new Map(
      this.#positions.map((position, index) => [position, (sum += this.#counts.get(index) ?? 0)]),
    )
    return { records: sum + (this.#counts.get(this.#positions.length) ?? 0), below }
  }

  #countsOfTransaction({ producerId, baseOffset: firstOffset }: Batch): Counts {
    const open = this.#openByProducer.get(producerId) ?? {
      producerId,
      firstOffset,
      counts: new Map<number, number>(),
    }
    this.#openByProducer.set(producerId, open)
    return open.counts
  }

  #indexAfter(offset: bigint): number {
    return countWhile(this.#positions.length, (n) => (this.#positions[n] ?? 0n) <= offset)
  }
}

function raise(counts: Counts, index: number, by: number): void {
  counts.set(index, (counts.get(index) ?? 0) + by)
}
