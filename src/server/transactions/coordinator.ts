import type { ErrorName } from '../../base/error-codes.ts'
import { KafkatsError } from '../../base/errors.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { guarded, RestartableTimer, SYSTEM_CLOCK, type Clock } from '../scheduling/clock.ts'
import { TopicPatterns } from '../groups/consumer/topic-patterns.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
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
  type Written,
  TransactionMarkers,
  type Marker,
  type WriteMarkers,
} from './markers.ts'
import { transactionRecord } from './records.ts'
import { TransactionTable } from './table.ts'
import {
  eachPartition,
  isPrepared,
  type ClientTransactionVersion,
  partitionCount,
  sizeOfTransaction,
  type TopicPartitions,
  type Transaction,
} from './transaction.ts'

/** A bound of ours, for the ids and the partitions of their transactions together. */
const MAX_TRANSACTION_BYTES = 67_108_864
/** Of one transaction: each of its records lists all, and is written in one step. */
const MAX_TOPICS = 12_500
const MAX_PARTITIONS = 100_000
/** Above these its record takes a good part of a turn. */
const FEW_TOPICS = 100
const FEW_PARTITIONS = 1000
/** The record that ends a transaction is so much longer than the one before at most: the next producer id and the client's version. */
const PREPARE_BYTES = 32
/** Ids that are looked at in one step. */
const IDS_AT_ONCE = 1000
/** Many may time out together, each with a write for itself and one for each partition; clients wait meanwhile. */
const ABORT_WRITES_AT_ONCE = 100
const TRANSACTION_VERSION_FEATURE = 'transaction.version'

export interface TransactionCoordinatorOptions {
  readonly config: BrokerConfig
  readonly replicas: MarkerAppends
  readonly image: () => MetadataImage
  readonly producerIds: Pick<ProducerIdManager, 'next'>
  readonly groups: Pick<GroupCoordinator, 'transactionEnded'>
  /** Nothing may be written: ids can be described and listed. */
  readonly readOnly: boolean
  /** How markers get into the partitions of a transaction; all of them are here unless it is given. */
  readonly writeMarkers?: WriteMarkers | undefined
  readonly clock?: Clock | undefined
  readonly maxTransactionBytes?: number | undefined
  /** Called with what went wrong while no client waited for an answer. */
  readonly onFailure?: ((error: unknown) => void) | undefined
}

/** The answer to a producer: its id and epoch from now on, or the error. */
export type ProducerAnswer = ProducerIdAndEpoch | Refused

