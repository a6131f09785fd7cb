import { type Batch, NO_TIMESTAMP } from './batch.ts'

/**
 * Whether a batch is a placeholder, which the `mirror` command writes into its copy of a log for
 * offsets that it could not fetch. A placeholder has no timestamp, and is either an empty batch
 * without a producer id or an abort marker.
 */
export function isPlaceholder(batch: Batch): boolean {
  // A read calls this for every batch, so the cheap tests come before the timestamp, which needs a
  // bigint.
  if (!batch.isControl && batch.count !== 0) return false
  // An abort marker has a producer id, and the empty batch has none.
  return batch.isControl === batch.hasProducerId && batch.maxTimestamp === NO_TIMESTAMP
}
