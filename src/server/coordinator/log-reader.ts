import type { Batch, ReadRecordsOptions } from '../../records/batch.ts'
import { batchAt, offsetAfter } from '../../records/batches.ts'
import type { LogRecord } from '../../records/record.ts'
import { withUnpacked, type BatchCodecs } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/** One KiB of a large record takes about as long to replay as this many small records. */
const RECORDS_PER_KIB = 16

/** How many small records a record counts for in a slice. One record may list thousands of partitions. */
export function weightOf({
  key,
  value,
}: {
  readonly key: Buffer | null
  readonly value: Buffer | null
}): number {
  return 1 + RECORDS_PER_KIB * Math.floor(((key?.length ?? 0) + (value?.length ?? 0)) / 1024)
}

/** A partition of a coordinator's topic, and what to do with its batches. Batches and records are valid during a call only. */
export interface Replay {
  /** @param startOffset undefined for the log start @returns undefined if the partition is not served */
  batches(startOffset: bigint | undefined): Iterable<Batch> | undefined
  /** @returns whether it has records that are wanted; if not it counts as one record */
  onBatch(batch: Batch): boolean
  onRecord(batch: Batch, record: LogRecord): void
}

/** Reads a partition of a coordinator's topic once, a slice at a time. A slice may end inside a batch. */
export class CoordinatorLogReader {
  readonly #replay: Replay
  readonly #codecs: BatchCodecs
  #nextOffset: bigint | undefined
  /** Of the batch in which the last slice has ended. */
  #rest: Steps<void> | undefined
  /** Records that this slice may still read. */
  #left = 0
  #isUnpacking = false
  #beginUnpacking: (() => void) | undefined

  /** @param codecs for batches that unpack to much */
  constructor(replay: Replay, codecs: () => BatchCodecs) {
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
   * Reads a slice. It also ends before a batch that unpacks to much: see {@link unpack}.
   * @param records the slice ends with the record that reaches this number, counted by {@link weightOf}. With Infinity all is
   *   unpacked in this thread.
   * @returns whether the end is reached
   */
  read(records: number): boolean {
    this.#left = records
    if (!this.#endBatch()) return false
    for (const batch of this.#replay.batches(this.#nextOffset) ?? []) {
      if (this.#left <= 0) return false
      const [next, least] = [offsetAfter(batch), (this.#nextOffset ?? -1n) + 1n]
      // A damaged offset must not lead back.
      this.#nextOffset = next > least ? next : least
      if (!this.#replay.onBatch(batch)) {
        this.#left--
        continue
      }
      const own = batch.count === 1 && batch.compressionType === 'none' ? batch : copyOf(batch)
      const codecs = records === Infinity ? undefined : this.#codecs
      this.#rest = withUnpacked(own, codecs, (options) => this.#records(own, options))
      if (!this.#endBatch()) return false
    }
    return true
  }

  /** Whether {@link read} waits for another thread. */
  get isUnpacking(): boolean {
    return this.#isUnpacking
  }

  /** Lets another thread unpack the batch that {@link read} waits for. It may take 128 MiB, so one partition at a time is allowed to. */
  unpack(): void {
    this.#beginUnpacking?.()
    this.#beginUnpacking = undefined
  }

  *#records(batch: Batch, options: ReadRecordsOptions): Steps<void> {
    for (const record of batch.records(options)) {
      while (this.#left <= 0) yield
      this.#left -= weightOf(record)
      this.#replay.onRecord(batch, record)
    }
  }

  /** Goes on with the batch that was begun. @returns whether it is read to its end */
  #endBatch(): boolean {
    if (this.#isUnpacking) return false
    const step = this.#rest?.next()
    if (step === undefined || step.done === true) {
      this.#rest = undefined
      return true
    }
    if (step.value instanceof Promise) {
      this.#isUnpacking = true
      void step.value.then(() => (this.#isUnpacking = false))
    }
    return false
  }
}

function copyOf({ buffer, place }: Batch): Batch {
  return batchAt(Buffer.from(buffer), place.file, place.position)
}
