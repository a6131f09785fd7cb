import type { Steps } from '../../base/concurrency/steps.ts'
import type { AbortedTxn } from '../segments/txn-index.ts'
import { CLEANER_RECORDS_PER_STEP } from './batch-filter.ts'
import type { CleanedTransactions } from './cleaned-transactions.ts'

/** The most aborted transactions that are read into memory at once, which take about 30 MB. */
const MAX_TXNS_IN_MEMORY = 200_000

/** The offset range, from `startOffset` on, whose aborted transactions are read. */
export interface AbortRange {
  readonly startOffset: bigint
  /** Transactions that begin at or above this offset are left out. */
  readonly upperBound: bigint
  /** Transactions whose abort marker is below this offset are left out. */
  readonly firstMarker: bigint
  /**
   * Returns the entries of each segment's transaction index, starting with the segment that holds
   * `offset`.
   */
  readonly indexesFrom: (offset: bigint) => Iterable<Iterable<AbortedTxn>>
}

/**
 * Reads the aborted transactions of an offset range from the transaction indexes, and adds them to
 * `CleanedTransactions` before the cleaner reaches their batches.
 *
 * Kafka reads them all in advance. There may be more than the heap holds, so this class splits the
 * range into parts if necessary, and reads the indexes again for each part. Its methods are
 * generators that yield between short steps.
 */
export class AbortReader {
  readonly #transactions: Pick<CleanedTransactions, 'add' | 'catchUp'>
  readonly #range: AbortRange
  readonly #maxTxns: number
  /**
   * All transactions that begin below this offset have been added. It is undefined before the first
   * part.
   */
  #loadedUpTo: bigint | undefined

  constructor(
    transactions: Pick<CleanedTransactions, 'add' | 'catchUp'>,
    range: AbortRange,
    maxTxns = MAX_TXNS_IN_MEMORY,
  ) {
    this.#transactions = transactions
    this.#range = range
    this.#maxTxns = maxTxns
  }

  /**
   * Makes sure that all aborted transactions that begin at or below `offset` are known. Call it
   * before a batch that ends at `offset`. It yields at least once.
   */
  *catchUp(offset: bigint): Steps<void> {
    for (;;) {
      // `CleanedTransactions.catchUp` opens a limited number of the added transactions, and returns
      // true while more are left.
      do yield
      while (this.#transactions.catchUp(offset))
      const end = this.#loadedUpTo
      if (end !== undefined && (offset < end || end >= this.#range.upperBound)) return
      yield* this.loadNextPart()
    }
  }

  /** Reads the next part of the range, and adds its transactions. */
  *loadNextPart(): Steps<void> {
    const { txns, end } = yield* this.#readPart()
    this.#loadedUpTo = end
    for (const [i, txn] of txns.entries()) {
      this.#transactions.add(txn)
      if ((i + 1) % CLEANER_RECORDS_PER_STEP === 0) yield
    }
  }

  /**
   * Reads the transactions that begin in the next part, and returns them with the part's end
   * offset. The part is halved until they are few enough. The first part also includes the
   * transactions that are already open at the start of the range.
   */
  *#readPart(): Steps<{ readonly txns: readonly AbortedTxn[]; readonly end: bigint }> {
    const { startOffset, upperBound, firstMarker, indexesFrom } = this.#range
    const start = this.#loadedUpTo ?? startOffset
    let txns: AbortedTxn[] = []
    let end = upperBound
    let count = 0
    for (const index of indexesFrom(start)) {
      for (const txn of index) {
        const isNew = this.#loadedUpTo === undefined || txn.firstOffset >= start
        if (isNew && txn.lastOffset >= firstMarker && txn.firstOffset < end) txns.push(txn)
        while (txns.length > this.#maxTxns && end > start + 1n) {
          const middle = (end = (start + end) / 2n)
          txns = txns.filter(({ firstOffset }) => firstOffset < middle)
          yield
        }
        // This compares with `upperBound` and not with `end`, because within an append of several
        // batches an entry may have too high a last stable offset, as in Kafka.
        if (txn.lastStableOffset >= upperBound) return { txns, end }
        if (++count % CLEANER_RECORDS_PER_STEP === 0) yield
      }
      if (++count % CLEANER_RECORDS_PER_STEP === 0) yield
    }
    return { txns, end }
  }
}
