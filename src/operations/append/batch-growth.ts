/** Decides how far the batches of an append grow while input waits, if the user has given no size. All sizes count before compression. */
import { performance } from '../../base/platform/timers.ts'
import type { BatchLimit } from '../../storage/index.ts'

/** The size of a batch that does not grow. */
export const DEFAULT_BATCH_BYTES = 16_384

/** The open batches of all partitions share so much, but each has at least the default size. */
const OPEN_BYTES = 4 * 1024 * 1024
/** A codec makes data larger that it cannot compress. These bound that for all codecs; snappy adds the most. */
const CODEC_GROWTH = 1.2
const CODEC_FRAMING_BYTES = 64

/** A reader of one record reads and checks its whole batch. Larger batches would slow it more than they speed up the append. */
const FOLDER_BATCH_BYTES = 48 * 1024
/** The batches in a directory grow only after so much of the input, so a small log does not depend on this rule. */
const SMALL_INPUT_BYTES = 8 * 1024 * 1024
/** The input of a pipe counts as waiting while each {@link FAST_BYTES} of it take at most this long. */
const FAST_MS = 1000
const FAST_BYTES = 1024 * 1024

/** How large a batch of so many bytes can become by compression. */
export function compressedLimit(bytes: number): number {
  return Math.ceil(bytes * CODEC_GROWTH) + CODEC_FRAMING_BYTES
}

/**
 * The size up to which batches grow, in a directory and for a cluster.
 * @param topic.wantedBytes the best size for the destination
 * @param topic.acceptedBytes the largest batch that it stores
 * @param topic.partitions how many are written to at the same time
 */
export function grownBatchBytes(topic: {
  readonly wantedBytes: number
  readonly acceptedBytes: number
  readonly partitions: number
}): number {
  const share = Math.max(DEFAULT_BATCH_BYTES, OPEN_BYTES / topic.partitions)
  // The leader may compress a batch even if the producer does not.
  const accepted = (topic.acceptedBytes - CODEC_FRAMING_BYTES) / CODEC_GROWTH
  return Math.max(1, Math.floor(Math.min(topic.wantedBytes, share, accepted)))
}

export interface FolderGrowthOptions {
  /** The size that the user has given. Batches do not grow beyond it. */
  readonly batchBytes?: number | undefined
  /** Readers wait for the records of a pipe, so its batches grow only while it is fast. Otherwise no size depends on time. */
  readonly isLive?: boolean | undefined
}

/** The sizes of the batches that one command writes to a directory, in all its partitions. */
export class FolderGrowth {
  readonly #options: FolderGrowthOptions
  #partitions = 0
  #doneBytes = 0
  #isFast = true
  /** Where the present measurement of a pipe has begun. */
  #since = { ms: performance.now(), bytes: 0 }

  constructor(options: FolderGrowthOptions) {
    this.#options = options
  }

  /**
   * The limit for one more partition.
   * @param storedBytes the largest batch that its log stores
   * @param decompressedBytes the most that the log decompresses
   */
  limitFor(storedBytes: number, decompressedBytes: number): BatchLimit {
    const { batchBytes } = this.#options
    const enoughBytes = Math.min(batchBytes ?? DEFAULT_BATCH_BYTES, storedBytes)
    const acceptedBytes = Math.min(storedBytes, decompressedBytes)
    this.#partitions++
    let [partitions, grown] = [0, 0]
    const maxBytes = (): number => {
      if (batchBytes !== undefined || this.#doneBytes < SMALL_INPUT_BYTES || !this.#isFast)
        return enoughBytes
      // A topic with several partitions asks for each record.
      if (partitions !== this.#partitions) {
        partitions = this.#partitions
        grown = grownBatchBytes({ wantedBytes: FOLDER_BATCH_BYTES, acceptedBytes, partitions })
      }
      return Math.max(enoughBytes, grown)
    }
    return { enoughBytes, maxBytes, onProgress: (bytes) => this.#onProgress(bytes) }
  }

  #onProgress(finishedBytes: number): void {
    const bytes = (this.#doneBytes += finishedBytes)
    if (this.#options.isLive !== true) return
    const ms = performance.now()
    const isLate = ms - this.#since.ms > FAST_MS
    if (!isLate && bytes - this.#since.bytes < FAST_BYTES) return
    this.#isFast = !isLate
    this.#since = { ms, bytes }
  }
}
