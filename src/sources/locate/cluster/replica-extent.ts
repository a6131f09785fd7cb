/**
 * Finds where the log of a replica starts and ends, which is the basis for ranking replicas
 * (sources/locate/cluster/replicas.ts). If the last segment was not closed, it is read completely, so that
 * a damaged replica is ranked lower.
 */
import { join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { METADATA_DIR_NAME } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../../records/batch.ts'
import {
  knownEpochs,
  logFileName,
  type LogWalkOptions,
  segmentBases,
  type SegmentContext,
} from '../../../storage/index.ts'
import { claimOf, HeaderCheck } from '../../scan/header-check.ts'
import { readOnlyContext } from '../../scan/partition-walk.ts'
import { MissingOffsets } from '../../losses/missing-offsets.ts'
import { type PartitionPath, logDirStateOf } from '../resolve-path.ts'
import { endOfSegmentAt, type SegmentEndOptions } from '../../scan/segment-end.ts'
import { onListing } from '../partition/live-partition.ts'

/** The offsets, the size and the last batch of a replica's log. */
export interface ReplicaExtent {
  /** The first offset that can be read from this replica. */
  readonly logStartOffset: bigint
  /** The base offset of the first segment. */
  readonly firstBase: bigint
  /** The offset after the last intact batch, or the base offset of a later segment. */
  readonly logEndOffset: bigint
  /**
   * The log end offset before any loss. It is above `logEndOffset` if the checkpoints show that the
   * log was once longer.
   */
  readonly expectedEndOffset: bigint
  /** The checkpointed high watermark, or 0 if there is none. */
  readonly highWatermark: bigint
  /** The leader epoch of the last batch, or -1 if there is no batch. */
  readonly lastEpoch: number
  /** The largest timestamp of the last intact batch, or -1 if there is no such batch. */
  readonly lastTimestamp: bigint
  readonly bytes: number
  /**
   * The condition of the last batches. A last batch with a doubtful offset counts as `torn`. Damage
   * earlier in the log is not searched for.
   */
  readonly end: 'clean' | 'torn' | 'damaged'
}

interface Tail {
  /**
   * The last intact batch, if there is one. `gap` is the number of offsets that are missing
   * directly before it.
   */
  readonly last: { epoch: number; nextOffset: bigint; timestamp: bigint; gap: bigint } | undefined
  readonly end: ReplicaExtent['end']
}

/** The extent of a replica that has no segment or cannot be read. */
export const NO_EXTENT: ReplicaExtent = {
  logStartOffset: 0n,
  firstBase: 0n,
  logEndOffset: 0n,
  expectedEndOffset: 0n,
  highWatermark: 0n,
  lastEpoch: NO_PARTITION_LEADER_EPOCH,
  lastTimestamp: -1n,
  bytes: 0,
  end: 'damaged',
}

type Depth = LogWalkOptions['read']

/**
 * Reads the last batches of a replica. A log that is gone counts as empty and damaged. A failed
 * read is thrown.
 * @param read with `headers`, no checksum is verified, and only the end of an unclosed segment is
 * read
 */
export function replicaExtentOf(partition: PartitionPath, read: Depth = 'checked'): ReplicaExtent {
  const extent = ifIntact(() =>
    onListing(
      partition,
      (listed) => readExtent(listed, read),
      ({ end }) => (end === 'clean' ? undefined : end),
    ),
  )
  return extent ?? NO_EXTENT
}

function readExtent(partition: PartitionPath, read: Depth): ReplicaExtent {
  const context = readOnlyContext(partition.fs, partition.dir)
  const { fs, dir } = context
  const bases = segmentBases(fs, dir)
  if (bases.length === 0) return NO_EXTENT
  // The checkpoints have no entry for the metadata log.
  const state =
    partition.name === METADATA_DIR_NAME ? undefined : logDirStateOf(partition, 'last-read')
  const knownEnd = highest(0n, bases.at(-1), state?.recoveryPoint, state?.highWatermark)
  const { last, end } = withoutFalseGap(tailOf(context, bases, read), knownEnd)
  const logEndOffset = highest(0n, last?.nextOffset, bases.at(-1))
  const missing = knownEnd > logEndOffset ? new MissingOffsets(partition) : undefined
  const expectedEndOffset = missing?.atEnd(logEndOffset, end !== 'clean')?.to ?? logEndOffset
  // The leader epoch checkpoint also lists epochs without records, so it is used only for offsets
  // that the log is known to have had.
  const epochs = expectedEndOffset > (last?.nextOffset ?? 0n) ? knownEpochs(fs, dir) : []
  // A log that has only lost its end gets the epoch that began at its first lost offset, if one
  // did, because another replica of that epoch may have more of its records.
  const hasOnlyLostEnd = last !== undefined && end !== 'damaged'
  const checkpointedEpoch = hasOnlyLostEnd
    ? epochs.findLast(({ startOffset }) => startOffset === last.nextOffset)
    : (epochs.findLast(({ startOffset }) => startOffset < expectedEndOffset) ?? epochs[0])
  return {
    logStartOffset: highest(0n, bases[0], state?.logStartOffset),
    firstBase: bases[0] ?? 0n,
    logEndOffset,
    expectedEndOffset,
    highWatermark: state?.highWatermark ?? 0n,
    lastEpoch: checkpointedEpoch?.epoch ?? last?.epoch ?? NO_PARTITION_LEADER_EPOCH,
    lastTimestamp: last?.timestamp ?? -1n,
    bytes: bases.reduce((sum, base) => sum + (fs.stat(join(dir, logFileName(base)))?.size ?? 0), 0),
    end,
  }
}

/**
 * Corrects a last batch whose base offset may be damaged, which no later batch could reveal. A real
 * gap before the last batch occurs only on a follower that copies a compacted log, and that
 * follower is behind anyway. A gap is therefore accepted only if the checkpoints or a later segment
 * reach as far.
 */
function withoutFalseGap({ last, end }: Tail, knownEnd: bigint): Tail {
  if (last === undefined || last.gap === 0n || last.nextOffset <= knownEnd) return { last, end }
  return { last: { ...last, nextOffset: last.nextOffset - last.gap }, end: 'torn' }
}

/** Searches backwards, segment by segment, for the last intact batch. */
function tailOf(context: SegmentContext, bases: readonly bigint[], read: Depth): Tail {
  let end: Tail['end'] = 'clean'
  for (const base of bases.toReversed()) {
    const tail = tailOfSegment(context, base, { read, isLast: base === bases.at(-1) })
    if (end === 'clean') ({ end } = tail)
    if (tail.last !== undefined) return { last: tail.last, end }
  }
  return { last: undefined, end }
}

/**
 * Finds the last intact batch of one segment. A batch with wrong offsets is ignored, and a wrong
 * leader epoch is corrected.
 */
function tailOfSegment(context: SegmentContext, segment: bigint, options: SegmentEndOptions): Tail {
  return closeAfter(HeaderCheck.ofPartition(context.fs, context.dir), (headers) => {
    let last: Tail['last']
    let lastEnd = 0
    let hasFalseHeader = false as boolean
    const visit = (batch: Batch, position: number): void => {
      const claim = claimOf(batch)
      const place = { segment, end: position + batch.sizeInBytes }
      const before = { nextOffset: last?.nextOffset ?? segment, isAdjacent: position === lastEnd }
      if (headers.offsetProblem(claim, place, before) !== undefined) {
        hasFalseHeader = true
        return
      }
      const corrected = headers.correctEpoch(batch, place)
      hasFalseHeader ||= corrected !== undefined
      const isGapKnown = claim.epoch !== undefined && before.isAdjacent && !hasFalseHeader
      lastEnd = place.end
      last = {
        epoch: corrected ?? claim.epoch ?? NO_PARTITION_LEADER_EPOCH,
        nextOffset: claim.lastOffset + 1n,
        timestamp: batch.maxTimestamp,
        gap: isGapKnown ? claim.baseOffset - before.nextOffset : 0n,
      }
    }
    const { early } = endOfSegmentAt(context, segment, { ...options, visit })
    if (hasFalseHeader || early?.kind === 'damage') return { last, end: 'damaged' }
    return { last, end: early === undefined ? 'clean' : 'torn' }
  })
}
