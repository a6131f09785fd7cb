import type { ErrorName } from '../../base/error-codes.ts'
import { CoordinatorLoader, loadIfSmall } from '../coordinator/loader.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { TransactionLog } from './log.ts'
import { sizeOfTransaction, type Transaction } from './transaction.ts'

/** The transactional ids of one partition of `__transaction_state`. */
interface PartitionState {
  readonly transactions: Map<string, Transaction>
  /** The estimated memory of the transactions. See {@link sizeOfTransaction}. */
  bytes: number
}

/**
 * Holds all transactional ids in memory, by partition of `__transaction_state`. A partition is
 * loaded when one of its ids is first needed, and all are loaded in the background after the start.
 * A large one is loaded in slices (server/coordinator/loader.ts), and its clients get
 * COORDINATOR_LOAD_IN_PROGRESS meanwhile.
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala
 */
export class TransactionTable {
  readonly log: TransactionLog
  readonly #loader: CoordinatorLoader<PartitionState>
  /** The partitions that failed to load because of an I/O error, which may not last. */
  readonly #failedLoads = new Set<number>()
  readonly #onBackgroundWork: () => void
  #isClosed = false

  constructor(options: {
    readonly log: TransactionLog
    /** Called with the transactional ids of a partition that was read to its end. */
    readonly onLoaded: (partition: number, transactions: readonly Transaction[]) => void
    /** Called when there is work for {@link loadNext}. */
    readonly onBackgroundWork: () => void
    /** Called with the error that made a partition unreadable. */
    readonly onFailure: (error: unknown) => void
  }) {
    this.log = options.log
    this.#onBackgroundWork = options.onBackgroundWork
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
      // A partition with an unreadable record is not served, because a coordinator that does not
      // know the newest state of an id could commit a transaction that was aborted.
      onError: (partition, state, error) => {
        if (isTransientFailure(error)) this.#failedLoads.add(partition)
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

  /** The number of transactional ids in memory. */
  get size(): number {
    let size = 0
    for (const { state } of this.#loader.loads.values()) size += state.transactions.size
    return size
  }

  /** The estimated memory of all ids and the partitions of their transactions. */
  get bytes(): number {
    let sum = 0
    for (const { state } of this.#loader.loads.values()) sum += state.bytes
    return sum
  }

  /**
   * Returns the id's partition if it is loaded and served here, and otherwise the error for the
   * client. This starts loading the partition if necessary.
   */
  resolvePartition(transactionalId: string): number | ErrorName {
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    const partition = this.log.partitionFor(transactionalId)
    if (partition === undefined) return 'COORDINATOR_NOT_AVAILABLE'
    if (!this.log.serves(partition)) return 'NOT_COORDINATOR'
    const status = this.#loader.demand(partition)
    if (status === 'loaded') return partition
    if (status === 'failed') return 'KAFKA_STORAGE_ERROR'
    this.#onBackgroundWork()
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /**
   * Returns the state of an id, or undefined if it is unknown.
   * @param partition the result of {@link resolvePartition}
   */
  get(partition: number, transactionalId: string): Transaction | undefined {
    return this.#loader.loads.get(partition)?.state?.transactions.get(transactionalId)
  }

  /** Stores an id's new state. Call it after the state's record has been written. */
  set(partition: number, transaction: Transaction): void {
    this.#put(partition, transaction.transactionalId, transaction)
  }

  /** Removes an id. Call it after its tombstone has been written. */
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

  /**
   * Iterates over the transactions of all fully loaded partitions, each with the number of its
   * partition.
   */
  *loaded(): Generator<readonly [partition: number, transaction: Transaction], void, void> {
    for (const [partition, { status, state }] of this.#loader.loads) {
      if (status !== 'loaded') continue
      for (const transaction of state.transactions.values()) yield [partition, transaction]
    }
  }

  /**
   * Returns the error with which a listing of all ids must be refused, or undefined if all are
   * loaded. If little is left to load, it loads that first.
   */
  *listRefusal(): Steps<ErrorName | undefined> {
    const isLoaded = yield* loadIfSmall(() => this.#isClosed || this.#loader.loadSlice())
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    return isLoaded ? undefined : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /**
   * Loads the next slice, starting with the partitions that clients have asked for.
   * @returns false if nothing is left to load
   */
  loadNext(): boolean {
    return this.#loader.loadNext()
  }

  /**
   * Drops the state of a partition, which is loaded again when it is needed.
   * @returns the partition's transactional ids
   */
  unload(partition: number): readonly string[] {
    const ids = [...(this.#loader.loads.get(partition)?.state?.transactions.keys() ?? [])]
    this.#loader.unload(partition)
    this.#failedLoads.delete(partition)
    return ids
  }

  /** Unloads the partitions whose load failed with an I/O error, so that they are loaded again. */
  retryFailedLoads(): void {
    for (const partition of this.#failedLoads) this.unload(partition)
  }
}
