import { join } from 'node:path'
import {
  type FileSystem,
  isCheckpointedFolder,
  parsePartitionFolder,
  topicIdIn,
} from '../../storage/index.ts'
import { readDamagedMetadata } from '../metadata/damaged-log.ts'
import type { ReadableMetadata } from '../metadata/read-metadata-image.ts'
import type { MetadataState } from '../metadata/state.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { logDirectoryAt } from './directories.ts'

/**
 * Whether the broker of a log directory takes its metadata from ZooKeeper. A migration to KRaft gives it a metadata log, which
 * stays after a rollback. Its `meta.properties` keeps version 0 even after the migration, so its registration decides.
 *
 * @param state by default what can be read of the directory's own metadata log
 */
export function isOfZooKeeper(fs: FileSystem, root: string, state?: MetadataState): boolean {
  const { version, nodeId } = logDirectoryAt(fs, root).meta ?? {}
  if (version !== 0 || nodeId === undefined) return false
  const known = state ?? ifReadable(() => readDamagedMetadata(fs, root))
  return known?.brokers.get(nodeId)?.isMigratingZkBroker ?? true
}

/**
 * The metadata log mirrors ZooKeeper during a migration, so readers can use it. They cannot once a broker of ZooKeeper has a
 * partition that the log never had. Only the configs of the brokers and of the remaining topics are kept then, because Kafka's defaults might remove more.
 */
export function unlessRolledBack(
  metadata: ReadableMetadata,
  fs: FileSystem,
  roots: readonly string[],
): ReadableMetadata {
  if (metadata.found === undefined) return metadata
  const { state, image } = metadata.found
  const topicConfigs = new Map<string, ReadonlyMap<string, string>>()
  let later: string | undefined
  for (const root of roots.filter((each) => isOfZooKeeper(fs, each, state))) {
    for (const name of ifReadable(() => fs.list(root))?.filter(isCheckpointedFolder) ?? []) {
      const { topic = '', partition = 0 } = parsePartitionFolder(name) ?? {}
      const id = topicIdIn(fs, join(root, name)) ?? image.topics.get(topic)?.topicId ?? ''
      if (state.topics.get(id)?.partitions.has(partition) === true)
        topicConfigs.set(topic, state.topicConfigs.get(topic) ?? new Map())
      else if (!state.removedTopics.has(id)) later ??= name
    }
  }
  if (later === undefined) return metadata
  const note = `ZooKeeper has the metadata; the metadata log is left from a migration to KRaft, and does not know ${later}`
  const formerConfigs = { topicConfigs, brokerConfigs: state.brokerConfigs }
  return { found: undefined, notes: [...metadata.notes, note], error: undefined, formerConfigs }
}
