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
 * The state machine of the transaction coordinator, as pure functions. Each takes the current state
 * of a transactional id, a request and the time, and returns an error or the next state. Nothing
 * here reads a log, a clock or another id.
 *
 * Kafka: coordinator/transaction/TransactionCoordinator.scala, TransactionMetadata.java
 */

const NO_PRODUCER_ID = -1n
const NO_EPOCH = -1
const MAX_EPOCH = 0x7fff
/**
 * The epoch from which a producer needs a new producer id. The last epoch is reserved, so that the
 * coordinator can still fence the producer.
 */
const EXHAUSTED_EPOCH = MAX_EPOCH - 1

/**
 * The level of `transaction.version` from which the coordinator's own aborts bump the epoch in the
 * same way as EndTxn version 5.
 */
const EPOCH_BUMP_LEVEL = 2

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The decision that a request is refused, and nothing changes. */
export interface Refused {
  readonly error: ErrorName
}

/** The decision that the id changes to the state `next`, whose record must be written first. */
export interface Transition {
  readonly next: Transaction
}

/** The decision that a request succeeds without a change. */
export interface Unchanged {
  readonly unchanged: Transaction
}

export interface TransitionContext {
  /** The current time, in epoch milliseconds. */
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

function nextState(before: Transaction, now: bigint, changes: Partial<Transaction>): Transaction {
  return {
    ...before,
    previousProducerId: before.producerId,
    nextProducerId: NO_PRODUCER_ID,
    lastUpdateMs: now,
    ...changes,
  }
}

/** Returns the initial state of a new transactional id, with a new producer id. */
function newTransaction(
  transactionalId: string,
  timeoutMs: number,
  { now, nextProducerId }: TransitionContext,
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
 * Decides an InitProducerId request. The result is `isOngoing` if the id has an open transaction,
 * which the caller must abort first.
 * @param request.expected the producer id and epoch that the producer believes it has, if any. It
 * is fenced if they are out of date.
 */
export function initProducerId(
  known: Transaction | undefined,
  request: {
    readonly transactionalId: string
    readonly timeoutMs: number
    readonly expected: ProducerIdAndEpoch | undefined
  },
  context: TransitionContext,
): Refused | Transition | { readonly isOngoing: true } {
  const { transactionalId, timeoutMs, expected } = request
  const { now, nextProducerId } = context
  const current = known ?? newTransaction(transactionalId, timeoutMs, context)
  const { producerEpoch, lastProducerEpoch } = current
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  // The request passes if it names no producer, if the id is new, if it names the current producer
  // id, or if it retries with the previous one, whose epochs were exhausted.
  const isKnownProducer =
    expected === undefined ||
    producerEpoch === NO_EPOCH ||
    expected.producerId === current.producerId ||
    (expected.producerId === current.previousProducerId && isExhausted(expected.producerEpoch))
  if (!isKnownProducer) return refused('PRODUCER_FENCED')
  if (current.state === 'Ongoing') return { isOngoing: true }

  const begin = (changes: Partial<Transaction>): Transition => ({
    next: nextState(current, now, {
      state: 'Empty',
      partitions: NO_PARTITIONS,
      startMs: -1n,
      timeoutMs,
      ...changes,
    }),
  })
  const expectedEpoch = expected?.producerEpoch
  // The epochs are exhausted, so the producer continues with a new producer id.
  if (
    isExhausted(producerEpoch) &&
    (expectedEpoch === undefined || expectedEpoch === producerEpoch)
  ) {
    return begin({
      producerId: nextProducerId(),
      producerEpoch: 0,
      lastProducerEpoch: expectedEpoch === undefined ? NO_EPOCH : producerEpoch,
    })
  }
  // A new producer takes over the id, and the higher epoch fences the old one.
  if (expectedEpoch === undefined) {
    return begin({ producerEpoch: producerEpoch + 1, lastProducerEpoch: NO_EPOCH })
  }
  // The current producer asks for its next epoch, or the id is new.
  if (producerEpoch === NO_EPOCH || expectedEpoch === producerEpoch) {
    return begin({ producerEpoch: producerEpoch + 1, lastProducerEpoch: producerEpoch })
  }
  // A request with the previous epoch is a retry whose response was lost.
  return expectedEpoch === lastProducerEpoch ? begin({}) : refused('PRODUCER_FENCED')
}

/**
 * Returns a refusal unless the id is known, belongs to this producer in this epoch, and has no
 * markers waiting to be written.
 */
function refusalOf(
  current: Transaction | undefined,
  producer: ProducerIdAndEpoch,
): Refused | undefined {
  if (current === undefined) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  if (current.producerId !== producer.producerId) return refused('INVALID_PRODUCER_ID_MAPPING')
  return current.producerEpoch === producer.producerEpoch ? undefined : refused('PRODUCER_FENCED')
}

/**
 * Decides the addition of partitions to a transaction. The first addition starts the transaction.
 */
export function addPartitions(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & {
    readonly partitions: TopicPartitions
    readonly clientVersion: ClientTransactionVersion
  },
  now: bigint,
): Refused | Transition | Unchanged {
  const refusal = refusalOf(current, request)
  if (refusal !== undefined || current === undefined) {
    return refusal ?? refused('INVALID_PRODUCER_ID_MAPPING')
  }
  const isOngoing = current.state === 'Ongoing'
  const before = isOngoing ? current.partitions : NO_PARTITIONS
  const partitions = withPartitions(before, request.partitions)
  if (isOngoing && partitions === before) return { unchanged: current }
  return {
    next: nextState(current, now, {
      state: 'Ongoing',
      partitions,
      startMs: isOngoing ? current.startMs : now,
      clientVersion: request.clientVersion,
    }),
  }
}

/**
 * Checks which partitions are part of the transaction, without changing it.
 * @returns a refusal, or a function that tests one partition
 */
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

/**
 * Decides an EndTxn request. With `clientVersion` 2 (EndTxn version 5), ending the transaction also
 * bumps the epoch.
 */
export function endTransaction(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & {
    readonly outcome: Outcome
    readonly clientVersion: ClientTransactionVersion
  },
  context: TransitionContext,
): Refused | Transition | Unchanged {
  return request.clientVersion === 2
    ? endWithBump(current, request, context)
    : endWithoutBump(current, request, context.now)
}

/**
 * Decides an EndTxn request of an older client. A repeated request with the same outcome succeeds
 * without a change.
 */
function endWithoutBump(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & { readonly outcome: Outcome },
  now: bigint,
): Refused | Transition | Unchanged {
  const { outcome } = request
  if (current?.producerId !== request.producerId) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (current.producerEpoch !== request.producerEpoch) return refused('PRODUCER_FENCED')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  if (current.state === 'Ongoing') {
    return { next: nextState(current, now, { state: preparedBy(outcome), clientVersion: 0 }) }
  }
  return current.state === completedBy(outcome)
    ? { unchanged: current }
    : refused('INVALID_TXN_STATE')
}

function endWithBump(
  current: Transaction | undefined,
  request: ProducerIdAndEpoch & { readonly outcome: Outcome },
  context: TransitionContext,
): Refused | Transition | Unchanged {
  const { outcome, producerId, producerEpoch } = request
  if (current === undefined) return refused('INVALID_PRODUCER_ID_MAPPING')
  if (isPrepared(current)) return refused('CONCURRENT_TRANSACTIONS')
  // The request may be a retry, because the response with the bumped epoch or the next producer id
  // was lost.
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
    return { next: prepareWithBump(current, outcome, context) }
  }
  if (isComplete && isRetry) {
    return current.state === completedBy(outcome)
      ? { unchanged: current }
      : refused('INVALID_TXN_STATE')
  }
  // Without an open transaction only an abort is allowed, and its sole effect is to bump the epoch.
  if (outcome === 'COMMIT') return refused('INVALID_TXN_STATE')
  const { now } = context
  return { next: { ...prepareWithBump(current, outcome, context), startMs: now } }
}

/**
 * Returns the prepared state with the next epoch. If the epochs are exhausted, it also reserves the
 * producer id that {@link complete} switches to.
 */
function prepareWithBump(
  current: Transaction,
  outcome: Outcome,
  { now, nextProducerId }: TransitionContext,
): Transaction {
  const { producerEpoch } = current
  return nextState(current, now, {
    state: preparedBy(outcome),
    producerEpoch: Math.min(producerEpoch + 1, MAX_EPOCH),
    lastProducerEpoch: producerEpoch,
    nextProducerId: isExhausted(producerEpoch) ? nextProducerId() : NO_PRODUCER_ID,
    clientVersion: 2,
  })
}

/**
 * Returns the state in which the coordinator itself aborts an open transaction, because another
 * producer has taken over the id or the transaction has timed out. The epoch rises, so the old
 * producer is fenced.
 *
 * An exhausted epoch gets the next producer id, as in Kafka 4.4. Otherwise a producer that also
 * aborts would get the last epoch, and could then never be fenced.
 * @param level the feature level of `transaction.version`
 */
export function fence(
  current: Transaction,
  level: number,
  context: TransitionContext,
): Transaction {
  if (level >= EPOCH_BUMP_LEVEL) return prepareWithBump(current, 'ABORT', context)
  return nextState(current, context.now, {
    state: 'PrepareAbort',
    producerEpoch: Math.min(current.producerEpoch + 1, MAX_EPOCH),
    lastProducerEpoch: NO_EPOCH,
    clientVersion: 0,
  })
}

/** Returns the state of a prepared transaction after all its markers have been written. */
export function complete(prepared: Transaction, now: bigint): Transaction {
  const switchesProducerId =
    prepared.clientVersion === 2 && prepared.nextProducerId !== NO_PRODUCER_ID
  return nextState(prepared, now, {
    state: completedBy(preparedOutcomeOf(prepared)),
    partitions: NO_PARTITIONS,
    ...(switchesProducerId && { producerId: prepared.nextProducerId, producerEpoch: 0 }),
  })
}

/**
 * Returns the id and epoch that the producer must use next. For a prepared transaction, they are
 * those that it will have once it is complete.
 */
export function producerAfter(transaction: Transaction): ProducerIdAndEpoch {
  const { producerId, producerEpoch } = isPrepared(transaction)
    ? complete(transaction, 0n)
    : transaction
  return { producerId, producerEpoch }
}

/** Returns the outcome of a transaction, which must be in PrepareCommit or PrepareAbort. */
export function preparedOutcomeOf(prepared: Transaction): Outcome {
  return prepared.state === 'PrepareCommit' ? 'COMMIT' : 'ABORT'
}

/**
 * Whether an open transaction has exceeded its timeout. Kafka marks a transaction of a two-phase
 * commit with the largest timeout, and such a transaction never times out.
 */
export function isTimedOut({ state, startMs, timeoutMs }: Transaction, now: bigint): boolean {
  return state === 'Ongoing' && timeoutMs !== MAX_INT32 && startMs + BigInt(timeoutMs) < now
}

/** Whether an id has no transaction in progress, and has not been used for `expirationMs`. */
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
