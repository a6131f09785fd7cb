import { MAX_METADATA_BATCH_BYTES } from '../../internal-topics/metadata/file.ts'
import {
  encodeMetadataRecord,
  hasMetadataTransactions,
} from '../../internal-topics/metadata/record-version.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'

/** The name of a log's first records, which are a transaction however few they are. */
export const BOOTSTRAP_TRANSACTION = 'Bootstrap records'
export const RECORDS_PER_STEP = 500
/** QuorumController.MAX_RECORDS_PER_BATCH */
const MAX_RECORDS_PER_BATCH = 10_000
/** Space for a record's own fields. */
const RECORD_OVERHEAD_BYTES = 32

/** Records of the metadata log in batches. One batch, or a transaction of several, counts whole or not at all. */
export interface MetadataWrite {
  /** Each has the base offset 0, which no checksum covers. */
  readonly batches: readonly Buffer[]
  readonly isTransaction: boolean
}

/** @param options.level of metadata.version; one without transactions gets the batches alone */
export function* writeOf(
  values: readonly Buffer[],
  options: {
    /** Its name; undefined if each batch may count by itself. */
    readonly transaction: string | undefined
    readonly level: number
    readonly epoch: number
    readonly timestamp: bigint
  },
): Generator<void, MetadataWrite, void> {
  const { transaction: name, level, epoch, timestamp } = options
  let groups = [...batched(values)]
  const isTransaction =
    name !== undefined &&
    (groups.length > 1 || name === BOOTSTRAP_TRANSACTION) &&
    hasMetadataTransactions(level)
  if (isTransaction) {
    const begin = encodeMetadataRecord({ type: 'BeginTransactionRecord', value: { name } }, level)
    const end = encodeMetadataRecord({ type: 'EndTransactionRecord', value: {} }, level)
    groups = [...batched([begin, ...values, end])]
  }
  const batches: Buffer[] = []
  for (const group of groups) {
    const builder = new BatchBuilder({ partitionLeaderEpoch: epoch })
    for (const value of group) {
      builder.append(timestamp, { key: null, value })
      if (builder.count % RECORDS_PER_STEP === 0) yield
    }
    const batch = builder.build()
    if (batch !== undefined) batches.push(batch)
  }
  return { batches, isTransaction }
}

/** Records in groups that fit a batch each. */
export function* batched(values: Iterable<Buffer>): Generator<readonly Buffer[], void, void> {
  let group: Buffer[] = []
  let bytes = RECORD_BATCH_OVERHEAD
  for (const value of values) {
    const size = value.length + RECORD_OVERHEAD_BYTES
    const isFull = group.length >= MAX_RECORDS_PER_BATCH || bytes + size > MAX_METADATA_BATCH_BYTES
    if (isFull && group.length > 0) {
      yield group
      group = []
      bytes = RECORD_BATCH_OVERHEAD
    }
    group.push(value)
    bytes += size
  }
  if (group.length > 0) yield group
}
