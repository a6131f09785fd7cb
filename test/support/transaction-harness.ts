import {
  OFFSETS_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../src/kafka/internal-topics/internal-topics.ts'
import { randomUuid } from '../../src/base/bytes/uuid.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../src/base/error-codes.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { BrokerConfig } from '../../src/server/config/broker-config.ts'
import { GroupCoordinator } from '../../src/server/groups/coordinator.ts'
import { emptyImage } from '../../src/server/metadata/apply-change.ts'
import type {
  MetadataImage,
  MetadataStore,
} from '../../src/kafka/internal-topics/metadata/image.ts'
import { MemoryMetadataStore } from '../../src/server/metadata/memory-metadata-store.ts'
import { ReplicaManager } from '../../src/server/replicas/replica-manager.ts'
import type { PartitionAppendResult } from '../../src/server/replicas/replica-appender.ts'
import type { Partition } from '../../src/server/replicas/partition.ts'
import { ProducerIdManager } from '../../src/server/replicas/producer-id-manager.ts'
import { TopicManager } from '../../src/server/topics/topic-manager.ts'
import { TransactionCoordinator } from '../../src/server/transactions/coordinator.ts'
import type { ProducerIdAndEpoch } from '../../src/server/transactions/transitions.ts'
import {
  askOwnCoordinator,
  type TransactionalAppend,
  type TransactionalProducer,
  TransactionVerification,
} from '../../src/server/transactions/verification.ts'
import { LogManager, type ConfigProperties } from '../../src/storage/index.ts'
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import { ManualClock } from './manual-clock.ts'
import { temporaryDir } from './dirs/temporary.ts'

/** Appends that stop after so many, as those of a process that was killed. */
export class MortalReplicas extends ReplicaManager {
  /** Appends that still succeed. */
  left = Infinity
  /** Every append so far. */
  count = 0

  override append(...append: Parameters<ReplicaManager['append']>): PartitionAppendResult {
    return this.#refusal() ?? super.append(...append)
  }

  override appendAndFlush(
    ...append: Parameters<ReplicaManager['appendAndFlush']>
  ): PartitionAppendResult | Promise<PartitionAppendResult> {
    return this.#refusal() ?? super.appendAndFlush(...append)
  }

  #refusal(): PartitionAppendResult | undefined {
    if (this.left <= 0) {
      const errorCode = ERROR_CODES.KAFKA_STORAGE_ERROR
      return { errorCode, baseOffset: -1n, logAppendTimeMs: -1n, logStartOffset: -1n }
    }
    this.left--
    this.count++
    return undefined
  }
}

/** A transaction coordinator over its own log directory, with a clock and a death that the test controls. */
export class TransactionHarness {
  readonly dir = temporaryDir()
  readonly clock = new ManualClock()
  readonly failures: unknown[] = []
  readonly replicas: MortalReplicas
  readonly topics: TopicManager
  readonly config: BrokerConfig
  coordinator: TransactionCoordinator
  groups: GroupCoordinator
  verification: TransactionVerification
  readonly #metadata: MetadataStore
  readonly #logs: LogManager
  readonly #maxTransactionBytes: number | undefined

