import { setTimeout as sleep } from 'node:timers/promises'
import type { ErrorName } from '../../error-codes.ts'
import type { Steps } from '../../storage/index.ts'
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
}

/** Answers whether batches may be appended to partitions as part of a transaction. */
export type Verification = Pick<TransactionVerification, 'isEnabled' | 'verifyPatiently'>

/**
 * The question before a transactional batch is appended: is the partition part of the producer's transaction? A producer
 * that follows KIP-890 has it added by that; of others it must have been added before. A log in which the transaction is
 * open already is not asked about.
 *
 * Kafka: core/server/ReplicaManager.scala, maybeSendPartitionsToTransactionCoordinator; AddPartitionsToTxnManager.java
 */
export class TransactionVerification {
  readonly #coordinator: Pick<TransactionCoordinator, 'addPartitions' | 'verifyPartitions'>
  readonly #config: BrokerConfig

  constructor(
    coordinator: Pick<TransactionCoordinator, 'addPartitions' | 'verifyPartitions'>,
    config: BrokerConfig,
  ) {
    this.#coordinator = coordinator
    this.#config = config
  }

  /** Whether logs refuse transactional batches that were not verified. */
  get isEnabled(): boolean {
    return this.#config.boolean('transaction.partition.verification.enable')
  }

  /** @returns an error for each of `appends`, `NONE` if it may be appended now */
  verify(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): ErrorName[] {
    if (!supportsEpochBump && !this.isEnabled) return appends.map(() => 'NONE')
    const errors = startVerification(producer, appends, supportsEpochBump)
    const asked = appends.filter((_, i) => errors[i] === undefined)
    if (asked.length === 0) return errors.map((error) => error ?? 'NONE')
    const answer = supportsEpochBump ? this.#add(producer, asked) : this.#ask(producer)
    return errors.map((error, i): ErrorName => {
      const partition = appends[i]?.partition
      if (error !== undefined || partition === undefined) return error ?? 'NONE'
      return fenced(answer(partition))
    })
  }

  /** {@link verify}, asking again for a while if a transaction is being completed. The promise never rejects. */
  verifyPatiently(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): ErrorName[] | Promise<ErrorName[]> {
    if (appends.length <= STARTED_AT_ONCE || (!supportsEpochBump && !this.isEnabled)) {
      return this.#verifyPatiently(producer, appends, supportsEpochBump)
    }
    // The tables of all logs may grow with this producer. Afterwards it is in them, and to find it takes no time.
    const steps = function* (): Steps<void> {
      for (const append of appends) {
        startVerification(producer, [append], supportsEpochBump)
        yield
      }
    }
    return stepsInTurns(steps(), () => false).then(() =>
      this.#verifyPatiently(producer, appends, supportsEpochBump),
    )
  }

  #verifyPatiently(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
    supportsEpochBump: boolean,
  ): ErrorName[] | Promise<ErrorName[]> {
    const errors = this.verify(producer, appends, supportsEpochBump)
    if (!supportsEpochBump || !errors.includes('CONCURRENT_TRANSACTIONS')) return errors
    return whenCompleted(this.#config, errors, () => this.verify(producer, appends, true))
  }

  #add(
    producer: TransactionalProducer,
    appends: readonly TransactionalAppend[],
  ): (partition: Partition) => ErrorName {
    const partitions = new Map<string, Set<number>>()
    for (const { partition } of appends) {
      const indexes = partitions.get(partition.topic)
      if (indexes === undefined) partitions.set(partition.topic, new Set([partition.partition]))
      else indexes.add(partition.partition)
    }
    const { transactionalId } = producer
    const request = { ...producer, partitions, clientVersion: 2 } as const
    const error = this.#coordinator.addPartitions(transactionalId, request)
    return () => error
  }

  #ask(producer: TransactionalProducer): (partition: Partition) => ErrorName {
    const answer = this.#coordinator.verifyPartitions(producer.transactionalId, producer)
    if (typeof answer !== 'function') return () => answer.error
    return ({ topic, partition }) => (answer(topic, partition) ? 'NONE' : 'TRANSACTION_ABORTABLE')
  }
}

/** Verifies again for a while, as long as the transaction before is being completed. */
export async function whenCompleted(
  config: BrokerConfig,
  first: ErrorName[],
  verify: () => ErrorName[] | Promise<ErrorName[]>,
): Promise<ErrorName[]> {
  const pauseMs = config.number('add.partitions.to.txn.retry.backoff.ms')
  const until = performance.now() + config.number('add.partitions.to.txn.retry.backoff.max.ms')
  let errors = first
  while (errors.includes('CONCURRENT_TRANSACTIONS') && performance.now() < until) {
    await sleep(pauseMs)
    // From the beginning: a marker may have come to any of the logs meanwhile.
    errors = await verify()
  }
  return errors
}

/** @returns undefined for an append that the coordinator has to be asked about, else its outcome */
export function startVerification(
  { producerId, producerEpoch }: TransactionalProducer,
  appends: readonly TransactionalAppend[],
  supportsEpochBump: boolean,
): (ErrorName | undefined)[] {
  return appends.map(({ partition, baseSequence }) => {
    try {
      const request = { producerId, producerEpoch, baseSequence, supportsEpochBump }
      return partition.log.startVerification(request) ? undefined : 'NONE'
    } catch (error) {
      return errorNameOf(error)
    }
  })
}

/** On the data path a fenced producer gets the error that it got before there was another one. */
export function fenced(error: ErrorName): ErrorName {
  return error === 'PRODUCER_FENCED' ? 'INVALID_PRODUCER_EPOCH' : error
}
