import { runToCompletion } from '../../base/concurrency/steps.ts'
import { type Batch, NO_TIMESTAMP } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { isPlaceholder } from '../../records/placeholder.ts'
import type { ProducerState } from '../producers/state.ts'
import { emptyBatch, filterBatch } from './batch-filter.ts'
import type { LogRecord } from '../../records/record.ts'

/** Which records to take out of a log. A range includes `last`. Transaction markers always stay. */
export interface Erasure {
  /** Whether any offset of the range may be selected. Other segments and batches are not decoded. */
  reaches(first: bigint, last: bigint): boolean
  /** Whether all records of a batch are selected, whatever they hold. Such a batch goes even if its records cannot be decoded. */
  takesWhole(batch: Batch): boolean
  takes(batch: Batch, record: LogRecord): boolean
  /** Called in the order of the log with the records that go: `count` of them lie in the range. */
  onErased(first: bigint, last: bigint, count: number): void
  /** Called for each batch that has to stay without records. */
  onEmptyBatch?(last: bigint): void
}

export interface BatchFate {
  readonly losesRecords: boolean
  readonly keepsRecords: boolean
  /** The offset after what is left of the batch; undefined if nothing is. */
  readonly endOffset: bigint | undefined
}

/** Decides what an erasure leaves of each batch. */
export class ErasedBatches {
  readonly #erasure: Erasure
  readonly #producerState: ProducerState
  readonly #logEndOffset: bigint

  constructor(erasure: Erasure, producerState: ProducerState, logEndOffset: bigint) {
    this.#erasure = erasure
    this.#producerState = producerState
    this.#logEndOffset = logEndOffset
  }

  fateOf(batch: Batch): BatchFate {
    const erasure = this.#erasure
    const { baseOffset, lastOffset, count } = batch
    const end = lastOffset + 1n
    if (alwaysStays(batch) || (count !== 0 && !erasure.reaches(baseOffset, lastOffset))) {
      return { losesRecords: false, keepsRecords: count !== 0, endOffset: end }
    }
    let losesRecords = count !== 0 && erasure.takesWhole(batch)
    let keptEnd: bigint | undefined
    for (const record of losesRecords ? [] : batch.records()) {
      if (erasure.takes(batch, record)) losesRecords = true
      // What is left of a message of format 0 or 1 ends with its last record.
      else keptEnd = batch.magic < 2 ? record.offset + 1n : end
    }
    return {
      losesRecords,
      keepsRecords: keptEnd !== undefined,
      endOffset: this.#isNeeded(batch) ? end : keptEnd,
    }
  }

  /**
   * The batches that take the place of one.
   * @param maxTimestamp the largest in the new segment so far. An empty batch gets it in place of an erased one: that changes no
   * lookup by time, and keeps its producer from expiring at once when the log is replayed.
   */
  *remainsOf(batch: Batch, maxTimestamp: bigint): Generator<Batch, void> {
    const { losesRecords, keepsRecords } = this.fateOf(batch)
    const rest = losesRecords
      ? this.#withoutErased(batch)
      : keepsRecords || alwaysStays(batch)
        ? batch
        : undefined
    if (rest !== undefined) yield rest
    const baseOffset = rest === undefined ? batch.baseOffset : rest.lastOffset + 1n
    if (baseOffset > batch.lastOffset || !this.#isNeeded(batch)) return
    this.#erasure.onEmptyBatch?.(batch.lastOffset)
    yield batchAt(emptyBatch(batch, { baseOffset, maxTimestamp }))
  }

  /** Followers and consumers reach the log end only through a batch, and a replay learns sequences and open transactions from them. */
  #isNeeded({ baseOffset, lastOffset, producerId }: Batch): boolean {
    const producer = this.#producerState.producer(producerId)
    return (
      lastOffset + 1n === this.#logEndOffset ||
      lastOffset === producer?.lastDataOffset ||
      baseOffset === producer?.currentTxnFirstOffset
    )
  }

  #withoutErased(batch: Batch): Batch | undefined {
    const erasure = this.#erasure
    const { baseOffset, lastOffset, count } = batch
    if (count !== undefined && erasure.takesWhole(batch)) {
      erasure.onErased(baseOffset, lastOffset, count)
      return undefined
    }
    const bytes = runToCompletion(
      filterBatch(batch, {
        checkBatch: () => ({ retention: 'delete-empty', containsMarkerForEmptyTxn: false }),
        retainsRecord: (_, record) => {
          const isTaken = erasure.takes(batch, record)
          if (isTaken) erasure.onErased(record.offset, record.offset, 1)
          return !isTaken
        },
        // This gives no delete horizon: the time for which a tombstone stays begins only when the cleaner sees it.
        now: NO_TIMESTAMP,
        deleteRetentionMs: 0n,
      }),
    )
    return bytes && batchAt(bytes)
  }
}

/** A placeholder is all that shows where a mirror has a gap. */
function alwaysStays(batch: Batch): boolean {
  return batch.isControl || isPlaceholder(batch)
}
