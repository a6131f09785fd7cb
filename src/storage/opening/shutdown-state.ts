/**
 * Infers from a partition's files whether its last writer has closed it. A log directory has a
 * clean marker for that, but a partition outside one has not.
 */
import { join } from 'node:path'
import { CorruptBatchError } from '../../base/errors.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  offsetOfFileName,
  offsetsOfFiles,
} from '../files/names.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { endsInZeroSlot } from '../files/zeros.ts'
import { OFFSET_INDEX_ENTRY_BYTES, OffsetIndex } from '../segments/offset-index.ts'
import { readConfirmedOffsets } from '../checkpoints/confirmed-offsets.ts'

/**
 * Whether a partition directory looks closed: every offset index is trimmed, the last segment ends
 * with a complete batch, and a producer snapshot covers all its data. A writer that dies leaves at
 * least one of these untrue.
 */
export function wasClosedCleanly(fs: FileSystem, dir: string): boolean {
  const names = fs.list(dir)
  const logs = offsetsOfFiles(names, LOG_SUFFIX)
  const last = logs.at(-1)
  if (last === undefined) return true
  if (hasUntrimmedIndex(fs, dir, names)) return false
  const end = completeEnd(fs, dir, last)?.offset
  if (end === undefined) return false
  if (end === last && logs.length === 1) return true
  const hasSnapshot = names.some((name) => {
    if (!name.endsWith(SNAPSHOT_SUFFIX)) return false
    const offset = offsetOfFileName(name)
    return offset !== undefined && offset >= end
  })
  // A log whose records are all deleted keeps no snapshot.
  return hasSnapshot || readConfirmedOffsets(fs, dir).logStartOffset === end
}

/** Whether an offset index still has the preallocated slots that closing removes. */
export function hasUntrimmedIndex(fs: FileSystem, dir: string, names: readonly string[]): boolean {
  return names.some(
    (name) =>
      name.endsWith(OFFSET_INDEX_SUFFIX) &&
      endsInZeroSlot(fs, join(dir, name), OFFSET_INDEX_ENTRY_BYTES),
  )
}

interface CompleteEnd {
  /** The offset after the last batch. */
  readonly offset: bigint
  /** Whether the offset index has no entry at or beyond `offset`. */
  readonly fitsIndex: boolean
}

/**
 * Returns the end of a segment, or undefined if the segment does not end with a complete batch, or
 * its index is damaged.
 */
export function completeEnd(
  fs: FileSystem,
  dir: string,
  baseOffset: bigint,
): CompleteEnd | undefined {
  const stem = join(dir, baseOffset.toString().padStart(20, '0'))
  const index = OffsetIndex.open(fs, stem + OFFSET_INDEX_SUFFIX, { baseOffset, writable: false })
  let file: OpenFile | undefined
  try {
    file = fs.open(stem + LOG_SUFFIX, 'read')
    const start = index.lookup(index.lastOffset).position
    if (start < 0) return undefined
    let end = baseOffset
    using scanner = new BatchScanner(file, { start, read: 'headers' })
    try {
      for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy())
        end = batch.lastOffset + 1n
    } catch (error) {
      if (error instanceof CorruptBatchError) return undefined
      throw error
    }
    const fitsIndex = index.entries === 0 || index.lastOffset < end
    return scanner.position === file.size() ? { offset: end, fitsIndex } : undefined
  } finally {
    index.close()
    file?.close()
  }
}
