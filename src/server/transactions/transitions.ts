import { MAX_INT32 } from '../../base/bytes/limits.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import {
  hasPartition,
  isPrepared,
  NO_PARTITIONS,
  withPartitions,
  type ClientTransactionVersion,
  type TopicPartitions,
  type Transaction,
} from './transaction.ts'

/**
 * What the transaction coordinator decides, as pure functions: from a transactional id as it is, a request and the time
 * to an error or the id as it is to be. Nothing here reads a log, a clock or another id.
 *
 * Kafka: coordinator/transaction/TransactionCoordinator.scala, TransactionMetadata.java
 */

const NO_PRODUCER_ID = -1n
const NO_EPOCH = -1
const MAX_EPOCH = 0x7fff
/** From this epoch on a producer needs another id: the last one stays for the coordinator's own fence. */
const EXHAUSTED_EPOCH = MAX_EPOCH - 1

/** `transaction.version` from which the coordinator's own aborts raise the epoch as EndTxn 5 does. */
const EPOCH_BUMP_LEVEL = 2

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The request is refused, and nothing changes. */
export interface Refused {
  readonly error: ErrorName
}

/** The id is to become `next`, which has to be written first. */
export interface Moved {
  readonly next: Transaction
}

/** The answer stands without a change. */
export interface Unchanged {
  readonly unchanged: Transaction
}

export interface Circumstances {
  /** Milliseconds since 1970. */
  readonly now: bigint
  /** Reserves a producer id. */
  readonly nextProducerId: () => bigint
}

function refused(error: ErrorName): Refused {
  return { error }
}

function isExhausted(epoch: number): boolean {
  return epoch >= EXHAUSTED_EPOCH
}

function moved(before: Transaction, now: bigint, changes: Partial<Transaction>): Transaction {
  return {
    ...before,
    previousProducerId: before.producerId,
    nextProducerId: NO_PRODUCER_ID,
    lastUpdateMs: now,
    ...changes,
  }
}

/** A transactional id that nobody has asked for before. */
function newTransaction(
  transactionalId: string,
  timeoutMs: number,
  { now, nextProducerId }: Circumstances,
): Transaction {
  return {
    transactionalId,
    producerId: nextProducerId(),
    previousProducerId: NO_PRODUCER_ID,
    nextProducerId: NO_PRODUCER_ID,
    producerEpoch: NO_EPOCH,
    lastProducerEpoch: NO_EPOCH,
    timeoutMs,
    state: 'Empty',
    partitions: NO_PARTITIONS,
    startMs: -1n,
    lastUpdateMs: now,
    clientVersion: 0,
  }
}

/**
 * A producer begins, or begins again. An open transaction is to be aborted first: `isOngoing`.
 * @param request.expected what the producer knows of itself, which fences it if it is out of date
 */
export function initProducerId(
  known: Transaction | undefined,
  request: {
    readonly transactionalId: string
    readonly timeoutMs: number
    readonly expected: ProducerIdAndEpoch | undefined
  },
  circumstances: Circumstances,
): Refused | Moved | { readonly isOngoing: true } {
  const { transactionalId, timeoutMs, expected } = request
  const { now, nextProducerId } = circumstances
  const current = known ?? newTransaction(transactionalId, timeoutMs, circumstances)
  const { producerEpoch, lastProducerEpoch } = current
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  const isKnownProducer =
    expected === undefined ||
    producerEpoch === NO_EPOCH ||
    expected.producerId === current.producerId ||
    (expected.producerId === current.previousProducerId && isExhausted(expected.producerEpoch))
  if (!isKnownProducer) return refused('PRODUCER_FENCED')
  if (current.state === 'Ongoing') return { isOngoing: true }

  const begin = (changes: Partial<Transaction>): Moved => ({
    next: moved(current, now, {
      state: 'Empty',
      partitions: NO_PARTITIONS,
      startMs: -1n,
      timeoutMs,
      ...changes,
    }),
  })
  const given = expected?.producerEpoch
  if (isExhausted(producerEpoch) && (given === undefined || given === producerEpoch)) {
    return begin({
      producerId: nextProducerId(),
      producerEpoch: 0,
      lastProducerEpoch: given === undefined ? NO_EPOCH : producerEpoch,
    })
  }
  if (given === undefined) {
    return begin({ producerEpoch: producerEpoch + 1, lastProducerEpoch: NO_EPOCH })
  }
  if (producerEpoch === NO_EPOCH || given === producerEpoch) {
    return begin({ producerEpoch: producerEpoch + 1, lastProducerEpoch: producerEpoch })
  }
  // The answer to the request before was lost.
  return given === lastProducerEpoch ? begin({}) : refused('PRODUCER_FENCED')
}

