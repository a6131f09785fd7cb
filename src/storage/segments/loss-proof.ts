/**
 * Detects lost records from a partition's own files. A gap in the offsets is normal after
 * compaction, but an index or a producer snapshot that names offsets which no segment holds can
 * prove that they were lost. `Log` uses this to throw instead of silently skipping them.
 */
import { closeAfter } from '../../base/close-after.ts'
import { countWhile, firstAbove } from '../../base/collections/binary-search.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  DELETED_SUFFIX,
  LOG_SUFFIX,
  logFileName,
  OFFSET_INDEX_SUFFIX,
  offsetIndexFileName,
  offsetsOfFiles,
  PARTITION_LOCK_NAME,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  timeIndexFileName,
  txnIndexFileName,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { endsInZeroSlot } from '../files/zeros.ts'
import { OffsetIndex, type OffsetPosition } from './offset-index.ts'
import { type GoodEnd, isTornTail, type LogEvent } from './log-walk.ts'
import { judgeEnd, judgeGap, UNKNOWN_GAP } from './loss-rules.ts'
import { TIME_INDEX_ENTRY_BYTES, TimeIndex } from './time-index.ts'

/** The evidence in the file names of a partition directory. */
export interface LossEvidenceFiles {
  /**
   * The base offsets of the segments that have an offset index but no `.log`, in ascending order.
   */
  readonly lostSegments: readonly bigint[]
  /** The offset of the newest producer snapshot. The log once ended there. */
  readonly newestSnapshot?: bigint | undefined
  /**
   * Whether the partition's lock file exists, so that a writer has the log open or has crashed with
   * it.
   */
  readonly isLocked?: boolean
}

/**
 * A range of offsets that a log's own files name, but that no segment holds. Both ends are
 * included.
 */
export interface ProvenLoss {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** The file that shows the loss. */
  readonly file: string
  readonly message: string
}

/**
 * Extracts the evidence from the names in a partition directory.
 * @param logStartOffset the stored log start offset; the segments below it were deleted on purpose
 */
export function lossEvidenceIn(names: readonly string[], logStartOffset = 0n): LossEvidenceFiles {
  const offsetsOf = (suffix: string): bigint[] => offsetsOfFiles(names, suffix)
  const bases = offsetsOf(LOG_SUFFIX)
  // Retention and compaction rename a `.log` before its indexes, so a `.log.deleted` explains an
  // index too.
  const known = new Set([...bases, ...offsetsOf(LOG_SUFFIX + DELETED_SUFFIX)])
  const isDeleted = (base: bigint): boolean =>
    (firstAbove(bases, base) ?? MAX_INT64) <= logStartOffset
  return {
    lostSegments: offsetsOf(OFFSET_INDEX_SUFFIX).filter(
      (base) => !known.has(base) && !isDeleted(base),
    ),
    newestSnapshot: offsetsOf(SNAPSHOT_SUFFIX).at(-1),
    isLocked: names.includes(PARTITION_LOCK_NAME),
  }
}

/**
 * Gathers the evidence of lost offsets from a partition's indexes and newest snapshot, and lets
 * storage/segments/loss-rules.ts judge it. The commands give the same rules more facts
 * (sources/losses).
 */
export class LossProof {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #newestSnapshot: bigint | undefined
  /**
   * The offset at which the log was last closed, from its newest snapshot. It is undefined while
   * the lock file exists, because a power failure can bring back the snapshots and indexes from
   * before a truncation.
   */
  readonly #closedAt: bigint | undefined
  #lostSegments: readonly bigint[]

  constructor(fs: FileSystem, dir: string, files: LossEvidenceFiles) {
    this.#fs = fs
    this.#dir = dir
    this.#newestSnapshot = files.newestSnapshot
    this.#closedAt = files.isLocked === true ? undefined : files.newestSnapshot
    this.#lostSegments = files.lostSegments
  }

