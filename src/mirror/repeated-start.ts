import { isDeepStrictEqual } from 'node:util'
import { ifIntact } from '../base/machine-failure.ts'
import type { Batch } from '../records/batch.ts'
import { batchesIn } from '../records/batches.ts'
import type { Log } from '../storage/index.ts'

/**
 * Whether the fetched records begin with the same record as the mirror's log, timestamp included.
 * That reveals a restore that left no lease in the mirror (mirror/leases.ts), such as one from a
 * copy of the mirror. Damaged batches give false, and are reported elsewhere.
 */
export function repeatsStart(log: Log, records: Buffer): boolean {
  const isRepeated = (): boolean => {
    const fetched = firstRecord(batchesIn(records), log.logEndOffset)
    return (
      fetched !== undefined &&
      isDeepStrictEqual(fetched, firstRecord(log.uncheckedBatches(), log.logStartOffset))
    )
  }
  return ifIntact(isRepeated) === true
}

function firstRecord(batches: Iterable<Batch>, startOffset: bigint): unknown[] | undefined {
  for (const batch of batches) {
    if (batch.isControl) continue
    for (const { offset, timestamp, key, value } of batch.records()) {
      // The bytes are copied, because readers reuse their buffers.
      if (offset >= startOffset)
        return [timestamp, key && Buffer.from(key), value && Buffer.from(value)]
    }
  }
  return undefined
}
