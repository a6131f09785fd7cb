import type { ErrorName } from '../../base/error-codes.ts'
import { performance, sleep } from '../../base/platform/timers.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { errorNameOf } from '../replicas/api-error.ts'
import type { Partition } from '../replicas/partition.ts'
import type { TransactionCoordinator } from './coordinator.ts'
import type { ProducerIdAndEpoch } from './transitions.ts'
import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import { LANES } from '../scheduling/lanes.ts'
import { mapStepByStep } from '../../base/concurrency/steps.ts'

/** A producer that appends within its transaction. */
export interface TransactionalProducer extends ProducerIdAndEpoch {
  readonly transactionalId: string
  /** The bytes of memory that the producer's request keeps until the coordinator has answered. */
  readonly keptBytes?: number
}

/** A partition that is about to get a transactional batch. */
export interface TransactionalAppend {
  readonly partition: Partition
  readonly baseSequence: number
}

/**
 * The result of verifying one append: the error with which it is refused, or the guard to pass to
 * the append as `requireVerified`.
 */
export type VerificationResult = ErrorName | VerificationGuard

/**
 * A value that is available at once or later. The promise never rejects because of a failure of
 * another broker.
 */
type MaybePromise<Value> = Value | Promise<Value>

/** The guard of a batch about which the coordinator was not asked. */
const UNGUARDED: VerificationGuard = { entry: undefined }

/**
 * The errors after which a producer does not resend its batch. After any other error the log
 * remembers the batch's sequence, so that no later batch overtakes it.
 */
const FINAL_ERRORS: ReadonlySet<ErrorName> = new Set<ErrorName>([
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_REQUEST',
  'INVALID_TXN_STATE',
  'PRODUCER_FENCED',
  'TRANSACTION_ABORTABLE',
])

/**
 * Asks the coordinator of a transactional id whether partitions are part of its transaction, or to
 * add them if `adds` is true. The result has an error for each partition, which is `NONE` if the
 * partition is part of the transaction.
 */
export type CoordinatorQuery = (
  producer: TransactionalProducer,
  partitions: readonly Partition[],
  adds: boolean,
) => MaybePromise<ErrorName[]>

/**
 * Checks that a partition belongs to the producer's transaction before a batch is appended. With KIP-890 the check adds
 * the partition; older producers must have added it already. The check is skipped if the transaction is already open in
 * that log.
 *
 * Kafka: core/server/ReplicaManager.scala, maybeSendPartitionsToTransactionCoordinator; AddPartitionsToTxnManager.java
 */
export class TransactionVerification {
  readonly #ask: CoordinatorQuery
  readonly #config: BrokerConfig

  constructor(ask: CoordinatorQuery, config: BrokerConfig) {
    this.#ask = ask
    this.#config = config
  }

  /** Whether logs refuse transactional batches that were not verified. */
  get isEnabled(): boolean {
    return this.#config.boolean('transaction.partition.verification.enable')
  }

  /**
   * Verifies the appends of one producer.
   * @returns a result for each of `appends`. It is a promise if the work takes long, or if another
   * broker must be asked.
   */
  verify(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): MaybePromise<VerificationResult[]> {
    if (!supportsEpochBump && !this.isEnabled) return appends.map(() => UNGUARDED)
    return after(startLogChecks(producer, appends, supportsEpochBump), (started) => {
      const asked = started.filter(({ isAsked }) => isAsked).map(({ partition }) => partition)
      const answered = asked.length === 0 ? [] : this.#ask(producer, asked, supportsEpochBump)
      return after(answered, (answers) => {
        let next = 0
        return started.map(({ partition, isAsked, verdict }) => {
          const error = isAsked ? (answers[next++] ?? 'COORDINATOR_NOT_AVAILABLE') : 'NONE'
          // Tell the log what the coordinator has answered. After a retriable error its
          // verification stays open.
          if (isAsked && typeof verdict !== 'string') {
            const { producerId, producerEpoch } = producer
            const { log } = partition
            if (error === 'NONE')
              log.producerState.confirmVerification(producerId, producerEpoch, verdict)
            else if (FINAL_ERRORS.has(error))
              log.producerState.refuseVerification(producerId, verdict)
          }
          return error === 'NONE' ? verdict : withOlderFencingError(error)
        })
      })
    })
  }

