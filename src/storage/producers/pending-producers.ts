import { int64Key } from '../../base/collections/safe-key.ts'
import { ProducerAppendInfo, type AppendOrigin } from './producer-append-info.ts'
import type { KnownProducers } from './producer-check.ts'
import { ProducerStateEntry } from './producer-state-entry.ts'
import type { Verifications } from './verification.ts'

/**
 * The producer state as it will be once the appends that were accepted, but not written yet, are in
 * the log. It lets storage/log/append.ts check several appends in a row before it writes them
 * together.
 */
export class PendingProducers implements KnownProducers {
  readonly #writtenProducers: KnownProducers
  readonly #changed = new Map<string, ProducerStateEntry>()

  /**
   * @param writtenProducers the state without the pending appends, which this class does not change
   */
  constructor(writtenProducers: KnownProducers) {
    this.#writtenProducers = writtenProducers
  }

  producer(producerId: bigint): ProducerStateEntry | undefined {
    return this.#changed.get(int64Key(producerId)) ?? this.#writtenProducers.producer(producerId)
  }

  prepareUpdate(producerId: bigint, origin: AppendOrigin): ProducerAppendInfo {
    const entry = this.producer(producerId) ?? new ProducerStateEntry(producerId)
    return new ProducerAppendInfo(entry, origin, this.verification(producerId))
  }

  verification(producerId: bigint): ReturnType<Verifications['get']> {
    return this.#writtenProducers.verification(producerId)
  }

  /** Applies the producer updates of one accepted append. */
  add(producers: readonly ProducerAppendInfo[]): void {
    for (const { producerId, entry } of producers) {
      const next = (this.producer(producerId) ?? new ProducerStateEntry(producerId)).copy()
      next.update(entry)
      this.#changed.set(int64Key(producerId), next)
    }
  }
}