/** The id is known, belongs to this producer in this epoch, and no markers are being written. */
function refusalOf(
  current: Transaction | undefined,
  producer: ProducerIdAndEpoch,
): Refused | undefined {
  if (current === undefined) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  if (current.producerId !== producer.producerId) return refused('INVALID_PRODUCER_ID_MAPPING')
  return current.producerEpoch === producer.producerEpoch ? undefined : refused('PRODUCER_FENCED')
}

/** Partitions join the transaction, which begins with the first of them. */
export function addPartitions(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & {
    readonly partitions: TopicPartitions
    readonly clientVersion: ClientTransactionVersion
  },
  now: bigint,
): Refused | Moved | Unchanged {
  const refusal = refusalOf(current, request)
  if (refusal !== undefined || current === undefined) {
    return refusal ?? refused('INVALID_PRODUCER_ID_MAPPING')
  }
  const isOngoing = current.state === 'Ongoing'
  const before = isOngoing ? current.partitions : NO_PARTITIONS
  const partitions = withPartitions(before, request.partitions)
  if (isOngoing && partitions === before) return { unchanged: current }
  return {
    next: moved(current, now, {
      state: 'Ongoing',
      partitions,
      startMs: isOngoing ? current.startMs : now,
      clientVersion: request.clientVersion,
    }),
  }
}

/** Which partitions are part of the transaction; nothing changes. @returns a refusal, or whether a partition is */
export function verifyPartitions(
  current: Transaction | undefined,
  producer: ProducerIdAndEpoch,
): Refused | ((topic: string, partition: number) => boolean) {
  if (current?.producerId !== producer.producerId) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (current.producerEpoch !== producer.producerEpoch) return refused('PRODUCER_FENCED')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  return (topic, partition) => hasPartition(current.partitions, topic, partition)
}

export type Outcome = 'COMMIT' | 'ABORT'

/** A producer ends its transaction. `clientVersion` 2 raises the epoch with it (EndTxn 5). */
export function endTransaction(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & {
    readonly outcome: Outcome
    readonly clientVersion: ClientTransactionVersion
  },
  circumstances: Circumstances,
): Refused | Moved | Unchanged {
  return request.clientVersion === 2
    ? endWithBump(current, request, circumstances)
    : endWithoutBump(current, request, circumstances.now)
}

function endWithoutBump(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & { readonly outcome: Outcome },
  now: bigint,
): Refused | Moved | Unchanged {
  const { outcome } = request
  if (current?.producerId !== request.producerId) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (current.producerEpoch !== request.producerEpoch) return refused('PRODUCER_FENCED')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  if (current.state === 'Ongoing') {
    return { next: moved(current, now, { state: preparedBy(outcome), clientVersion: 0 }) }
  }
  return current.state === completedBy(outcome)
    ? { unchanged: current }
    : refused('INVALID_TXN_STATE')
}

function endWithBump(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & { readonly outcome: Outcome },
  circumstances: Circumstances,
): Refused | Moved | Unchanged {
  const { outcome, producerId, producerEpoch } = request
  if (current === undefined) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  // The answer that carried the raised epoch, or the next producer id, was lost.
  const isOverflowRetry =
    current.previousProducerId === producerId &&
    producerEpoch === EXHAUSTED_EPOCH &&
    current.producerEpoch === 0
  const isRetry = isOverflowRetry || current.producerEpoch === producerEpoch + 1
  const isComplete = current.state === 'CompleteCommit' || current.state === 'CompleteAbort'
  if (current.producerId !== producerId && !isOverflowRetry) {
    return refused('INVALID_PRODUCER_ID_MAPPING')
  }
  if (producerEpoch !== current.producerEpoch && !(isComplete && isRetry)) {
    return refused('PRODUCER_FENCED')
  }
  if (current.state === 'Ongoing') {
    return { next: prepareWithBump(current, outcome, circumstances) }
  }
  if (isComplete && isRetry) {
    return current.state === completedBy(outcome)
      ? { unchanged: current }
      : refused('INVALID_TXN_STATE')
  }
  // A transaction without partitions may be aborted, for the epoch's sake.
  if (outcome === 'COMMIT') return refused('INVALID_TXN_STATE')
  const { now } = circumstances
  return { next: { ...prepareWithBump(current, outcome, circumstances), startMs: now } }
}

