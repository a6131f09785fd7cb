import { runAtOnce, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { BatchCodecs } from '../segments/unpacking.ts'
import type { TopicPartition } from './managed-log.ts'

/**
 * The periodic work on the logs of a broker. Each job has two forms. `jobInSteps` does nothing until its steps are taken, so
 * that a server can respond to requests between them. `job` does the work when it is called; the steps that some return only
 * deliver the result.
 *
 * One log that fails does not stop the others: the first failure is thrown when all had their turn.
 */
export abstract class MaintainedLogs {
  abstract removeDeletedInSteps(): Steps<void>
  abstract removeAllDeletedInSteps(): Steps<void>
  abstract flushDirtyInSteps(): Steps<void>
  abstract deleteOldSegmentsInSteps(): Steps<number>
  abstract cleanDirtyInSteps(codecs?: BatchCodecs): Steps<readonly string[]>
  abstract removeExpiredProducersInSteps(): Steps<void>
  abstract makeSpaceInSteps(partition: TopicPartition, logStartOffset: bigint): Steps<boolean>

  /**
   * Removes the directories of deleted partitions whose `file.delete.delay.ms` is over.
   * @param options.all removes the others, too
   */
  removeDeleted(options: { readonly all?: boolean | undefined } = {}): Steps<void> {
    return options.all === true ? this.removeAllDeleted() : runAtOnce(this.removeDeletedInSteps())
  }

  /** Removes the directories of all deleted partitions. */
  removeAllDeleted(): Steps<void> {
    return runAtOnce(this.removeAllDeletedInSteps())
  }

  /** Flushes the logs whose `flush.ms` is over. */
  flushDirty(): void {
    runAtOnce(this.flushDirtyInSteps())
  }

  /** Applies retention to every log. The result is the number of segments that were deleted. */
  deleteOldSegments(): Steps<number> {
    return runAtOnce(this.deleteOldSegmentsInSteps())
  }

  /**
   * Compacts the logs that are dirty enough or overdue, the dirtiest first. The result has their `topic-partition`.
   * @param codecs compress and decompress large batches in another thread
   */
  cleanDirty(codecs?: BatchCodecs): Steps<readonly string[]> {
    return runAtOnce(this.cleanDirtyInSteps(codecs))
  }

  /** Forgets the producers that have not written for `producer.id.expiration.ms`. */
  removeExpiredProducers(): void {
    runToCompletion(this.removeExpiredProducersInSteps())
  }

  /**
   * Moves the start of a log that can only be read because the disk is full. The segments below it are removed, and the log is
   * opened again in the space that they had. The result is whether it can be written now.
   */
  makeSpace(partition: TopicPartition, logStartOffset: bigint): Steps<boolean> {
    return runAtOnce(this.makeSpaceInSteps(partition, logStartOffset))
  }
}
