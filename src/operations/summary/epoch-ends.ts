import { join } from 'node:path'
import {
  hasLiveWriter,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  type Log,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { resultOf } from '../../sources/operation.ts'
import { walkSegment } from '../../sources/scan/segment-walk.ts'
import { type Inspected, inspectToEnd } from './inspect.ts'

/** A leader epoch and the offsets that it wrote. */
export interface EpochRange {
  readonly epoch: number
  readonly startOffset: bigint
  /** First offset after it, as OffsetsForLeaderEpoch answers. */
  readonly endOffset: bigint
}

/**
 * The leader epochs of a log, in order. The checkpoint may hold too many entries, because it is written before the
 * records that it describes, and after others are removed: as in a broker, entries outside the log are left out.
 *
 * The checkpoint is read again here, because a log that is only read does without a damaged one.
 * @throws CorruptCheckpointError
 */
export function epochsOf(log: Log): readonly EpochRange[] {
  const { fs, dir, logStartOffset, logEndOffset } = log
  const epochs = LeaderEpochs.read(fs, join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  // An epoch that begins at the log end has a leader, and no record yet.
  epochs.truncateFromEnd(logEndOffset + 1n)
  epochs.truncateFromStart(logStartOffset)
  return epochs.entries.map(({ epoch, startOffset }) => ({
    epoch,
    startOffset,
    endOffset: epochs.endOffsetFor(epoch, logEndOffset).endOffset,
  }))
}

/**
 * {@link epochsOf} a partition directory. After a crash the index may lead past damage at which recovery will end the log, and with it
 * the last epoch. So the last segment is walked, unless its writer still runs.
 */
export function inspectEpochs(partition: PartitionPath): Inspected<readonly EpochRange[]> {
  const { fs, dir, root } = partition
  return inspectToEnd(partition, (log) => {
    const last = log.segments.at(-1)
    if (last?.untrimmedEnd !== undefined && !hasLiveWriter(fs, dir, root)) {
      const range = { read: 'headers', end: last.size, isFollowed: () => false } as const
      const end = resultOf(walkSegment(last.file, range, () => undefined))
      // `inspectLog` then repeats the work without the index.
      if (end?.kind === 'damage') throw end.error
    }
    return epochsOf(log)
  })
}
