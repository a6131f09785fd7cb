import type { ErrorName } from '../../base/error-codes.ts'
import { KafkatsError } from '../../base/errors.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import {
  withGuardedTimers,
  RestartableTimer,
  SYSTEM_CLOCK,
  type Clock,
} from '../scheduling/clock.ts'
import { TopicPatterns } from '../groups/consumer/topic-patterns.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { ProducerIdManager } from '../replicas/producer-id-manager.ts'
import { TransactionCompletion, type MarkerHold } from './completion.ts'
import { coordinatorError } from '../coordinator/append.ts'
import {
  addPartitions,
  complete,
  endTransaction,
  fence,
  initProducerId,
  isExpired,
  isTimedOut,
  producerAfter,
  verifyPartitions,
  type Outcome,
  type ProducerIdAndEpoch,
  type Refused,
} from './transitions.ts'
import { isLongName } from '../long-names.ts'
import { TIME_SLICE_MS } from '../../base/concurrency/scheduler.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { listTransactions, type TransactionFilter } from './listing.ts'
import { TransactionLog } from './log.ts'
import {
  type MarkerAppends,
  type MarkerWriteResult,
  TransactionMarkers,
  type Marker,
  type WriteMarkers,
} from './markers.ts'
import { transactionRecord } from './records.ts'
import { TransactionTable } from './table.ts'
import {
  flattenPartitions,
  isPrepared,
  type ClientTransactionVersion,
  partitionCount,
  sizeOfTransaction,
  type TopicPartitions,
  type Transaction,
} from './transaction.ts'

/**
 * The default limit for the memory of all transactional ids and the partitions of their
 * transactions. Kafka has no such limit.
 */
const MAX_TRANSACTION_BYTES = 67_108_864
/**
 * The maximum number of topics in one transaction. Each of its records lists all its topics and
 * partitions, and is written without a pause.
 */
const MAX_TOPICS = 12_500
const MAX_PARTITIONS = 100_000
/**
 * The number of topics, or of partitions in the next constant, above which a transaction counts as
 * large: writing its record takes a good part of a time slice.
 */
const FEW_TOPICS = 100
const FEW_PARTITIONS = 1000
/**
 * The most bytes by which a Prepare record exceeds the Ongoing record before it, for the next
 * producer id and the client's transaction version.
 */
const PREPARE_BYTES = 32
/** The number of transactional ids that a periodic check examines between two pauses. */
const IDS_AT_ONCE = 1000
/**
 * The number of writes after which the abort of timed-out transactions pauses to serve clients.
 * Many may time out together, and each needs a write for itself and one for each partition.
 */
const ABORT_WRITES_AT_ONCE = 100
const TRANSACTION_VERSION_FEATURE = 'transaction.version'

export interface TransactionCoordinatorOptions {
  readonly config: BrokerConfig
  readonly replicas: MarkerAppends
  readonly image: () => MetadataImage
  readonly producerIds: Pick<ProducerIdManager, 'next'>
  readonly groups: Pick<GroupCoordinator, 'transactionEnded'>
  /** Whether the broker is read-only. Transactional ids can then only be described and listed. */
  readonly readOnly: boolean
  /**
   * Writes a transaction's markers to its partitions. By default they are appended locally, which
   * assumes that this broker leads all of them.
   */
  readonly writeMarkers?: WriteMarkers | undefined
  readonly clock?: Clock | undefined
  readonly maxTransactionBytes?: number | undefined
  /** Called with failures of work that no client waits for. */
  readonly onFailure?: ((error: unknown) => void) | undefined
}

/** The answer to a producer: the id and epoch that it must use next, or the error. */
export type ProducerAnswer = ProducerIdAndEpoch | Refused

/**
 * The transaction coordinator for the transactional ids whose partition of `__transaction_state`
 * this broker leads. An operation decides the next state (server/transactions/transitions.ts),
 * writes one record and updates the table, all without a pause.
 *
 * On a single node the markers normally follow in the same turn of the event loop. A client then
 * finds its transaction still being completed only if a marker could not be written at once.
 *
 * Kafka: coordinator/transaction/TransactionCoordinator.scala
 */
