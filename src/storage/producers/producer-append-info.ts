import { MAX_INT32 } from '../../base/bytes/limits.ts'
import {
  CoordinatorFencedError,
  InvalidTxnStateError,
  OutOfOrderSequenceError,
  ProducerFencedError,
} from '../../base/errors.ts'
import { NO_PRODUCER_EPOCH, NO_SEQUENCE, type Batch } from '../../records/batch.ts'
import {
  readControlRecordType,
  readEndTransactionMarker,
  type EndTransactionMarker,
} from '../../records/control-record.ts'
import { UnknownMarkerError } from './unknown-marker.ts'
import type { ProducerStateEntry } from './producer-state-entry.ts'
import type { Verifications } from './verification.ts'

/**
 * The `transaction.version` from which the coordinator bumps the producer epoch at the end of each
 * transaction. Kafka: KIP-890
 */
const EPOCH_BUMP_VERSION = 2
/** The highest producer epoch, which cannot be bumped. */
const LAST_EPOCH = 0x7fff

/**
 * The source of an append, which decides which checks are made. Kafka:
 * storage/internals/log/AppendOrigin.java
 */
export type AppendOrigin = 'client' | 'coordinator' | 'replication'

/** A transaction that a marker has just ended. */
export interface CompletedTxn {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** The offset of the marker. */
  readonly lastOffset: bigint
  readonly isAborted: boolean
}

/** A transaction that a data batch has just begun. */
export interface StartedTxn {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

/**
 * Throws ProducerFencedError if `producerEpoch` is below the producer's latest epoch in the log.
 */
export function refuseOldEpoch(
  entry: ProducerStateEntry | undefined,
  producerEpoch: number,
  offset?: bigint,
): void {
  if (entry === undefined || producerEpoch >= entry.producerEpoch) return
  throw new ProducerFencedError(
    `producer ${entry.producerId} sends epoch ${producerEpoch}, but the log has already seen ${entry.producerEpoch}`,
    { offset },
  )
}

/**
 * Validates the batches of one producer in one append, and collects their effect on its state,
 * before any of it is applied.
 *
 * Kafka: storage/internals/log/ProducerAppendInfo.java
 */
export class ProducerAppendInfo {
  readonly #current: ProducerStateEntry
  readonly #updated: ProducerStateEntry
  readonly #origin: AppendOrigin
  readonly #verification: ReturnType<Verifications['get']>
  readonly #startedTxns: StartedTxn[] = []

  /**
   * @param verification the producer's verification entry, if its transaction is being verified
   * with the coordinator
   */
  constructor(
    current: ProducerStateEntry,
    origin: AppendOrigin,
    verification?: ReturnType<Verifications['get']>,
  ) {
    this.#verification = verification
    this.#current = current
    this.#updated = current.withoutBatches()
    this.#origin = origin
  }

  get producerId(): bigint {
    return this.#current.producerId
  }

  /** The producer's state after this append. It lists only the batches of this append. */
  get entry(): ProducerStateEntry {
    return this.#updated
  }

  get startedTransactions(): readonly StartedTxn[] {
    return this.#startedTxns
  }

  /**
   * Removes a transaction that has just ended from {@link startedTransactions}. Returns false if it
   * began before this append.
   */
  forget({ firstOffset }: CompletedTxn): boolean {
    return (
      this.#startedTxns.at(-1)?.firstOffset === firstOffset && this.#startedTxns.pop() !== undefined
    )
  }

  /**
   * Validates `batch`, and adds its effect. Returns the transaction that it ends, if any. An empty
   * control batch does nothing.
   * @param transactionVersion the version of that transaction; see `LogAppend.transactionVersion`
   */
  append(batch: Batch, transactionVersion = 0): CompletedTxn | undefined {
    if (!batch.isControl) {
      this.#appendData(batch)
      return undefined
    }
    for (const record of batch.records()) {
      const marker = readEndTransactionMarker(record, batch.place)
      if (marker === undefined) {
        const isUnknown = readControlRecordType(record.key) === 'UNKNOWN'
        throw new (isUnknown ? UnknownMarkerError : InvalidTxnStateError)(
          'a control batch with a producer id holds no transaction marker',
          { ...batch.place, kafkaError: 'UNKNOWN_SERVER_ERROR' },
        )
      }
      if (transactionVersion >= EPOCH_BUMP_VERSION) this.#checkBumped(batch)
      return this.#appendMarker(marker, batch.producerEpoch, batch.baseOffset, record.timestamp)
    }
    return undefined
  }