function prepareWithBump(
  current: Transaction,
  outcome: Outcome,
  { now, nextProducerId }: Circumstances,
): Transaction {
  const { producerEpoch } = current
  return moved(current, now, {
    state: preparedBy(outcome),
    producerEpoch: Math.min(producerEpoch + 1, MAX_EPOCH),
    lastProducerEpoch: producerEpoch,
    nextProducerId: isExhausted(producerEpoch) ? nextProducerId() : NO_PRODUCER_ID,
    clientVersion: 2,
  })
}

/**
 * The coordinator aborts an open transaction itself, because another producer begins or its time is over. The epoch rises,
 * so the old producer is fenced.
 *
 * An exhausted epoch gets the next producer id, as in Kafka 4.4. Otherwise a producer that aborts, too, would get the last
 * epoch, which no fence can raise.
 * @param level of `transaction.version`
 */
export function fence(
  current: Transaction,
  level: number,
  circumstances: Circumstances,
): Transaction {
  if (level >= EPOCH_BUMP_LEVEL) return prepareWithBump(current, 'ABORT', circumstances)
  return moved(current, circumstances.now, {
    state: 'PrepareAbort',
    producerEpoch: Math.min(current.producerEpoch + 1, MAX_EPOCH),
    lastProducerEpoch: NO_EPOCH,
    clientVersion: 0,
  })
}

/** All markers of a prepared transaction are written. */
export function complete(prepared: Transaction, now: bigint): Transaction {
  const rotates = prepared.clientVersion === 2 && prepared.nextProducerId !== NO_PRODUCER_ID
  return moved(prepared, now, {
    state: completedBy(outcomeOf(prepared)),
    partitions: NO_PARTITIONS,
    ...(rotates && { producerId: prepared.nextProducerId, producerEpoch: 0 }),
  })
}

/** What the producer is to use from now on: while the transaction is prepared, what it is when that is complete. */
export function producerAfter(transaction: Transaction): ProducerIdAndEpoch {
  const { producerId, producerEpoch } = isPrepared(transaction)
    ? complete(transaction, 0n)
    : transaction
  return { producerId, producerEpoch }
}

/** @param prepared in PrepareCommit or PrepareAbort */
export function outcomeOf(prepared: Transaction): Outcome {
  return prepared.state === 'PrepareCommit' ? 'COMMIT' : 'ABORT'
}

/** An open transaction whose producer has let its time pass. Kafka marks one of a two-phase commit with the largest timeout: that never ends. */
export function isTimedOut({ state, startMs, timeoutMs }: Transaction, now: bigint): boolean {
  return state === 'Ongoing' && timeoutMs !== MAX_INT32 && startMs + BigInt(timeoutMs) < now
}

/** An id that nobody has used for `expirationMs` and that no transaction needs. */
export function isExpired(
  { state, lastUpdateMs }: Transaction,
  now: bigint,
  expirationMs: bigint,
): boolean {
  const isIdle = state === 'Empty' || state === 'CompleteCommit' || state === 'CompleteAbort'
  return isIdle && lastUpdateMs <= now - expirationMs
}

function preparedBy(outcome: Outcome): 'PrepareCommit' | 'PrepareAbort' {
  return outcome === 'COMMIT' ? 'PrepareCommit' : 'PrepareAbort'
}

function completedBy(outcome: Outcome): 'CompleteCommit' | 'CompleteAbort' {
  return outcome === 'COMMIT' ? 'CompleteCommit' : 'CompleteAbort'
}
