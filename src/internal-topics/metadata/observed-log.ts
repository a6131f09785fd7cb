import { CorruptSnapshotError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchesIn } from '../../records/batches.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { checkedBatch } from './file.ts'
import { isSnapshotFooter } from './kraft-control.ts'
import type { NewerRecords } from './newer-records.ts'
import { MetadataReplay } from './replay.ts'
import type { MetadataState } from './state.ts'

/** Where a log ends: the offset after its last record, and the epoch of that record. */
export interface LogEnd {
  readonly offset: bigint
  readonly epoch: number
}

/**
 * The metadata log of a quorum in memory, as far as one who follows it needs it: the state up to the high watermark, and the
 * batches after it, which the controllers may still take back.
 *
 * Kafka: raft/KafkaRaftClient.java, image/loader/MetadataLoader.java
 */
export class ObservedLog {
  #replay = new MetadataReplay()
  #committed: LogEnd = { offset: 0n, epoch: 0 }
  #uncommitted: Batch[] = []

  /** Of all committed records. Replayed into: read it before the next call. */
  get state(): MetadataState {
    return this.#replay.state
  }

  /** Records that a newer Kafka wrote; the state leaves out what is unknown in them. */
  get newerRecords(): NewerRecords {
    return this.#replay.newerRecords
  }

  get committed(): LogEnd {
    return this.#committed
  }

  /** Where the next records are expected. */
  get end(): LogEnd {
    const last = this.#uncommitted.at(-1)
    return last === undefined ? this.#committed : endOf(last)
  }

  /**
   * Adds what follows {@link end}, and replays what is below the high watermark. Between its steps the state may have a part of a change.
   * @param records whole batches; an incomplete last one is left out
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
   * Drops what the leader does not have.
   * @param diverging the greatest epoch up to our last one that the leader knows, and where it ends there
   * @returns false if committed records would have to go; then nothing has changed
   */
  truncate(diverging: LogEnd): boolean {
    const isShared = (end: LogEnd): boolean =>
      end.epoch <= diverging.epoch && end.offset <= diverging.offset
    if (!isShared(this.#committed)) return false
    const firstForeign = this.#uncommitted.findIndex((batch) => !isShared(endOf(batch)))
    if (firstForeign !== -1) this.#uncommitted.splice(firstForeign)
    return true
  }

  /**
   * Begins again with a snapshot. Nothing changes before its last step.
   * @param end of the log that the snapshot stands for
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