  #appendData(batch: Batch): void {
    const { baseOffset, producerEpoch } = batch
    this.#checkEpoch(producerEpoch, baseOffset)
    if (this.#origin === 'client')
      this.#checkSequence(producerEpoch, batch.baseSequence, baseOffset)
    const { lastOffset } = batch
    this.#updated.addBatch(producerEpoch, {
      lastSequence: batch.lastSequence,
      lastOffset,
      offsetDelta: Number(BigInt.asIntN(32, lastOffset - baseOffset)),
      timestamp: batch.maxTimestamp,
    })
    const openTxnOffset = this.#updated.currentTxnFirstOffset
    if (openTxnOffset !== undefined && !batch.isTransactional) {
      throw new InvalidTxnStateError(
        `producer ${this.producerId} has an open transaction since offset ${openTxnOffset} and sends a batch that is not transactional`,
        batch.place,
      )
    }
    if (openTxnOffset === undefined && batch.isTransactional) {
      this.#updated.currentTxnFirstOffset = baseOffset
      this.#startedTxns.push({ producerId: this.producerId, firstOffset: baseOffset })
    }
  }

  #appendMarker(
    marker: EndTransactionMarker,
    producerEpoch: number,
    offset: bigint,
    timestamp: bigint,
  ): CompletedTxn | undefined {
    this.#checkEpoch(producerEpoch, offset)
    const known = this.#updated.coordinatorEpoch
    if (known > marker.coordinatorEpoch && this.#origin !== 'replication') {
      throw new CoordinatorFencedError(
        `a marker of producer ${this.producerId} has coordinator epoch ${marker.coordinatorEpoch}, but the log has already seen ${known}`,
        { offset },
      )
    }
    const firstOffset = this.#updated.currentTxnFirstOffset
    this.#updated.endTransaction(producerEpoch, marker.coordinatorEpoch, timestamp)
    return firstOffset === undefined
      ? undefined
      : {
          producerId: this.producerId,
          firstOffset,
          lastOffset: offset,
          isAborted: marker.type === 'ABORT',
        }
  }

  #checkEpoch(producerEpoch: number, offset: bigint): void {
    if (this.#origin !== 'replication') refuseOldEpoch(this.#updated, producerEpoch, offset)
  }

  /**
   * Checks that a marker has a bumped epoch. The coordinator bumps the epoch to end a transaction,
   * so a marker with the open transaction's own epoch is a late marker of the previous transaction.
   */
  #checkBumped({ producerEpoch, baseOffset }: Batch): void {
    const { currentTxnFirstOffset, producerEpoch: known } = this.#updated
    if (producerEpoch !== known || currentTxnFirstOffset === undefined) return
    if (producerEpoch === LAST_EPOCH || this.#origin === 'replication') return
    throw new ProducerFencedError(
      `a marker of producer ${this.producerId} has epoch ${producerEpoch}, but must have a higher epoch than the open transaction`,
      { offset: baseOffset },
    )
  }

  #checkSequence(producerEpoch: number, firstSequence: number, offset: bigint): void {
    this.#checkVerifiedSequence(firstSequence, offset)
    const updated = this.#updated
    // A new epoch must begin with sequence 0, unless the log knows no epoch of this producer.
    if (producerEpoch !== updated.producerEpoch) {
      if (firstSequence !== 0 && updated.producerEpoch !== NO_PRODUCER_EPOCH) {
        throw new OutOfOrderSequenceError(
          `producer ${this.producerId} begins epoch ${producerEpoch} with sequence ${firstSequence} instead of 0 (epoch before: ${updated.producerEpoch})`,
          { offset },
        )
      }
      return
    }
    const current = this.#current
    let lastSequence: number = NO_SEQUENCE
    if (!updated.isEmpty) lastSequence = updated.lastSequence
    else if (producerEpoch === current.producerEpoch) lastSequence = current.lastSequence
    const follows =
      firstSequence === lastSequence + 1 || (firstSequence === 0 && lastSequence === MAX_INT32)
    // A producer that the log did not know before this append may continue with any sequence.
    if (current.producerEpoch !== NO_PRODUCER_EPOCH && !follows) {
      throw new OutOfOrderSequenceError(
        `producer ${this.producerId} sends sequence ${firstSequence}, but its last sequence was ${lastSequence}`,
        { offset },
      )
    }
  }

  /**
   * Checks that the first batch of a transaction in this partition does not overtake an earlier
   * batch that has not been appended yet.
   */
  #checkVerifiedSequence(firstSequence: number, offset: bigint): void {
    const verification = this.#verification
    if (verification === undefined) return
    if (verification.supportsEpochBump && firstSequence !== 0 && this.#current.isEmpty) {
      throw new OutOfOrderSequenceError(
        `producer ${this.producerId} begins with sequence ${firstSequence} instead of 0, and the log has no batch of it`,
        { offset },
      )
    }
    const { lowestSequence } = verification
    if (firstSequence > lowestSequence) {
      throw new OutOfOrderSequenceError(
        `producer ${this.producerId} begins its transaction with sequence ${firstSequence}, but it has already sent a batch with the lower sequence ${lowestSequence}`,
        { offset },
      )
    }
  }
}
