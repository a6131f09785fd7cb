import { TRANSACTION_STATES } from '../../kafka/internal-topics/transaction-states.ts'

/** The states that a transactional id can have in this coordinator and in its records. */
export type LiveTransactionState = Exclude<
  (typeof TRANSACTION_STATES)[number],
  'Dead' | 'PrepareEpochFence'
>

/** The names of all of Kafka's states, by which clients may filter a listing. */
export const STATE_NAMES: ReadonlySet<string> = new Set(TRANSACTION_STATES)

export function stateId(state: LiveTransactionState): number {
  return TRANSACTION_STATES.indexOf(state)
}

/**
 * Returns the state with a record's status number, or undefined for a number that no record of a
 * live transactional id carries.
 */
export function stateOfId(id: number): LiveTransactionState | undefined {
  const state = TRANSACTION_STATES[id]
  return state === 'Dead' || state === 'PrepareEpochFence' ? undefined : state
}

/** Partition numbers by topic. */
export type TopicPartitions = ReadonlyMap<string, ReadonlySet<number>>

export const NO_PARTITIONS: TopicPartitions = new Map()

/**
 * The transaction protocol of the client that caused a transition: 2 bumps the epoch with every
 * transaction (KIP-890), and 0 is that of older clients.
 */
export type ClientTransactionVersion = 0 | 2

/**
 * The state of a transactional id and its current transaction, as one record stores it. The object
 * is immutable, so each transition creates a new one.
 *
 * Kafka: coordinator/transaction/TransactionMetadata.java
 */
export interface Transaction {
  readonly transactionalId: string
  readonly producerId: bigint
  /**
   * The producer id before the last transition. It is −1 for a new id, and if the loaded record had
   * none.
   */
  readonly previousProducerId: bigint
  /**
   * The producer id to switch to because the epochs of the current one are exhausted. It is −1
   * except in a prepared transaction that has exhausted them.
   */
  readonly nextProducerId: bigint
  /** The producer's epoch. It is −1 only for a new id whose record has not been written. */
  readonly producerEpoch: number
  /**
   * The previous epoch, which a retried InitProducerId may still name, or −1 if there is none. It
   * is not stored in the record.
   */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly state: LiveTransactionState
  readonly partitions: TopicPartitions
  /**
   * The time at which the transaction got its first partition, in epoch milliseconds, or −1 in the
   * state Empty.
   */
  readonly startMs: bigint
  /** The time of the last transition, in epoch milliseconds. */
  readonly lastUpdateMs: bigint
  readonly clientVersion: ClientTransactionVersion
}

/**
 * Whether the transaction's outcome is decided but its markers are still to be written. Every other
 * request for the id has to wait for them.
 */
export function isPrepared({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

export function hasPartition(partitions: TopicPartitions, topic: string, index: number): boolean {
  return partitions.get(topic)?.has(index) === true
}

/**
 * Returns the union of two sets of partitions. The result is `partitions` itself if that already
 * contains all of `added`.
 */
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

/**
 * The approximate memory of a partition number in a set. The next constant is that of a topic's set
 * in the map.
 */
const PARTITION_BYTES = 24
const TOPIC_BYTES = 200

/** Estimates the part of a transaction's memory that clients control: the id and the partitions. */
export function sizeOfTransaction(transaction: Transaction | undefined): number {
  if (transaction === undefined) return 0
  let bytes = transaction.transactionalId.length
  for (const [topic, { size }] of transaction.partitions)
    bytes += TOPIC_BYTES + topic.length + size * PARTITION_BYTES
  return bytes
}

/** Iterates over all partitions, with the topics in the order in which they were added. */
export function* flattenPartitions(
  partitions: TopicPartitions,
): Generator<{ readonly topic: string; readonly partition: number }, void, void> {
  for (const [topic, indexes] of partitions) {
    for (const partition of indexes) yield { topic, partition }
  }
}
