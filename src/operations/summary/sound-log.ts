/**
 * A fast path for summaries of thousands of partitions. It reads the offsets of an ordinary log
 * without the cost of opening a `Log`.
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import {
  findContiguousEnd,
  LogSegment,
  openEndWalk,
  pathIn,
  readingContext,
  readSnapshotFile,
  snapshotFileName,
} from '../../storage/index.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'

/**
 * A sound log: all of it is on this disk, and its last batches are whole and agree with its offset
 * index.
 */
export interface SoundLog extends SoundEnd {
  /** The finder of the log's missing offsets, which reuses the listing of the directory. */
  readonly missing: MissingOffsets
  readonly segments: readonly LogSegment[]
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  /**
   * Returns whether the log is empty, or its newest producer snapshot shows that no transaction is
   * open.
   * @param plainEnd an offset below which the caller has found no transactional batch. Without it,
   * only a snapshot at the log end counts.
   */
  isStable(plainEnd?: bigint): boolean
  close(): void
}

interface SoundEnd {
  readonly logEndOffset: bigint
  /**
   * The last offset of a batch near the end that has non-transactional records, or undefined if
   * none was seen.
   */
  readonly lastPlainOffset: bigint | undefined
}

/**
 * Returns the segments and offsets that `openToInspect` would find. It makes no judgement about
 * damage: for a log that is unusual in any way it returns undefined, and the caller must open a
 * `Log`. The caller closes the result.
 */
export function openSoundLog(partition: PartitionPath): SoundLog | undefined {
  const { fs, dir, node, keptStartOffset } = partition
  if (partition.origin.remotePart !== undefined) return undefined
  const missing = bestEffort(() => new MissingOffsets(partition))
  // `expected` holds what the finder has read about the log. It is reused only if it was read
  // through the partition's own file system.
  if (missing?.expected.fs !== fs) return undefined
  const { logDirState: state, bases, snapshots } = missing.expected
  const [firstBase = -1n] = bases
  // A log without segments, or with two of the same base offset, is unusual.
  if (firstBase < 0n || new Set(bases).size < bases.length) return undefined
  if (remoteOffsetsOf(node, dir, firstBase) !== undefined) return undefined
  // `keptStartOffset` overrides the checkpointed log start offset, as when other replicas show a
  // later one.
  const logStartOffset = highest(
    firstBase,
    state ? (keptStartOffset ?? state.logStartOffset) : missing.expected.logStartOffset,
  )
  const context = { ...readingContext(fs, dir), usesUntrimmedIndexes: true }
  const segments: LogSegment[] = []
  const close = (): void => {
    for (const segment of segments) segment.closeHandles()
  }
  let end: SoundEnd | undefined
  try {
    end = bestEffort(() => {
      for (const base of bases) segments.push(LogSegment.open(context, base))
      const last = segments.at(-1)
      return last && soundEndOf(last)
    })
  } finally {
    if (end === undefined) close()
  }
  if (end === undefined) return undefined
  const { logEndOffset, lastPlainOffset } = end
  const { highWatermark: checkpoint = logEndOffset } = state ?? {}
  const highWatermark =
    checkpoint < logStartOffset ? logStartOffset : lowest(checkpoint, logEndOffset)
  const isStable = (plainEnd = -1n): boolean => {
    if (logStartOffset >= logEndOffset) return logStartOffset === logEndOffset
    const newest = snapshots.findLast((offset) => offset <= logEndOffset)
    // A transaction may have begun after an older snapshot, unless the caller has found none below
    // the high watermark.
    if (newest !== logEndOffset && plainEnd < highWatermark) return false
    if (newest === undefined) return true
    const name = snapshotFileName(newest)
    const producers = bestEffort(() => readSnapshotFile(fs, pathIn(dir, name)))
    return producers?.every((each) => each.currentTxnFirstOffset === -1n) === true
  }
  return {
    missing,
    segments,
    logStartOffset,
    highWatermark,
    logEndOffset,
    lastPlainOffset,
    isStable,
    close,
  }
}

/**
 * Returns the end of the last segment, or undefined unless batches without a gap lead past the last
 * index entry to the end of the file.
 */
function soundEndOf(segment: LogSegment): SoundEnd | undefined {
  const { baseOffset, size, offsetIndex } = segment
  let lastPlainOffset: bigint | undefined
  using walk = openEndWalk(segment, { read: 'headers' })
  const logEndOffset = findContiguousEnd(walk, baseOffset, (batch) => {
    if (!batch.isControl && !batch.isTransactional && batch.count !== 0)
      lastPlainOffset = batch.lastOffset
    return true
  })
  if (logEndOffset === undefined) return undefined
  // The last offset of an empty index is the base offset, which in an empty segment equals the log
  // end offset.
  const isPastIndex = offsetIndex.lastOffset < logEndOffset + (size === 0 ? 1n : 0n)
  return isPastIndex ? { logEndOffset, lastPlainOffset } : undefined
}
