/**
 * Measures what takes up the space in a partition directory, so that the `retain` command can
 * explain why it does not free more.
 */
import { join } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { backupsIn } from '../../sources/locate/partition/backup-manifests.ts'
import { type PartitionPath, logDirStateOf } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf, usedSizeOf } from '../../sources/locate/partition/used-sizes.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  type ConfigProperties,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  offsetOfFileName,
  parseLogConfig,
} from '../../storage/index.ts'

/**
 * Returns the number of bytes by which the segments exceed `retention.bytes`, or 0 if they do not
 * or there is no limit.
 */
export function excessBytesOf(partition: PartitionPath, settings: ConfigProperties): number {
  const { retentionBytes } = parseLogConfig(settings)
  return retentionBytes < 0n ? 0 : Math.max(0, usedBytesOf(partition) - Number(retentionBytes))
}

/**
 * Returns the total size of the `.deleted` files, which a broker or a killed command has renamed
 * and not yet removed.
 */
export function deletedBytesOf({ fs, dir }: PartitionPath): number {
  const names = bestEffort(() => fs.list(dir)) ?? []
  return names
    .filter((name) => name.endsWith(DELETED_SUFFIX))
    .reduce((sum, name) => sum + (fs.stat(join(dir, name))?.size ?? 0), 0)
}

/**
 * Returns the total size of the segments that the backups of earlier repairs keep in the partition
 * directory.
 */
export function backupBytesOf({ fs, dir }: PartitionPath): number {
  return (bestEffort(() => backupsIn(fs, dir)) ?? [])
    .flatMap(({ manifest }) => manifest.files)
    .filter(({ kept }) => kept?.includes(LOG_SUFFIX) === true)
    .reduce((sum, { bytes }) => sum + bytes, 0)
}

/**
 * Returns the size of the oldest segment, and whether it lies wholly below the high watermark.
 * Retention must delete this segment first, and may not until it is committed.
 */
export function oldestSegmentOf(partition: PartitionPath): {
  readonly bytes: number
  readonly isCommitted: boolean
} {
  const { fs, dir, logNames } = partition
  const [oldest] = logNames
  const [base = 0n, next] = logNames.slice(0, 2).map(offsetOfFileName)
  const end = next ?? segmentEndOf(fs, dir, base)?.nextOffset ?? base
  return {
    bytes: oldest === undefined ? 0 : usedSizeOf(partition, oldest),
    isCommitted: end <= (logDirStateOf(partition)?.highWatermark ?? end),
  }
}
