/** Measures what takes up the space in a partition directory. */
import { join } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { backupsIn } from '../../sources/locate/backup-manifests.ts'
import { type PartitionPath, rootStateOf } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf, usedSizeOf } from '../../sources/locate/used-sizes.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  type ConfigProperties,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  offsetOfFileName,
  parseLogConfig,
} from '../../storage/index.ts'

/** By how many bytes the segments exceed `retention.bytes`. */
export function excessOf(partition: PartitionPath, settings: ConfigProperties): number {
  const { retentionBytes } = parseLogConfig(settings)
  return retentionBytes < 0n ? 0 : Math.max(0, usedBytesOf(partition) - Number(retentionBytes))
}

/** The size of the files that a broker or a killed command has renamed, and not yet removed. */
export function deletedBytesOf({ fs, dir }: PartitionPath): number {
  const names = bestEffort(() => fs.list(dir)) ?? []
  return names
    .filter((name) => name.endsWith(DELETED_SUFFIX))
    .reduce((sum, name) => sum + (fs.stat(join(dir, name))?.size ?? 0), 0)
}

/** The size of the segments that the backups of repairs keep in the directory. */
export function backupBytesOf({ fs, dir }: PartitionPath): number {
  return (bestEffort(() => backupsIn(fs, dir)) ?? [])
    .flatMap(({ manifest }) => manifest.files)
    .filter(({ kept }) => kept?.includes(LOG_SUFFIX) === true)
    .reduce((sum, { bytes }) => sum + bytes, 0)
}

/** The segment that retention must remove first. It may not while it is not committed. */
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
    isCommitted: end <= (rootStateOf(partition)?.highWatermark ?? end),
  }
}
