/** What the first bytes of a file show without a walk. */
import { ifIntact } from '../../base/machine-failure.ts'
import { batchesIn } from '../../records/batches.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  SIZE_POSITION,
} from '../../records/layout.ts'

/** How many batches with a right checksum the bytes begin with. */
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

/** Larger sizes are more probably other bytes. */
const MAX_BATCH_BYTES = 16 * 1024 * 1024

/** The size of the batch that the bytes seem to begin with; undefined if they begin with no header. */
export function findFirstBatchSize(head: Buffer): number | undefined {
  if (head.length < HEADER_SIZE_UP_TO_MAGIC || head[0] !== 0) return undefined
  const size = LOG_OVERHEAD_BYTES + head.readInt32BE(SIZE_POSITION)
  const isHeader =
    size > HEADER_SIZE_UP_TO_MAGIC && head.readUint8(MAGIC_POSITION) <= MAGIC_VALUE_V2
  return isHeader && size <= MAX_BATCH_BYTES ? size : undefined
}
