import type { Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { SHARE_STATE_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import {
  readShareRecord,
  type ShareRecord,
  writeShareRecord,
} from '../../kafka/protocol/coordinator-record.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { coordinatorAppendError, coordinatorError } from '../coordinator/append.ts'
import { type CoordinatorLogReader, weightOf } from '../coordinator/log-reader.ts'
import { CoordinatorLog, type CoordinatorLogOptions } from '../coordinator/log.ts'

/** A share group and a partition that it reads. Kafka calls the pair a share partition. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: string
  readonly partition: number
}

/**
 * Returns a key as the text whose hash chooses the partition of `__share_group_state`.
 *
 * Kafka: server/share/SharePartitionKey.java, asCoordinatorKey
 */
export function coordinatorKeyOf({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}

/**
 * The partitions of `__share_group_state`: which one a share partition belongs to, and how its
 * records are written, read back and pruned.
 */
export class ShareStateLog extends CoordinatorLog {
  constructor(options: CoordinatorLogOptions) {
    super(SHARE_STATE_TOPIC, options)
  }

  /** Returns the partition that holds a key's records, or −1 if the topic does not exist. */
  partitionFor(key: SharePartitionKey): number {
    const count = this.partitionCount
    return count === 0 ? -1 : coordinatorPartition(coordinatorKeyOf(key), count)
  }

  /** Appends one record as one batch, and returns its offset or the error for the client. */
  append(partition: number, record: ShareRecord): bigint | ErrorName {
    const target = this.target(partition)
    if (typeof target === 'string') return coordinatorError(target)
    const builder = new BatchBuilder()
    builder.append(BigInt(this.clock.now()), writeShareRecord(record))
    const appended = this.replicas.append(target, builder.build() as Buffer, {
      origin: 'coordinator',
      trustsRecords: true,
    })
    return coordinatorAppendError(appended) ?? appended.baseOffset
  }

  /**
   * Deletes the records before `offset`, but never the last one. The log is synced first, because a
   * power loss must not leave the new log start without the snapshots that allowed it.
   */
  *prune(partition: number, offset: bigint | undefined): Steps<void> {
    const target = this.target(partition)
    if (typeof target === 'string' || target.writeFailure !== undefined) return
    const { log } = target
    const startOffset = offset ?? log.highWatermark - 1n
    if (startOffset <= log.logStartOffset) return
    yield* log.flushInSteps()
    if (log.isOpen) log.deleteRecords(startOffset)
  }

  /**
   * Returns a reader of a partition from its log start to its log end. It throws for a record that
   * cannot be read, because without that record a group would get finished records again.
   * @param onRecord receives each record with its offset, and its cost for the loader
   */
  reader(
    partition: number,
    onRecord: (record: ShareRecord | undefined, offset: bigint, weight: number) => void,
  ): CoordinatorLogReader {
    return this.readerOf(partition, () => 'log_end', {
      onBatch: (batch) => {
        batch.ensureValid()
        return !batch.isControl
      },
      onRecord: (_, { key, value, offset }) =>
        onRecord(
          key === null ? undefined : readShareRecord({ key, value }),
          offset,
          weightOf({ key, value }),
        ),
    })
  }
}
