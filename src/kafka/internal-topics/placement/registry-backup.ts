/**
 * Tells the backup of a schema registry from a copy of a cluster's topic `_schemas`. A mirror writes
 * such a backup itself, as the partition `_schemas-0`, from what the registry's API returns.
 */
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { formatUuid } from '../../../base/bytes/uuid.ts'
import { type FileSystem, MIRROR_NAME, topicIdIn } from '../../../storage/index.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../internal-topics.ts'
import { readMirrorFile } from './mirror-state.ts'

/**
 * Returns the topic id that marks the backup in a mirror of this cluster. The id depends on the
 * cluster, so that the backup is an ordinary topic to a mirror of a broker that serves it.
 */
export function registryBackupId(clusterId: string): string {
  const hash = createHash('sha256').update(`${SCHEMAS_TOPIC} ${clusterId}`).digest()
  // The leading byte keeps the text from beginning with a hyphen, as in Kafka's ids.
  return formatUuid(hash.fill(0x40, 0, 1).subarray(0, 16))
}

export function hasRegistryBackup(fs: FileSystem, logDir: string): boolean {
  const clusterId = readMirrorFile(fs, join(logDir, MIRROR_NAME))?.['clusterId']
  if (typeof clusterId !== 'string') return false
  return topicIdIn(fs, join(logDir, SCHEMAS_PARTITION)) === registryBackupId(clusterId)
}
