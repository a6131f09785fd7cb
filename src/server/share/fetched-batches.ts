import { countWhile } from '../../base/collections/binary-search.ts'
import type { OffsetRange } from '../../kafka/internal-topics/groups/offset-ranges.ts'
import { AbortedFilter, BatchScanner, type FetchData, type LogSlice } from '../../storage/index.ts'

/** A batch of the log, with its bytes in the segment file from `position` up to `endPosition`. */
export interface FetchedBatch extends OffsetRange {
  readonly position: number
  readonly endPosition: number
  /** Whether the batch belongs to an aborted transaction that the group skips. */
  readonly isAborted: boolean
}

/**
 * The whole batches in the result of a read. A read may span megabytes of which a member acquires a
 * few records, so the headers are scanned only as far as they are asked for.
 */
export class FetchedBatches {
  readonly #file: LogSlice['file']
  readonly #scanner: BatchScanner
  readonly #aborted: AbortedFilter | undefined
  readonly #batches: FetchedBatch[] = []
  #nextOffset: bigint

  /** @param fetchOffset the offset at which the log was read */
  constructor(slice: LogSlice, aborted: FetchData['abortedTransactions'], fetchOffset: bigint) {
    const { file, position, length } = slice
    this.#file = file
    this.#nextOffset = fetchOffset
    this.#aborted = aborted?.length ? new AbortedFilter(aborted) : undefined
    // Only its record tells an abort marker from a commit marker.
    const read = this.#aborted === undefined ? 'headers' : 'buffered'
    this.#scanner = new BatchScanner(file, { start: position, end: position + length, read })
  }

  /** Returns the batch at an index, or undefined after the last one. */
  at(index: number): FetchedBatch | undefined {
    const scanner = this.#scanner
    while (index >= this.#batches.length) {
      const { position } = scanner
      const batch = scanner.nextLazy()
      if (batch === undefined) return undefined
      const { lastOffset } = batch
      // The first offset of a compressed message of magic 0 or 1 is not in its header.
      const firstOffset = scanner.isRecordBatch ? batch.baseOffset : this.#nextOffset
      const isAborted = this.#aborted?.isAborted(batch) === true
      this.#batches.push({
        firstOffset,
        lastOffset,
        position,
        endPosition: scanner.position,
        isAborted,
      })
      this.#nextOffset = lastOffset + 1n
    }
    return this.#batches[index]
  }

  /** Returns the index of the first batch that ends at or after an offset, which may be the index after the last batch. */
  indexOf(offset: bigint): number {
    while (this.#nextOffset <= offset && this.at(this.#batches.length) !== undefined);
    const batches = this.#batches
    return countWhile(batches.length, (n) => (batches[n] as FetchedBatch).lastOffset < offset)
  }

  /** Returns an offset, or the last one that was read if that is lower. */
  limit(offset: bigint): bigint {
    return this.at(this.indexOf(offset)) === undefined ? this.#nextOffset - 1n : offset
  }

  /** Returns the batches that have offsets of a range. */
  between(firstOffset: bigint, lastOffset: bigint): FetchedBatch[] {
    const end = this.indexOf(lastOffset)
    const isInGap = (this.at(end)?.firstOffset ?? lastOffset) > lastOffset
    return this.#batches.slice(this.indexOf(firstOffset), isInGap ? end : end + 1)
  }

  /** Returns the bytes of those batches, or undefined if there are none. */
  sliceBetween(firstOffset: bigint, lastOffset: bigint): LogSlice | undefined {
    const batches = this.between(firstOffset, lastOffset)
    const [first, last] = [batches[0], batches.at(-1)]
    if (first === undefined || last === undefined) return undefined
    return { file: this.#file, position: first.position, length: last.endPosition - first.position }
  }

  [Symbol.dispose](): void {
    this.#scanner.close()
  }
}
