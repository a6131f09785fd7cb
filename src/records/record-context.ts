import type { Batch } from './batch.ts'
import { readControlRecordType } from './control-record.ts'

/** The fields of a record's batch that belong to each of its records. */
export interface RecordContext {
  readonly timestampType: 'CreateTime' | 'LogAppendTime' | 'NoTimestampType'
  readonly partitionLeaderEpoch: number
  /** -1 for none. */
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly isTransactional: boolean
  readonly isControl: boolean
  /** Of control records, such as `COMMIT`. */
  readonly controlType?: string
}

/** The context of a record of a batch. The key matters only in a control batch. */
export function contextOf(batch: Batch, key: Buffer | null): RecordContext {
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
