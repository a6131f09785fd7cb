import type { MetadataChange, MetadataStore } from '../../cluster/metadata/image.ts'
import type { Steps } from '../../storage/index.ts'
import { Lock } from '../lock.ts'

/** Kafka: server-common/ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE */
const BLOCK_SIZE = 1000n

/**
 * Assigns producer ids. A block is reserved before its first id is assigned, so no id is assigned twice, even after a
 * crash; the rest of a block is lost with the process.
 *
 * Kafka: coordinator/transaction/ProducerIdManager.java
 */
export class ProducerIdManager {
  readonly #metadata: MetadataStore
  /** One of a crowd asks for the block. */
  readonly #reserving = new Lock()
  #next = 0n
  #blockEnd = 0n

  constructor(metadata: MetadataStore) {
    this.#metadata = metadata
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

  /** Throws if a block cannot be reserved. */
  next(): bigint {
    if (this.#next === this.#blockEnd) {
      this.#metadata.apply(this.#changes())
      this.#takeBlock()
    }
    return this.#next++
  }

  /** None while ids are left. */
  #changes(): readonly MetadataChange[] {
    if (this.#next < this.#blockEnd) return []
    const nextProducerId = this.#metadata.image.nextProducerId + BLOCK_SIZE
    return [{ kind: 'reserve-producer-ids', nextProducerId }]
  }

  #takeBlock(): void {
    this.#blockEnd = this.#metadata.image.nextProducerId
    this.#next = this.#blockEnd - BLOCK_SIZE
  }
}
