import type { ProducerSnapshotEntry } from '../../storage/index.ts'

/** The maximum number of producers whose state `verify` follows. */
export const MAX_PRODUCERS = 500_000

/**
 * Records what the batches and markers of a log prove about its transactions, so that `verify` can
 * check snapshots and transaction indexes against it. Unlike the replay of the producer state
 * (operations/verify/producer-replay.ts), it never takes state from a snapshot, so it stays valid in a log
 * with gaps. It relies on the cleaner removing a marker only after all batches of its transaction.
 */
export class TransactionHistory {
  /**
   * For each producer, the offsets of the first and the newest of its batches that no marker has
   * followed yet.
   */
  readonly #undecided = new Map<bigint, { readonly first: bigint; last: bigint }>()
  /**
   * For each producer, the offset of its newest marker, and that of its newest committed batch or
   * -1.
   */
  readonly #decided = new Map<bigint, { readonly marker: bigint; readonly committed: bigint }>()

  batch(producerId: bigint, offset: bigint): void {
    if (this.#undecided.size >= MAX_PRODUCERS) this.#undecided.clear()
    const batches = this.#undecided.get(producerId)
    if (batches === undefined) this.#undecided.set(producerId, { first: offset, last: offset })
    else batches.last = offset
  }

  /**
   * Records a transaction marker.
   * @returns the offset of the first batch that the marker decides, or undefined if there is none
   */
  marker(producerId: bigint, offset: bigint, isCommit: boolean): bigint | undefined {
    const batches = this.#undecided.get(producerId)
    const committed = (isCommit ? batches?.last : undefined) ?? this.lastCommitted(producerId)
    if (this.#decided.size >= MAX_PRODUCERS) this.#decided.clear()
    this.#decided.set(producerId, { marker: offset, committed })
    this.#undecided.delete(producerId)
    return batches?.first
  }

  /**
   * Forgets the open transactions after damage, because their markers may have been in the
   * unreadable bytes.
   */
  damaged(): void {
    this.#undecided.clear()
  }

  /** Returns the offset of the producer's newest committed batch, or -1 if there is none. */
  lastCommitted(producerId: bigint): bigint {
    return this.#decided.get(producerId)?.committed ?? -1n
  }

  /**
   * Describes how a snapshot at the current offset contradicts the markers, or returns undefined if
   * it does not.
   * @param from the lowest offset at which a batch without a marker proves that its transaction is
   * open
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
