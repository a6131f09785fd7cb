import { TRANSACTION_STATES } from '../../kafka/internal-topics/transaction-states.ts'
import { readTransactionRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { TransactionLogValue } from '../../kafka/protocol/messages/transaction-log-value.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { intactBatches } from '../../sources/locate/partition/intact-batches.ts'
import { onListing } from '../../sources/locate/partition/live-partition.ts'

/** A transactional id as its coordinator stores it. */
export interface TransactionalId {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
  /** Kafka's name of the state, such as `Ongoing`. */
  readonly state: string
  readonly timeoutMs: number
  /** The start of the open transaction in milliseconds, or −1 if there is none. */
  readonly startTimestamp: bigint
  readonly lastUpdateTimestamp: bigint
  /** The partitions of the open transaction, such as `orders-0`. */
  readonly partitions: readonly string[]
}

/**
 * Returns the transactional ids in a partition of `__transaction_state`, sorted by name. Records of
 * a newer Kafka are skipped, as a coordinator skips them. Throws the first damage in the log.
 */
export function transactionalIdsOf(partition: PartitionPath): readonly TransactionalId[] {
  return onListing(partition, readIds)
}

function readIds(partition: PartitionPath): readonly TransactionalId[] {
  const found = new Map<string, TransactionLogValue>()
  const errors: KafkatsError[] = []
  for (const batch of intactBatches(partition, errors)) {
    if (batch.isControl) continue
    for (const { key, value } of batch.records()) if (key !== null) replay(found, { key, value })
  }
  if (errors[0] !== undefined) throw errors[0]
  return [...found]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([transactionalId, value]) => ({
      transactionalId,
      producerId: value.producerId,
      producerEpoch: value.producerEpoch,
      state: TRANSACTION_STATES[value.transactionStatus] ?? `unknown (${value.transactionStatus})`,
      timeoutMs: value.transactionTimeoutMs,
      startTimestamp: value.transactionStartTimestampMs,
      lastUpdateTimestamp: value.transactionLastUpdateTimestampMs,
      partitions: (value.transactionPartitions ?? []).flatMap(({ topic, partitionIds }) =>
        partitionIds.map((id) => `${topic}-${id}`),
      ),
    }))
}

function replay(
  found: Map<string, TransactionLogValue>,
  record: { readonly key: Buffer; readonly value: Buffer | null },
): void {
  ifIntact(() => {
    const { key, value } = readTransactionRecord(record)
    if (value === null) found.delete(key.transactionalId)
    else found.set(key.transactionalId, value)
  })
}
