/**
 * Lists the leader epochs of a partition, with their start and end offsets, for the `epochs`
 * command.
 */
import { join } from 'node:path'
import {
  type EpochEntry,
  hasLiveWriter,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  type Log,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { walkSegment } from '../../sources/scan/segment-walk.ts'
import { type Inspected, inspectToEnd } from './inspect.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { highest } from '../../base/collections/highest.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'

/** A leader epoch and the offsets that were written in it. */
export interface EpochRange {
  readonly epoch: number
  readonly startOffset: bigint
  /** The first offset after the epoch, as OffsetsForLeaderEpoch returns it. */
  readonly endOffset: bigint
}

/**
 * Returns the leader epochs of a log, in order. The checkpoint may hold too many entries, because
 * it is written before the records that it describes, and after others are removed. As in a broker,
 * entries outside the log are left out.
 *
 * The checkpoint is read again here, because a read-only `Log` silently ignores a damaged one.
 * @throws CorruptCheckpointError
 */
export function epochsOf(log: Log): readonly EpochRange[] {
  const { fs, dir, logStartOffset, logEndOffset } = log
  const epochs = LeaderEpochs.read(fs, join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  // An epoch that begins at the log end is kept: it has a leader, but no record yet.
  epochs.truncateFromEnd(logEndOffset + 1n)
  epochs.truncateFromStart(logStartOffset)
  return epochs.entries.map(({ epoch, startOffset }) => ({
    epoch,
    startOffset,
    endOffset: epochs.endOffsetFor(epoch, logEndOffset).endOffset,
  }))
}

export interface InspectedEpochs extends Inspected<readonly EpochRange[]> {
  /**
   * Whether the epochs come from the batches, because there is no checkpoint. Epochs whose batches
   * are gone, or that wrote none, are then missing.
   */
  readonly isFromBatches: boolean
}

/**
 * Returns the epochs of a partition directory from its checkpoint, or from its batches if it has
 * none. After a crash the index may lead past damage at which recovery will end the log, and with
 * it the last epoch. The last segment is therefore walked, unless its writer still runs.
 */
export function inspectEpochs(partition: PartitionPath): InspectedEpochs {
  const { fs, dir, logDir } = partition
  const isFromBatches = !fs.exists(join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  const { result: found, damage } = inspectToEnd(partition, (log) => {
    const last = log.segments.at(-1)
    // `untrimmedEnd` is set if the log was opened with the last entry of an index that its writer
    // has not trimmed, as after a crash.
    if (last?.untrimmedEnd !== undefined && !hasLiveWriter(fs, dir, logDir)) {
      const range = { read: 'headers', end: last.size, isFollowed: () => false } as const
      const end = walkToEndSync(walkSegment(last.file, range, () => undefined))
      // Throwing makes `inspectLog` repeat the work without the index.
      if (end?.kind === 'damage') throw end.error
    }
    return isFromBatches ? epochsOfBatches(log) : { result: epochsOf(log) }
  })
  return { result: found.result, damage: found.damage ?? damage, isFromBatches }
}

/** Returns the epochs that a broker's recovery would write. Kafka: LogSegment.recover */
function epochsOfBatches(log: Log): Inspected<readonly EpochRange[]> {
  const { fs, dir, logStartOffset, logEndOffset } = log
  const starts: EpochEntry[] = []
  let damage: KafkatsError | undefined
  const range = { read: 'headers', startOffset: logStartOffset } as const
  for (const event of new PartitionWalk(readOnlyContext(fs, dir), range)) {
    if (event.kind === 'damage') damage ??= event.error
    if (event.kind !== 'batch' || event.claim.baseOffset >= logEndOffset) continue
    const epoch = event.batch.partitionLeaderEpoch
    if (epoch > (starts.at(-1)?.epoch ?? -1))
      starts.push({ epoch, startOffset: highest(event.claim.baseOffset, logStartOffset) })
  }
  const result = starts.map((start, at) => ({
    ...start,
    endOffset: starts[at + 1]?.startOffset ?? logEndOffset,
  }))
  return { result, damage }
}