  constructor(
    options: {
      readonly config?: ConfigProperties
      /** Of `transaction.version`; 2 by default. */
      readonly level?: number
      readonly topics?: Readonly<Record<string, number>>
      readonly maxTransactionBytes?: number
    } = {},
  ) {
    const { level = 2 } = options
    this.config = new BrokerConfig({
      'offsets.topic.num.partitions': '2',
      'transaction.state.log.num.partitions': '2',
      ...options.config,
    })
    this.#maxTransactionBytes = options.maxTransactionBytes
    this.#logs = LogManager.open(this.dir, { configOf: () => ({}) })
    this.#metadata = new MemoryMetadataStore({
      ...emptyImage(randomUuid(), 1),
      features: new Map([['transaction.version', level]]),
    })
    this.replicas = new MortalReplicas(this.#logs, () => this.#metadata.image)
    this.topics = new TopicManager({
      metadata: this.#metadata,
      logs: this.#logs,
      replicas: this.replicas,
      config: this.config,
    })
    runToCompletion(this.topics.ensureInternal(OFFSETS_TOPIC))
    runToCompletion(this.topics.ensureInternal(TRANSACTIONS_TOPIC))
    for (const [name, partitions] of Object.entries(options.topics ?? {})) {
      this.topics.create(name, partitions, new Map())
    }
    this.groups = this.#openGroups()
    this.coordinator = this.#open()
    this.verification = new TransactionVerification(
      askOwnCoordinator(this.coordinator),
      this.config,
    )
  }

  get image(): MetadataImage {
    return this.#metadata.image
  }

  #openGroups(): GroupCoordinator {
    return new GroupCoordinator({
      config: this.config,
      replicas: this.replicas,
      image: () => this.#metadata.image,
      readOnly: false,
      clock: this.clock,
      onFailure: (error) => this.failures.push(error),
    })
  }

  #open(): TransactionCoordinator {
    const coordinator = new TransactionCoordinator({
      config: this.config,
      replicas: this.replicas,
      image: () => this.#metadata.image,
      producerIds: new ProducerIdManager(this.#metadata),
      groups: this.groups,
      readOnly: false,
      clock: this.clock,
      maxTransactionBytes: this.#maxTransactionBytes,
      onFailure: (error) => this.failures.push(error),
    })
    coordinator.start()
    return coordinator
  }

  /** Coordinators stop, whatever they were doing, and others read what they have left. */
  restart(): void {
    this.coordinator.close()
    this.groups.close()
    this.replicas.left = Infinity
    this.groups = this.#openGroups()
    this.coordinator = this.#open()
    this.verification = new TransactionVerification(
      askOwnCoordinator(this.coordinator),
      this.config,
    )
  }

  close(): void {
    this.coordinator.close()
    this.groups.close()
    this.#logs.close()
  }

  partition(topic: string, index: number): Partition {
    const partition = this.replicas.partition(topic, index)
    if (typeof partition === 'string') throw new Error(`${topic}-${index}: ${partition}`)
    return partition
  }

  /** Records of a partition that are not control records, in order; of committed transactions alone if so asked. */
  values(topic: string, index: number, isolation: 'read_committed' | 'log_end'): string[] {
    const { log } = this.partition(topic, index)
    const values: string[] = []
    for (const batch of log.batches({ isolation })) {
      if (batch.isControl) continue
      for (const { value } of batch.records()) values.push(value?.toString() ?? '')
    }
    return values
  }

  init(transactionalId: string, timeoutMs = 60_000): ProducerIdAndEpoch {
    const answer = this.coordinator.initProducerId({
      transactionalId,
      timeoutMs,
      expected: undefined,
    })
    if ('error' in answer) throw new Error(answer.error)
    return answer
  }

  /** A node of its own answers for one partition at once. */
  verify(
    producer: TransactionalProducer,
    append: TransactionalAppend,
    supportsEpochBump: boolean,
  ): ErrorName {
    const verdicts = this.verification.verify(producer, [append], supportsEpochBump)
    if (verdicts instanceof Promise) throw new Error('the verification of one partition waits')
    const [verdict = 'UNKNOWN_SERVER_ERROR'] = verdicts
    return typeof verdict === 'string' ? verdict : 'NONE'
  }

  /** Appends one record in a transaction, as Produce 12 does, or as older producers do that added the partition before. */
  produce(
    transactionalId: string,
    producer: ProducerIdAndEpoch & { readonly baseSequence: number },
    to: { readonly topic: string; readonly partition: number },
    value: string,
    options: { readonly supportsEpochBump?: boolean } = {},
  ): ErrorName {
    const { supportsEpochBump = true } = options
    const { producerId, producerEpoch, baseSequence } = producer
    const partition = this.partition(to.topic, to.partition)
    const error = this.verify(
      { transactionalId, producerId, producerEpoch },
      { partition, baseSequence },
      supportsEpochBump,
    )
    if (error !== 'NONE') return error
    const builder = new BatchBuilder({
      producerId,
      producerEpoch,
      baseSequence,
      isTransactional: true,
    })
    builder.append(BigInt(this.clock.now()), { key: null, value: Buffer.from(value) })
    const batch = builder.build()
    if (batch === undefined) throw new Error('nothing was built')
    return errorName(this.replicas.append(partition, batch, { requireVerified: true }).errorCode)
  }
}
