import type { Batch } from './batch.ts'
import { readControlRecordType } from './control-record.ts'

/**
 * The header fields of a batch that apply to each of its records, such as the producer and the
 * leader epoch.
 */
export interface RecordContext {
  readonly timestampType: 'CreateTime' | 'LogAppendTime' | 'NoTimestampType'
  readonly partitionLeaderEpoch: number
  /** The producer id, or -1 if the batch has none. */
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly isTransactional: boolean
  readonly isControl: boolean
  /** The type of a control record, such as `COMMIT`. It is absent for any other record. */
  readonly controlType?: string
}

/**
 * Returns the context of a record of `batch`. The record's key is needed only in a control batch,
 * where it holds the type.
 */
export function recordContextOf(batch: Batch, key: Buffer | null): RecordContext {
  const { timestampType, partitionLeaderEpoch, producerId, producerEpoch } = batch
  const { isTransactional, isControl } = batch
  const context = {
    timestampType,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    isTransactional,
    isControl,
  }
  return isControl ? { ...context, controlType: readControlRecordType(key, batch.place) } : context
}
