import type { ProducerSnapshotEntry } from '../../storage/index.ts'

/** More producers than this are not followed. */
export const MAX_PRODUCERS = 500_000

/**
 * What the batches and markers that have passed prove about transactions. It believes no snapshot, and so it holds in a log with
 * gaps too, where a replay has to start from one. The cleaner removes a marker only after all batches of its transaction.
 */
export class TransactionHistory {
  /** By producer: the offsets of its first and its newest batch that no marker has followed. */
  readonly #undecided = new Map<bigint, { readonly first: bigint; last: bigint }>()
  /** By producer: the offsets of its newest marker and of its newest committed batch, which is -1 without one. */
  readonly #decided = new Map<bigint, { readonly marker: bigint; readonly committed: bigint }>()

  batch(producerId: bigint, offset: bigint): void {
    if (this.#undecided.size >= MAX_PRODUCERS) this.#undecided.clear()
    const batches = this.#undecided.get(producerId)
    if (batches === undefined) this.#undecided.set(producerId, { first: offset, last: offset })
    else batches.last = offset
  }

  /** @returns the offset of the first batch that it decides */
  marker(producerId: bigint, offset: bigint, isCommit: boolean): bigint | undefined {
    const batches = this.#undecided.get(producerId)
    const committed = (isCommit ? batches?.last : undefined) ?? this.lastCommitted(producerId)
    if (this.#decided.size >= MAX_PRODUCERS) this.#decided.clear()
    this.#decided.set(producerId, { marker: offset, committed })
    this.#undecided.delete(producerId)
    return batches?.first
  }

  /** A marker may be among what could not be read. */
  damaged(): void {
    this.#undecided.clear()
  }

  /** The offset of the producer's newest committed batch, or -1. */
  lastCommitted(producerId: bigint): bigint {
    return this.#decided.get(producerId)?.committed ?? -1n
  }

  /**
   * How a snapshot at the present offset contradicts the markers, if it does.
   * @param from a batch below this offset does not prove that its transaction is open
   */
  contradiction(entries: readonly ProducerSnapshotEntry[], from: bigint): string | undefined {
    const open = new Set<bigint>()
    for (const { producerId, currentTxnFirstOffset: first } of entries) {
      if (first < 0n) continue
      open.add(producerId)
      const marker = this.#decided.get(producerId)?.marker ?? -1n
      if (marker < first) continue
      return `producer ${producerId} has a transaction open since offset ${first}, although the log has its marker at ${marker}, so read_committed consumers can stop there`
    }
    for (const [producerId, { last: offset }] of this.#undecided) {
      if (offset < from || open.has(producerId)) continue
      return `producer ${producerId} has no open transaction, although its batch at offset ${offset} has no marker, so read_committed consumers can get those records`
    }
    return undefined
  }
}
