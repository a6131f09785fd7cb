import { refusal } from '../../kafka/client/refusal.ts'
import {
  type PartitionCopyOptions,
  type LeaderRange,
  PartitionCopy,
} from '../../kafka/client/replica-fetcher/partition-copy.ts'
import { divergingEpochOf } from '../../kafka/client/replica-fetcher/replica-fetch.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { CorruptBatchError, KafkatsError } from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { PartitionData } from '../../kafka/protocol/messages/fetch-response.ts'
import { runInBackground } from '../scheduling/background.ts'

export interface FollowerReplicaOptions extends PartitionCopyOptions {
  /** Called when the disk of the replica has failed. */
  readonly onFatal: (error: unknown) => void
  readonly onHighWatermark: () => void
  /**
   * Called after the log was truncated to remove records that the leader does not have. It ended at
   * `from`, and ends at `to`.
   */
  readonly onTruncated: (from: bigint, to: bigint) => void
}

/** A partition that this broker follows. Unlike a plain copy it keeps the leader's high watermark, up to which it serves consumers. */
export class FollowerReplica extends PartitionCopy {
  readonly #options: FollowerReplicaOptions
  /**
   * The log end offset before the truncation that is under way. A long truncation lowers the end in
   * several steps.
   */
  #endBeforeTruncation: bigint | undefined

  constructor(options: FollowerReplicaOptions) {
    const prepareTruncation = (
      offset: bigint,
      isWanted: () => boolean,
    ): Promise<void> | undefined => {
      this.#endBeforeTruncation ??= options.log.logEndOffset
      // A long truncation is done in steps, so that other work can run. If it needs none, the
      // caller continues without waiting.
      const steps = this.#eachOnDisk(options.log.approachTruncation(offset, isWanted))
      const first = steps.next()
      if (first.done === true) return undefined
      return Promise.resolve(first.value).then(() => runInBackground(steps, () => false))
    }
    super({ ...options, prepareTruncation, endsAtSync: true })
    this.#options = options
  }

  override applyResponse(data: PartitionData): number {
    return this.#onDisk(() => {
      const bytes = super.applyResponse(data)
      const { log } = this
      // The records left after a truncation may still differ from the leader's, so its high
      // watermark does not apply yet.
      if (divergingEpochOf(data) !== undefined) this.#reportTruncation()
      // After an election the leader's high watermark may be lower for a while.
      else if (data.highWatermark !== log.highWatermark) log.updateHighWatermark(data.highWatermark)
      return bytes
    })
  }

  override outOfRange(range: LeaderRange): void {
    this.#onDisk(() => super.outOfRange(range))
    this.#reportTruncation()
  }

  #reportTruncation(): void {
    const [from = 0n, to] = [this.#endBeforeTruncation, this.log.logEndOffset]
    this.#endBeforeTruncation = undefined
    if (to < from) this.#options.onTruncated(from, to)
  }

  *#eachOnDisk(steps: Steps<void>): Steps<void> {
    for (;;) {
      const step = this.#onDisk(() => steps.next())
      if (step.done === true) return
      yield step.value
    }
  }

  /**
   * Runs work on the log, and reports a changed high watermark. After a damaged batch or a failure
   * of the machine, the error is thrown so that the batch is fetched again. A storage error also
   * takes the log directory offline.
   */
  #onDisk<T>(work: () => T): T {
    const before = this.log.highWatermark
    try {
      const result = work()
      if (this.log.highWatermark !== before) this.#options.onHighWatermark()
      return result
    } catch (error) {
      if (error instanceof CorruptBatchError) throw error
      if (isMachineFailure(error) && this.log.isOpen)
        throw refusal('KAFKA_STORAGE_ERROR', messageOf(error), { cause: error })
      const { kafkaError: name = 'UNKNOWN_SERVER_ERROR' } =
        error instanceof KafkatsError ? error : { kafkaError: 'KAFKA_STORAGE_ERROR' as const }
      if (name === 'KAFKA_STORAGE_ERROR') this.#options.onFatal(error)
      throw refusal(name, messageOf(error), { cause: error })
    }
  }
}
