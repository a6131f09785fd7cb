import { join } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  knownEpochs,
  OWN_CHECKPOINT_NAME,
  readConfirmedOffsets,
  readStoredStart,
  segmentBases,
  storedOffsetsOf,
} from '../../storage/index.ts'
import { PartitionListing, type StoredOffsets, unlisted } from '../scan/partition-listing.ts'
import type { PartitionDir } from './log-place.ts'
import { type PartitionPath, rootStateOf } from './resolve-path.ts'
import { highest } from '../../base/collections/highest.ts'
import { isRepairBackup } from './repair-backup.ts'

/**
 * The log start that is stored for a partition; undefined if only its first segment tells.
 * @param root from a caller that has it already
 */
export function storedStartOf(
  partition: PartitionPath,
  root = rootStateOf(partition),
): bigint | undefined {
  const held = heldOffsetsOf(partition)
  return (held ?? storedOffsetsOf(unlisted(partition.fs), partition.dir, root)).logStartOffset
}

/** The stored log start and the high watermark. Those of a partition whose files are held stay as they were then. */
export function offsetsOf(partition: PartitionPath, checkpoints?: 'last-read'): StoredOffsets {
  const held = heldOffsetsOf(partition)
  if (held !== undefined) return held
  const root = rootStateOf(partition, checkpoints)
  return {
    logStartOffset: storedStartOf(partition, root),
    // Most readers do without the high watermark, and so without its checkpoint.
    get highWatermark() {
      return root?.highWatermark
    },
  }
}

function heldOffsetsOf({ fs }: PartitionPath): StoredOffsets | undefined {
  return fs instanceof PartitionListing ? fs.heldOffsets : undefined
}

/**
 * Says that deleted records may be back, because the log start in a partition's own checkpoint does
 * not count. If that file is damaged, the first leader epoch still shows where the log began.
 *
 * @param isExpected a missing file counts too. Most partitions are Kafka's, and never had one.
 */
export function lostStartNote(
  log: PartitionDir & { readonly shown?: string },
  isExpected = false,
): string | undefined {
  const { fs, dir, node, shown = dir } = log
  return bestEffort(() => {
    const isThere = fs.exists(join(dir, OWN_CHECKPOINT_NAME))
    if (!isThere && (!isExpected || node !== undefined)) return undefined
    const { stored } = readConfirmedOffsets(fs, dir)
    const lost = stored === undefined ? knownEpochs(fs, dir)[0]?.startOffset : stored.logStartOffset
    if (lost === undefined) return undefined
    const start = highest(segmentBases(fs, dir)[0] ?? lost, readStoredStart(fs, dir))
    if (start >= lost || isRepairBackup(log)) return undefined
    let why = isThere ? 'is damaged' : 'is missing'
    if (stored !== undefined)
      why = node ? 'does not count in a log directory' : 'does not match the log'
    return `${shown} seems to have lost its log start ${lost}, because its ${OWN_CHECKPOINT_NAME} ${why}; it begins at offset ${start}, so deleted records may be read again`
  })
}
