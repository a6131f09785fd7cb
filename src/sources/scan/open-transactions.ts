import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'

export interface CompletedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** Of its marker. */
  readonly lastOffset: bigint
  readonly outcome: 'commit' | 'abort'
  /** The files beside the log tell the outcome. For a commit, `lastOffset` is only an offset that the marker may have had. */
  readonly isMarkerLost?: true
}

export type BatchOffsets = Pick<Batch, 'baseOffset' | 'lastOffset'>

export interface OngoingTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** Both are those of its newest batch. */
  producerEpoch: number
  lastOffset: bigint
}

/** The transactions that a producer snapshot has open. */
export function ongoingIn(producers: readonly ProducerSnapshotEntry[]): OngoingTransaction[] {
  return producers
    .filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0n)
    .map(({ producerId, producerEpoch, currentTxnFirstOffset: firstOffset, lastOffset }) => ({
      producerId,
      producerEpoch,
      firstOffset,
      lastOffset: highest(firstOffset, lastOffset),
    }))
}

/** What a batch decides; undefined if it is no marker. A control batch must be whole. */
export function outcomeOf(batch: Batch): CompletedTransaction['outcome'] | undefined {
  if (!batch.isControl) return undefined
  const [marker] = batch.records()
  const type = marker && readControlRecordType(marker.key, batch.place)
  if (type === 'COMMIT') return 'commit'
  return type === 'ABORT' ? 'abort' : undefined
}

/** Pairs the first batch of each transaction with its marker. Only the open transactions are in memory. */
export class OpenTransactions {
  readonly #open = new Map<bigint, OngoingTransaction>()

  /** @param ongoing those that are open where the observed batches begin */
  constructor(ongoing: Iterable<OngoingTransaction> = []) {
    for (const each of ongoing) this.#open.set(each.producerId, { ...each })
  }

  get byProducer(): ReadonlyMap<bigint, Readonly<OngoingTransaction>> {
    return this.#open
  }

  /**
   * Takes in the next batch; a control batch must be whole.
   * @param offsets of the batch, from a caller that has read them already
   * @returns the transaction that it ends, if any
   */
  observe(batch: Batch, offsets: BatchOffsets = batch): CompletedTransaction | undefined {
    if (!batch.isTransactional || !batch.hasProducerId) return undefined
    const { producerId, producerEpoch } = batch
    const { lastOffset } = offsets
    const open = this.#open.get(producerId)
    if (batch.isControl) {
      const outcome = outcomeOf(batch)
      if (outcome === undefined || open === undefined) return undefined
      this.end(producerId)
      return { producerId, firstOffset: open.firstOffset, lastOffset, outcome }
    }
    if (open === undefined) {
      const firstOffset = offsets.baseOffset
      this.#open.set(producerId, { producerId, firstOffset, producerEpoch, lastOffset })
    } else {
      open.producerEpoch = producerEpoch
      open.lastOffset = lastOffset
    }
    return undefined
  }

  set(transaction: OngoingTransaction): void {
    this.#open.set(transaction.producerId, transaction)
  }

  end(producerId: bigint): void {
    this.#open.delete(producerId)
  }
}
