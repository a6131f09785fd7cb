import type { Batch } from '../../records/batch.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import type { PartitionWalk } from '../scan/partition-walk.ts'
import { isDamage } from './damage.ts'
import { TransactionTracker } from './transaction-tracker.ts'

/** The transactions of a partition as far as they have been decided, kept up to date from its own walk. */
export class TransactionView {
  readonly #walker: PartitionWalk
  readonly #tracker: TransactionTracker
  lastStableOffset: bigint

  constructor(
    start: {
      readonly walker: PartitionWalk
      readonly producers: readonly ProducerSnapshotEntry[]
    },
    highWatermark: bigint,
  ) {
    this.#walker = start.walker
    this.#tracker = new TransactionTracker(highWatermark, start.producers)
    this.#observe()
    this.lastStableOffset = this.#tracker.lastStableOffset
  }

  #observe(): void {
    for (let event = this.#walker.next(); event !== undefined; event = this.#walker.next()) {
      if (event.kind === 'tail') return
      if (event.kind !== 'batch') continue
      const { batch } = event
      try {
        this.#tracker.observe(batch.isControl ? this.#walker.whole(batch) : batch)
      } catch (error) {
        // Reading comes upon it too, and reports it.
        if (!isDamage(error)) throw error
      }
    }
  }

  /** Takes in what was appended; the high watermark is the log end then, or that of the log directory. */
  refresh(highWatermark: bigint | undefined): void {
    this.#observe()
    this.#tracker.raiseHighWatermark(highWatermark ?? this.#walker.nextOffset)
    this.lastStableOffset = this.#tracker.lastStableOffset
  }

  isAborted(batch: Batch): boolean {
    return this.#tracker.isAborted(batch)
  }

  isCommitted(batch: Batch): boolean {
    return this.#tracker.isCommitted(batch)
  }

  close(): void {
    this.#walker.close()
  }
}
