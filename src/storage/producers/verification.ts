/**
 * The verification of transactions (KIP-890). Before a broker appends the first batch of a
 * transaction to a partition, it asks the coordinator whether the partition is part of that
 * transaction. This file tracks those requests, so that the batch is rejected if a marker ends the
 * transaction in between.
 */
import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { Batch } from '../../records/batch.ts'
import { int64Key } from '../../base/collections/safe-key.ts'

/**
 * The first batch that a transactional producer is about to append to a partition in which it has
 * no open transaction.
 */
export interface VerificationRequest {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  /**
   * Whether the producer uses transaction version 2 of KIP-890, where each transaction has its own
   * epoch.
   */
  readonly supportsEpochBump: boolean
}

/**
 * Identifies the verification that was in progress when the coordinator was asked about a batch. A
 * marker ends that verification, and a new one that another request starts afterwards does not
 * count for that batch.
 *
 * Kafka: storage/internals/log/VerificationGuard.java
 */
export interface VerificationGuard {
  /** The verification's entry, which is compared by identity. */
  readonly entry: object | undefined
}

/**
 * The state of a producer whose transaction is being verified, until its first batch is accepted.
 */
interface VerificationEntry {
  producerEpoch: number
  /**
   * The lowest base sequence of the batches that the producer has sent, none of which has been
   * accepted yet.
   */
  lowestSequence: number
  readonly supportsEpochBump: boolean
  /** The time at which the entry was created, in milliseconds since 1970. */
  readonly createdMs: bigint
  /** The number of requests that have started this verification, minus those that were refused. */
  requestCount: number
  /**
   * The producer epoch in which the coordinator has confirmed the transaction, if it has. The
   * previous transaction was complete by then.
   */
  confirmedEpoch: number | undefined
}

/**
 * The verifications in progress for one partition, by producer. They exist only in memory: a
 * producer whose entry is lost sends its batch again, and is verified again.
 *
 * Kafka: storage/internals/log/VerificationStateEntry.java, ProducerStateManager.java
 */
export class Verifications {
  readonly #entries = new ChurnedMap<string, VerificationEntry>()

  get size(): number {
    return this.#entries.size
  }

  get(
    producerId: bigint,
  ): Readonly<Pick<VerificationEntry, 'lowestSequence' | 'supportsEpochBump'>> | undefined {
    return this.#entries.size === 0 ? undefined : this.#entries.get(int64Key(producerId))
  }

  start(request: VerificationRequest, now: bigint): void {
    const { producerId, producerEpoch, baseSequence, supportsEpochBump } = request
    const entry = this.#entries.get(int64Key(producerId))
    if (entry === undefined) {
      this.#entries.set(int64Key(producerId), {
        producerEpoch,
        lowestSequence: baseSequence,
        supportsEpochBump,
        createdMs: now,
        requestCount: 1,
        confirmedEpoch: undefined,
      })
      return
    }
    entry.requestCount++
    if (producerEpoch > entry.producerEpoch) {
      entry.producerEpoch = producerEpoch
      entry.lowestSequence = baseSequence
    } else if (producerEpoch === entry.producerEpoch && baseSequence < entry.lowestSequence) {
      entry.lowestSequence = baseSequence
    }
  }

  /**
   * Records that the coordinator has confirmed the transaction. From then on any marker removes the
   * entry, whereas in Kafka 4.1 a marker without a bumped epoch does not.
   */
  confirm(producerId: bigint, producerEpoch: number, guard: VerificationGuard): void {
    const entry = this.#entries.get(int64Key(producerId))
    if (entry?.producerEpoch === producerEpoch && entry === guard.entry)
      entry.confirmedEpoch = producerEpoch
  }

  /**
   * Records that the batch of one request will not be appended. The entry stays while another
   * request relies on it.
   */
  refuse(producerId: bigint, guard: VerificationGuard): void {
    const entry = this.#entries.get(int64Key(producerId))
    if (entry === undefined || entry !== guard.entry) return
    if (--entry.requestCount === 0) this.#entries.delete(int64Key(producerId))
  }

  /**
   * Removes the producer's entry when a transactional batch is accepted, because the transaction is
   * then open or has ended. The exception is a producer that bumps its epoch for each transaction:
   * a marker with the entry's own, unconfirmed epoch belongs to the previous transaction, and
   * leaves the entry.
   */
  accept(batch: Batch): void {
    const { producerId } = batch
    const entry = this.#entries.get(int64Key(producerId))
    if (entry === undefined) return
    const endsPreviousTxn =
      batch.isControl &&
      entry.supportsEpochBump &&
      batch.producerEpoch === entry.producerEpoch &&
      batch.producerEpoch !== entry.confirmedEpoch
    if (!endsPreviousTxn) this.#entries.delete(int64Key(producerId))
  }

  /** Forgets entries made at or before `before`, in milliseconds since 1970. Yields after each entry. */
  *expire(before: bigint): Generator<void, void, void> {
    for (const [key, { createdMs }] of this.#entries) {
      if (createdMs <= before) this.#entries.delete(key)
      yield
    }
  }

  clear(): void {
    this.#entries.clear()
  }
}
