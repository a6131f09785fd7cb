import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { errorName, type ErrorName } from '../../base/error-codes.ts'
import { buildEndTransactionMarker } from '../../records/batch-builder.ts'
import type { Clock } from '../scheduling/clock.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import type { PartitionAppends, ReplicaManager } from '../replicas/replica-manager.ts'
import type { PartitionAppendResult } from '../replicas/replica-appender.ts'
import { partitionKey } from '../replicas/partition.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { runInBackground } from '../scheduling/background.ts'
import type { Transaction } from './transaction.ts'
import type { Outcome } from './transitions.ts'
import { LANES } from '../scheduling/lanes.ts'

/**
 * The maximum number of a transaction's markers that are written without a pause. Each takes a
 * write.
 */
const MARKERS_AT_ONCE = 100
/**
 * The time after which the remaining markers are left to later turns of the event loop. Writes can
 * be slow, because the producer table of every log may have to grow.
 */
const AT_ONCE_MS = 10
/**
 * The number of markers that are written regardless of that time, so that what the client of a
 * small transaction sees does not depend on the machine's speed.
 */
const ALWAYS_AT_ONCE = 4
/**
 * The maximum number of markers to `__consumer_offsets` that are written without a pause. The event
 * loop itself flushes these if `flush.messages` requires it.
 */
const OFFSETS_MARKERS_AT_ONCE = 4
/**
 * The number of markers waiting for the disk above which each transaction writes only one at a
 * time.
 */
const MANY_WAITING = 5000
/** The size of a batch that holds one marker. */
export const MARKER_BYTES = 78

export type MarkerAppends = PartitionAppends &
  Pick<ReplicaManager, 'appendAndFlush' | 'isUnopened' | 'producers' | 'prepareAppend'>

export type MarkerPartitions = readonly { readonly topic: string; readonly partition: number }[]

/** The result of writing a marker. It is a promise if the marker has to wait for the disk. */
export type MarkerWriteResult = ErrorName | Promise<ErrorName>

/** A control record that ends a producer's transaction in one partition. */
export interface Marker {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly outcome: Outcome
  /** See `LogAppend.transactionVersion`. */
  readonly transactionVersion?: number
}

/**
 * Writes the marker of a prepared transaction into each of `partitions`.
 * @returns a result for each partition, which is `NONE` if the marker is in its log
 */
export type WriteMarkers = (
  prepared: Transaction,
  partitions: MarkerPartitions,
  marker: Marker,
) => readonly ErrorName[] | Promise<readonly ErrorName[]>

/**
 * Writes transaction markers into the partitions that this broker leads. A marker in
 * `__consumer_offsets` also makes the transaction's offsets visible, or drops them.
 *
 * Kafka: core/server/KafkaApis.scala, handleWriteTxnMarkersRequest
 */
export class TransactionMarkers {
  readonly #replicas: MarkerAppends
  readonly #groups: Pick<GroupCoordinator, 'transactionEnded'>
  readonly #clock: Clock
  /**
   * The pending `prepareAppend` of each log, by `topic-partition`. Thousands of transactions share
   * it, so that they take only one place in the log's queue.
   */
  readonly #preparing = new Map<string, Promise<void>>()
  #waitingCount = 0

  constructor(options: {
    readonly replicas: MarkerAppends
    readonly groups: Pick<GroupCoordinator, 'transactionEnded'>
    readonly clock: Clock
  }) {
    this.#replicas = options.replicas
    this.#groups = options.groups
    this.#clock = options.clock
  }

  /**
   * Writes a marker into each partition, at once if that is quick. Otherwise the rest follow in
   * later turns of the event loop, and the producer gets CONCURRENT_TRANSACTIONS until they are
   * done.
   */
  writeAll(partitions: MarkerPartitions, marker: Marker): ReturnType<WriteMarkers> {
    // The markers are written without a pause only if they are few, the disk is not backed up, and
    // all logs are open and ready.
    const mayWriteAtOnce =
      partitions.length <= MARKERS_AT_ONCE &&
      partitions.filter(({ topic }) => topic === OFFSETS_TOPIC).length <= OFFSETS_MARKERS_AT_ONCE &&
      this.#waitingCount <= MANY_WAITING &&
      !this.#hasUnopened(partitions)
    const answers: MarkerWriteResult[] = []
    if (mayWriteAtOnce && this.prepare(partitions) === undefined) {
      const endMs = this.#clock.now() + AT_ONCE_MS
      for (const { topic, partition } of partitions) {
        answers.push(this.write(topic, partition, marker))
        if (answers.length >= ALWAYS_AT_ONCE && this.#clock.now() > endMs) break
      }
      if (answers.length === partitions.length)
        return answers.every((each) => typeof each === 'string') ? answers : whenWritten(answers)
    }
    const steps = this.#writeInSteps(partitions.slice(answers.length), marker, answers)
    return runInBackground(steps, undefined, LANES.markers).then(() => whenWritten(answers))
  }

  *#writeInSteps(
    partitions: MarkerPartitions,
    marker: Marker,
    answers: MarkerWriteResult[],
  ): Steps<void> {
    for (const each of partitions) {
      yield this.#prepareOne(each)
      const written = this.write(each.topic, each.partition, marker)
      // While many markers wait for the disk, this one must finish before the next is started.
      const waits = typeof written !== 'string' && this.#waitingCount > MANY_WAITING
      answers.push(waits ? yield* awaitInSteps(written) : written)
    }
  }

