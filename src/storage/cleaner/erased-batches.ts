/**
 * An erasure removes records that the user has selected from anywhere in a log, whatever its
 * cleanup policy, and leaves the other records at their offsets. This file decides what is left of
 * each batch, and storage/cleaner/eraser.ts rewrites the segments.
 */
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { type Batch, NO_TIMESTAMP } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { isPlaceholder } from '../../records/placeholder.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { emptyBatch, filterBatch } from './batch-filter.ts'
import type { LogRecord } from '../../records/record.ts'

/**
 * Selects the records to erase from a log, and is told of those that are erased. A range includes
 * `last`. Transaction markers are never erased.
 */
export interface Erasure {
  /**
   * Whether any offset of the range may be selected. Segments and batches for which this is false
   * are not decoded.
   */
  reaches(first: bigint, last: bigint): boolean
  /**
   * Whether all records of a batch are selected, whatever they hold. Such a batch is erased even if
   * its records cannot be decoded.
   */
  takesWhole(batch: Batch): boolean
  /** Whether a record is selected. */
  takes(batch: Batch, record: LogRecord): boolean
  /**
   * Reports that `count` records of the range were erased. The calls come in the order of the log.
   */
  onErased(first: bigint, last: bigint, count: number): void
  /** Reports a batch, by its last offset, that has to be kept without records. */
  onEmptyBatch?(last: bigint): void
}

/** The effect of an erasure on a batch: whether any records are erased, and whether any remain. */
export interface ErasureEffect {
  readonly losesRecords: boolean
  readonly keepsRecords: boolean
  /** The offset after the remains of the batch, or undefined if nothing remains. */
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

  effectOn(batch: Batch): ErasureEffect {
    const erasure = this.#erasure
    const { baseOffset, lastOffset, count } = batch
    const end = lastOffset + 1n
    if (alwaysStays(batch) || (count !== 0 && !erasure.reaches(baseOffset, lastOffset))) {
      return { losesRecords: false, keepsRecords: count !== 0, endOffset: end }
    }
    // The records of a batch that is selected whole are not decoded. `count` is undefined for a
    // compressed message of magic 0 or 1.
    let losesRecords = count !== 0 && erasure.takesWhole(batch)
    let keptEnd: bigint | undefined
    for (const record of losesRecords ? [] : batch.records()) {
      if (erasure.takes(batch, record)) losesRecords = true
      // A message of magic 0 or 1 has no last offset of its own, so its remains end with its last
      // remaining record.
      else keptEnd = batch.magic < 2 ? record.offset + 1n : end
    }
    return {
      losesRecords,
      keepsRecords: keptEnd !== undefined,
      endOffset: this.#isNeeded(batch) ? end : keptEnd,
    }
  }

  /**
   * Yields the batches that replace `batch`: its remaining records, and an empty batch if its last
   * offset must be preserved.
   * @param maxTimestamp the largest timestamp in the new segment so far. An empty batch gets it
   * instead of that of an erased record. This changes no lookup by time, and keeps the producer
   * from expiring at once when the log is replayed.
   */
  *remainsOf(batch: Batch, maxTimestamp: bigint): Generator<Batch, void> {
    const { losesRecords, keepsRecords } = this.effectOn(batch)
    // What remains is the batch without its erased records, the unchanged batch, or nothing if it
    // was empty already.
    const rest = losesRecords
      ? this.#withoutErased(batch)
      : keepsRecords || alwaysStays(batch)
        ? batch
        : undefined
    if (rest !== undefined) yield rest
    const baseOffset = rest === undefined ? batch.baseOffset : rest.lastOffset + 1n
    // An empty batch covers the offsets that the remains do not reach, if the log still needs them.
    if (baseOffset > batch.lastOffset || !this.#isNeeded(batch)) return
    this.#erasure.onEmptyBatch?.(batch.lastOffset)
    yield batchAt(emptyBatch(batch, { baseOffset, maxTimestamp }))
  }

  /**
   * Whether a batch must be kept even without records: it ends the log, holds its producer's last
   * sequence, or begins an open transaction. Followers and consumers reach the log end only through
   * a batch, and a replay of the log rebuilds sequences and open transactions from batches.
   */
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
        // These values set no delete horizon, because a tombstone's retention time begins only when
        // the cleaner sees it.
        now: NO_TIMESTAMP,
        deleteRetentionMs: 0n,
      }),
    )
    return bytes && batchAt(bytes)
  }
}

/**
 * Whether a batch is never erased: a control batch, or a placeholder (records/placeholder.ts),
 * which is the only evidence of offsets that a mirror has missed.
 */
function alwaysStays(batch: Batch): boolean {
  return batch.isControl || isPlaceholder(batch)
}
