import { closeAfter } from '../../base/close-after.ts'
import { countWhile, firstAbove } from '../../base/collections/count-while.ts'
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

/** What the names in a partition directory show beside its segments. */
export interface ProvingFiles {
  /** The base offsets of the segments that have an offset index and no log, rising. */
  readonly lostSegments: readonly bigint[]
  /** The offset of the newest producer snapshot. The log once ended there. */
  readonly newestSnapshot?: bigint | undefined
  /** A writer has the log, or has died with it. */
  readonly isLocked?: boolean
}

/** Offsets that a log's own files name, and that no segment has. Both ends are included. */
export interface ProvenLoss {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** The file that shows the loss. */
  readonly file: string
  readonly message: string
}

/** @param logStartOffset the stored one; the segments below it were deleted on purpose */
export function provingFilesIn(names: readonly string[], logStartOffset = 0n): ProvingFiles {
  const offsetsOf = (suffix: string): bigint[] => offsetsOfFiles(names, suffix)
  const bases = offsetsOf(LOG_SUFFIX)
  // Retention and compaction rename a log before its indexes.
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
 * Gathers what the indexes and the newest snapshot of a partition show of lost offsets, and asks `loss-rules.ts`. The
 * commands give the same rules more facts, in `sources/losses`.
 */
export class LossProof {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #newestSnapshot: bigint | undefined
  /** Undefined while a writer's lock is there: a power cut can bring back the snapshots and indexes from before a truncation. */
  readonly #closedAt: bigint | undefined
  #lostSegments: readonly bigint[]

  constructor(fs: FileSystem, dir: string, files: ProvingFiles) {
    this.#fs = fs
    this.#dir = dir
    this.#newestSnapshot = files.newestSnapshot
    this.#closedAt = files.isLocked === true ? undefined : files.newestSnapshot
    this.#lostSegments = files.lostSegments
  }

  /** Looks at a gap, whose end is excluded. @param segment the one before it, unless only whole lost segments matter */
  findInGap(from: bigint, to: bigint, segment?: bigint): ProvenLoss | undefined {
    if (from >= to) return undefined
    const isOwn = segment !== undefined && this.#lastNamed(segment, to) >= from
    const indexed = isOwn
      ? segment
      : this.#lostSegments.find((base) => base >= from && base < to && this.#lacksLog(base))
    const { fate } = judgeGap({ ...UNKNOWN_GAP, isIndexed: indexed !== undefined })
    if (fate !== 'lost') return undefined
    const first = highest(from, indexed)
    return this.#loss(indexed ?? from, { first, last: to - 1n }, `offsets ${first} to ${to - 1n}`)
  }

  /** Looks at the offsets after the last segment. @param after what follows its good batches */
  findLaterEnd(segment: bigint, end: GoodEnd, after: LogEvent | undefined): ProvenLoss | undefined {
    const { position, nextOffset } = end
    const lost = this.#lostSegments.findLast(
      (base) =>
        base >= nextOffset &&
        (base > nextOffset || this.#lastNamed(base) >= base) &&
        this.#lacksLog(base),
    )
    const isDamaged = after !== undefined && !isTornTail(after)
    // After a crash an index may be ahead of its log, or left from before a truncation.
    const closedAt = (isDamaged ? this.#newestSnapshot : this.#closedAt) ?? 0n
    const wasClosedLater = closedAt > nextOffset
    const isNamed = (): boolean =>
      after?.kind === 'unreadable' && after.next !== 'zeros'
        ? (this.#lastEntry(segment, closedAt)?.position ?? 0) > position
        : this.#lastNamed(segment, closedAt) >= nextOffset
    const hasLostSegment = lost !== undefined
    const { fate } = judgeEnd({
      wasClosedLater,
      hasLostSegment,
      isShown: hasLostSegment || (wasClosedLater && (isDamaged || isNamed())),
      checkpoints: 'none',
      isCommitted: false,
      mayBeCutInBatch: false,
      hasLaterProducer: false,
    })
    if (fate !== 'lost') return undefined
    const last = highest(nextOffset, closedAt - 1n, lost, lost && this.#lastNamed(lost))
    const what = `the offsets from ${nextOffset} on`
    const loss = this.#loss(lost ?? segment, { first: nextOffset, last }, what)
    if (!isDamaged) return loss
    const message = `the batch at offset ${nextOffset} of ${this.#dir} is damaged, and was once complete`
    return { ...loss, file: pathIn(this.#dir, logFileName(segment)), message }
  }

  /** Removes the indexes of the lost segments that a writer's log has left behind, so that they prove nothing. */
  removeIndexes(isOutside: (base: bigint) => boolean): void {
    for (const base of this.#lostSegments.filter(isOutside)) {
      for (const name of [offsetIndexFileName, timeIndexFileName, txnIndexFileName])
        this.#fs.remove(pathIn(this.#dir, name(base)))
    }
    this.#lostSegments = this.#lostSegments.filter((base) => !isOutside(base))
  }

  /**
   * Whether the last batch follows a gap only because its base offset is damaged, which no checksum
   * covers. It would then end where the log was closed if it began at `expectedOffset`.
   */
  isMovedUp(
    segment: bigint,
    batch: Pick<Batch, 'baseOffset' | 'lastOffset' | 'maxTimestamp'>,
    expectedOffset: bigint,
  ): boolean {
    const rightEnd = expectedOffset + batch.lastOffset - batch.baseOffset + 1n
    if (batch.baseOffset <= expectedOffset || rightEnd !== this.#newestSnapshot) return false
    // A truncation inside a batch leaves a gap and a snapshot too, and a writer continues there.
    const mayBeNew =
      this.#closedAt === undefined || this.#isWrittenSinceClosing(segment, batch.maxTimestamp)
    if (mayBeNew && !this.#hasTimeEntry(segment, batch.maxTimestamp, rightEnd - 1n)) return false
    // That writer may have closed the log since the names were listed.
    return offsetsOfFiles(this.#fs.list(this.#dir), SNAPSHOT_SUFFIX).at(-1) === rightEnd
  }

  /** Closing trims the time index of a segment, after it has added the largest timestamp. */
  #isWrittenSinceClosing(segment: bigint, timestamp: bigint): boolean {
    const path = pathIn(this.#dir, timeIndexFileName(segment))
    const isOpen = ifIntact(() => endsInZeroSlot(this.#fs, path, TIME_INDEX_ENTRY_BYTES))
    return isOpen === true || (this.#lastTime(segment)?.timestamp ?? timestamp) < timestamp
  }

  /** Whether a time index, trimmed or not, has an entry. The entry that closing has added stays when a writer reopens the log. */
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

  /** A writer may have changed the names while they were listed, so they are asked for again, in the order in which it changes them. */
  #lacksLog(base: bigint): boolean {
    const has = (name: string): boolean => this.#fs.exists(pathIn(this.#dir, name))
    const suffixes = [SWAP_SUFFIX, '', DELETED_SUFFIX] as const
    return (
      !suffixes.some((suffix) => has(logFileName(base, suffix))) && has(offsetIndexFileName(base))
    )
  }

  /** The highest offset below a bound that the indexes of a segment name; -1 if there is none. */
  #lastNamed(baseOffset: bigint, below = MAX_INT64): bigint {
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

/** An index that is missing or damaged proves nothing. */
function readIndex<Index extends { close(): void }, Entry>(
  open: () => Index,
  read: (index: Index) => Entry,
): Entry | undefined {
  return ifIntact(() => closeAfter(open(), read))
}
