/**
 * Describes a range of batches that one walk over a partition has read, so that another walk can
 * skip it. A worker thread reads such a range ahead of the command (read/pieces/pieces.ts).
 * The description has enough to confirm that the files have not changed in between.
 */
import { join } from 'node:path'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { logFileName, type OpenFile, type SegmentContext } from '../../storage/index.ts'

/** A byte position in a partition. */
export interface LogPosition {
  /** The base offset of the segment. */
  readonly segment: bigint
  readonly position: number
}

/** Compares two positions. The result is negative if `a` comes before `b`. */
export function comparePositions(a: LogPosition, b: LogPosition): number {
  return Number(a.segment - b.segment) || a.position - b.position
}

/**
 * Consecutive batches in which one walk has found nothing wrong, so that another can skip them
 * unread. It is plain data.
 */
export interface WalkedRange {
  readonly from: LogPosition
  /** The position and the checksum of the last batch. */
  readonly last: LogPosition & { readonly crc: number }
  /** The offset after the last batch. */
  readonly nextOffset: bigint
  /** The start offset of the walk, which left out the batches that end below it. */
  readonly startOffset: bigint
  /** The `.log` files from the first to the last, as they were read. */
  readonly files: readonly WalkedFile[]
  readonly gaps: readonly WalkedGap[]
  readonly sizeInBytes: number
}

/** The missing offsets between two `.log` files. `to` is exclusive. */
export interface WalkedGap {
  readonly from: bigint
  readonly to: bigint
  /**
   * Present if the offsets are instead those of a placeholder inside a file, which is a batch that
   * a mirror writes for offsets that it has missed.
   */
  readonly isFilled?: true
}

export interface WalkedFile {
  readonly segment: bigint
  readonly inode: number | undefined
  readonly size: number
}

/**
 * Reads the header of a batch without checking it. Bytes beyond the end of the file read as zeros.
 */
export function headerAt(file: OpenFile, position: number): Batch {
  const bytes = zeroedBuffer(RECORD_BATCH_OVERHEAD)
  file.read(bytes, 0, bytes.length, position)
  return batchAt(bytes, file.path, position)
}

/**
 * Returns the header of a range's last batch; undefined if a broker has replaced or truncated the
 * files since the range was read.
 * @param first the open file in which the range begins
 */
export function findLastHeader(
  { fs, dir }: SegmentContext,
  first: OpenFile,
  { files, last, nextOffset }: WalkedRange,
): Batch | undefined {
  for (const [index, { segment, inode, size }] of files.entries()) {
    const file = index === 0 ? first : fs.open(join(dir, logFileName(segment)), 'read')
    try {
      if (file.inode !== inode) return undefined
      if (segment === last.segment) {
        const header = headerAt(file, last.position)
        return header.crc === last.crc && header.lastOffset + 1n === nextOffset ? header : undefined
      }
      if (file.size() !== size) return undefined
    } finally {
      if (file !== first) file.close()
    }
  }
  return undefined
}