  /**
   * Returns the proven loss, if any, in the gap from `from` up to `to`, which is excluded.
   * @param segment the base offset of the segment before the gap; without it, only the loss of
   * whole segments is found
   */
  findInGap(from: bigint, to: bigint, segment?: bigint): ProvenLoss | undefined {
    if (from >= to) return undefined
    // The proof is an index: either that of the segment before the gap, which names an offset in
    // it, or that of a segment in the gap whose `.log` is gone.
    const isInPrecedingIndex = segment !== undefined && this.#lastIndexedOffset(segment, to) >= from
    const indexedSegment = isInPrecedingIndex
      ? segment
      : this.#lostSegments.find((base) => base >= from && base < to && this.#lacksLog(base))
    const { fate } = judgeGap({ ...UNKNOWN_GAP, isIndexed: indexedSegment !== undefined })
    if (fate !== 'lost') return undefined
    const first = highest(from, indexedSegment)
    return this.#loss(
      indexedSegment ?? from,
      { first, last: to - 1n },
      `offsets ${first} to ${to - 1n}`,
    )
  }

  /**
   * Returns the proven loss, if any, of offsets after the last segment, whose base offset is
   * `segment`.
   * @param after whatever follows that segment's intact batches, or undefined if the file ends
   * there
   */
  findLaterEnd(segment: bigint, end: GoodEnd, after: LogEvent | undefined): ProvenLoss | undefined {
    const { position, nextOffset } = end
    // Find the last segment beyond the end that has only its indexes. One that begins exactly at
    // the end may have been empty, so it counts only if its indexes name an offset.
    const lostSegment = this.#lostSegments.findLast(
      (base) =>
        base >= nextOffset &&
        (base > nextOffset || this.#lastIndexedOffset(base) >= base) &&
        this.#lacksLog(base),
    )
    const isDamaged = after !== undefined && !isTornTail(after)
    // After a crash an index may be ahead of its log, or left from before a truncation.
    const closedAt = (isDamaged ? this.#newestSnapshot : this.#closedAt) ?? 0n
    const wasClosedLater = closedAt > nextOffset
    // Whether the last segment's indexes show that it continued. If unreadable bytes other than
    // zeros follow, an entry must point beyond their start. Otherwise an entry must name a missing
    // offset.
    const isIndexed = (): boolean =>
      after?.kind === 'unreadable' && after.next !== 'zeros'
        ? (this.#lastEntry(segment, closedAt)?.position ?? 0) > position
        : this.#lastIndexedOffset(segment, closedAt) >= nextOffset
    const hasLostSegment = lostSegment !== undefined
    const { fate } = judgeEnd({
      wasClosedLater,
      hasLostSegment,
      hasLaterData: hasLostSegment || (wasClosedLater && (isDamaged || isIndexed())),
      checkpoints: 'none',
      isCommitted: false,
      mayBeCutInBatch: false,
      hasLaterProducer: false,
    })
    if (fate !== 'lost') return undefined
    const last = highest(
      nextOffset,
      closedAt - 1n,
      lostSegment,
      lostSegment && this.#lastIndexedOffset(lostSegment),
    )
    const what = `the offsets from ${nextOffset} on`
    const loss = this.#loss(lostSegment ?? segment, { first: nextOffset, last }, what)
    if (!isDamaged) return loss
    const message = `the batch at offset ${nextOffset} of ${this.#dir} is damaged, and was once complete`
    return { ...loss, file: pathIn(this.#dir, logFileName(segment)), message }
  }

  /**
   * Removes the indexes of those lost segments that a writer's retention or truncation has put
   * outside the log, so that they no longer prove a loss.
   */
  removeIndexes(isOutside: (base: bigint) => boolean): void {
    for (const base of this.#lostSegments.filter(isOutside)) {
      for (const name of [offsetIndexFileName, timeIndexFileName, txnIndexFileName])
        this.#fs.remove(pathIn(this.#dir, name(base)))
    }
    this.#lostSegments = this.#lostSegments.filter((base) => !isOutside(base))
  }

  /**
   * Whether the last batch follows a gap only because its base offset, which no checksum covers, is
   * damaged. The sign is that the batch would end exactly where the log was closed if it began at
   * `expectedOffset`.
   */
  hasDamagedBaseOffset(
    segment: bigint,
    batch: Pick<Batch, 'baseOffset' | 'lastOffset' | 'maxTimestamp'>,
    expectedOffset: bigint,
  ): boolean {
    const rightEnd = expectedOffset + batch.lastOffset - batch.baseOffset + 1n
    if (batch.baseOffset <= expectedOffset || rightEnd !== this.#newestSnapshot) return false
    // A truncation inside a batch also leaves a gap and a snapshot, and a writer may have appended
    // this batch there.
    const mayBeNew =
      this.#closedAt === undefined || this.#isWrittenSinceClosing(segment, batch.maxTimestamp)
    // Such a batch counts as damaged only if the time index has its timestamp at the expected
    // offset.
    if (mayBeNew && !this.#hasTimeEntry(segment, batch.maxTimestamp, rightEnd - 1n)) return false
    // List the directory again, because that writer may have closed the log since the first
    // listing.
    return offsetsOfFiles(this.#fs.list(this.#dir), SNAPSHOT_SUFFIX).at(-1) === rightEnd
  }

  /**
   * Whether a segment was written to after it was closed. Closing adds the largest timestamp to the
   * time index and trims it, so an untrimmed index or a larger `timestamp` shows a later write.
   */
  #isWrittenSinceClosing(segment: bigint, timestamp: bigint): boolean {
    const path = pathIn(this.#dir, timeIndexFileName(segment))
    const isOpen = ifIntact(() => endsInZeroSlot(this.#fs, path, TIME_INDEX_ENTRY_BYTES))
    return isOpen === true || (this.#lastTime(segment)?.timestamp ?? timestamp) < timestamp
  }

  /**
   * Whether a time index, trimmed or not, has this entry. The entry that closing has added stays
   * when a writer reopens the log.
   */
  #hasTimeEntry(baseOffset: bigint, timestamp: bigint, offset: bigint): boolean {
    const path = pathIn(this.#dir, timeIndexFileName(baseOffset))
    const hasEntry = (index: TimeIndex): boolean => {
      const count = countWhile(index.usedSlotsBound, (n) => {
        const own = index.entry(n).timestamp
        return own > 0n && own <= timestamp
      })
      const entry = count === 0 ? undefined : index.entry(count - 1)
      return entry?.timestamp === timestamp && entry.offset === offset
    }
    const open = (): TimeIndex => TimeIndex.open(this.#fs, path, { baseOffset, writable: false })
    return readIndex(open, hasEntry) === true
  }

  /**
   * Checks again that a segment has an index but no `.log`. A writer may have renamed files during
   * the listing, so the names are tested in the order in which it renames them.
   */
  #lacksLog(base: bigint): boolean {
    const has = (name: string): boolean => this.#fs.exists(pathIn(this.#dir, name))
    const suffixes = [SWAP_SUFFIX, '', DELETED_SUFFIX] as const
    return (
      !suffixes.some((suffix) => has(logFileName(base, suffix))) && has(offsetIndexFileName(base))
    )
  }

  /**
   * Returns the highest offset under `below` that the indexes of a segment name, or -1 if there is
   * none.
   */
  #lastIndexedOffset(baseOffset: bigint, below = MAX_INT64): bigint {
    const newest = this.#lastTime(baseOffset)
    const isUsed = newest !== undefined && newest.timestamp > 0n && newest.offset < below
    return highest(isUsed ? newest.offset : -1n, this.#lastEntry(baseOffset, below)?.offset)
  }

  #lastTime(baseOffset: bigint): TimeIndex['lastEntry'] | undefined {
    const path = pathIn(this.#dir, timeIndexFileName(baseOffset))
    return readIndex(
      () => TimeIndex.open(this.#fs, path, { baseOffset, writable: false }),
      ({ lastEntry }) => lastEntry,
    )
  }

  #lastEntry(baseOffset: bigint, below: bigint): OffsetPosition | undefined {
    const path = pathIn(this.#dir, offsetIndexFileName(baseOffset))
    const entry = readIndex(
      () => OffsetIndex.open(this.#fs, path, { baseOffset, writable: false }),
      (index) => index.lookup(below - 1n, true),
    )
    return entry !== undefined && entry.position > 0 ? entry : undefined
  }

  #loss(segment: bigint, offsets: { first: bigint; last: bigint }, what: string): ProvenLoss {
    return {
      firstOffset: offsets.first,
      lastOffset: offsets.last,
      file: pathIn(this.#dir, offsetIndexFileName(segment)),
      message: `${what} are lost from ${this.#dir}: an index names them, and no segment has them`,
    }
  }
}

/**
 * Opens an index, reads from it and closes it. Returns undefined for an index that is missing or
 * damaged, which proves nothing.
 */
function readIndex<Index extends { close(): void }, Entry>(
  open: () => Index,
  read: (index: Index) => Entry,
): Entry | undefined {
  return ifIntact(() => closeAfter(open(), read))
}
