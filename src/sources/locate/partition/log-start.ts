/**
 * Reads the log start offset and the high watermark that are stored for a partition. They are in
 * the checkpoints of its log directory or, for a log outside a log directory, in a checkpoint that
 * kafkats keeps in the partition directory.
 */
import { join } from 'node:path'
import { bestEffort } from '../../../base/machine-failure.ts'
import {
  knownEpochs,
  OWN_CHECKPOINT_NAME,
  readConfirmedOffsets,
  readStoredStart,
  segmentBases,
  storedOffsetsOf,
} from '../../../storage/index.ts'
import {
  PartitionListing,
  type CheckpointedOffsets,
  unlisted,
} from '../../scan/partition-listing.ts'
import type { PartitionDir } from '../log-place.ts'
import { type PartitionPath, logDirStateOf } from '../resolve-path.ts'
import { highest } from '../../../base/collections/highest.ts'
import { isRepairBackup } from './repair-backup.ts'

/**
 * Returns the stored log start offset of a partition. Returns undefined if none is stored, so that
 * the log starts at its first segment.
 * @param logDirState the partition's entries in the checkpoints, if the caller has already read
 * them
 */
export function storedStartOf(
  partition: PartitionPath,
  logDirState = logDirStateOf(partition),
): bigint | undefined {
  const pinned = pinnedOffsetsOf(partition)
  return (pinned ?? storedOffsetsOf(unlisted(partition.fs), partition.dir, logDirState))
    .logStartOffset
}

/**
 * Returns the stored log start offset and high watermark. If the partition's files are pinned (kept
 * open for a read), the values are those from the moment of pinning.
 */
export function storedOffsetsOfPartition(
  partition: PartitionPath,
  checkpoints?: 'last-read',
): CheckpointedOffsets {
  const pinned = pinnedOffsetsOf(partition)
  if (pinned !== undefined) return pinned
  const logDirState = logDirStateOf(partition, checkpoints)
  return {
    logStartOffset: storedStartOf(partition, logDirState),
    // A getter, because most readers do not need the high watermark, and should not depend on its
    // checkpoint file.
    get highWatermark() {
      return logDirState?.highWatermark
    },
  }
}

function pinnedOffsetsOf({ fs }: PartitionPath): CheckpointedOffsets | undefined {
  return fs instanceof PartitionListing ? fs.pinnedOffsets : undefined
}

/**
 * Words a warning that deleted records may be visible again, because the log start offset in the
 * partition's own checkpoint is damaged or does not apply. If that file is damaged, the first
 * leader epoch still shows where the log began. Returns undefined if the log start is intact.
 *
 * @param isExpected whether a missing checkpoint file counts as a loss too. By default it does not,
 * because most partitions are Kafka's and never had one.
 */
export function lostStartNote(
  log: PartitionDir & { readonly displayPath?: string },
  isExpected = false,
): string | undefined {
  const { fs, dir, node, displayPath = dir } = log
  return bestEffort(() => {
    const isThere = fs.exists(join(dir, OWN_CHECKPOINT_NAME))
    if (!isThere && (!isExpected || node !== undefined)) return undefined
    const { stored } = readConfirmedOffsets(fs, dir)
    const formerStart =
      stored === undefined ? knownEpochs(fs, dir)[0]?.startOffset : stored.logStartOffset
    if (formerStart === undefined) return undefined
    const start = highest(segmentBases(fs, dir)[0] ?? formerStart, readStoredStart(fs, dir))
    // The log starts at or beyond the offset at which it once started, so no deleted record is
    // visible.
    if (start >= formerStart || isRepairBackup(log)) return undefined
    let why = isThere ? 'is damaged' : 'is missing'
    if (stored !== undefined)
      why = node ? 'does not count in a log directory' : 'does not match the log'
    return `${displayPath} seems to have lost its log start ${formerStart}, because its ${OWN_CHECKPOINT_NAME} ${why}; it begins at offset ${start}, so deleted records may be read again`
  })
}
