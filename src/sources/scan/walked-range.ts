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

/** Negative if the first one comes before the second. */
export function comparePositions(a: LogPosition, b: LogPosition): number {
  return Number(a.segment - b.segment) || a.position - b.position
}

/** Batches in which one walk has found nothing wrong, so that another can pass them unread. It is plain data. */
export interface WalkedRange {
  readonly from: LogPosition
  /** The last batch. */
  readonly last: LogPosition & { readonly crc: number }
  /** The offset after it. */
  readonly nextOffset: bigint
  /** Batches that end below it were left out. */
  readonly startOffset: bigint
  /** The `.log` files from the first to the last, as they were read. */
  readonly files: readonly WalkedFile[]
  readonly gaps: readonly WalkedGap[]
  readonly sizeInBytes: number
}

/** The offsets between two files. */
export interface WalkedGap {
  readonly from: bigint
  readonly to: bigint
  /** They are those of a placeholder inside a file instead. */
  readonly isFilled?: true
}

export interface WalkedFile {
  readonly segment: bigint
  readonly inode: number | undefined
  readonly size: number
}

/** The header of a batch, which nothing has checked. What the file lacks of it is zeros. */
export function headerAt(file: OpenFile, position: number): Batch {
  const bytes = zeroedBuffer(RECORD_BATCH_OVERHEAD)
  file.read(bytes, 0, bytes.length, position)
  return batchAt(bytes, file.path, position)
}

/**
 * The header of a range's last batch; undefined if a broker has replaced or truncated what was read.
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
