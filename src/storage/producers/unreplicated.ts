interface EndedTxn {
  readonly firstOffset: bigint
  /** Of its marker. */
  readonly lastOffset: bigint
}

/**
 * Transactions whose markers the high watermark has not passed. Each fetch asks for the oldest, and there may be hundreds of thousands.
 *
 * Kafka: storage/internals/log/ProducerStateManager.java, unreplicatedTxns
 */
export class UnreplicatedTxns {
  /** Both offsets rise. A transaction that lies within another is left out: it is never the oldest. */
  readonly #txns: EndedTxn[] = []

  /** Of the oldest; undefined if there is none. */
  get firstOffset(): bigint | undefined {
    return this.#txns[0]?.firstOffset
  }

  add({ firstOffset, lastOffset }: EndedTxn): void {
    const txns = this.#txns
    // The end of the list, unless offsets are damaged.
    const end = txns.findLastIndex((each) => each.lastOffset <= lastOffset) + 1
    const next = txns[end]
    if (next !== undefined && next.firstOffset <= firstOffset) return
    const start = txns.findLastIndex((each) => each.firstOffset < firstOffset) + 1
    txns.splice(start, end - start, { firstOffset, lastOffset })
  }

  /** Removes those whose markers lie below an offset. */
  removeBelow(offset: bigint): void {
    const txns = this.#txns
    if (txns.length === 0) return
    const count = txns.findIndex(({ lastOffset }) => lastOffset >= offset)
    txns.splice(0, count < 0 ? txns.length : count)
  }
}
