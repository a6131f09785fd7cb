import { setTimeout as sleep } from 'node:timers/promises'
import type { ErrorName } from '../../error-codes.ts'
import type { LogAppend, Steps } from '../../storage/index.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { errorNameOf } from '../replicas/api-error.ts'
import type { Partition } from '../replicas/partition.ts'
import { stepsInTurns } from '../start/turns.ts'
import type { TransactionCoordinator } from './coordinator.ts'
import type { ProducerIdAndEpoch } from './transitions.ts'

const STARTED_AT_ONCE = 100

/** A producer that appends within its transaction. */
export interface TransactionalProducer extends ProducerIdAndEpoch {
  readonly transactionalId: string
}

/** A partition that is about to get a transactional batch. */
export interface TransactionalAppend {
  readonly partition: Partition
  readonly baseSequence: number
  /** Set when the log is asked: `requireVerified` of the append. */
  guard?: LogAppend['requireVerified']
}

/** An error for each of some partitions, `NONE` where all is well. A promise never rejects because of another broker. */
type Errors = ErrorName[] | Promise<ErrorName[]>

/** Asks the coordinator of a transactional id whether partitions are part of its transaction, or to add them. */
export type CoordinatorQuestion = (
  producer: TransactionalProducer,
  partitions: readonly Partition[],
  adds: boolean,
) => Errors

/**
 * The question before a transactional batch is appended: is the partition part of the producer's transaction? A producer
 * that follows KIP-890 has it added by that; of others it must have been added before. A log in which the transaction is
 * open already is not asked about.
 *
 * Kafka: core/server/ReplicaManager.scala, maybeSendPartitionsToTransactionCoordinator; AddPartitionsToTxnManager.java
 */
export class TransactionVerification {
  readonly #ask: CoordinatorQuestion
  readonly #config: BrokerConfig

  constructor(ask: CoordinatorQuestion, config: BrokerConfig) {
    this.#ask = ask
    this.#config = config
  }

  /** Whether logs refuse transactional batches that were not verified. */
  get isEnabled(): boolean {
    return this.#config.boolean('transaction.partition.verification.enable')
  }

  /** @returns an error for each of `appends`, `NONE` if it may be appended now; a promise if they are many, or another broker is asked */
  verify(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): Errors {
    if (!supportsEpochBump && !this.isEnabled) return appends.map(() => 'NONE')
    return after(startAll(producer, appends, supportsEpochBump), (outcomes) => {
      const asked = appends.filter((_, i) => outcomes[i] === undefined)
      const partitions = asked.map(({ partition }) => partition)
      const answered = asked.length === 0 ? [] : this.#ask(producer, partitions, supportsEpochBump)
      return after(answered, (answers) => {
        let next = 0
        return outcomes.map((own) => own ?? fenced(answers[next++] ?? 'COORDINATOR_NOT_AVAILABLE'))
      })
    })
  }

  /** {@link verify}, asking again for a while as long as the transaction before is being completed. */
  verifyPatiently(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): Errors {
    const verify = (): Errors => this.verify(producer, appends, supportsEpochBump)
    return after(verify(), (errors) =>
      supportsEpochBump && errors.includes('CONCURRENT_TRANSACTIONS')
        ? this.#whenCompleted(errors, verify)
        : errors,
    )
  }

  async #whenCompleted(first: ErrorName[], verify: () => Errors): Promise<ErrorName[]> {
    const pauseMs = this.#config.number('add.partitions.to.txn.retry.backoff.ms')
    const patienceMs = this.#config.number('add.partitions.to.txn.retry.backoff.max.ms')
    const until = performance.now() + patienceMs
    let errors = first
    while (errors.includes('CONCURRENT_TRANSACTIONS') && performance.now() < until) {
      await sleep(pauseMs)
      // From the beginning: a marker may have come to any of the logs meanwhile.
      errors = await verify()
    }
    return errors
  }
}

/** For a node that coordinates all transactions. */
export function ownCoordinator(
  coordinator: Pick<TransactionCoordinator, 'addPartitions' | 'verifyPartitions'>,
): CoordinatorQuestion {
  return (producer, partitions, adds) => {
    const { transactionalId } = producer
    if (adds) {
      const request = { ...producer, partitions: byTopic(partitions), clientVersion: 2 } as const
      const error = coordinator.addPartitions(transactionalId, request)
      return partitions.map(() => error)
    }
    const answer = coordinator.verifyPartitions(transactionalId, producer)
    return partitions.map(({ topic, partition }) => {
      if (typeof answer !== 'function') return answer.error
      return answer(topic, partition) ? 'NONE' : 'TRANSACTION_ABORTABLE'
    })
  }
}

/** The numbers of partitions, by their topics. */
export function byTopic(partitions: readonly Partition[]): Map<string, Set<number>> {
  const topics = new Map<string, Set<number>>()
  for (const { topic, partition } of partitions) {
    topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(partition))
  }
  return topics
}

function after<Value>(value: Value | Promise<Value>, next: (value: Value) => Errors): Errors {
  return value instanceof Promise ? value.then(next) : next(value)
}

/** @returns undefined for an append that the coordinator has to be asked about, else its outcome */
function startAll(
  { producerId, producerEpoch }: TransactionalProducer,
  appends: readonly TransactionalAppend[],
  supportsEpochBump: boolean,
): (ErrorName | undefined)[] | Promise<(ErrorName | undefined)[]> {
  const start = (append: TransactionalAppend): ErrorName | undefined => {
    const { partition, baseSequence } = append
    try {
      const request = { producerId, producerEpoch, baseSequence, supportsEpochBump }
      const isAsked = partition.log.startVerification(request)
      append.guard = { entry: partition.log.producerState.verification(producerId) }
      return isAsked ? undefined : 'NONE'
    } catch (error) {
      return errorNameOf(error)
    }
  }
  if (appends.length <= STARTED_AT_ONCE) return appends.map(start)
  // The tables of all logs may grow with this producer.
  const outcomes: (ErrorName | undefined)[] = []
  const steps = function* (): Steps<void> {
    for (const append of appends) {
      outcomes.push(start(append))
      yield
    }
  }
  return stepsInTurns(steps(), () => false).then(() => outcomes)
}

/** On the data path a fenced producer gets the error that it got before there was another one. */
function fenced(error: ErrorName): ErrorName {
  return error === 'PRODUCER_FENCED' ? 'INVALID_PRODUCER_EPOCH' : error
}
