import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { logPlace } from '../../sources/locate/log-place.ts'
import type { DumpTarget } from '../../sources/locate/file-target.ts'
import type { SourceSelection } from '../../sources/read/record-pass.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { mayBeInTime, type TimeRange } from '../../sources/read/time-range.ts'
import { PartitionWalk } from '../../sources/scan/partition-walk.ts'
import { type FileSystem, logFileName, readingContext } from '../../storage/index.ts'
import { believedHeaders } from '../../sources/scan/believed-headers.ts'

/** The range that the user asks for. The ends are not included. */
export type DumpRange = Pick<
  SourceSelection,
  'startAt' | 'endOffset' | 'startTimestamp' | 'endTimestamp'
>

/** A range in one file. */
export interface FileRange extends TimeRange {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** No batch before this byte position is in the range. */
  readonly position: number
}

/** Finds a range in the files of one directory, with the searches of `read`. */
export class RangeSearch {
  /** Lost records from this offset on may have been in the range. */
  readonly lossesFrom: bigint
  readonly #startOffset: bigint
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #range: DumpRange
  /** Base offset of the segment that has the start. */
  readonly #firstBase: bigint

  /** @param targets one file, or all of the directory in the order of their names */
  constructor(fs: FileSystem, dir: string, targets: readonly DumpTarget[], range: DumpRange) {
    this.#fs = fs
    this.#dir = dir
    this.#range = range
    const bases = targets.flatMap((target) => segmentBaseOf(target) ?? [])
    const reader = (): RecordReader =>
      new RecordReader(logPlace({ fs, dir }), {
        segment: bases.length === 1 ? bases[0] : undefined,
      })
    const { startAt, startTimestamp } = range
    this.#startOffset =
      startTimestamp !== undefined && bases.length > 0
        ? reader().startOfTime(startTimestamp)
        : offsetOf(startAt)
    this.#firstBase = bases.findLast((base) => base <= this.#startOffset) ?? -1n
    // The first record of a time may have been in a gap right before the segment that was found.
    const mayFollowGap = startTimestamp !== undefined && this.#firstBase === this.#startOffset
    this.lossesFrom = mayFollowGap
      ? (bases.findLast((base) => base < this.#startOffset) ?? 0n)
      : this.#startOffset
  }

  /** Undefined for a file that cannot have a batch of the range. */
  rangeIn(target: DumpTarget): FileRange | undefined {
    const { startAt, endOffset = MAX_INT64, ...times } = this.#range
    const base = segmentBaseOf(target)
    // The searches do not see files such as `.log.deleted`.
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

/** Whether an intact batch, with all its bytes, overlaps a range. */
export function overlaps(batch: Batch, range: FileRange): boolean {
  const { startOffset, endOffset, endTimestamp } = range
  if (batch.lastOffset < startOffset || !mayBeInTime(batch, range)) return false
  // A legacy wrapper has its first offset inside, and no header has the smallest time.
  const beginsInside = (): boolean => {
    if (batch.lastOffset >= endOffset && batch.baseOffset >= endOffset) return false
    if (endTimestamp === undefined || batch.maxTimestamp < endTimestamp) return true
    for (const { timestamp } of batch.records()) if (timestamp < endTimestamp) return true
    return false
  }
  return ifIntact(beginsInside) ?? true
}

/** Whether the headers show a batch of a range that does not end within the first bytes of its file. */
export function isCutOff(
  fs: FileSystem,
  { path }: DumpTarget,
  range: FileRange,
  maxBytes: number,
): boolean {
  let end = range.position
  for (const batch of believedHeaders(fs, path, () => range.position)) {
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

function segmentBaseOf({ name, baseOffset }: DumpTarget): bigint | undefined {
  return baseOffset !== undefined && name === logFileName(baseOffset) ? baseOffset : undefined
}
