/**
 * Limits the `dump` command to a range of offsets or times. It finds the files and the byte
 * position where the range begins, and tests batches against the range.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { logPlace } from '../../sources/locate/log-place.ts'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { SourceSelection } from '../../read/partition/listing-pass.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import { mayBeInTime, type TimeRange } from '../../read/selection/time-range.ts'
import { PartitionWalk } from '../../sources/scan/partition-walk.ts'
import { type FileSystem, logFileName, readingContext } from '../../storage/index.ts'
import { uncheckedHeaders } from '../../sources/scan/unchecked-headers.ts'

/**
 * The range of offsets and times that the user asks for. The starts are included, and the ends are
 * excluded.
 */
export type DumpRange = Pick<
  SourceSelection,
  'startAt' | 'endOffset' | 'startTimestamp' | 'endTimestamp'
>

/**
 * The range as it applies to one file, with its start resolved to an offset. `endOffset` is
 * excluded.
 */
export interface FileRange extends TimeRange {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** The byte position at which to start reading. No batch before it is in the range. */
  readonly position: number
}

/**
 * Locates a range in the files of one partition directory, with the same searches as the `read`
 * command.
 */
export class RangeSearch {
  /**
   * The lowest offset at which a lost record could have been in the range. Losses below it do not
   * concern the dump.
   */
  readonly lossesFrom: bigint
  readonly #startOffset: bigint
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #range: DumpRange
  /**
   * The base offset of the segment that contains the start of the range, or -1 if the range starts
   * before all segments.
   */
  readonly #firstBase: bigint

  /**
   * @param targets the files to dump: a single file, or all files of the directory in name order
   */
  constructor(fs: FileSystem, dir: string, targets: readonly DumpTarget[], range: DumpRange) {
    this.#fs = fs
    this.#dir = dir
    this.#range = range
    const bases = targets.flatMap((target) => segmentBaseOf(target) ?? [])
    const reader = (): ListingReader =>
      new ListingReader(logPlace({ fs, dir }), {
        segment: bases.length === 1 ? bases[0] : undefined,
      })
    const { startAt, startTimestamp } = range
    this.#startOffset =
      startTimestamp !== undefined && bases.length > 0
        ? reader().startOfTime(startTimestamp)
        : offsetOf(startAt)
    this.#firstBase = bases.findLast((base) => base <= this.#startOffset) ?? -1n
    // If the search by time ended at the base offset of a segment, the first record of that time
    // may have been lost in a gap just before that segment.
    const mayFollowGap = startTimestamp !== undefined && this.#firstBase === this.#startOffset
    this.lossesFrom = mayFollowGap
      ? (bases.findLast((base) => base < this.#startOffset) ?? 0n)
      : this.#startOffset
  }

  /** Returns the range for one file, or undefined if the file cannot have a batch in the range. */
  rangeIn(target: DumpTarget): FileRange | undefined {
    const { startAt, endOffset = MAX_INT64, ...times } = this.#range
    const base = segmentBaseOf(target)
    // The search by time covers only live segments, so its result does not apply to a file such as
    // `.log.deleted`.
    const startOffset = base === undefined ? offsetOf(startAt) : this.#startOffset
    const { startTimestamp = -MAX_INT64, endTimestamp = MAX_INT64 } = times
    if (startOffset >= endOffset || startTimestamp >= endTimestamp) return undefined
    if (base !== undefined && (base < this.#firstBase || base >= endOffset)) return undefined
    return {
      ...times,
      startOffset,
      endOffset,
      position: base === this.#firstBase ? this.#seek() : 0,
    }
  }

  /** Returns the byte position in the first segment at which a read of the range starts. */
  #seek(): number {
    const options = {
      read: 'whole',
      startOffset: this.#startOffset,
      bases: [this.#firstBase],
    } as const
    const walk = new PartitionWalk(readingContext(this.#fs, this.#dir), options)
    walk.close()
    return walk.position
  }
}

/**
 * Whether an intact batch overlaps a range. The batch must have been read with all its bytes. It
 * counts as overlapping if its records cannot be read.
 */
export function overlaps(batch: Batch, range: FileRange): boolean {
  const { startOffset, endOffset, endTimestamp } = range
  if (batch.lastOffset < startOffset || !mayBeInTime(batch, range)) return false
  // The records may have to be read: a compressed legacy batch has its first offset inside, and no
  // batch header has the smallest timestamp.
  const beginsInside = (): boolean => {
    if (batch.lastOffset >= endOffset && batch.baseOffset >= endOffset) return false
    if (endTimestamp === undefined || batch.maxTimestamp < endTimestamp) return true
    for (const { timestamp } of batch.records()) if (timestamp < endTimestamp) return true
    return false
  }
  return ifIntact(beginsInside) ?? true
}

/**
 * Whether a batch of the range ends beyond the first `maxBytes` bytes of the file, so that
 * `--max-bytes` cuts it off. Only the batch headers are read.
 */
export function isCutOff(
  fs: FileSystem,
  { path }: DumpTarget,
  range: FileRange,
  maxBytes: number,
): boolean {
  let end = range.position
  for (const batch of uncheckedHeaders(fs, path, () => range.position)) {
    end += batch.sizeInBytes
    if (end > maxBytes && batch.lastOffset >= range.startOffset && mayBeInTime(batch, range))
      return true
    if (batch.lastOffset + 1n >= range.endOffset) break
  }
  return false
}

function offsetOf(startAt: DumpRange['startAt'] = 'earliest'): bigint {
  return typeof startAt === 'bigint' ? startAt : { earliest: 0n, latest: MAX_INT64 }[startAt]
}

/** Returns the base offset of a live segment's `.log` file, and undefined for any other file. */
function segmentBaseOf({ name, baseOffset }: DumpTarget): bigint | undefined {
  return baseOffset !== undefined && name === logFileName(baseOffset) ? baseOffset : undefined
}
