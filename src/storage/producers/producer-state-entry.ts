import { NO_PRODUCER_EPOCH, NO_SEQUENCE, NO_TIMESTAMP, type Batch } from '../../records/batch.ts'
import { decrementSequence } from '../../records/sequences.ts'

/**
 * The number of a producer's newest batches that are remembered in order to recognize a duplicate.
 */
export const NUM_BATCHES_TO_RETAIN = 5

/** One remembered batch. Kafka: storage/internals/log/BatchMetadata.java */
export interface BatchMetadata {
  readonly lastSequence: number
  readonly lastOffset: bigint
  /** The batch's last offset minus its base offset. */
  readonly offsetDelta: number
  readonly timestamp: bigint
}

/** Returns the batch's base offset. */
export function firstOffsetOf(batch: BatchMetadata): bigint {
  return batch.lastOffset - BigInt(batch.offsetDelta)
}

function firstSequenceOf(batch: BatchMetadata): number {
  return decrementSequence(batch.lastSequence, batch.offsetDelta)
}

/**
 * The state of one producer in a log. It holds at most {@link NUM_BATCHES_TO_RETAIN} batches,
 * oldest first, which all have `producerEpoch`.
 *
 * Kafka: storage/internals/log/ProducerStateEntry.java
 */
export class ProducerStateEntry {
  readonly producerId: bigint
  producerEpoch: number
  coordinatorEpoch: number
  lastTimestamp: bigint
  /** The first offset of the producer's open transaction, or undefined if it has none. */
  currentTxnFirstOffset: bigint | undefined
  #batches: BatchMetadata[]

  constructor(
    producerId: bigint,
    state: {
      readonly producerEpoch?: number
      readonly coordinatorEpoch?: number
      readonly lastTimestamp?: bigint
      readonly currentTxnFirstOffset?: bigint | undefined
      readonly batches?: readonly BatchMetadata[]
    } = {},
  ) {
    this.producerId = producerId
    this.producerEpoch = state.producerEpoch ?? NO_PRODUCER_EPOCH
    this.coordinatorEpoch = state.coordinatorEpoch ?? -1
    this.lastTimestamp = state.lastTimestamp ?? NO_TIMESTAMP
    this.currentTxnFirstOffset = state.currentTxnFirstOffset
    this.#batches = [...(state.batches ?? [])]
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0
  }

  get batches(): readonly BatchMetadata[] {
    return this.#batches
  }

  get lastSequence(): number {
    return this.#batches.at(-1)?.lastSequence ?? NO_SEQUENCE
  }

  /** {@link currentTxnFirstOffset} in the form of DescribeProducers, with -1 for none. */
  get currentTxnStartOffset(): bigint {
    return this.currentTxnFirstOffset ?? -1n
  }

  get lastDataOffset(): bigint {
    return this.#batches.at(-1)?.lastOffset ?? -1n
  }

  /** Returns a copy without batches, in which the effects of one append are collected. */
  withoutBatches(): ProducerStateEntry {
    return new ProducerStateEntry(this.producerId, {
      producerEpoch: this.producerEpoch,
      coordinatorEpoch: this.coordinatorEpoch,
      lastTimestamp: this.lastTimestamp,
      currentTxnFirstOffset: this.currentTxnFirstOffset,
    })
  }

  /** Returns a copy that can be changed independently. */
  copy(): ProducerStateEntry {
    return new ProducerStateEntry(this.producerId, this)
  }

  addBatch(producerEpoch: number, batch: BatchMetadata): void {
    this.#updateEpoch(producerEpoch)
    this.#push(batch)
    this.lastTimestamp = batch.timestamp
  }

  /** Applies the changes that one append has collected in `next`. */
  update(next: ProducerStateEntry): void {
    this.#updateEpoch(next.producerEpoch)
    for (const batch of next.#batches) this.#push(batch)
    this.coordinatorEpoch = next.coordinatorEpoch
    this.currentTxnFirstOffset = next.currentTxnFirstOffset
    this.lastTimestamp = next.lastTimestamp
  }

  /** Applies a transaction marker, which ends the open transaction. */
  endTransaction(producerEpoch: number, coordinatorEpoch: number, timestamp: bigint): void {
    this.#updateEpoch(producerEpoch)
    this.coordinatorEpoch = coordinatorEpoch
    this.currentTxnFirstOffset = undefined
    this.lastTimestamp = timestamp
  }

  /**
   * Returns the remembered batch that has the same epoch and sequences as `batch`, or undefined if
   * there is none.
   */
  findDuplicateBatch(batch: Batch): BatchMetadata | undefined {
    if (batch.producerEpoch !== this.producerEpoch) return undefined
    const { baseSequence, lastSequence } = batch
    return this.#batches.find(
      (known) => firstSequenceOf(known) === baseSequence && known.lastSequence === lastSequence,
    )
  }

  #updateEpoch(producerEpoch: number): void {
    if (this.producerEpoch === producerEpoch) return
    this.#batches = []
    this.producerEpoch = producerEpoch
  }

  #push(batch: BatchMetadata): void {
    if (this.#batches.length === NUM_BATCHES_TO_RETAIN) this.#batches.shift()
    // Many producers send only one batch, and a `push` would make V8 allocate room for 17.
    if (this.#batches.length === 0) this.#batches = [batch]
    else this.#batches.push(batch)
  }
}
