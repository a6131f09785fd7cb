/**
 * Reads the offsets in `kafkats-checkpoint`, the file in which a partition outside a log directory
 * stores its log start and cleaner offset (storage/checkpoints/own-checkpoint.ts).
 *
 * Kafka and a plain `Log` truncate a log without updating that file, so its offsets may be stale.
 * The file therefore also identifies some batches by position and checksum. An offset is confirmed,
 * and counts, only as far as those batches are still in their places.
 */
import { closeAfter } from '../../base/close-after.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { FileSystem } from '../files/file-system.ts'
import { logFileName, OWN_CHECKPOINT_NAME } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import { knownEpochs } from './leader-epochs.ts'
import {
  type BatchIdentity,
  MAX_OWN_CHECKPOINT_BYTES,
  type OwnCheckpoint,
  type OwnOffsets,
  parseOwnCheckpoint,
} from './own-checkpoint.ts'
import { findStartInEpochs } from './salvaged-starts.ts'

export interface ConfirmedOffsets extends OwnOffsets {
  /**
   * The contents of the file, before they were confirmed. They are undefined if the file is missing
   * or damaged.
   */
  readonly stored?: OwnCheckpoint
}

/**
 * Returns the offsets of a partition's `kafkats-checkpoint` that its log confirms. If the file is
 * damaged, the log start is derived from the leader epochs.
 */
export function readConfirmedOffsets(fs: FileSystem, dir: string): ConfirmedOffsets {
  const path = pathIn(dir, OWN_CHECKPOINT_NAME)
  const read = (): Buffer | undefined =>
    ifIntact(() => (fs.exists(path) ? fs.readFile(path, MAX_OWN_CHECKPOINT_BYTES) : undefined))
  for (;;) {
    const bytes = read()
    const stored = bytes && parseOwnCheckpoint(bytes)
    if (bytes === undefined) return {}
    if (stored === undefined) return { logStartOffset: findStartInEpochs(fs, dir) }
    const offsets = confirmOffsets(fs, dir, stored)
    // The log start was not confirmed if a writer has meanwhile replaced the file, and then
    // compacted the batches that the old file identified. In that case the new file is read.
    if (offsets.logStartOffset === stored.logStartOffset || read()?.equals(bytes) === true)
      return { ...offsets, stored }
  }
}

/**
 * Limits the stored offsets to the end of the last identified batch that is still in its place. A
 * log start that is not confirmed is dropped, and the other offsets are lowered.
 */
function confirmOffsets(fs: FileSystem, dir: string, stored: OwnCheckpoint): OwnOffsets {
  const { logStartOffset: start = 0n, cleanerOffset, compactedBelow, batches } = stored
  const inPlace = batches.filter((batch) => endPositionOf(fs, dir, batch) !== undefined)
  const end = highest(0n, ...inPlace.map(({ lastOffset }) => lastOffset + 1n))
  const isStartConfirmed = start <= end || isStartConfirmedWithoutBatch(fs, dir, start)
  const upToEnd = (offset: bigint | undefined): bigint | undefined =>
    offset === undefined || end === 0n ? undefined : lowest(offset, end)
  // A truncation can leave a compacted log without a batch that reaches `compactedBelow`, and then
  // the file identifies no such batch. The base offset of the active segment bounds the offset
  // instead.
  const lacksConfirmingBatch =
    compactedBelow !== undefined &&
    batches.every(({ lastOffset }) => lastOffset + 1n < compactedBelow)
  return {
    logStartOffset: isStartConfirmed ? stored.logStartOffset : undefined,
    cleanerOffset: upToEnd(cleanerOffset),
    compactedBelow: lacksConfirmingBatch
      ? lowest(compactedBelow, ifIntact(() => segmentBases(fs, dir).at(-1)) ?? 0n)
      : upToEnd(compactedBelow),
  }
}

/**
 * Whether a stored log start counts although no batch confirms it.
 *
 * A log start is harmless if no segment begins below it, because it then hides no record. And if
 * the last segment is empty, a compaction moves every batch that could confirm the start. The first
 * leader epoch confirms it then, because a truncation below the start would have removed that
 * entry.
 */
function isStartConfirmedWithoutBatch(fs: FileSystem, dir: string, start: bigint): boolean {
  const bases = segmentBases(fs, dir)
  if (bases.every((base) => base >= start)) return true
  return knownEpochs(fs, dir)[0]?.startOffset === start && bases.some((base) => base >= start)
}

/**
 * Returns the byte position after a batch, or undefined if the batch is not in its place. Only the
 * header is compared, so that damage in the batch's records does not reset the log start and bring
 * deleted records back.
 */
export function endPositionOf(
  fs: FileSystem,
  dir: string,
  batch: BatchIdentity,
): number | undefined {
  return ifIntact(() => {
    const { segment, position: start, lastOffset, crc } = batch
    return closeAfter(fs.open(pathIn(dir, logFileName(segment)), 'read'), (file) => {
      using scanner = new BatchScanner(file, {
        start,
        readTo: start + RECORD_BATCH_OVERHEAD,
        read: 'headers',
      })
      const found = scanner.nextLazy()
      return found?.lastOffset === lastOffset && found.crc === crc ? scanner.position : undefined
    })
  })
}
