import type { Steps } from '../../base/concurrency/steps.ts'
import type { AbortedTxn } from '../segments/txn-index.ts'
import { RECORDS_PER_STEP } from './batch-filter.ts'
import type { CleanedTransactions } from './cleaned-transactions.ts'

/** About 30 MB. */
const AT_ONCE = 200_000

export interface AbortRange {
  readonly startOffset: bigint
  /** Those that begin at it or later are left out. */
  readonly upperBound: bigint
  /** Those that end below it are left out. */
  readonly firstMarker: bigint
  /** The entries of each segment's index, from the segment of an offset on. */
  readonly indexesFrom: (offset: bigint) => Iterable<Iterable<AbortedTxn>>
}

/**
 * Gives the cleaner the aborted transactions of a range before it comes to them. Kafka reads them all first. There may be more than
 * the heap holds: then the indexes are read again for each part of the range.
 */
export class AbortReader {
  readonly #transactions: Pick<CleanedTransactions, 'add' | 'catchUp'>
  readonly #range: AbortRange
  readonly #most: number
  /** Those that begin below it were given. */
  #givenTo: bigint | undefined

  constructor(
    transactions: Pick<CleanedTransactions, 'add' | 'catchUp'>,
    range: AbortRange,
    most = AT_ONCE,
  ) {
    this.#transactions = transactions
    this.#range = range
    this.#most = most
  }

  /** Before a batch that ends at `offset`. It takes at least one step. */
  *catchUp(offset: bigint): Steps<void> {
    for (;;) {
      do yield
      while (this.#transactions.catchUp(offset))
      const end = this.#givenTo
      if (end !== undefined && (offset < end || end >= this.#range.upperBound)) return
      yield* this.givePart()
    }
  }

  *givePart(): Steps<void> {
    const { txns, end } = yield* this.#readPart()
    this.#givenTo = end
    for (const [i, txn] of txns.entries()) {
      this.#transactions.add(txn)
      if ((i + 1) % RECORDS_PER_STEP === 0) yield
    }
  }

  /** The first part also has all that are open at the start of the range. */
  *#readPart(): Steps<{ readonly txns: readonly AbortedTxn[]; readonly end: bigint }> {
    const { startOffset, upperBound, firstMarker, indexesFrom } = this.#range
    const start = this.#givenTo ?? startOffset
    let txns: AbortedTxn[] = []
    let end = upperBound
    let count = 0
    for (const index of indexesFrom(start)) {
      for (const txn of index) {
        const isNew = this.#givenTo === undefined || txn.firstOffset >= start
        if (isNew && txn.lastOffset >= firstMarker && txn.firstOffset < end) txns.push(txn)
        while (txns.length > this.#most && end > start + 1n) {
          const middle = (end = (start + end) / 2n)
          txns = txns.filter(({ firstOffset }) => firstOffset < middle)
          yield
        }
        // Not at `end`: within an append of several batches an entry may name too high a stable offset, as in Kafka.
        if (txn.lastStableOffset >= upperBound) return { txns, end }
        if (++count % RECORDS_PER_STEP === 0) yield
      }
      if (++count % RECORDS_PER_STEP === 0) yield
    }
    return { txns, end }
  }
}
