import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { Batch } from '../../records/batch.ts'
import { int64Key } from '../../base/collections/safe-key.ts'

/** What a transactional producer is about to append to a partition in which it has no open transaction. */
export interface VerificationRequest {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  /** The producer follows KIP-890: each transaction has its own epoch. */
  readonly supportsEpochBump: boolean
}

/**
 * What a log had of a producer's verification when a batch was asked about. A marker ends it, and one that another request begins
 * afterwards does not count for that batch.
 *
 * Kafka: storage/internals/log/VerificationGuard.java
 */
export interface VerificationGuard {
  /** Compared by identity. */
  readonly entry: object | undefined
}

/** A producer whose transaction is being looked up, so that its first batch can be accepted. */
interface VerificationEntry {
  producerEpoch: number
  /** The lowest first sequence that was sent while no batch was accepted. */
  lowestSequence: number
  readonly supportsEpochBump: boolean
  /** Milliseconds since 1970. */
  readonly createdMs: bigint
  /** Requests that have asked, without those that were refused. */
  requestCount: number
  /** The coordinator has agreed in this epoch: so the transaction before was complete by then. */
  confirmedEpoch: number | undefined
}

/**
 * Producers that a partition may see a first transactional batch of. It lives in memory only: a producer whose entry is
 * lost sends its batch again and is looked up again.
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
    const known = this.#entries.get(int64Key(producerId))
    if (known === undefined) {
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
    known.requestCount++
    if (producerEpoch > known.producerEpoch) {
      known.producerEpoch = producerEpoch
      known.lowestSequence = baseSequence
    } else if (producerEpoch === known.producerEpoch && baseSequence < known.lowestSequence) {
      known.lowestSequence = baseSequence
    }
  }

  /** The coordinator has agreed. From now on any marker ends the entry; in Kafka 4.1 one without a raised epoch does not. */
  confirm(producerId: bigint, producerEpoch: number, guard: VerificationGuard): void {
    const known = this.#entries.get(int64Key(producerId))
    if (known?.producerEpoch === producerEpoch && known === guard.entry)
      known.confirmedEpoch = producerEpoch
  }

  /** The batch of one request will not come. The entry stays while another request relies on it. */
  refuse(producerId: bigint, guard: VerificationGuard): void {
    const known = this.#entries.get(int64Key(producerId))
    if (known === undefined || known !== guard.entry) return
    if (--known.requestCount === 0) this.#entries.delete(int64Key(producerId))
  }

  /**
   * A transactional batch was accepted: its transaction is open, or over. A marker of the entry's own epoch ended the
   * transaction before, if epochs differ from one to the next.
   */
  accept(batch: Batch): void {
    const { producerId } = batch
    const known = this.#entries.get(int64Key(producerId))
    if (known === undefined) return
    const endsEarlier =
      batch.isControl &&
      known.supportsEpochBump &&
      batch.producerEpoch === known.producerEpoch &&
      batch.producerEpoch !== known.confirmedEpoch
    if (!endsEarlier) this.#entries.delete(int64Key(producerId))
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
