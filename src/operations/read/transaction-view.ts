import type { Batch } from '../../records/batch.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import type { PartitionWalk } from '../scan/partition-walk.ts'
import { isDamage } from './damage.ts'
import type { IndexedAborts } from './indexed-aborts.ts'
import { TransactionTracker } from '../scan/transaction-tracker.ts'

/** The transactions of a partition as far as they have been decided, kept up to date from its own walk. */
export class TransactionView {
  readonly #walker: PartitionWalk
  readonly #tracker: TransactionTracker
  readonly #before: IndexedAborts | undefined
  lastStableOffset: bigint

  constructor(
    start: {
      readonly walker: PartitionWalk
      readonly producers: readonly ProducerSnapshotEntry[]
      /** For the batches before the walk, if it begins later than the reader does. */
      readonly before?: IndexedAborts | undefined
    },
    highWatermark: bigint,
  ) {
    this.#walker = start.walker
    this.#before = start.before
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
    return this.#tracker.isAborted(batch) || this.#before?.isAborted(batch) === true
  }

  isCommitted(batch: Batch): boolean {
    return this.#tracker.isCommitted(batch) && this.#before?.isAborted(batch) !== true
  }

  close(): void {
    this.#walker.close()
  }
}
