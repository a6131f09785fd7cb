import { join } from 'node:path'
import {
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  type MetaProperties,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import type { PartitionFiles } from './partition-files.ts'
import type { MetadataMode } from '../../kafka/internal-topics/placement/zookeeper.ts'

/**
 * Recognizes directories that older Kafka releases wrote, so that `verify` does not report the
 * files that those releases did not have. docs/formats/releases.md has the table. Older forms of a
 * single file are handled in the check of that file.
 */

export const BEFORE_0_11 = '0.10 or older'

/**
 * Returns the range of releases that can have written a log directory last, as text, if its
 * metadata was in ZooKeeper. Returns undefined for KRaft, and if only a lost `meta.properties`
 * could show the release.
 */
export function zooKeeperReleases(
  fileSystem: FileSystem,
  logDir: string,
  { mode, meta }: { readonly mode: MetadataMode; readonly meta: MetaProperties | undefined },
): string | undefined {
  if (mode === 'kraft') return undefined
  // Kafka 2.4 began to write the cluster id into `meta.properties`, and 0.11 added
  // `log-start-offset-checkpoint`.
  if (meta?.clusterId !== undefined) return '2.4 to 3.9'
  const hasLogStarts = fileSystem.exists(join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME))
  if (!hasLogStarts) return BEFORE_0_11
  return meta === undefined ? undefined : '0.11 to 2.3'
}

/**
 * Whether a partition is as brokers before 0.11 left it. They had neither producer state nor leader
 * epochs, and so wrote no snapshots and no epoch checkpoint.
 * @param lastMagic the magic of the newest batch, or undefined if there is none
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
