/**
 * Checks the bytes that one replica has returned for a Fetch. A broker sends them from its disk
 * without looking at them, so they show the damage of that disk.
 */
import { CorruptBatchError } from '../../../base/errors.ts'
import { ConsumerPosition } from '../../../kafka/client/consumer-position.ts'
import type { Batch } from '../../../records/batch.ts'
import { batchAt, batchesIn } from '../../../records/batches.ts'
import { MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../../records/layout.ts'

export interface ServedBatches {
  /** The intact batches at the start of the response, in offset order. */
  readonly batches: readonly Batch[]
  /** What is wrong with the bytes after them, if anything. */
  readonly damage?: string | undefined
  /** The batch after them, if it is damaged or the response ends inside it. Nothing in it is proven. */
  readonly next?: Batch | undefined
}

/** @param endOffset the offset from which batches are ignored */
export function checkServedBatches(
  records: Buffer,
  range: { readonly offset: bigint; readonly endOffset: bigint; readonly highWatermark: bigint },
): ServedBatches {
  const intact: Batch[] = []
  let position = 0
  let damage: string | undefined
  try {
    for (const batch of batchesIn(records)) {
      batch.ensureValid()
      batch.isCrcVerified = true
      intact.push(batch)
      position += batch.sizeInBytes
    }
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    damage = error.message
  }
  // No checksum covers a base offset, so it is checked against the batches around it.
  const { offset, endOffset, highWatermark } = range
  const batches: Batch[] = []
  const checked = new ConsumerPosition('', offset).advance(intact, highWatermark, endOffset)
  for (const { batch, error } of checked) {
    if (error !== undefined)
      return { batches, damage: `a batch claims to end at offset ${batch.lastOffset}` }
    batches.push(batch)
  }
  // The bytes after a batch that was left for the next fetch are checked by that fetch.
  if (batches.length > 0 && batches.at(-1) !== intact.at(-1)) return { batches }
  const rest = records.subarray(position)
  const next = rest.length < RECORD_BATCH_OVERHEAD ? undefined : batchAt(rest)
  return { batches, damage, next: next?.magic === MAGIC_VALUE_V2 ? next : undefined }
}
