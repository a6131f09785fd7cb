/**
 * Decides whether a log directory belongs to a broker that uses ZooKeeper or KRaft, and detects a
 * metadata log that is left from a rolled-back migration to KRaft.
 */
import { join } from 'node:path'
import {
  CLEAN_SHUTDOWN_NAME,
  type FileSystem,
  isCheckpointedDir,
  META_PROPERTIES_NAME,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  readProperties,
  topicIdIn,
} from '../../../storage/index.ts'
import { readDamagedMetadata } from '../metadata/damaged-log.ts'
import type { ReadableMetadata } from '../metadata/read-metadata-image.ts'
import type { MetadataState } from '../metadata/metadata-state.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { directoriesNear, logDirectoryAt, partitionDirsIn } from './node-log-dirs.ts'
import { BOOTSTRAP_NAME, METADATA_DIR_NAME } from '../metadata/metadata-log.ts'

const MAX_MARKER_BYTES = 4096
/**
 * The number of partitions that are checked for a topic id. A repair asks for the mode once for
 * each partition, so the answer must not look at all of them.
 */
const SAMPLED_PARTITIONS = 8

/**
 * The source of a broker's metadata. It is `unknown` if `meta.properties` is lost and no other file
 * shows it.
 */
export type MetadataMode = 'zookeeper' | 'kraft' | 'unknown'

interface ModeFacts {
  /** The node's other log directories. */
  readonly beside?: readonly string[] | undefined
  /** The node's metadata. By default it is salvaged from the node's metadata log. */
  readonly state?: MetadataState | undefined
}

/**
 * Decides whether a log directory belongs to a broker with ZooKeeper or with KRaft. A migration to
 * KRaft gives a broker a metadata log, which stays after a rollback. Its `meta.properties` keeps
 * version 0 even after the migration, so its registration decides.
 *
 * The first of these rules that applies to the node's log directories gives the answer:
 *
 * 1. Version 1 of `meta.properties` means KRaft.
 * 2. The broker's registration in a metadata log says whether it still uses ZooKeeper.
 * 3. Version 0 means ZooKeeper.
 * 4. A metadata log or `bootstrap.checkpoint` means KRaft.
 * 5. In `.kafka_cleanshutdown`, the broker epoch -1 means ZooKeeper, and any other KRaft.
 * 6. If the first partitions have no topic id, it is ZooKeeper.
 */
export function metadataModeOf(
  fs: FileSystem,
  logDir: string,
  { beside = [], state }: ModeFacts = {},
): MetadataMode {
  const named = [logDir, ...beside]
  const modeOfProperties = named
    .map((dir) => modeOfMetaProperties(fs, dir))
    .find((mode) => mode !== undefined)
  if (modeOfProperties === 'kraft') return modeOfProperties
  const own = logDirectoryAt(fs, logDir)
  const hasLog = (dir: string): boolean => has(fs, dir, METADATA_DIR_NAME)
  const dirWithMetadataLog =
    named.find(hasLog) ??
    directoriesNear(fs, [own])
      .map(({ path }) => path)
      .find(hasLog)
  const metadataState =
    state ??
    (dirWithMetadataLog === undefined
      ? undefined
      : ifIntact(() => readDamagedMetadata(fs, dirWithMetadataLog)))
  const brokers = [...(metadataState?.brokers.values() ?? [])].filter(
    ({ brokerId }) => brokerId === (own.meta?.nodeId ?? brokerId),
  )
  if (brokers.length > 0)
    return brokers.every((each) => each.isMigratingZkBroker) ? 'zookeeper' : 'kraft'
  if (modeOfProperties !== undefined) return modeOfProperties
  if (dirWithMetadataLog !== undefined || named.some((dir) => has(fs, dir, BOOTSTRAP_NAME)))
    return 'kraft'
  return modeOfShutdownMarker(fs, logDir) ?? (lacksTopicIds(fs, logDir) ? 'zookeeper' : 'unknown')
}