  /**
   * Readies the partitions' logs, so that {@link writeAll} need neither wait for the disk nor open
   * a log. Returns a promise to wait for, or undefined if they are ready or too many to be written
   * without a pause anyway.
   */
  prepare(partitions: Iterable<MarkerPartitions[number]>): Promise<unknown> | undefined {
    const few: MarkerPartitions[number][] = []
    for (const each of partitions) if (few.push(each) > MARKERS_AT_ONCE) return undefined
    const prepareOne = this.#prepareOne
    if (this.#hasUnopened(few)) {
      const steps = function* (): Steps<void> {
        for (const each of few) yield prepareOne(each)
      }
      return runInBackground(steps(), undefined, LANES.markers)
    }
    const waits = few.flatMap((each) => prepareOne(each) ?? [])
    return waits.length === 0 ? undefined : Promise.all(waits)
  }

  readonly #prepareOne = ({
    topic,
    partition,
  }: MarkerPartitions[number]): Promise<void> | undefined => {
    const key = partitionKey(topic, partition)
    const preparing =
      this.#preparing.get(key) ??
      this.#replicas
        .prepareAppend(topic, partition, MARKER_BYTES)
        ?.finally(() => this.#preparing.delete(key))
    if (preparing !== undefined) this.#preparing.set(key, preparing)
    return preparing
  }

  #hasUnopened(partitions: MarkerPartitions): boolean {
    return partitions.some(({ topic, partition }) => this.#replicas.isUnopened(topic, partition))
  }

  /**
   * Writes one marker.
   * @returns `NONE` if the marker is in the log, or was skipped because the limit on producers is
   * reached, and otherwise the error
   */
  write(topic: string, partition: number, marker: Marker): MarkerWriteResult {
    const { producerId, producerEpoch, coordinatorEpoch, outcome, transactionVersion } = marker
    const target = this.#replicas.partition(topic, partition)
    if (typeof target === 'string') return target
    if (producerId < 0n || producerEpoch < 0) return 'UNKNOWN_SERVER_ERROR'
    // The marker would add state for a producer that has written nothing to this log, and so has
    // nothing to end. Verification keeps its late batches out.
    if (
      target.writeFailure === undefined &&
      !this.#replicas.producers.admits(target.log, producerId)
    ) {
      return 'NONE'
    }
    const batch = buildEndTransactionMarker(
      { type: outcome, coordinatorEpoch },
      { producerId, producerEpoch, timestamp: BigInt(this.#clock.now()) },
    )
    const options = { origin: 'coordinator', transactionVersion } as const
    if (topic !== OFFSETS_TOPIC) {
      const result = this.#replicas.appendAndFlush(target, batch, options)
      if (!(result instanceof Promise)) return errorOf(result)
      this.#waitingCount++
      return result.finally(() => this.#waitingCount--).then(errorOf)
    }
    // This append is synchronous, so that the groups change in the order of their log.
    const error = errorOf(this.#replicas.append(target, batch, options))
    if (error === 'NONE') this.#groups.transactionEnded(partition, producerId, outcome)
    return error
  }
}

function errorOf({ errorCode }: PartitionAppendResult): ErrorName {
  return errorName(errorCode)
}

/** Waits for all results, without creating a promise for each that is already known. */
async function whenWritten(all: readonly MarkerWriteResult[]): Promise<readonly ErrorName[]> {
  const awaited = (await Promise.all(all.filter((each) => typeof each !== 'string'))).values()
  return all.map((each) =>
    typeof each === 'string' ? each : (awaited.next().value ?? 'UNKNOWN_SERVER_ERROR'),
  )
}
