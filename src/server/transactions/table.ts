import type { ErrorName } from '../../error-codes.ts'
import { loadIfSmall, PARTITIONS_PER_SLICE, RECORDS_PER_SLICE } from '../coordinator/loader.ts'
import type { CoordinatorLogReader } from '../coordinator/log-reader.ts'
import { isTransientFailure } from '../../storage/index.ts'
import type { Steps } from '../../concurrency/steps.ts'
import type { TransactionLog } from './log.ts'
import { sizeOfTransaction, type Transaction } from './transaction.ts'

/** One partition of `__transaction_state`, as far as it has been read. */
interface LoadedPartition {
  readonly reader: CoordinatorLogReader
  status: 'loading' | 'loaded' | 'failed'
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
  readonly #partitions = new Map<number, LoadedPartition>()
  /** Those that have failed because the disk gave no records. */
  readonly #refused = new Set<number>()
  readonly #onLoaded: (partition: number, transactions: readonly Transaction[]) => void
  readonly #onWaiting: () => void
  readonly #onFailure: (error: unknown) => void
  /** Records of the log so far, by their weight. */
  #read = 0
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
    this.#onLoaded = options.onLoaded
    this.#onWaiting = options.onWaiting
    this.#onFailure = options.onFailure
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
    for (const { transactions } of this.#partitions.values()) size += transactions.size
    return size
  }

  /** Of all ids with their partitions. */
  get bytes(): number {
    let sum = 0
    for (const { bytes } of this.#partitions.values()) sum += bytes
    return sum
  }

  /** The partition of an id that can be asked about now, else the error for the client. */
  place(transactionalId: string): number | ErrorName {
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    const partition = this.log.partitionFor(transactionalId)
    if (partition === undefined) return 'COORDINATOR_NOT_AVAILABLE'
    if (!this.log.serves(partition)) return 'NOT_COORDINATOR'
    // Only the first request reads: hundreds of clients may ask again and again.
    const found = this.#partitions.get(partition) ?? this.#load(partition, RECORDS_PER_SLICE)
    if (found.status === 'loading') this.#onWaiting()
    return this.#refusal(found) ?? partition
  }

  #refusal({ status }: LoadedPartition): ErrorName | undefined {
    if (status === 'loaded') return undefined
    return status === 'failed' ? 'KAFKA_STORAGE_ERROR' : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** @param partition from {@link place} */
  get(partition: number, transactionalId: string): Transaction | undefined {
    return this.#partitions.get(partition)?.transactions.get(transactionalId)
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
    const loaded = this.#partitions.get(partition)
    if (loaded === undefined) return
    const { transactions } = loaded
    loaded.bytes +=
      sizeOfTransaction(transaction) - sizeOfTransaction(transactions.get(transactionalId))
    if (transaction === undefined) transactions.delete(transactionalId)
    else transactions.set(transactionalId, transaction)
  }

  /** Ids of the partitions that have been read, with the number of their partition. */
  *loaded(): Generator<readonly [partition: number, transaction: Transaction], void, void> {
    for (const [partition, { status, transactions }] of this.#partitions) {
      if (status !== 'loaded') continue
      for (const transaction of transactions.values()) yield [partition, transaction]
    }
  }

  /** Why not every id can be listed; what is left to read is read if it is little. */
  *listRefusal(): Steps<ErrorName | undefined> {
    const isLoaded = yield* loadIfSmall(() => this.#isClosed || this.#loadSlice())
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    return isLoaded ? undefined : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** @returns whether all partitions are loaded */
  #loadSlice(): boolean {
    const end = this.#read + RECORDS_PER_SLICE
    const most = this.#partitions.size + PARTITIONS_PER_SLICE
    for (const partition of this.#served()) {
      const { status } = this.#load(partition, end - this.#read)
      if (status === 'loading' || this.#partitions.size >= most) return false
    }
    return true
  }

  /** Reads the next slice of what has not been read, first what clients have asked for. @returns false when there is nothing left */
  loadNext(): boolean {
    for (const partition of [
      ...this.#partitions.keys(),
      ...Array(this.log.partitionCount).keys(),
    ]) {
      if ((this.#partitions.get(partition)?.status ?? 'loading') !== 'loading') continue
      if (!this.log.serves(partition)) continue
      this.#load(partition, RECORDS_PER_SLICE).reader.unpack()
      return true
    }
    return false
  }

  /** Forgets what a partition holds. It is read again when it is asked for. @returns its transactional ids */
  unload(partition: number): readonly string[] {
    const ids = [...(this.#partitions.get(partition)?.transactions.keys() ?? [])]
    this.#partitions.delete(partition)
    this.#refused.delete(partition)
    return ids
  }

  /** What the disk has refused is read again. */
  forgetRefusals(): void {
    for (const partition of this.#refused) this.unload(partition)
  }

  *#served(): Generator<number, void, void> {
    for (let partition = 0; partition < this.log.partitionCount; partition++) {
      if (this.log.serves(partition)) yield partition
    }
  }

  #load(partition: number, records: number): LoadedPartition {
    let loading = this.#partitions.get(partition)
    if (loading === undefined) {
      const reader = this.log.reader(partition, (read, weight) => {
        this.#read += weight
        if (read !== undefined) this.#put(partition, read.transactionalId, read.transaction)
      })
      loading = { reader, status: 'loading', transactions: new Map(), bytes: 0 }
      this.#partitions.set(partition, loading)
    }
    if (loading.status !== 'loading') return loading
    const { transactions, reader } = loading
    try {
      if (!reader.read(records)) return loading
    } catch (error) {
      loading.status = 'failed'
      if (isTransientFailure(error)) this.#refused.add(partition)
      transactions.clear()
      loading.bytes = 0
      this.#onFailure(error)
      return loading
    }
    loading.status = 'loaded'
    this.#onLoaded(partition, [...transactions.values()])
    return loading
  }
}