export class TransactionCoordinator {
  readonly #config: BrokerConfig
  readonly #image: () => MetadataImage
  readonly #producerIds: Pick<ProducerIdManager, 'next'>
  readonly #readOnly: boolean
  readonly #clock: Clock
  readonly #maxBytes: number
  readonly #markers: TransactionMarkers
  readonly #table: TransactionTable
  readonly #completion: TransactionCompletion
  readonly #patterns = new TopicPatterns()
  readonly #onFailure: (error: unknown) => void
  readonly #loadTimer: RestartableTimer
  readonly #timeoutTimer: RestartableTimer
  readonly #expiryTimer: RestartableTimer
  /**
   * The time that has been spent on resuming loaded transactions since the last pause. It is shared
   * by all partitions, because one request may load many.
   */
  #resumingMs = 0

  constructor(options: TransactionCoordinatorOptions) {
    const { onFailure = () => undefined } = options
    const clock = withGuardedTimers(options.clock ?? SYSTEM_CLOCK, onFailure)
    this.#config = options.config
    this.#image = options.image
    this.#producerIds = options.producerIds
    this.#readOnly = options.readOnly
    this.#clock = clock
    this.#onFailure = onFailure
    this.#maxBytes = options.maxTransactionBytes ?? MAX_TRANSACTION_BYTES
    this.#markers = new TransactionMarkers({ ...options, clock })
    this.#completion = new TransactionCompletion({
      write:
        options.writeMarkers ??
        ((_, partitions, marker) => this.#markers.writeAll(partitions, marker)),
      clock,
      onMarked: (transaction) => this.#complete(transaction),
      onFailure,
    })
    this.#table = new TransactionTable({
      log: new TransactionLog({ ...options, clock }),
      onLoaded: (partition, all) => this.#inBackground(this.#resume(partition, all)),
      onBackgroundWork: () => {
        if (!this.#loadTimer.isRunning) this.#loadRest()
      },
      onFailure,
    })
    this.#loadTimer = new RestartableTimer(clock)
    this.#timeoutTimer = new RestartableTimer(clock)
    this.#expiryTimer = new RestartableTimer(clock)
  }

  /**
   * Starts loading `__transaction_state` in the background, and schedules the abort of timed-out
   * transactions and the expiry of unused ids.
   */
  start(): void {
    this.#loadRest()
    if (this.#readOnly) return
    const abortMs = this.#config.number(
      'transaction.abort.timed.out.transaction.cleanup.interval.ms',
    )
    this.#timeoutTimer.every(abortMs, () => {
      // A partition that could not be opened or read may work by now.
      this.#table.retryFailedLoads()
      this.#loadRest()
      this.abortTimedOut()
    })
    const expiryMs = this.#config.number(
      'transaction.remove.expired.transaction.cleanup.interval.ms',
    )
    this.#expiryTimer.every(expiryMs, () => this.removeExpired())
  }

  #loadRest(): void {
    if (!this.#table.isClosed) this.#loadTimer.repeat(() => this.#table.loadNext())
  }

  /**
   * Unloads a partition of `__transaction_state` whose leader or leader epoch has changed. The
   * broker that leads it loads its ids again.
   */
  leaderChanged(partition: number): void {
    for (const id of this.#table.unload(partition)) this.#completion.drop(id)
    this.#loadRest()
  }

  /**
   * Returns the partition of `__transaction_state` that holds an id's records, or undefined if the
   * topic does not exist.
   */
  partitionFor(transactionalId: string): number | undefined {
    return this.#table.log.partitionFor(transactionalId)
  }

  /** Stops serving requests and writing records. */
  close(): void {
    this.#table.close()
    this.#completion.close()
    this.#patterns.close()
    for (const timer of [this.#loadTimer, this.#timeoutTimer, this.#expiryTimer]) timer.stop()
  }

  /**
   * The feature level of `transaction.version`. At 0 the records have version 0, and at 2 epochs
   * are bumped as in KIP-890.
   */
  get level(): number {
    return this.#image().features.get(TRANSACTION_VERSION_FEATURE) ?? 0
  }

  /**
   * Handles InitProducerId for a transactional id. If the id has an open transaction, that is
   * aborted, and the producer gets CONCURRENT_TRANSACTIONS and retries.
   */
  initProducerId(request: {
    readonly transactionalId: string
    readonly timeoutMs: number
    readonly expected: ProducerIdAndEpoch | undefined
  }): ProducerAnswer {
    const { transactionalId, timeoutMs } = request
    if (transactionalId === '') return { error: 'INVALID_REQUEST' }
    if (timeoutMs <= 0 || timeoutMs > this.#config.number('transaction.max.timeout.ms')) {
      return { error: 'INVALID_TRANSACTION_TIMEOUT' }
    }
    const partition = this.#table.resolvePartition(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    const known = this.#table.get(partition, transactionalId)
    const isFull = this.#table.size >= this.#config.number('kafkats.max.transactional.ids')
    if (known === undefined && (isFull || isLongName(transactionalId))) {
      return { error: 'POLICY_VIOLATION' }
    }
    const decision = this.#tryDecide(() => initProducerId(known, request, this.#transitionContext))
    if ('isOngoing' in decision && known !== undefined) {
      return { error: this.#fence(partition, known) ?? 'CONCURRENT_TRANSACTIONS' }
    }
    if (!('next' in decision))
      return 'error' in decision ? decision : { error: 'INVALID_TXN_STATE' }
    const error = this.#writeTransition(partition, decision.next)
    return error === undefined ? producerAfter(decision.next) : { error }
  }

  /**
   * Adds partitions to the producer's transaction.
   * @returns `NONE` once they are part of it, and otherwise the error
   */
  addPartitions(
    transactionalId: string,
    request: ProducerIdAndEpoch & {
      readonly partitions: TopicPartitions
      readonly clientVersion: ClientTransactionVersion
    },
  ): ErrorName {
    if (transactionalId === '') return 'INVALID_REQUEST'
    if (!this.#supports(request.clientVersion)) return 'UNSUPPORTED_VERSION'
    const partition = this.#table.resolvePartition(transactionalId)
    if (typeof partition === 'string') return partition
    const known = this.#table.get(partition, transactionalId)
    const decision = addPartitions(known, request, this.#now)
    if ('error' in decision) return decision.error
    // A decision without `next` changes nothing, because the transaction has these partitions
    // already.
    if (!('next' in decision)) return 'NONE'
    const { partitions } = decision.next
    const isTooWide = partitions.size > MAX_TOPICS || partitionCount(partitions) > MAX_PARTITIONS
    return isTooWide
      ? 'POLICY_VIOLATION'
      : (this.#writeTransition(partition, decision.next) ?? 'NONE')
  }

  /**
   * Checks which partitions are part of the producer's transaction, without changing it.
   * @returns an error for the whole request, or a function that tests one partition
   */
  verifyPartitions(
    transactionalId: string,
    producer: ProducerIdAndEpoch,
  ): Refused | ((topic: string, partition: number) => boolean) {
    if (transactionalId === '') return { error: 'INVALID_REQUEST' }
    const partition = this.#table.resolvePartition(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    return verifyPartitions(this.#table.get(partition, transactionalId), producer)
  }

  /**
   * Commits or aborts a transaction.
   * @returns the id and epoch that the producer must use next, or the error
   */
  endTransaction(
    transactionalId: string,
    request: ProducerIdAndEpoch & {
      readonly outcome: Outcome
      readonly clientVersion: ClientTransactionVersion
    },
  ): ProducerAnswer {
    if (transactionalId === '') return { error: 'INVALID_REQUEST' }
    if (!this.#supports(request.clientVersion)) return { error: 'UNSUPPORTED_VERSION' }
    const partition = this.#table.resolvePartition(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    const known = this.#table.get(partition, transactionalId)
    const decision = this.#tryDecide(() => endTransaction(known, request, this.#transitionContext))
    if ('error' in decision) return decision
    // The request is a retry of one that has already ended the transaction.
    if (!('next' in decision)) return producerAfter(decision.unchanged)
    return this.#prepare(partition, decision.next) ?? producerAfter(decision.next)
  }

  /**
   * Whether the cluster can serve a client of this transaction version. A KIP-890 client needs
   * records of version 1.
   */
  #supports(clientVersion: ClientTransactionVersion): boolean {
    return clientVersion === 0 || this.level >= 1
  }

  /**
   * Aborts every open transaction that has exceeded its timeout. A timer also calls this
   * periodically.
   */
  abortTimedOut(): void {
    this.#inBackground(this.#abortEach(this.#now))
  }

  /** Runs the first step at once, and each further one in a later turn of the event loop. */
  #inBackground(steps: Generator<void, void, void>): void {
    if (this.#table.isClosed || steps.next().done === true) return
    this.#clock.after(0, () => this.#inBackground(steps))
  }

  *#abortEach(now: bigint): Generator<void, void, void> {
    let visitedCount = 0
    let writes = 0
    let endMs = this.#clock.now() + TIME_SLICE_MS
    for (const [partition, transaction] of this.#table.loaded()) {
      // The elapsed time counts too, because a write may have waited for the disk.
      const isLong = writes >= ABORT_WRITES_AT_ONCE || (writes > 0 && this.#clock.now() > endMs)
      if (++visitedCount % IDS_AT_ONCE === 0 || isLong) {
        writes = 0
        yield
        endMs = this.#clock.now() + TIME_SLICE_MS
      }
      if (!isTimedOut(transaction, now) || !this.#isCurrent(partition, transaction)) continue
      writes += 1 + partitionCount(transaction.partitions)
      const error = this.#fence(partition, transaction)
      if (error === undefined) continue
      const { transactionalId } = transaction
      this.#onFailure(
        new Error(
          `the timed-out transaction of ${JSON.stringify(transactionalId)} could not be aborted: ${error}`,
        ),
      )
    }
  }

  /**
   * Whether `transaction` is still the state of its id. During a pause the id may have changed
   * state, or moved to another coordinator.
   */
  #isCurrent(partition: number, transaction: Transaction): boolean {
    return this.#table.get(partition, transaction.transactionalId) === transaction
  }

  /**
   * Deletes the ids that have not been used for `transactional.id.expiration.ms`. A timer also
   * calls this periodically.
   */
  removeExpired(): void {
    this.#inBackground(this.#removeEach(this.#now))
  }

  *#removeEach(now: bigint): Generator<void, void, void> {
    const expirationMs = BigInt(this.#config.number('transactional.id.expiration.ms'))
    let expired: { readonly partition: number; readonly all: Transaction[] } | undefined
    let visitedCount = 0
    for (const [partition, transaction] of this.#table.loaded()) {
      // A write may wait for the disk, so each partition has a step of its own.
      if (++visitedCount % IDS_AT_ONCE === 0 || (expired?.partition ?? partition) !== partition) {
        if (expired !== undefined) yield* this.#remove(expired.partition, expired.all)
        expired = undefined
        yield
      }
      if (!isExpired(transaction, now, expirationMs)) continue
      expired ??= { partition, all: [] }
      expired.all.push(transaction)
    }
    if (expired !== undefined) yield* this.#remove(expired.partition, expired.all)
  }

  #remove(partition: number, expired: readonly Transaction[]): Generator<void, void, void> {
    return this.#table.log.appendTombstones(
      partition,
      expired,
      (transaction) => this.#isCurrent(partition, transaction),
      ({ transactionalId }) => this.#table.delete(partition, transactionalId),
    )
  }

  /**
   * Returns the state of a transactional id, the error for the client, or undefined if the id is
   * unknown.
   */
  describe(transactionalId: string): Transaction | ErrorName | undefined {
    if (transactionalId === '') return 'INVALID_REQUEST'
    // A read-only broker may lack the topic. It then has no ids, and neither has any other
    // coordinator.
    if (this.#table.log.partitionCount === 0) return undefined
    const partition = this.#table.resolvePartition(transactionalId)
    return typeof partition === 'string' ? partition : this.#table.get(partition, transactionalId)
  }

  *list(filter: TransactionFilter): Steps<ErrorName | readonly Transaction[]> {
    const refusal = yield* this.#table.listRefusal()
    if (refusal !== undefined) return refusal
    return yield* listTransactions(this.#table.loaded(), filter, this.#now, this.#patterns)
  }

  /** Whether the id's transaction is so large that adding a partition to it takes long. */
  isLarge(transactionalId: string): boolean {
    const known = this.#table.get(this.partitionFor(transactionalId) ?? -1, transactionalId)
    if (known === undefined) return false
    return known.partitions.size > FEW_TOPICS || partitionCount(known.partitions) > FEW_PARTITIONS
  }

  /**
   * Readies the logs of an id's open transaction, so that its markers can be written without
   * waiting when it ends. Returns a promise to wait for, or undefined if there is nothing to wait
   * for.
   */
  prepareMarkers(transactionalId: string): Promise<unknown> | undefined {
    const known = this.#table.get(this.partitionFor(transactionalId) ?? -1, transactionalId)
    return known?.state === 'Ongoing'
      ? this.#markers.prepare(flattenPartitions(known.partitions))
      : undefined
  }

  /**
   * Writes a marker that a WriteTxnMarkers request asks for, regardless of the coordinator's state
   * of the transaction.
   */
  writeMarker(topic: string, partition: number, marker: Marker): MarkerWriteResult {
    return this.#table.isClosed
      ? 'NOT_LEADER_OR_FOLLOWER'
      : this.#markers.write(topic, partition, marker)
  }

  /**
   * Keeps prepared transactions from being completed until the returned hold is released. Only
   * tests use this.
   */
  holdMarkers(): MarkerHold {
    return this.#completion.hold()
  }

  /** Ends every hold of {@link holdMarkers}. */
  releaseMarkers(): void {
    this.#completion.releaseAll()
  }

  /** See {@link TransactionCompletion.isWritingTo}. */
  isWritingMarkersTo(topic: string): boolean {
    return this.#completion.isWritingTo(topic)
  }

  /**
   * Aborts an id's open transaction at once, as if it had timed out. Only tests use this.
   * @returns false if the id has no open transaction, or if the abort could not be written
   */
  timeOut(transactionalId: string): boolean {
    const partition = this.#table.resolvePartition(transactionalId)
    if (typeof partition === 'string' || this.#readOnly) return false
    const known = this.#table.get(partition, transactionalId)
    return known?.state === 'Ongoing' && this.#fence(partition, known) === undefined
  }

  get #now(): bigint {
    return BigInt(this.#clock.now())
  }

  get #transitionContext(): { readonly now: bigint; readonly nextProducerId: () => bigint } {
    return { now: this.#now, nextProducerId: () => this.#producerIds.next() }
  }

  /**
   * Runs a decision that may need a new producer id. If no block of ids can be reserved, the client
   * is told to retry, as in Kafka.
   */
  #tryDecide<D>(decide: () => D): D | Refused {
    try {
      return decide()
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      this.#onFailure(error)
      return { error: 'COORDINATOR_LOAD_IN_PROGRESS' }
    }
  }

  /**
   * Aborts an open transaction with a higher epoch, which fences its producer. Returns the error,
   * if any.
   */
  #fence(partition: number, transaction: Transaction): ErrorName | undefined {
    const fenced = this.#tryDecide(() => fence(transaction, this.level, this.#transitionContext))
    return 'error' in fenced ? fenced.error : this.#prepare(partition, fenced)?.error
  }

  /** Writes the Prepare record of a transaction, and starts writing its markers. */
  #prepare(partition: number, prepared: Transaction): Refused | undefined {
    const error = this.#writeTransition(partition, prepared)
    if (error !== undefined) return { error }
    this.#completion.begin(prepared, this.#table.log.coordinatorEpoch(partition))
    return undefined
  }

  /**
   * Writes the record of an id's next state, and updates the table only if that succeeds.
   * @returns the error for the client, or undefined on success
   */
  #writeTransition(partition: number, next: Transaction): ErrorName | undefined {
    const before = this.#table.get(partition, next.transactionalId)
    const addedBytes = sizeOfTransaction(next) - sizeOfTransaction(before)
    if (addedBytes > 0 && this.#table.bytes + addedBytes > this.#maxBytes) return 'POLICY_VIOLATION'
    if (addedBytes > 0 && this.#table.log.isTooLarge(partition, next))
      return coordinatorError('MESSAGE_TOO_LARGE')
    // An Ongoing record must leave room for its Prepare record, or the transaction could never end.
    const spareBytes = next.state === 'Ongoing' ? PREPARE_BYTES : 0
    const error = this.#table.log.append(partition, transactionRecord(next, this.level), spareBytes)
    if (error === undefined) this.#table.set(partition, next)
    return error
  }

  #complete(prepared: Transaction): ErrorName | undefined {
    const partition = this.#table.resolvePartition(prepared.transactionalId)
    if (typeof partition === 'string') return partition
    return this.#writeTransition(partition, complete(prepared, this.#now))
  }

  /**
   * Completes the loaded transactions for which an earlier coordinator has written the Prepare
   * record, and perhaps some of the markers.
   */
  *#resume(partition: number, loaded: readonly Transaction[]): Generator<void, void, void> {
    if (this.#readOnly) return
    for (const transaction of loaded.filter(isPrepared)) {
      if (this.#resumingMs > TIME_SLICE_MS) {
        yield
        this.#resumingMs = 0
      }
      if (!this.#isCurrent(partition, transaction)) continue
      const startMs = this.#clock.now()
      this.#completion.begin(transaction, this.#table.log.coordinatorEpoch(partition))
      this.#resumingMs += Math.abs(this.#clock.now() - startMs)
    }
  }
}
