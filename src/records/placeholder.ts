import { type Batch, NO_TIMESTAMP } from './batch.ts'

/** Whether a mirror wrote the batch for offsets that it has missed: an empty batch or an abort marker, without a timestamp. */
export function isPlaceholder(batch: Batch): boolean {
  // A read asks this of every batch, and a timestamp is costly.
  if (!batch.isControl && batch.count !== 0) return false
  return batch.isControl === batch.hasProducerId && batch.maxTimestamp === NO_TIMESTAMP
}
