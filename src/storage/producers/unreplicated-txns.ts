interface EndedTxn {
  readonly firstOffset: bigint
  /** The offset of the transaction's marker. */
  readonly lastOffset: bigint
}

/**
 * The ended transactions whose markers the high watermark has not passed, which hold back the last
 * stable offset. Each fetch asks for the oldest, and there may be hundreds of thousands.
 *
 * Kafka: storage/internals/log/ProducerStateManager.java, unreplicatedTxns
 */
export class UnreplicatedTxns {
  /**
   * The transactions, in ascending order of both offsets. A transaction that lies within another is
   * left out, because it is never the oldest.
   */
  readonly #txns: EndedTxn[] = []

  /** The first offset of the oldest transaction, or undefined if there is none. */
  get firstOffset(): bigint | undefined {
    return this.#txns[0]?.firstOffset
  }

  add({ firstOffset, lastOffset }: EndedTxn): void {
    const txns = this.#txns
    // `end` is the end of the list, unless offsets are damaged.
    const end = txns.findLastIndex((each) => each.lastOffset <= lastOffset) + 1
    const next = txns[end]
    // The new transaction is left out if it lies within the next one. Otherwise it replaces those
    // that lie within it.
    if (next !== undefined && next.firstOffset <= firstOffset) return
    const start = txns.findLastIndex((each) => each.firstOffset < firstOffset) + 1
    txns.splice(start, end - start, { firstOffset, lastOffset })
  }

  /** Removes the transactions whose markers lie below `offset`. */
  removeBelow(offset: bigint): void {
    const txns = this.#txns
    if (txns.length === 0) return
    const count = txns.findIndex(({ lastOffset }) => lastOffset >= offset)
    txns.splice(0, count < 0 ? txns.length : count)
  }
}
