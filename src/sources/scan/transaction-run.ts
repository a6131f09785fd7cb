import { isDataError } from '../../base/machine-failure.ts'
import { CONTROL_RECORD_TYPES, type ControlRecordType } from '../../records/control-record.ts'
import { OFFSET_POSITION, PRODUCER_ID_POSITION } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { RecordCursor } from '../../records/record.ts'
import type { AbortedRanges } from './aborted-ranges.ts'
import type { OpenTransactions } from './open-transactions.ts'

const NOT_OPEN = -1

interface Producer {
  firstOffset: number
  lastOffset: number
  producerEpoch: number
  /** The transaction with which it came into the run has ended. */
  hasEnded: boolean
}

/**
 * Does what `OpenTransactions.observe` does for intact batches that follow each other without a gap, but in numbers,
 * and without an object for each batch. Their offsets must be safe integers. Call {@link end} after the last one.
 */
export class TransactionRun {
  readonly #open: OpenTransactions
  readonly #aborted: AbortedRanges
  readonly #producers = new Map<number, Producer>()
  readonly #cursor = new RecordCursor(Buffer.alloc(0), 0, {})

  constructor(open: OpenTransactions, aborted: AbortedRanges) {
    this.#open = open
    this.#aborted = aborted
  }

  /** @returns false for an unusual batch, which it leaves to `OpenTransactions` */
  readonly take = (batch: RecordBatch): boolean => {
    if (!batch.isTransactional || !batch.hasProducerId) return true
    const producerId = batch.int64Number(PRODUCER_ID_POSITION)
    if (!Number.isSafeInteger(producerId)) return false
    const producer = this.#producers.get(producerId) ?? this.#enter(producerId)
    const offset = batch.int64Number(OFFSET_POSITION)
    if (!batch.isControl) {
      if (producer.firstOffset === NOT_OPEN) producer.firstOffset = offset
      producer.lastOffset = offset + batch.lastOffsetDelta
      producer.producerEpoch = batch.producerEpoch
      return true
    }
    const type = this.#typeOf(batch)
    if (type !== 'ABORT' && type !== 'COMMIT') return false
    if (type === 'ABORT' && producer.firstOffset !== NOT_OPEN)
      this.#aborted.add(producerId, producer.firstOffset, offset)
    producer.firstOffset = NOT_OPEN
    producer.hasEnded = true
    return true
  }

  /** Brings the open transactions up to date. */
  end(): void {
    const open = this.#open
    const mayEnd = open.byProducer.size > 0
    const ongoing: [number, Producer][] = []
    for (const [id, producer] of this.#producers) {
      if (mayEnd && producer.hasEnded) open.end(BigInt(id))
      if (producer.firstOffset !== NOT_OPEN) ongoing.push([id, producer])
    }
    ongoing.sort(([, a], [, b]) => a.firstOffset - b.firstOffset)
    for (const [id, { firstOffset, lastOffset, producerEpoch }] of ongoing) {
      const offsets = { firstOffset: BigInt(firstOffset), lastOffset: BigInt(lastOffset) }
      open.set({ producerId: BigInt(id), producerEpoch, ...offsets })
    }
    this.#producers.clear()
  }

  #enter(producerId: number): Producer {
    const { byProducer } = this.#open
    const known = byProducer.size === 0 ? undefined : byProducer.get(BigInt(producerId))
    const producer = {
      firstOffset: known === undefined ? NOT_OPEN : Number(known.firstOffset),
      lastOffset: known === undefined ? NOT_OPEN : Number(known.lastOffset),
      producerEpoch: known?.producerEpoch ?? 0,
      hasEnded: false,
    }
    this.#producers.set(producerId, producer)
    return producer
  }

  /** The type of the only record of a control batch, if its key has version 0. */
  #typeOf(batch: RecordBatch): ControlRecordType | undefined {
    if (batch.count !== 1 || batch.lastOffsetDelta !== 0 || batch.compressionId !== 0)
      return undefined
    const cursor = this.#cursor
    try {
      const bytes = batch.moveCursor(cursor)
      if (!cursor.next() || cursor.keyLength !== 4) return undefined
      return CONTROL_RECORD_TYPES[bytes.readInt32BE(cursor.keyStart)]
    } catch (error) {
      if (!isDataError(error)) throw error
      return undefined
    }
  }
}
