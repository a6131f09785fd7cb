import type { ErrorName } from '../../base/error-codes.ts'
import type { AcknowledgementBatch } from '../../kafka/protocol/messages/share-acknowledge-request.ts'
import type { ShareGroupSettings } from '../groups/share/settings.ts'
import { type ApiError, apiError, NO_ERROR } from '../replicas/api-error.ts'
import { type Clock, RestartableTimer } from '../scheduling/clock.ts'
import { acknowledge, released } from './acknowledgement.ts'
import { acquire, type AcquisitionLimits } from './acquisition.ts'
import type { ShareUpdate } from './coordinator.ts'
import type { FetchedBatches } from './fetched-batches.ts'
import { finishedCount, type InFlight, type InFlightRange, type RecordLock } from './in-flight.ts'

/** The time after which the end of a lock is tried again if it could not be stored. */
const RETRY_MS = 1000

export interface SharePartitionOptions {
  readonly clock: Clock
  readonly settings: () => ShareGroupSettings
  /** Writes a change to `__share_group_state`. */
  readonly store: (update: Omit<ShareUpdate, 'leaderEpoch'>) => ErrorName
  /** Called when a waiting fetch may find records that it could not acquire before. */
  readonly onAvailable: () => void
}

/**
 * The progress of one share group in one partition: which records are finished, and which member
 * holds which. A change is stored before it takes effect, so a failed write changes nothing.
 * Acquisitions and renewals are not stored, as in Kafka.
 *
 * Kafka: server/share/SharePartition.java
 */
export class SharePartition {
  readonly #options: SharePartitionOptions
  #inFlight: InFlight
  /** One timer serves all locks. It is due at `#timerDueMs`, and no lock expires before. */
  readonly #timer: RestartableTimer
  #timerDueMs = Infinity

  constructor(inFlight: InFlight, options: SharePartitionOptions) {
    this.#inFlight = inFlight
    this.#options = options
    this.#timer = new RestartableTimer(options.clock)
  }

  /**
   * Returns the offset at which a fetch reads the log, or undefined if no record is available and
   * no more may be in flight. The start offset first follows the log's, if that has passed it.
   */
  fetchOffset(logStartOffset: bigint): bigint | undefined {
    if (logStartOffset > this.#inFlight.startOffset && this.#apply([], logStartOffset) !== 'NONE')
      return undefined
    const { nextFetchOffset, endOffset, count } = this.#inFlight
    const isFull = count >= this.#options.settings().maxRecordLocks
    return isFull && nextFetchOffset === endOffset ? undefined : nextFetchOffset
  }

  /**
   * Locks records for a member, and returns them. They are none if all that were read are skipped.
   * @param batches the result of a read at {@link fetchOffset}
   */
  acquire(
    memberId: string,
    batches: FetchedBatches,
    limits: AcquisitionLimits,
  ): InFlightRange[] | ErrorName {
    const settings = this.#options.settings()
    const lock = this.#newLock(memberId)
    const changes = acquire({ ...limits, inFlight: this.#inFlight, batches, lock, settings })
    const error = this.#apply(changes)
    return error === 'NONE' ? changes.filter((range) => range.lock === lock) : error
  }

  /** Applies all acknowledgements of a request for this partition, or none. */
  acknowledge(memberId: string, batches: readonly AcknowledgementBatch[]): ApiError {
    const renewed = this.#newLock(memberId)
    const changes = acknowledge(this.#inFlight, batches, renewed, this.#options.settings())
    if (!Array.isArray(changes)) return changes
    return this.#apply(changes) === 'NONE' ? NO_ERROR : apiError('COORDINATOR_NOT_AVAILABLE')
  }

  /** Releases the records of a member whose session has ended. If that fails, their locks expire. */
  release(memberId: string): void {
    this.#releaseIf((lock) => lock.memberId === memberId)
  }

  /** Stops the timer for good, although a waiting fetch may still acquire records as the broker closes. */
  close(): void {
    this.#timer.stop()
    this.#timerDueMs = -Infinity
  }

  #newLock(memberId: string): RecordLock {
    const { clock, settings } = this.#options
    return { memberId, expiresAtMs: clock.now() + settings().recordLockDurationMs }
  }

  #releaseIf(isEnded: (lock: RecordLock) => boolean): ErrorName {
    const settings = this.#options.settings()
    const ended = this.#inFlight.ranges.filter(({ lock }) => lock !== undefined && isEnded(lock))
    return this.#apply(ended.map((range) => released(range, settings)))
  }

  #apply(changes: readonly InFlightRange[], logStartOffset?: bigint): ErrorName {
    const inFlight = this.#inFlight.with(changes, logStartOffset)
    const { startOffset } = inFlight
    // Records that were never delivered need no state, unless they are skipped.
    const stateBatches = changes.filter(
      (range) =>
        range.lock === undefined &&
        range.lastOffset >= startOffset &&
        range.deliveryCount + range.deliveryState > 0,
    )
    if (stateBatches.length > 0 || startOffset !== this.#inFlight.startOffset) {
      const deliveryCompleteCount = finishedCount(inFlight.ranges, startOffset)
      const error = this.#options.store({ startOffset, deliveryCompleteCount, stateBatches })
      if (error !== 'NONE') return error
      this.#options.onAvailable()
    }
    this.#inFlight = inFlight
    this.#expireAt(firstExpiryOf(changes))
    return 'NONE'
  }

  #expireAt(dueMs: number): void {
    if (dueMs >= this.#timerDueMs) return
    const { clock } = this.#options
    this.#timerDueMs = dueMs
    this.#timer.start(Math.max(0, dueMs - clock.now()), () => {
      this.#timerDueMs = Infinity
      const nowMs = Math.max(dueMs, clock.now())
      const error = this.#releaseIf(({ expiresAtMs }) => expiresAtMs <= nowMs)
      this.#expireAt(error === 'NONE' ? firstExpiryOf(this.#inFlight.ranges) : nowMs + RETRY_MS)
    })
  }
}

/** Returns the time at which the first lock of these ranges expires, or Infinity if they have none. */
function firstExpiryOf(ranges: readonly InFlightRange[]): number {
  return ranges.reduce((first, { lock }) => Math.min(first, lock?.expiresAtMs ?? first), Infinity)
}
