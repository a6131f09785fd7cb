import type { Steps } from '../../base/concurrency/steps.ts'
import {
  cleanableRange,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type ConfigProperties,
  isWorthCleaning,
  type PartitionWriter,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../storage/index.ts'
import { checkpointedOffset, writeCheckpointedOffset } from '../repair/writer-pass.ts'

/** Whether a program's configs ask for retention or compaction. */
export function asksForCleanup(config: ConfigProperties): boolean {
  const limits = [config['retention.ms'], config['retention.bytes']]
  return asksForCompaction(config) || limits.some((limit) => Number(limit) >= 0)
}

export function asksForCompaction(config: ConfigProperties): boolean {
  return config['cleanup.policy']?.includes('compact') === true
}

/** Runs the retention and the compaction that a program has asked for. */
export class Cleanup {
  readonly #writer: PartitionWriter
  readonly #compacts: boolean
  /** Where the last compaction has ended. Only a log directory stores it. */
  #checkpoint: bigint | undefined

  constructor(writer: PartitionWriter, config: ConfigProperties) {
    this.#writer = writer
    this.#compacts = asksForCompaction(config)
  }

  /** Makes the next compaction look at the records that replace truncated ones. */
  onTruncated(): void {
    this.#checkpoint = undefined
  }

  *run(now: bigint): Steps<void> {
    yield* this.#writer.log.deleteOldSegmentsInSteps(Infinity)
    yield this.#writer.log.pending
    if (this.#compacts) yield* this.#compact(now)
  }

  *#compact(now: bigint): Steps<void> {
    const writer = this.#writer
    const { log } = writer
    const checkpoint =
      this.#checkpoint ?? checkpointedOffset(log.fs, writer, CLEANER_OFFSET_CHECKPOINT_NAME)
    const range = cleanableRange(log, { checkpoint, now })
    if (!(yield* isWorthCleaning(log, range, { checkpoint, now }))) return
    // The cleaner would give damaged records a new checksum.
    for (const batch of log.batches({
      startOffset: 0n,
      endOffset: range.firstUncleanableOffset,
      reuseBuffer: true,
    })) {
      batch.ensureValid()
      yield
    }
    // A recovery of compacted segments would miss the markers that have expired.
    writeCheckpointedOffset(log.fs, writer, RECOVERY_POINT_CHECKPOINT_NAME, log.recoveryPoint)
    this.#checkpoint = (yield* log.cleanInSteps(range))?.endOffset
    if (this.#checkpoint !== undefined)
      writeCheckpointedOffset(log.fs, writer, CLEANER_OFFSET_CHECKPOINT_NAME, this.#checkpoint)
  }
}
