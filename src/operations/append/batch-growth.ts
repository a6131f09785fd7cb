/**
 * Decides the size of the batches that an append builds, if the user has given no `--batch-size`.
 * Batches begin at Kafka's default size, and grow while a large input is ready faster than it is
 * written. All sizes count the bytes before compression.
 */
import { performance } from '../../base/platform/timers.ts'
import type { BatchLimit } from '../../storage/index.ts'

/**
 * The size of a batch that does not grow, which is the default of `batch.size` in Kafka's producer.
 */
export const DEFAULT_BATCH_BYTES = 16_384

/**
 * The memory that the open batches of all partitions share. Each partition still gets at least the
 * default size.
 */
const OPEN_BYTES = 4 * 1024 * 1024
/**
 * A codec enlarges data that it cannot compress. This factor and the framing bytes below bound that
 * for all codecs, of which snappy adds the most.
 */
const CODEC_GROWTH = 1.2
const CODEC_FRAMING_BYTES = 64

/**
 * The size to which batches grow in a directory. A reader of one record must read and check its
 * whole batch, so larger batches would slow reads more than they speed up the append.
 */
const DIR_BATCH_BYTES = 48 * 1024
/**
 * The batches in a directory grow only after this much input, so that a small log always has
 * batches of the default size.
 */
const SMALL_INPUT_BYTES = 8 * 1024 * 1024
/** A pipe counts as fast while each {@link FAST_BYTES} of its input arrive within this time. */
const FAST_MS = 1000
const FAST_BYTES = 1024 * 1024

/** Returns the largest size that a batch of `bytes` can have after compression with any codec. */
export function compressedLimit(bytes: number): number {
  return Math.ceil(bytes * CODEC_GROWTH) + CODEC_FRAMING_BYTES
}

/**
 * Returns the size up to which batches grow, for both a directory and a cluster.
 * @param topic.wantedBytes the best size for the destination
 * @param topic.acceptedBytes the largest batch that the destination accepts
 * @param topic.partitions the number of partitions that are written at the same time
 */
export function grownBatchBytes(topic: {
  readonly wantedBytes: number
  readonly acceptedBytes: number
  readonly partitions: number
}): number {
  const share = Math.max(DEFAULT_BATCH_BYTES, OPEN_BYTES / topic.partitions)
  // Leave room for a codec's overhead in any case, because the leader may compress a batch even if
  // the producer does not.
  const accepted = (topic.acceptedBytes - CODEC_FRAMING_BYTES) / CODEC_GROWTH
  return Math.max(1, Math.floor(Math.min(topic.wantedBytes, share, accepted)))
}

export interface BatchGrowthOptions {
  /** The size of `--batch-size`. If it is given, batches do not grow. */
  readonly batchBytes?: number | undefined
  /**
   * Whether the input arrives over time, as from a pipe. Readers may be waiting for its records, so
   * its batches grow only while it is fast. For other input, no size depends on timing.
   */
  readonly isLive?: boolean | undefined
}

/**
 * Decides the sizes of the batches that one command writes to a directory. All partitions of the
 * command share one instance.
 */
export class BatchGrowth {
  readonly #options: BatchGrowthOptions
  #partitions = 0
  #doneBytes = 0
  #isFast = true
  /** The time and the byte count at which the current measurement of a pipe's speed began. */
  #since = { ms: performance.now(), bytes: 0 }

  constructor(options: BatchGrowthOptions) {
    this.#options = options
  }

  /**
   * Registers one more partition, and returns the limit for its batches.
   * @param storedBytes the largest batch that the partition's log accepts
   * @param decompressedBytes the largest size to which the log decompresses a batch
   */
  limitFor(storedBytes: number, decompressedBytes: number): BatchLimit {
    const { batchBytes } = this.#options
    const enoughBytes = Math.min(batchBytes ?? DEFAULT_BATCH_BYTES, storedBytes)
    const acceptedBytes = Math.min(storedBytes, decompressedBytes)
    this.#partitions++
    let [partitions, grownBytes] = [0, 0]
    const maxBytes = (): number => {
      if (batchBytes !== undefined || this.#doneBytes < SMALL_INPUT_BYTES || !this.#isFast)
        return enoughBytes
      // The grown size is cached, because with several partitions this function is called for each
      // record.
      if (partitions !== this.#partitions) {
        partitions = this.#partitions
        grownBytes = grownBatchBytes({ wantedBytes: DIR_BATCH_BYTES, acceptedBytes, partitions })
      }
      return Math.max(enoughBytes, grownBytes)
    }
    return { enoughBytes, maxBytes, onProgress: (bytes) => this.#onProgress(bytes) }
  }

  #onProgress(finishedBytes: number): void {
    const bytes = (this.#doneBytes += finishedBytes)
    if (this.#options.isLive !== true) return
    const ms = performance.now()
    const isLate = ms - this.#since.ms > FAST_MS
    // A measurement ends when either its time or its bytes are used up, and the pipe is fast if the
    // bytes came first.
    if (!isLate && bytes - this.#since.bytes < FAST_BYTES) return
    this.#isFast = !isLate
    this.#since = { ms, bytes }
  }
}
