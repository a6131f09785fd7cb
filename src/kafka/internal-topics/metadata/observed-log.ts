import { CorruptSnapshotError } from '../../../base/errors.ts'
import type { Batch } from '../../../records/batch.ts'
import { batchesIn } from '../../../records/batches.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import { checkedBatch } from './walk-metadata-file.ts'
import { isSnapshotFooter } from './kraft-control.ts'
import type { NewerRecords } from './newer-records.ts'
import { MetadataReplay } from './replay.ts'
import type { MetadataState } from './metadata-state.ts'

/** The end of a log: the offset after its last record, and the epoch of that record. */
export interface LogEnd {
  readonly offset: bigint
  readonly epoch: number
}

/**
 * The metadata log as a KRaft observer keeps it in memory while it fetches from the controllers. It
 * holds the state up to the high watermark, and the batches after it, which the controllers may
 * still truncate.
 *
 * Kafka: raft/KafkaRaftClient.java, image/loader/MetadataLoader.java
 */
export class ObservedLog {
  #replay = new MetadataReplay()
  #committed: LogEnd = { offset: 0n, epoch: 0 }
  #uncommitted: Batch[] = []

  /**
   * The state of all committed records. Later appends change this object, so read it before the
   * next call.
   */
  get state(): MetadataState {
    return this.#replay.state
  }

  /** The records that a newer Kafka wrote. The state lacks their unknown parts. */
  get newerRecords(): NewerRecords {
    return this.#replay.newerRecords
  }

  get committed(): LogEnd {
    return this.#committed
  }

  /** The end of all batches, committed or not, which is where the next fetch begins. */
  get end(): LogEnd {
    const last = this.#uncommitted.at(-1)
    return last === undefined ? this.#committed : endOf(last)
  }

  /**
   * Appends the batches that follow {@link end}, and replays those below the high watermark.
   * Between two steps the state may hold only a part of a change.
   * @param records the fetched batches. An incomplete last one is ignored.
   * @throws CorruptBatchError
   */
  *appendInSteps(records: Buffer, highWatermark: bigint): Steps<void> {
    for (const batch of batchesIn(Buffer.from(records))) {
      this.#uncommitted.push(checkedBatch(batch, this.end.offset))
      yield
    }
    const isCommitted = ({ lastOffset }: Batch): boolean => lastOffset < highWatermark
    const count = this.#uncommitted.findLastIndex(isCommitted) + 1
    for (const batch of this.#uncommitted.splice(0, count)) {
      yield* this.#replay.addInSteps(batch)
      this.#committed = endOf(batch)
    }
  }

  /**
   * Drops the uncommitted batches that the leader does not have.
   * @param diverging the leader's highest epoch that is not above this log's last one, and its end
   * offset on the leader
   * @returns false, with nothing changed, if committed records would have to be dropped
   */
  truncate(diverging: LogEnd): boolean {
    const isShared = (end: LogEnd): boolean =>
      end.epoch <= diverging.epoch && end.offset <= diverging.offset
    if (!isShared(this.#committed)) return false
    const firstDiverged = this.#uncommitted.findIndex((batch) => !isShared(endOf(batch)))
    if (firstDiverged !== -1) this.#uncommitted.splice(firstDiverged)
    return true
  }

  /**
   * Replaces the whole log with a snapshot. Nothing changes before the last step.
   * @param end the end of the log that the snapshot covers
   * @throws CorruptBatchError, CorruptSnapshotError; then nothing has changed
   */
  *restartInSteps(snapshot: Buffer, end: LogEnd): Steps<void> {
    const replay = new MetadataReplay()
    let expected = 0n
    let isWhole = false
    for (const batch of batchesIn(snapshot)) {
      yield* replay.addInSteps(checkedBatch(batch, expected))
      expected = batch.lastOffset + 1n
      isWhole = isSnapshotFooter(batch)
    }
    if (!isWhole) {
      throw new CorruptSnapshotError(`the metadata snapshot at offset ${end.offset} has no footer`)
    }
    this.#replay = replay
    this.#committed = end
    this.#uncommitted = []
  }
}

function endOf(batch: Batch): LogEnd {
  return { offset: batch.lastOffset + 1n, epoch: batch.partitionLeaderEpoch }
}
