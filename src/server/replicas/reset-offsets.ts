import type { Partition } from './partition.ts'
import type { ReadRequest } from './replica-reader.ts'

/**
 * The log start offsets that a test's `reset()` has set. A consumer that is behind one continues there, because
 * OFFSET_OUT_OF_RANGE would send most consumers to the log end, past the records of the next test.
 * The brokers of a test cluster share one instance, so it outlasts elections and restarts.
 */
export class ResetOffsets {
  readonly #starts = new Map<string, { readonly topicId: string; readonly offset: bigint }>()

  /** Remembers the partition's log start offset. */
  add({ key, topicId, log }: Partition): void {
    this.#starts.set(key, { topicId, offset: log.logStartOffset })
  }

  /**
   * Moves a consumer's read past the records that a reset has deleted. If later records have been
   * deleted too, the read fails as in Kafka.
   */
  applyTo(request: ReadRequest): ReadRequest {
    const { partition, fetchOffset } = request
    const start = this.#starts.get(partition.key)
    if (start?.topicId !== partition.topicId || fetchOffset < 0n || fetchOffset >= start.offset)
      return request
    return { ...request, fetchOffset: start.offset, lastFetchedEpoch: -1 }
  }
}
