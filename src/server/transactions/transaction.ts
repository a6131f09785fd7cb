import { TRANSACTION_STATES } from '../../internal-topics/transaction-states.ts'

/** A state that a transactional id can be in here, and in records. */
export type TransactionState = Exclude<
  (typeof TRANSACTION_STATES)[number],
  'Dead' | 'PrepareEpochFence'
>

/** Every name that clients may filter by. */
export const STATE_NAMES: ReadonlySet<string> = new Set(TRANSACTION_STATES)

export function stateId(state: TransactionState): number {
  return TRANSACTION_STATES.indexOf(state)
}

/** @returns undefined for a number that no record of a live transactional id carries */
export function stateOfId(id: number): TransactionState | undefined {
  const state = TRANSACTION_STATES[id]
  return state === 'Dead' || state === 'PrepareEpochFence' ? undefined : state
}

/** Partition numbers by topic. */
export type TopicPartitions = ReadonlyMap<string, ReadonlySet<number>>

export const NO_PARTITIONS: TopicPartitions = new Map()

/** How the request that moved a transaction treats epochs: 2 as KIP-890 does, 0 as older clients do. */
export type ClientTransactionVersion = 0 | 2

/**
 * A transactional id with its transaction, as one record keeps it. It never changes: each move makes the next one.
 *
 * Kafka: coordinator/transaction/TransactionMetadata.java
 */
export interface Transaction {
  readonly transactionalId: string
  readonly producerId: bigint
  /** The producer id before the last move; −1 for a new id and after a load that found none. */
  readonly previousProducerId: bigint
  /** The producer id that follows an exhausted epoch; −1 unless the transaction is prepared with one. */
  readonly nextProducerId: bigint
  /** −1 only for a new id that has not been written. */
  readonly producerEpoch: number
  /** The epoch that a repeated InitProducerId may still name; −1 for none. It is not written. */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly state: TransactionState
  readonly partitions: TopicPartitions
  /** Milliseconds since 1970 of the first partition; −1 in Empty. */
  readonly startMs: bigint
  /** Milliseconds since 1970 of the last move. */
  readonly lastUpdateMs: bigint
  readonly clientVersion: ClientTransactionVersion
}

/** Markers are still to be written, and every other request has to wait for them. */
export function isPrepared({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

export function hasPartition(partitions: TopicPartitions, topic: string, index: number): boolean {
  return partitions.get(topic)?.has(index) === true
}

/** The union. It is `partitions` itself if that has all of `added`. */
export function withPartitions(
  partitions: TopicPartitions,
  added: TopicPartitions,
): TopicPartitions {
  let union: Map<string, ReadonlySet<number>> | undefined
  for (const [topic, indexes] of added) {
    const known = partitions.get(topic)
    if ([...indexes].every((index) => known?.has(index) === true)) continue
    union ??= new Map(partitions)
    union.set(topic, new Set([...(known ?? []), ...indexes]))
  }
  return union ?? partitions
}

export function partitionCount(partitions: TopicPartitions): number {
  let count = 0
  for (const { size } of partitions.values()) count += size
  return count
}

/** A number in a set, and a set in a map, roughly. */
const PARTITION_BYTES = 24
const TOPIC_BYTES = 200

/** The memory that depends on what clients say: the id and the partitions. */
export function sizeOfTransaction(transaction: Transaction | undefined): number {
  if (transaction === undefined) return 0
  let bytes = transaction.transactionalId.length
  for (const [topic, { size }] of transaction.partitions)
    bytes += TOPIC_BYTES + topic.length + size * PARTITION_BYTES
  return bytes
}

/** One line for each partition, by topic as they were added. */
export function* eachPartition(
  partitions: TopicPartitions,
): Generator<{ readonly topic: string; readonly partition: number }, void, void> {
  for (const [topic, indexes] of partitions) {
    for (const partition of indexes) yield { topic, partition }
  }
}
