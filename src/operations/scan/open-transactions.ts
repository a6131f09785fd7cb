import type { Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'

export interface CompletedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** Of its marker. */
  readonly lastOffset: bigint
  readonly outcome: 'commit' | 'abort'
}

/** Pairs the first batch of each transaction with its marker. Only the open transactions are in memory. */
export class OpenTransactions {
  readonly #firstOffsets = new Map<bigint, bigint>()

  /** @param producers the state where the observed batches begin */
  constructor(producers: readonly ProducerSnapshotEntry[]) {
    for (const { producerId, currentTxnFirstOffset } of producers) {
      if (currentTxnFirstOffset >= 0n) this.#firstOffsets.set(producerId, currentTxnFirstOffset)
    }
  }

  /** By producer id. */
  get firstOffsets(): ReadonlyMap<bigint, bigint> {
    return this.#firstOffsets
  }

  /** Takes in the next batch; a control batch must be whole. @returns the transaction that it ends, if any */
  observe(batch: Batch): CompletedTransaction | undefined {
    if (!batch.isTransactional || !batch.hasProducerId) return undefined
    const { producerId } = batch
    const firstOffset = this.#firstOffsets.get(producerId)
    if (!batch.isControl) {
      if (firstOffset === undefined) this.#firstOffsets.set(producerId, batch.baseOffset)
      return undefined
    }
    const [marker] = batch.records()
    if (marker === undefined || firstOffset === undefined) return undefined
    const type = readControlRecordType(marker.key, batch.place)
    if (type !== 'ABORT' && type !== 'COMMIT') return undefined
    this.#firstOffsets.delete(producerId)
    const outcome = type === 'COMMIT' ? 'commit' : 'abort'
    return { producerId, firstOffset, lastOffset: marker.offset, outcome }
  }
}
