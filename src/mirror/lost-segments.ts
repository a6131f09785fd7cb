import { join } from 'node:path'
import { highest } from '../base/collections/highest.ts'
import type { BatchFetcher } from '../kafka/client/batch-fetcher.ts'
import { GAP_MARK_MODIFIED_MS } from '../kafka/internal-topics/placement/compaction.ts'
import type { Batch } from '../records/batch.ts'
import { MAX_OFFSET_DELTA } from '../records/layout.ts'
import {
  batchFrom,
  CLEANED_SUFFIX,
  diskFileSystem as fs,
  type EpochEntry,
  knownEpochs,
  logFileName,
  offsetIndexFileName,
  type OpenFile,
  restoreModified,
  segmentBases,
  timeIndexFileName,
  txnIndexFileName,
} from '../storage/index.ts'

/** Kafka's default of `segment.bytes`. */
const MAX_SEGMENT_BYTES = 1024 ** 3

/**
 * A segment that is being written. Its file has the suffix `.cleaned`, which a log's loader
 * removes, so that a crash leaves no half-written segment.
 */
interface Draft {
  readonly base: bigint
  readonly file: OpenFile
  bytes: number
}

/**
 * Fills a gap in a closed log of a mirror with batches that are fetched from the cluster again:
 * call `fetch`, and then `place`. The new segments get no indexes, which the next opening builds.
 */
export class LostSegments {
  readonly #dir: string
  readonly #gapStart: bigint
  readonly #epochs: readonly EpochEntry[]
  readonly #drafts: Draft[] = []
  /** Whether the cluster has no records at some of the fetched offsets, as after compaction. */
  skipsOffsets = false

  constructor(dir: string, gapStart: bigint) {
    this.#dir = dir
    this.#gapStart = gapStart
    this.#epochs = knownEpochs(fs, dir)
  }

  /**
   * Writes the batches from `from` (included) to `to` (excluded) into draft segments. It stops at
   * the first batch that does not belong to the log's history, because it has another leader epoch
   * or reaches past `to`.
   * @returns the offset below which the drafts have all that the cluster has
   */
  async fetch(
    batches: BatchFetcher,
    { from, to }: { readonly from: bigint; readonly to: bigint },
  ): Promise<bigint> {
    let [next, end] = [from, to]
    try {
      for (let found = await batches.next(); found !== undefined; found = await batches.next()) {
        if (found.kind !== 'batch') continue
        if (found.error !== undefined) throw found.error
        const { batch } = found
        batch.ensureValid()
        if (batch.baseOffset >= to) break
        if (batch.lastOffset >= to || !this.#hadEpochOf(batch)) {
          end = next
          break
        }
        this.#append(batch.baseOffset < from ? batchFrom(batch, from) : batch, next)
        // The batch has fewer records than there are offsets from `next` to its end.
        this.skipsOffsets ||= (batch.count ?? Infinity) <= batch.lastOffset - next
        next = batch.lastOffset + 1n
      }
      // An empty segment, as the cleaner leaves it, shows that the cluster lacks the last offsets too.
      if (next < end) this.#begin(next)
      this.skipsOffsets ||= next < end
      for (const { file } of this.#drafts) file.sync()
    } finally {
      batches.close()
      for (const { file } of this.#drafts) file.close()
    }
    return end
  }

  /**
   * Whether the log had the batch's leader epoch at that offset. After an unclean election, the
   * cluster has other records at the same offsets.
   */
  #hadEpochOf({ lastOffset, partitionLeaderEpoch: epoch }: Batch): boolean {
    const listed = this.#epochs.findLast(({ startOffset }) => startOffset <= lastOffset)
    return epoch < 0 || listed === undefined || listed.epoch === epoch
  }

  #append({ buffer, lastOffset }: Batch, next: bigint): void {
    const last = this.#drafts.at(-1)
    const fits =
      last !== undefined &&
      last.bytes + buffer.length <= MAX_SEGMENT_BYTES &&
      lastOffset - last.base <= MAX_OFFSET_DELTA
    // A new segment begins where the previous batch ended, so that no gap lies between segments,
    // unless the relative offsets would then overflow.
    const draft = fits ? last : this.#begin(highest(next, lastOffset - BigInt(MAX_OFFSET_DELTA)))
    draft.file.write(buffer, draft.bytes)
    draft.bytes += buffer.length
  }

  #begin(base: bigint): Draft {
    fs.remove(this.#draftPath(base))
    const draft = { base, file: fs.open(this.#draftPath(base), 'create-new'), bytes: 0 }
    this.#drafts.push(draft)
    return draft
  }

  /** Makes the fetched segments part of the log. */
  place(): void {
    const dir = this.#dir
    const [first] = this.#drafts
    // A segment that lost its end still has index entries for the offsets that the new segments
    // hold.
    const before = segmentBases(fs, dir).findLast((base) => base < this.#gapStart)
    if (before !== undefined && first?.base === this.#gapStart) this.#removeIndexes(before)
    for (const { base, bytes } of this.#drafts) {
      // The fixed modification time marks the segment as empty on purpose.
      if (bytes === 0) restoreModified(fs, this.#draftPath(base), GAP_MARK_MODIFIED_MS)
      this.#removeIndexes(base)
      fs.rename(this.#draftPath(base), join(dir, logFileName(base)))
    }
    fs.syncDirectory(dir)
  }

  #removeIndexes(base: bigint): void {
    for (const nameOf of [offsetIndexFileName, timeIndexFileName, txnIndexFileName])
      fs.remove(join(this.#dir, nameOf(base)))
  }

  #draftPath(base: bigint): string {
    return join(this.#dir, logFileName(base) + CLEANED_SUFFIX)
  }
}
