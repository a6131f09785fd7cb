import type { MetadataChange, MetadataStore } from '../../kafka/internal-topics/metadata/image.ts'
import type { ManagedLog } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'

/** Kafka: server-common/ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE */
const BLOCK_SIZE = 1000n
/**
 * How far a producer id in a log may be ahead of the metadata and still be skipped. Clients may
 * make up ids, and those further ahead are assumed to be made up.
 */
const MAX_SKIPPED = 1_000_000n

/**
 * Assigns producer ids. A block is reserved before its first id is assigned, so no id is assigned twice, even after a
 * crash; the rest of a block is lost with the process.
 *
 * Kafka: coordinator/transaction/ProducerIdManager.java
 */
export class ProducerIdManager {
  readonly #metadata: MetadataStore
  /** Lets only one of many concurrent callers reserve the next block. */
  readonly #reserving = new Semaphore()
  #next = 0n
  #blockEnd = 0n

  /** The lowest id at which a block may begin. */
  readonly #least: bigint

  /**
   * @param logs the logs whose producer ids are skipped. In a copied log directory they may be
   * newer than the metadata, and would then take the batches of new producers for duplicates.
   */
  constructor(metadata: MetadataStore, logs: Iterable<ManagedLog> = []) {
    this.#metadata = metadata
    let least = metadata.image.nextProducerId
    const end = least + MAX_SKIPPED
    for (const { log, writeFailure } of logs) {
      // A read-only log is left out, because listing its producers would replay it.
      if (writeFailure !== undefined) continue
      for (const { producerId: id } of log.producerState.producers()) {
        if (id >= least && id < end) least = (id / BLOCK_SIZE + 1n) * BLOCK_SIZE
      }
    }
    this.#least = least
  }

  /** Makes sure that {@link next} need not wait for the disk. Throws if a block cannot be reserved. */
  *reserve(): Steps<void> {
    if (this.#next < this.#blockEnd) return
    yield* this.#reserving.hold(this.#reserve())
  }

  *#reserve(): Steps<void> {
    if (this.#next < this.#blockEnd) return
    if (yield* this.#metadata.change(() => this.#changes(), true)) this.#takeBlock()
  }

  /**
   * Returns the next id, and reserves a block first if necessary. Throws if a block cannot be
   * reserved.
   */
  next(): bigint {
    if (this.#next === this.#blockEnd) {
      this.#metadata.apply(this.#changes())
      this.#takeBlock()
    }
    return this.#next++
  }

  /** Returns the change of the metadata that reserves a block, or none while ids are left. */
  #changes(): readonly MetadataChange[] {
    if (this.#next < this.#blockEnd) return []
    const { nextProducerId: storedNextId } = this.#metadata.image
    const nextProducerId = (storedNextId > this.#least ? storedNextId : this.#least) + BLOCK_SIZE
    return [{ kind: 'reserve-producer-ids', nextProducerId }]
  }

  #takeBlock(): void {
    this.#blockEnd = this.#metadata.image.nextProducerId
    this.#next = this.#blockEnd - BLOCK_SIZE
  }
}