  /**
   * Does the same as {@link verify}, but for a KIP-890 producer it retries for a limited time while
   * the previous transaction is still being completed.
   */
  verifyWithRetries(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): MaybePromise<VerificationResult[]> {
    const verify = (): MaybePromise<VerificationResult[]> =>
      this.verify(producer, appends, supportsEpochBump)
    return after(verify(), (verdicts) =>
      supportsEpochBump && verdicts.includes('CONCURRENT_TRANSACTIONS')
        ? this.#whenCompleted(verdicts, verify)
        : verdicts,
    )
  }

  async #whenCompleted(
    first: VerificationResult[],
    verify: () => MaybePromise<VerificationResult[]>,
  ): Promise<VerificationResult[]> {
    const pauseMs = this.#config.number('add.partitions.to.txn.retry.backoff.ms')
    const maxWaitMs = this.#config.number('add.partitions.to.txn.retry.backoff.max.ms')
    const until = performance.now() + maxWaitMs
    let verdicts = first
    while (verdicts.includes('CONCURRENT_TRANSACTIONS') && performance.now() < until) {
      await sleep(pauseMs)
      // Verify all appends again, because any of the logs may have received a marker meanwhile.
      verdicts = await inLaterTurn(LANES.verificationRetries, verify)
    }
    return verdicts
  }
}

/**
 * Returns the {@link CoordinatorQuery} of a single node, which coordinates all transactions itself.
 */
export function askOwnCoordinator(
  coordinator: Pick<TransactionCoordinator, 'addPartitions' | 'verifyPartitions'>,
): CoordinatorQuery {
  return (producer, partitions, adds) => {
    const { transactionalId } = producer
    if (adds) {
      const request = {
        ...producer,
        partitions: partitionNumbersByTopic(partitions),
        clientVersion: 2,
      } as const
      const error = coordinator.addPartitions(transactionalId, request)
      return partitions.map(() => error)
    }
    const answer = coordinator.verifyPartitions(transactionalId, producer)
    return partitions.map(({ topic, partition }) => {
      // The answer is either one error for all partitions, or a test of whether a partition is in
      // the transaction.
      if (typeof answer !== 'function') return answer.error
      return answer(topic, partition) ? 'NONE' : 'TRANSACTION_ABORTABLE'
    })
  }
}

/** Groups the numbers of partitions by topic. */
export function partitionNumbersByTopic(
  partitions: readonly Partition[],
): Map<string, Set<number>> {
  const topics = new Map<string, Set<number>>()
  for (const { topic, partition } of partitions) {
    topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(partition))
  }
  return topics
}

/**
 * Calls `next` with the value: at once if it is available, and otherwise when its promise resolves.
 */
function after<Value, Next>(
  value: MaybePromise<Value>,
  next: (value: Value) => MaybePromise<Next>,
): MaybePromise<Next> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/**
 * The result of the log's own check of an append, which precedes the request to the coordinator.
 */
interface LogCheck {
  readonly partition: Partition
  readonly verdict: VerificationResult
  /** Whether the coordinator must be asked. If so, the verdict holds only if it agrees. */
  readonly isAsked: boolean
}

/**
 * Starts the verification in the log of each append, which decides whether the coordinator must be
 * asked.
 */
function startLogChecks(
  { producerId, producerEpoch }: TransactionalProducer,
  appends: readonly TransactionalAppend[],
  supportsEpochBump: boolean,
): MaybePromise<LogCheck[]> {
  const start = ({ partition, baseSequence }: TransactionalAppend): LogCheck => {
    const { log } = partition
    try {
      const request = { producerId, producerEpoch, baseSequence, supportsEpochBump }
      // A closed log is passed without a guard. The append then reports whether it has failed or
      // moved to another broker.
      if (!log.isOpen || !log.startVerification(request))
        return { partition, verdict: UNGUARDED, isAsked: false }
      const verdict = { entry: log.producerState.verification(producerId) }
      return { partition, verdict, isAsked: true }
    } catch (error) {
      return { partition, verdict: errorNameOf(error), isAsked: false }
    }
  }
  // The work runs in steps, because the producer table of every log may have to grow.
  return runSteps(LANES.largeVerifications, mapStepByStep(appends, start))
}

/**
 * Translates PRODUCER_FENCED to INVALID_PRODUCER_EPOCH. That is the older error, which a fenced
 * producer still gets for its appends.
 */
function withOlderFencingError(error: ErrorName): ErrorName {
  return error === 'PRODUCER_FENCED' ? 'INVALID_PRODUCER_EPOCH' : error
}
