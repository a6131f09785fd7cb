import type { ErrorName } from '../../base/error-codes.ts'
import { CoordinatorLoader, loadIfSmall } from '../coordinator/loader.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { TransactionLog } from './log.ts'
import { sizeOfTransaction, type Transaction } from './transaction.ts'

/** The transactional ids of one partition of `__transaction_state`. */
interface PartitionState {
  readonly transactions: Map<string, Transaction>
  /** See {@link sizeOfTransaction}. */
  bytes: number
}

/**
 * All transactional ids, by partition of `__transaction_state`. A partition is read when one of its ids is first asked
 * for, and all are read in the background after the start; a long one is read in slices, and its clients have to wait.
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala
 */
export class TransactionTable {
  readonly log: TransactionLog
  readonly #loader: CoordinatorLoader<PartitionState>
  /** The partitions that failed to load because of an I/O error, which may not last. */
  readonly #refused = new Set<number>()
  readonly #onWaiting: () => void
  #isClosed = false

  constructor(options: {
    readonly log: TransactionLog
    /** Called with the transactional ids of a partition that was read to its end. */
    readonly onLoaded: (partition: number, transactions: readonly Transaction[]) => void
    /** Called when there is work for {@link loadNext}. */
    readonly onWaiting: () => void
    /** Called with what made a partition unreadable. */
    readonly onFailure: (error: unknown) => void
  }) {
    this.log = options.log
    this.#onWaiting = options.onWaiting
    this.#loader = new CoordinatorLoader<PartitionState>({
      partitionCount: () => this.log.partitionCount,
      serves: (partition) => this.log.serves(partition),
      begin: (partition, count) => ({
        state: { transactions: new Map(), bytes: 0 },
        reader: this.log.reader(partition, (read, weight) => {
          count(weight)
          if (read !== undefined) this.#put(partition, read.transactionalId, read.transaction)
        }),
      }),
      onLoaded: (partition, { transactions }) =>
        options.onLoaded(partition, [...transactions.values()]),
      // A coordinator that does not know the newest state of an id could commit what was aborted.
      onError: (partition, state, error) => {
        if (isTransientFailure(error)) this.#refused.add(partition)
        state.transactions.clear()
        state.bytes = 0
        options.onFailure(error)
        return 'failed'
      },
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  close(): void {
    this.#isClosed = true
  }

  /** Transactional ids in memory. */
  get size(): number {
    let size = 0
    for (const { state } of this.#loader.loads.values()) size += state.transactions.size
    return size
  }

  /** Of all ids with their partitions. */
  get bytes(): number {
    let sum = 0
    for (const { state } of this.#loader.loads.values()) sum += state.bytes
    return sum
  }

  /** The partition of an id that can be asked about now, else the error for the client. */
  place(transactionalId: string): number | ErrorName {
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    const partition = this.log.partitionFor(transactionalId)
    if (partition === undefined) return 'COORDINATOR_NOT_AVAILABLE'
    if (!this.log.serves(partition)) return 'NOT_COORDINATOR'
    const status = this.#loader.demand(partition)
    if (status === 'loaded') return partition
    if (status === 'failed') return 'KAFKA_STORAGE_ERROR'
    this.#onWaiting()
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** @param partition from {@link place} */
  get(partition: number, transactionalId: string): Transaction | undefined {
    return this.#loader.loads.get(partition)?.state?.transactions.get(transactionalId)
  }

  /** The new state has been written. */
  set(partition: number, transaction: Transaction): void {
    this.#put(partition, transaction.transactionalId, transaction)
  }

  /** The tombstone has been written. */
  delete(partition: number, transactionalId: string): void {
    this.#put(partition, transactionalId, undefined)
  }

  #put(partition: number, transactionalId: string, transaction: Transaction | undefined): void {
    const loaded = this.#loader.loads.get(partition)?.state
    if (loaded === undefined) return
    const { transactions } = loaded
    loaded.bytes +=
      sizeOfTransaction(transaction) - sizeOfTransaction(transactions.get(transactionalId))
    if (transaction === undefined) transactions.delete(transactionalId)
    else transactions.set(transactionalId, transaction)
  }

  /** Ids of the partitions that have been read, with the number of their partition. */
  *loaded(): Generator<readonly [partition: number, transaction: Transaction], void, void> {
    for (const [partition, { status, state }] of this.#loader.loads) {
      if (status !== 'loaded') continue
      for (const transaction of state.transactions.values()) yield [partition, transaction]
    }
  }

  /** Why not every id can be listed; what is left to read is read if it is little. */
  *listRefusal(): Steps<ErrorName | undefined> {
    const isLoaded = yield* loadIfSmall(() => this.#isClosed || this.#loader.loadSlice())
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    return isLoaded ? undefined : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** Reads the next slice of what has not been read, first what clients have asked for. @returns false when there is nothing left */
  loadNext(): boolean {
    return this.#loader.loadNext()
  }

  /** Forgets what a partition holds. It is read again when it is asked for. @returns its transactional ids */
  unload(partition: number): readonly string[] {
    const ids = [...(this.#loader.loads.get(partition)?.state?.transactions.keys() ?? [])]
    this.#loader.unload(partition)
    this.#refused.delete(partition)
    return ids
  }

  /** What the disk has refused is read again. */
  forgetRefusals(): void {
    for (const partition of this.#refused) this.unload(partition)
  }
}
