import { highest } from '../../base/collections/highest.ts'
import { isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { LogWalk } from '../../storage/index.ts'
import { RecordCount, TimeSpan } from '../summary/record-count.ts'
import { addRate, newRate } from '../summary/record-rate.ts'
import type { KnownCount } from '../summary/topics.ts'
import type { PartitionWatcher } from '../verify/watcher.ts'
import { PictureSums } from './picture-sums.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'

/**
 * Collects a partition's figures for `report` while `verify` walks its log, so that the log need
 * not be read again. After any damage it returns nothing, because each summary has its own rule for
 * damage, and must then walk the log itself.
 */
export class WatchedLog implements PartitionWatcher {
  readonly #picture: PictureSums | undefined
  readonly #span = new TimeSpan()
  readonly #rate = newRate()
  #logStartOffset: bigint
  #count: RecordCount | undefined
  #lastOffset = -1n
  #hasTransactions = false
  #state: 'walking' | 'failed' | 'complete' = 'walking'

  constructor(partition: PartitionPath, { isDrawn }: { readonly isDrawn: boolean }) {
    this.#picture = isDrawn ? new PictureSums(partition) : undefined
    this.#logStartOffset = storedStartOf(partition) ?? 0n
  }

  /**
   * Begins the next segment. The first one also starts the count of records, because the log cannot
   * start below its base offset.
   */
  segment(baseOffset: bigint): void {
    this.#picture?.beginSegment(baseOffset)
    if (this.#count !== undefined) return
    this.#logStartOffset = highest(baseOffset, this.#logStartOffset)
    this.#count = new RecordCount(this.#logStartOffset, this.#span)
  }

  batch(batch: Batch, reader: Pick<LogWalk, 'whole'>): void {
    if (this.#state === 'failed') return
    try {
      this.#lastOffset = batch.lastOffset
      this.#hasTransactions ||= batch.isTransactional
      addRate(this.#rate, batch.maxTimestamp, this.#count?.add(batch, reader) ?? 0)
      this.#picture?.add(batch, reader)
    } catch (error) {
      if (!isDataError(error)) throw error
      this.#state = 'failed'
    }
  }

  complete(): void {
    if (this.#state === 'walking') this.#state = 'complete'
  }

  get picture(): PictureSums | undefined {
    return this.#state === 'complete' ? this.#picture : undefined
  }

  /**
   * The offset after the last batch, if the walk was complete and no batch belongs to a
   * transaction. Otherwise undefined.
   */
  get plainEnd(): bigint | undefined {
    return this.#state === 'complete' && !this.#hasTransactions ? this.#lastOffset + 1n : undefined
  }

  /**
   * Returns the count of the records from `logStartOffset` on. It is undefined if the walk was not
   * complete, or has counted records below that offset.
   */
  countFrom(logStartOffset: bigint): KnownCount | undefined {
    if (this.#state !== 'complete' || logStartOffset > this.#logStartOffset) return undefined
    return { records: this.#count?.records ?? 0, span: this.#span, rate: this.#rate }
  }
}
