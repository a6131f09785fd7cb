/**
 * Packs encoded metadata records into batches for the metadata log, inside a metadata transaction
 * if they must be atomic and do not fit one batch.
 */
import { MAX_METADATA_BATCH_BYTES } from '../../kafka/internal-topics/metadata/walk-metadata-file.ts'
import {
  encodeMetadataRecord,
  hasMetadataTransactions,
} from '../../kafka/internal-topics/metadata/record-version.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'

/**
 * The name of the transaction with a log's first records. They get a transaction however few they
 * are.
 */
export const BOOTSTRAP_TRANSACTION = 'Bootstrap records'
/** How many records are processed between two yields to the event loop. */
export const METADATA_RECORDS_PER_STEP = 500
/** QuorumController.MAX_RECORDS_PER_BATCH */
const MAX_RECORDS_PER_BATCH = 10_000
/** The space that is allowed for a record's fields besides its value. */
const RECORD_OVERHEAD_BYTES = 32

/**
 * The batches of one write. A single batch, or a transaction of several, takes effect entirely or
 * not at all.
 */
export interface MetadataWrite {
  /**
   * The batches, each with base offset 0. The writer can set the offset in place, because the
   * checksum does not cover it.
   */
  readonly batches: readonly Buffer[]
  readonly isTransaction: boolean
}

/**
 * Builds the batches for encoded records, and yields to the event loop meanwhile.
 * @param options.level the level of `metadata.version`; at a level without transactions the batches
 * get none
 */
export function* buildMetadataWrite(
  values: readonly Buffer[],
  options: {
    /** The name of the transaction; undefined if each batch may take effect on its own. */
    readonly transaction: string | undefined
    readonly level: number
    readonly epoch: number
    readonly timestamp: bigint
  },
): Generator<void, MetadataWrite, void> {
  const { transaction: name, level, epoch, timestamp } = options
  let groups = [...groupIntoBatches(values)]
  const isTransaction =
    name !== undefined &&
    (groups.length > 1 || name === BOOTSTRAP_TRANSACTION) &&
    hasMetadataTransactions(level)
  if (isTransaction) {
    const begin = encodeMetadataRecord({ type: 'BeginTransactionRecord', value: { name } }, level)
    const end = encodeMetadataRecord({ type: 'EndTransactionRecord', value: {} }, level)
    groups = [...groupIntoBatches([begin, ...values, end])]
  }
  const batches: Buffer[] = []
  for (const group of groups) {
    const builder = new BatchBuilder({ partitionLeaderEpoch: epoch })
    for (const value of group) {
      builder.append(timestamp, { key: null, value })
      if (builder.count % METADATA_RECORDS_PER_STEP === 0) yield
    }
    const batch = builder.build()
    if (batch !== undefined) batches.push(batch)
  }
  return { batches, isTransaction }
}

/** Splits encoded records into groups that each fit one batch. */
export function* groupIntoBatches(
  values: Iterable<Buffer>,
): Generator<readonly Buffer[], void, void> {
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
