import type { ErrorName } from '../../base/error-codes.ts'
import { RestartableTimer, type Clock } from '../scheduling/clock.ts'
import { runSteps } from '../../base/concurrency/run-steps.ts'
import { mapInSteps } from '../../base/concurrency/steps.ts'
import { type MarkerPartitions, type WriteMarkers } from './markers.ts'
import { preparedOutcomeOf } from './transitions.ts'
import { flattenPartitions, type Transaction } from './transaction.ts'
import { LANES } from '../scheduling/lanes.ts'

const FIRST_RETRY_MS = 100
const LONGEST_RETRY_MS = 5000

/**
 * The results of a marker's write after which its partition needs no retry.
 *
 * Kafka: TransactionMarkerRequestCompletionHandler.scala
 */
const NO_RETRY_RESULTS: ReadonlySet<ErrorName> = new Set([
  'NONE',
  'UNSUPPORTED_FOR_MESSAGE_FORMAT',
  // The partition is not in the metadata any more.
  'UNKNOWN_TOPIC_OR_PARTITION',
])
/**
 * The errors which mean that a log has seen a newer producer or coordinator epoch. This coordinator
 * then stops working on the transaction.
 */
const FENCED: ReadonlySet<ErrorName> = new Set([
  'INVALID_PRODUCER_EPOCH',
  'TRANSACTION_COORDINATOR_FENCED',
])

/**
 * A hold that a test puts on transaction markers. No marker is written until it is released, and
 * releasing it again does nothing.
 */
export interface MarkerHold {
  release(): void
  [Symbol.dispose](): void
}

/** A prepared transaction whose markers are being written. */
interface Job {
  readonly transaction: Transaction
  readonly coordinatorEpoch: number
  /**
   * The partitions that still lack their marker. It is undefined until the transaction's partitions
   * have been listed.
   */
  remaining: MarkerPartitions | undefined
  retryMs: number
  readonly timer: RestartableTimer
}

/**
 * Completes prepared transactions: writes a marker to every partition, and then the CompleteCommit
 * or CompleteAbort record. A write that fails is retried with a growing delay until it succeeds.
 *
 * Kafka: coordinator/transaction/TransactionMarkerChannelManager.scala
 */
export class TransactionCompletion {
  readonly #write: WriteMarkers
  readonly #clock: Clock
  readonly #onFailure: (error: unknown) => void
  readonly #onMarked: (transaction: Transaction) => ErrorName | undefined
  readonly #jobs = new Map<string, Job>()
  readonly #holds = new Set<MarkerHold>()

  constructor(options: {
    readonly write: WriteMarkers
    readonly clock: Clock
    /**
     * Called when all markers are written, to write the Complete record. If it returns an error, it
     * is called again later.
     */
    readonly onMarked: (transaction: Transaction) => ErrorName | undefined
    /** Called with the error that keeps a transaction from being completed. */
    readonly onFailure: (error: unknown) => void
  }) {
    this.#write = options.write
    this.#clock = options.clock
    this.#onMarked = options.onMarked
    this.#onFailure = options.onFailure
  }

