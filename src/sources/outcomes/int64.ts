/**
 * Reads the offsets and producer ids of batches without allocating bigints, for the loops that
 * track transactions.
 */
import type { Batch } from '../../records/batch.ts'
import { OFFSET_POSITION, PRODUCER_ID_POSITION } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'

/**
 * A 64-bit integer that is a number if that is exact, and a bigint otherwise. Allocating a bigint
 * for each batch would cost more than reading the batch. Each value has only one form, so it can be
 * the key of a map.
 */
export type Int64 = number | bigint

export function int64From(value: bigint): Int64 {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}

export function baseOffsetOf(batch: Pick<Batch, 'baseOffset'>): Int64 {
  const number = batch instanceof RecordBatch ? batch.int64Number(OFFSET_POSITION) : NaN
  return Number.isSafeInteger(number) ? number : int64From(batch.baseOffset)
}

export function producerIdOf(batch: Pick<Batch, 'producerId'>): Int64 {
  const number = batch instanceof RecordBatch ? batch.int64Number(PRODUCER_ID_POSITION) : NaN
  return Number.isSafeInteger(number) ? number : int64From(batch.producerId)
}

export function lastOffsetOf(batch: Pick<Batch, 'baseOffset' | 'lastOffset'>): Int64 {
  if (batch instanceof RecordBatch) {
    const base = batch.int64Number(OFFSET_POSITION)
    const last = base + batch.lastOffsetDelta
    if (Number.isSafeInteger(base) && Number.isSafeInteger(last)) return last
  }
  return int64From(batch.lastOffset)
}
