/**
 * Tests on the first bytes of a file, by which other code guesses whether the file is a Kafka log
 * without reading all of it.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import { batchesIn } from '../../records/batches.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  SIZE_POSITION,
} from '../../records/layout.ts'

/** Returns the number of consecutive batches with a right checksum at the start of the bytes. */
export function countIntactBatches(head: Buffer): number {
  let count = 0
  ifIntact(() => {
    for (const batch of batchesIn(head)) {
      if (!batch.isValid()) return
      count++
    }
  })
  return count
}

/**
 * The largest plausible batch size. A larger size field more probably belongs to bytes that are no
 * batch.
 */
const MAX_BATCH_BYTES = 16 * 1024 * 1024

/**
 * Returns the size of the batch that the bytes seem to begin with; undefined if they do not begin
 * like a batch header.
 */
export function findFirstBatchSize(head: Buffer): number | undefined {
  if (head.length < HEADER_SIZE_UP_TO_MAGIC || head[0] !== 0) return undefined
  const size = LOG_OVERHEAD_BYTES + head.readInt32BE(SIZE_POSITION)
  const isHeader =
    size > HEADER_SIZE_UP_TO_MAGIC && head.readUint8(MAGIC_POSITION) <= MAGIC_VALUE_V2
  return isHeader && size <= MAX_BATCH_BYTES ? size : undefined
}