  /**
   * Starts writing the markers of a transaction whose Prepare record is in the log. They are
   * written before this returns if nothing has to wait.
   */
  begin(transaction: Transaction, coordinatorEpoch: number): void {
    const job: Job = {
      transaction,
      coordinatorEpoch,
      remaining: undefined,
      retryMs: FIRST_RETRY_MS,
      timer: new RestartableTimer(this.#clock),
    }
    this.#jobs.set(transaction.transactionalId, job)
    const run = (remaining: MarkerPartitions): void => {
      job.remaining = remaining
      if (this.#jobs.get(transaction.transactionalId) === job) this.#run(job)
    }
    const listed = runSteps(
      LANES.markers,
      mapInSteps(flattenPartitions(transaction.partitions), (place) => place),
    )
    if (listed instanceof Promise) listed.then(run).catch(this.#onFailure)
    else run(listed)
  }

  #run(job: Job): void {
    const { transaction, coordinatorEpoch, remaining } = job
    if (this.#holds.size > 0 || remaining === undefined) return
    const { producerId, producerEpoch } = transaction
    const marker = {
      producerId,
      producerEpoch,
      coordinatorEpoch,
      outcome: preparedOutcomeOf(transaction),
    }
    const answers = this.#write(transaction, remaining, marker)
    if (!(answers instanceof Promise)) {
      this.#handleWriteResults(job, remaining, answers)
      return
    }
    answers
      .catch((error: unknown) => {
        this.#onFailure(error)
        return remaining.map((): ErrorName => 'UNKNOWN_SERVER_ERROR')
      })
      .then((each) => this.#handleWriteResults(job, remaining, each))
      .catch(this.#onFailure)
  }

  /**
   * Handles the results of one attempt to write markers: completes the transaction, gives up if
   * this coordinator is fenced, or schedules a retry.
   */
  #handleWriteResults(job: Job, asked: MarkerPartitions, answers: readonly ErrorName[]): void {
    const { transaction } = job
    const { transactionalId } = transaction
    // The job may have been dropped meanwhile, because another broker has become the coordinator.
    if (this.#jobs.get(transactionalId) !== job) return
    const errors = new Set([...new Set(answers)].filter((error) => !NO_RETRY_RESULTS.has(error)))
    const failed = asked.filter(
      (_, i) => !NO_RETRY_RESULTS.has(answers[i] ?? 'UNKNOWN_SERVER_ERROR'),
    )
    // The release of a hold can start a second attempt while one is running. A partition then
    // remains only if both have failed for it.
    job.remaining =
      job.remaining === asked ? failed : failed.filter((place) => job.remaining?.includes(place))
    if ([...errors].some((error) => FENCED.has(error))) {
      this.#onFailure(
        stuckTransactionError(transaction, errors, 'is not retried until the broker restarts'),
      )
      return
    }
    if (errors.size === 0) {
      const error = this.#onMarked(transaction)
      if (error === undefined) {
        this.#jobs.delete(transactionalId)
        return
      }
      errors.add(error)
    }
    // Only the first failure of a transaction is reported.
    if (job.retryMs === FIRST_RETRY_MS) {
      this.#onFailure(
        stuckTransactionError(transaction, errors, 'is tried again until it is complete'),
      )
    }
    job.timer.start(job.retryMs, () => this.#run(job), LANES.markerRetries)
    job.retryMs = Math.min(job.retryMs * 2, LONGEST_RETRY_MS)
  }

  /**
   * Keeps all markers from being written until the returned hold is released. Only tests use this.
   */
  hold(): MarkerHold {
    const release = (): void => {
      if (!this.#holds.delete(hold) || this.#holds.size > 0) return
      for (const job of [...this.#jobs.values()]) this.#run(job)
    }
    const hold = { release, [Symbol.dispose]: release }
    this.#holds.add(hold)
    return hold
  }

  releaseAll(): void {
    for (const hold of this.#holds) hold.release()
  }

  /**
   * Whether any transaction may still have to write a marker to the topic. It is false while a test
   * holds the markers back with {@link hold}.
   */
  isWritingTo(topic: string): boolean {
    if (this.#holds.size > 0) return false
    return [...this.#jobs.values()].some(
      ({ remaining }) => remaining?.some((place) => place.topic === topic) ?? true,
    )
  }

  /** Abandons a transaction, which another coordinator will complete. */
  drop(transactionalId: string): void {
    this.#jobs.get(transactionalId)?.timer.stop()
    this.#jobs.delete(transactionalId)
  }

  /** Abandons all transactions, and stops their retries. */
  close(): void {
    for (const { timer } of this.#jobs.values()) timer.stop()
    this.#jobs.clear()
  }
}

function stuckTransactionError(
  transaction: Transaction,
  errors: ReadonlySet<ErrorName>,
  then: string,
): Error {
  const { transactionalId, state } = transaction
  return new Error(
    `the transaction of ${JSON.stringify(transactionalId)} is in ${state} and ${then}: ${[...errors].join(', ')}`,
  )
}