/**
 * The coordinator of transactions, for the transactional ids whose partition is led here. An operation decides, writes one
 * record, and takes the new state over, without a pause between. On a single node markers follow in the same turn: a client
 * meets a transaction that is being completed only after a marker could not be written.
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
  readonly #loader: RestartableTimer
  readonly #timeouts: RestartableTimer
  readonly #expiry: RestartableTimer
  /** What loaded transactions have taken since the last pause, of all partitions: one request may load many. */
  #resumingMs = 0

  constructor(options: TransactionCoordinatorOptions) {
    const { onFailure = () => undefined } = options
    const clock = guarded(options.clock ?? SYSTEM_CLOCK, onFailure)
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
      onWaiting: () => {
        if (!this.#loader.isRunning) this.#loadRest()
      },
      onFailure,
    })
    this.#loader = new RestartableTimer(clock)
    this.#timeouts = new RestartableTimer(clock)
    this.#expiry = new RestartableTimer(clock)
  }

  /** Begins to read what the log has, to abort what has timed out, and to forget ids that nobody uses. */
  start(): void {
    this.#loadRest()
    if (this.#readOnly) return
    const abortMs = this.#config.number(
      'transaction.abort.timed.out.transaction.cleanup.interval.ms',
    )
    this.#timeouts.every(abortMs, () => {
      // A partition that could not be opened or read may work by now.
      this.#table.forgetRefusals()
      this.#loadRest()
      this.abortTimedOut()
    })
    const expiryMs = this.#config.number(
      'transaction.remove.expired.transaction.cleanup.interval.ms',
    )
    this.#expiry.every(expiryMs, () => this.removeExpired())
  }

  #loadRest(): void {
    if (!this.#table.isClosed) this.#loader.repeat(() => this.#table.loadNext())
  }

  /** A partition of `__transaction_state` has another leader, or leader epoch: its ids are read anew by the broker that leads it. */
  leaderChanged(partition: number): void {
    for (const id of this.#table.unload(partition)) this.#completion.drop(id)
    this.#loadRest()
  }

  /** Where the records of an id belong: a partition of `__transaction_state`. @returns undefined if the topic does not exist */
  partitionFor(transactionalId: string): number | undefined {
    return this.#table.log.partitionFor(transactionalId)
  }

  /** Nothing is served any more, and nothing written. */
  close(): void {
    this.#table.close()
    this.#completion.close()
    this.#patterns.close()
    for (const timer of [this.#loader, this.#timeouts, this.#expiry]) timer.stop()
  }

  /** Level of `transaction.version`: 0 keeps records of version 0, 2 raises epochs as KIP-890 does. */
  get level(): number {
    return this.#image().features.get(TRANSACTION_VERSION_FEATURE) ?? 0
  }

  /** A producer with a transactional id begins. */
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
    const partition = this.#table.place(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    const known = this.#table.get(partition, transactionalId)
    const isFull = this.#table.size >= this.#config.number('kafkats.max.transactional.ids')
    if (known === undefined && (isFull || isLongName(transactionalId))) {
      return { error: 'POLICY_VIOLATION' }
    }
    const decision = this.#deciding(() => initProducerId(known, request, this.#circumstances))
    if ('isOngoing' in decision && known !== undefined) {
      return { error: this.#fence(partition, known) ?? 'CONCURRENT_TRANSACTIONS' }
    }
    if (!('next' in decision))
      return 'error' in decision ? decision : { error: 'INVALID_TXN_STATE' }
    const error = this.#move(partition, decision.next)
    return error === undefined ? producerAfter(decision.next) : { error }
  }

  /** Adds partitions to the producer's transaction. @returns `NONE` once they are part of it */
  addPartitions(
    transactionalId: string,
    request: ProducerIdAndEpoch & {
      readonly partitions: TopicPartitions
      readonly clientVersion: ClientTransactionVersion
    },
  ): ErrorName {
    if (transactionalId === '') return 'INVALID_REQUEST'
    if (!this.#supports(request.clientVersion)) return 'UNSUPPORTED_VERSION'
    const partition = this.#table.place(transactionalId)
    if (typeof partition === 'string') return partition
    const known = this.#table.get(partition, transactionalId)
    const decision = addPartitions(known, request, this.#now)
    if ('error' in decision) return decision.error
    if (!('next' in decision)) return 'NONE'
    const { partitions } = decision.next
    const isTooWide = partitions.size > MAX_TOPICS || partitionCount(partitions) > MAX_PARTITIONS
    return isTooWide ? 'POLICY_VIOLATION' : (this.#move(partition, decision.next) ?? 'NONE')
  }

  /** Asks without a change. @returns an error for the whole, else whether a partition is part of the transaction */
  verifyPartitions(
    transactionalId: string,
    producer: ProducerIdAndEpoch,
  ): Refused | ((topic: string, partition: number) => boolean) {
    if (transactionalId === '') return { error: 'INVALID_REQUEST' }
    const partition = this.#table.place(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    return verifyPartitions(this.#table.get(partition, transactionalId), producer)
  }

  /** Commits or aborts. @returns what the producer is to use from now on */
  endTransaction(
    transactionalId: string,
    request: ProducerIdAndEpoch & {
      readonly outcome: Outcome
      readonly clientVersion: ClientTransactionVersion
    },
  ): ProducerAnswer {
    if (transactionalId === '') return { error: 'INVALID_REQUEST' }
    if (!this.#supports(request.clientVersion)) return { error: 'UNSUPPORTED_VERSION' }
    const partition = this.#table.place(transactionalId)
    if (typeof partition === 'string') return { error: partition }
    const known = this.#table.get(partition, transactionalId)
    const decision = this.#deciding(() => endTransaction(known, request, this.#circumstances))
    if ('error' in decision) return decision
    if (!('next' in decision)) return producerAfter(decision.unchanged)
    return this.#prepare(partition, decision.next) ?? producerAfter(decision.next)
  }

  /** KIP-890 needs records of version 1. */
  #supports(clientVersion: ClientTransactionVersion): boolean {
    return clientVersion === 0 || this.level >= 1
  }

  /** Aborts every open transaction whose time is over; it happens by itself too. */
  abortTimedOut(): void {
    this.#inBackground(this.#abortEach(this.#now))
  }

  /** The first step at once, each other one in a later turn. */
  #inBackground(steps: Generator<void, void, void>): void {
    if (this.#table.isClosed || steps.next().done === true) return
    this.#clock.after(0, () => this.#inBackground(steps))
  }

  *#abortEach(now: bigint): Generator<void, void, void> {
    let looked = 0
    let writes = 0
    let endMs = this.#clock.now() + TIME_SLICE_MS
    for (const [partition, transaction] of this.#table.loaded()) {
      // A write may have waited for the disk.
      const isLong = writes >= ABORT_WRITES_AT_ONCE || (writes > 0 && this.#clock.now() > endMs)
      if (++looked % IDS_AT_ONCE === 0 || isLong) {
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

  /** In a pause it may have moved on, or got another coordinator. */
  #isCurrent(partition: number, transaction: Transaction): boolean {
    return this.#table.get(partition, transaction.transactionalId) === transaction
  }

  /** Forgets ids that nobody has used for `transactional.id.expiration.ms`; it happens by itself too. */
  removeExpired(): void {
    this.#inBackground(this.#removeEach(this.#now))
  }

  *#removeEach(now: bigint): Generator<void, void, void> {
    const expirationMs = BigInt(this.#config.number('transactional.id.expiration.ms'))
    let expired: { readonly partition: number; readonly all: Transaction[] } | undefined
    let looked = 0
    for (const [partition, transaction] of this.#table.loaded()) {
      // A write may wait for the disk, so each partition has a step of its own.
      if (++looked % IDS_AT_ONCE === 0 || (expired?.partition ?? partition) !== partition) {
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

  /** @returns undefined for an id that is not known */
  describe(transactionalId: string): Transaction | ErrorName | undefined {
    if (transactionalId === '') return 'INVALID_REQUEST'
    // A mount without the topic has no ids, and no other coordinator has them.
    if (this.#table.log.partitionCount === 0) return undefined
    const partition = this.#table.place(transactionalId)
    return typeof partition === 'string' ? partition : this.#table.get(partition, transactionalId)
  }

  *list(filter: TransactionFilter): Steps<ErrorName | readonly Transaction[]> {
    const refusal = yield* this.#table.listRefusal()
    if (refusal !== undefined) return refusal
    return yield* listTransactions(this.#table.loaded(), filter, this.#now, this.#patterns)
  }

  /** Whether it takes long to add a partition to its transaction. */
  isLarge(transactionalId: string): boolean {
    const known = this.#table.get(this.partitionFor(transactionalId) ?? -1, transactionalId)
    if (known === undefined) return false
    return known.partitions.size > FEW_TOPICS || partitionCount(known.partitions) > FEW_PARTITIONS
  }

  /** Resolves when an open transaction can be completed in the step that ends it; undefined if there is nothing to wait for. */
  prepareMarkers(transactionalId: string): Promise<unknown> | undefined {
    const known = this.#table.get(this.partitionFor(transactionalId) ?? -1, transactionalId)
    return known?.state === 'Ongoing'
      ? this.#markers.prepare(eachPartition(known.partitions))
      : undefined
  }

  /** A marker that a client asks for, whatever the coordinator knows of the transaction. */
  writeMarker(topic: string, partition: number, marker: Marker): Written {
    return this.#table.isClosed
      ? 'NOT_LEADER_OR_FOLLOWER'
      : this.#markers.write(topic, partition, marker)
  }

  /** For tests: prepared transactions stay prepared until the hold is released. */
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

  /** For tests: aborts an open transaction now. @returns false if the id has none, or it could not be written */
  timeOut(transactionalId: string): boolean {
    const partition = this.#table.place(transactionalId)
    if (typeof partition === 'string' || this.#readOnly) return false
    const known = this.#table.get(partition, transactionalId)
    return known?.state === 'Ongoing' && this.#fence(partition, known) === undefined
  }

  get #now(): bigint {
    return BigInt(this.#clock.now())
  }

  get #circumstances(): { readonly now: bigint; readonly nextProducerId: () => bigint } {
    return { now: this.#now, nextProducerId: () => this.#producerIds.next() }
  }

  /** Without a block of producer ids clients ask again, as in Kafka. */
  #deciding<D>(decide: () => D): D | Refused {
    try {
      return decide()
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      this.#onFailure(error)
      return { error: 'COORDINATOR_LOAD_IN_PROGRESS' }
    }
  }

  #fence(partition: number, transaction: Transaction): ErrorName | undefined {
    const fenced = this.#deciding(() => fence(transaction, this.level, this.#circumstances))
    return 'error' in fenced ? fenced.error : this.#prepare(partition, fenced)?.error
  }

  #prepare(partition: number, prepared: Transaction): Refused | undefined {
    const error = this.#move(partition, prepared)
    if (error !== undefined) return { error }
    this.#completion.begin(prepared, this.#table.log.coordinatorEpoch(partition))
    return undefined
  }

  /** Writes the next state; only then it counts. */
  #move(partition: number, next: Transaction): ErrorName | undefined {
    const before = this.#table.get(partition, next.transactionalId)
    const addedBytes = sizeOfTransaction(next) - sizeOfTransaction(before)
    if (addedBytes > 0 && this.#table.bytes + addedBytes > this.#maxBytes) return 'POLICY_VIOLATION'
    if (addedBytes > 0 && this.#table.log.isTooLarge(partition, next))
      return coordinatorError('MESSAGE_TOO_LARGE')
    const spareBytes = next.state === 'Ongoing' ? PREPARE_BYTES : 0
    const error = this.#table.log.append(partition, transactionRecord(next, this.level), spareBytes)
    if (error === undefined) this.#table.set(partition, next)
    return error
  }

  #complete(prepared: Transaction): ErrorName | undefined {
    const partition = this.#table.place(prepared.transactionalId)
    if (typeof partition === 'string') return partition
    return this.#move(partition, complete(prepared, this.#now))
  }

  /** A coordinator before this one has written Prepare, and perhaps some of the markers. */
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
