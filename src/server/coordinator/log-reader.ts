/**
 * Reads the records of a coordinator's partition for server/coordinator/loader.ts. Each call reads
 * one slice, which is a bounded number of records, so that a large partition does not block the
 * event loop.
 */
import type { Batch, ReadRecordsOptions } from '../../records/batch.ts'
import { batchAt, offsetAfter } from '../../records/batches.ts'
import type { LogRecord } from '../../records/record.ts'
import { withDecompressed, type BatchCodecs } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/** One KiB of a large record takes about as long to replay as this many small records. */
const RECORDS_PER_KIB = 16

/**
 * Returns the cost of replaying a record, measured in small records. The size matters because one
 * record may list thousands of partitions.
 */
export function weightOf({
  key,
  value,
}: {
  readonly key: Buffer | null
  readonly value: Buffer | null
}): number {
  return 1 + RECORDS_PER_KIB * Math.floor(((key?.length ?? 0) + (value?.length ?? 0)) / 1024)
}

/**
 * The source of a partition's batches, and the callbacks that replay them. A batch or record is
 * valid only during the call that receives it.
 */
export interface PartitionReplay {
  /**
   * Returns the batches from `startOffset` on, or from the log start if that is undefined. Returns
   * undefined if this broker does not serve the partition.
   */
  batches(startOffset: bigint | undefined): Iterable<Batch> | undefined
  /**
   * Returns whether the batch's records are to be passed to `onRecord`. A skipped batch counts as
   * one record of the slice.
   */
  onBatch(batch: Batch): boolean
  onRecord(batch: Batch, record: LogRecord): void
}

/** Reads a partition of a coordinator's topic once, a slice at a time. A slice may end inside a batch. */
export class CoordinatorLogReader {
  readonly #replay: PartitionReplay
  readonly #codecs: BatchCodecs
  #nextOffset: bigint | undefined
  /**
   * The remaining steps of the batch in which the last slice ended, or undefined if it ended
   * between batches.
   */
  #currentBatch: Steps<void> | undefined
  /** The weight of the records that the current slice may still read. */
  #remainingWeight = 0
  #isUnpacking = false
  /** Starts the decompression that is waiting for {@link unpack}, if there is one. */
  #beginUnpacking: (() => void) | undefined

  /** @param codecs returns the codecs that decompress large batches in another thread */
  constructor(replay: PartitionReplay, codecs: () => BatchCodecs) {
    this.#replay = replay
    this.#codecs = {
      compress: (...batch) => codecs().compress(...batch),
      decompress: async (...batch) => {
        await new Promise<void>((resolve) => (this.#beginUnpacking = resolve))
        return codecs().decompress(...batch)
      },
    }
  }

  /**
   * Reads a slice. The slice ends early at a batch that is so large that another thread must
   * decompress it: see {@link unpack}.
   * @param records the size of the slice, counted by {@link weightOf}. The slice includes the
   * record that reaches this number. With Infinity, the whole partition is read, and decompressed
   * in this thread.
   * @returns whether the end of the partition was reached
   */
  read(records: number): boolean {
    this.#remainingWeight = records
    if (!this.#continueBatch()) return false
    for (const batch of this.#replay.batches(this.#nextOffset) ?? []) {
      if (this.#remainingWeight <= 0) return false
      const [next, least] = [offsetAfter(batch), (this.#nextOffset ?? -1n) + 1n]
      // Always advance, so that a batch with a damaged offset cannot make the reader loop.
      this.#nextOffset = next > least ? next : least
      if (!this.#replay.onBatch(batch)) {
        this.#remainingWeight--
        continue
      }
      // A slice can end inside any batch but a single uncompressed record, so the others are
      // copied.
      const lastingBatch =
        batch.count === 1 && batch.compressionType === 'none' ? batch : copyOf(batch)
      const codecs = records === Infinity ? undefined : this.#codecs
      this.#currentBatch = withDecompressed(lastingBatch, codecs, (options) =>
        this.#records(lastingBatch, options),
      )
      if (!this.#continueBatch()) return false
    }
    return true
  }

  /** Whether {@link read} is waiting for another thread to decompress a batch. */
  get isUnpacking(): boolean {
    return this.#isUnpacking
  }

  /**
   * Lets another thread decompress the batch that {@link read} is waiting for. The result may take
   * 128 MiB, so the loader allows this for one partition at a time.
   */
  unpack(): void {
    this.#beginUnpacking?.()
    this.#beginUnpacking = undefined
  }

  *#records(batch: Batch, options: ReadRecordsOptions): Steps<void> {
    for (const record of batch.records(options)) {
      while (this.#remainingWeight <= 0) yield
      this.#remainingWeight -= weightOf(record)
      this.#replay.onRecord(batch, record)
    }
  }

  /**
   * Continues the batch that has been started, if any, and returns whether it has been read to its
   * end.
   */
  #continueBatch(): boolean {
    if (this.#isUnpacking) return false
    const step = this.#currentBatch?.next()
    if (step === undefined || step.done === true) {
      this.#currentBatch = undefined
      return true
    }
    // A step yields a promise when it waits for another thread to decompress the batch.
    if (step.value instanceof Promise) {
      this.#isUnpacking = true
      void step.value.then(() => (this.#isUnpacking = false))
    }
    return false
  }
}

/** Copies a batch out of the log's read buffer, so that it stays valid until a later slice. */
function copyOf({ buffer, place }: Batch): Batch {
  return batchAt(Buffer.from(buffer), place.file, place.position)
}