/** Returns whether {@link metadataModeOf} is known to be `zookeeper`. */
export function usesZooKeeper(fs: FileSystem, logDir: string, state?: MetadataState): boolean {
  return metadataModeOf(fs, logDir, { state }) === 'zookeeper'
}

/**
 * Returns the mode that `meta.properties` shows. Even a damaged file may show it, because the two
 * versions have different names for the node's id.
 */
function modeOfMetaProperties(fs: FileSystem, logDir: string): MetadataMode | undefined {
  if (!has(fs, logDir, META_PROPERTIES_NAME)) return undefined
  const properties = ifIntact(() => readProperties(fs, join(logDir, META_PROPERTIES_NAME)))
  if (properties === undefined) return undefined
  const version = properties.get('version')
  if (version !== '1' && properties.has('broker.id')) return 'zookeeper'
  return version === '1' || properties.has('node.id') ? 'kraft' : undefined
}

/**
 * Returns the mode that the marker of a clean shutdown shows. A broker with ZooKeeper writes the
 * broker epoch -1 into it. Older releases of both kinds leave it empty, which gives undefined.
 */
export function modeOfShutdownMarker(fs: FileSystem, logDir: string): MetadataMode | undefined {
  const marker = ifIntact(() => fs.readFile(join(logDir, CLEAN_SHUTDOWN_NAME), MAX_MARKER_BYTES))
  const epoch = /"brokerEpoch":(-?\d+)/.exec(marker?.toString() ?? '')?.[1]
  if (epoch === undefined) return undefined
  return epoch === '-1' ? 'zookeeper' : 'kraft'
}

/**
 * Returns whether the first few partitions all lack a topic id. KRaft gives every partition one.
 */
function lacksTopicIds(fs: FileSystem, logDir: string): boolean {
  const names =
    ifIntact(() => partitionDirsIn(fs, logDir))
      ?.filter(isCheckpointedDir)
      .slice(0, SAMPLED_PARTITIONS) ?? []
  return (
    names.length > 0 && !names.some((name) => has(fs, join(logDir, name), PARTITION_METADATA_NAME))
  )
}

function has(fs: FileSystem, dir: string, name: string): boolean {
  return fs.exists(join(dir, name))
}

/**
 * Returns the metadata unchanged, unless it is outdated because a migration to KRaft was rolled
 * back.
 *
 * During a migration the metadata log mirrors ZooKeeper, so readers can use it. It is outdated once
 * a ZooKeeper broker has a partition that the log never had. The result then has only a note and
 * the configs of the brokers and of the remaining topics, because Kafka's defaults might remove
 * more records.
 */
export function unlessRolledBack(
  metadata: ReadableMetadata,
  fs: FileSystem,
  logDirs: readonly string[],
): ReadableMetadata {
  if (metadata.found === undefined) return metadata
  const { state, image } = metadata.found
  const topicConfigs = new Map<string, ReadonlyMap<string, string>>()
  let unknownPartition: string | undefined
  for (const logDir of logDirs.filter((each) => usesZooKeeper(fs, each, state))) {
    for (const name of ifIntact(() => partitionDirsIn(fs, logDir))?.filter(isCheckpointedDir) ??
      []) {
      const { topic = '', partition = 0 } = parsePartitionDir(name) ?? {}
      const id = topicIdIn(fs, join(logDir, name)) ?? image.topics.get(topic)?.topicId ?? ''
      if (state.topics.get(id)?.partitions.has(partition) === true)
        topicConfigs.set(topic, state.topicConfigs.get(topic) ?? new Map())
      else if (!state.removedTopics.has(id)) unknownPartition ??= name
    }
  }
  if (unknownPartition === undefined) return metadata
  const note = `ZooKeeper has the metadata; the metadata log is left from a migration to KRaft, and does not know ${unknownPartition}`
  const outdatedConfigs = { topicConfigs, brokerConfigs: state.brokerConfigs }
  return { found: undefined, notes: [...metadata.notes, note], error: undefined, outdatedConfigs }
}
