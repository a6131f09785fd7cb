import { join } from 'node:path'
import {
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  type MetaProperties,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import type { PartitionFiles } from './folder.ts'
import type { MetadataMode } from '../../internal-topics/placement/zookeeper.ts'

/**
 * Releases of Kafka that wrote directories with less in them than today's, and how to recognize them. docs/formats/releases.md
 * has the table; what single files look like is with the check of each file.
 */

export const BEFORE_0_11 = '0.10 or older'

/**
 * The releases that can have written a log directory last, if ZooKeeper held its metadata; undefined for a root of KRaft, and
 * if only the lost `meta.properties` could tell.
 */
export function zooKeeperReleases(
  fileSystem: FileSystem,
  root: string,
  { mode, meta }: { readonly mode: MetadataMode; readonly meta: MetaProperties | undefined },
): string | undefined {
  if (mode === 'kraft') return undefined
  // 2.4 began to write the cluster's id there, 0.11 the checkpoint.
  if (meta?.clusterId !== undefined) return '2.4 to 3.9'
  const hasLogStarts = fileSystem.exists(join(root, LOG_START_OFFSET_CHECKPOINT_NAME))
  if (!hasLogStarts) return BEFORE_0_11
  return meta === undefined ? undefined : '0.11 to 2.3'
}

/**
 * Whether a partition is as brokers before 0.11 left it: they knew neither producers nor leader epochs, and so wrote no
 * snapshots and no checkpoint.
 * @param lastMagic of the newest batch; undefined if there is none
 */
export function isBeforeProducers(
  fileSystem: FileSystem,
  dir: string,
  files: Pick<PartitionFiles, 'snapshots'>,
  lastMagic: number | undefined,
): boolean {
  return (
    files.snapshots.length === 0 &&
    (lastMagic ?? 0) < 2 &&
    !fileSystem.exists(join(dir, LEADER_EPOCH_CHECKPOINT_NAME)) &&
    !fileSystem.exists(join(dir, PARTITION_METADATA_NAME))
  )
}
