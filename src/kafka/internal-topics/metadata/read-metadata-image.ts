/**
 * Reads the cluster metadata of a log directory for callers that only read it. {@link readMetadata}
 * throws at damage, and {@link readMetadataLeniently} reports damage in its result.
 */
import { join } from 'node:path'
import { randomUuid } from '../../../base/bytes/uuid.ts'
import { CorruptCheckpointError, type KafkatsError } from '../../../base/errors.ts'
import { isAbsenceOrDamage } from '../../../base/machine-failure.ts'
import {
  readFailureOf,
  diskFileSystem,
  type FileSystem,
  META_PROPERTIES_NAME,
  type MetaProperties,
  readMetaProperties,
} from '../../../storage/index.ts'
import type { ConfigValues, MetadataImage } from './image.ts'
import { imageOfLog, METADATA_DIR_NAME, type MetadataLog, readMetadataLog } from './metadata-log.ts'
import type { NewerRecords } from './newer-records.ts'
import { QUORUM_STATE_NAME, readQuorumState } from './quorum-state.ts'
import type { MetadataState } from './metadata-state.ts'

/** The metadata that was read from a metadata log. */
export interface FoundMetadata {
  readonly image: MetadataImage
  /**
   * The full state, which has facts that the image lacks, such as the replicas of partitions and
   * their log directories.
   */
  readonly state: MetadataState
  /** The records that a newer Kafka wrote. The image lacks their unknown parts. */
  readonly newerRecords: NewerRecords
  /** The number of ACL entries. */
  readonly accessControlEntries: number
}

/**
 * The metadata of a log directory as far as it can be read, with the reasons for what is missing.
 */
export interface ReadableMetadata {
  /** The metadata, or undefined if there is none or it cannot be read. */
  readonly found: FoundMetadata | undefined
  /** Sentences for the user, such as one for each file beside the log that cannot be read. */
  readonly notes: readonly string[]
  /** The reason why the metadata log itself cannot be read, if it is damaged. */
  readonly error: KafkatsError | undefined
  /**
   * The configs from a metadata log that is outdated, because the migration to KRaft was rolled
   * back (kafka/internal-topics/placement/zookeeper.ts). `found` is then undefined.
   */
  readonly outdatedConfigs?: Readonly<
    Record<'topicConfigs' | 'brokerConfigs', ReadonlyMap<string, ConfigValues>>
  >
}

/**
 * Reads the metadata log of a log directory up to its last valid batch. Returns undefined if the
 * log is missing or empty.
 * @param log the result of {@link readMetadataLog}, if the caller has it already
 * @throws KafkatsError if the metadata is damaged before its end
 */
export function readMetadata(
  logDir: string,
  fs: FileSystem,
  log = readMetadataLog(fs, logDir),
): FoundMetadata | undefined {
  const path = join(logDir, META_PROPERTIES_NAME)
  return foundMetadataOf(log, fs.exists(path) ? readMetaProperties(fs, path) : undefined)
}

/**
 * Reads the metadata like {@link readMetadata}, but does without what is damaged and says so in the
 * result. It is only for callers that never write. A failed read, such as EIO, is still thrown.
 * @param known the metadata log, if the caller has read it already
 */
export function readMetadataLeniently(
  logDir: string,
  fs: FileSystem,
  known?: MetadataLog,
): ReadableMetadata {
  const path = join(logDir, META_PROPERTIES_NAME)
  const notes = metadataFileNotes(logDir, fs)
  const properties =
    fs.exists(path) && readFailureOf(fs, path, requireNodeId) === undefined
      ? readMetaProperties(fs, path)
      : undefined
  try {
    const log = known ?? readMetadataLog(fs, logDir, { withoutQuorumState: true })
    return { found: foundMetadataOf(log, properties), notes, error: undefined }
  } catch (error) {
    if (!isAbsenceOrDamage(error)) throw error
    return { found: undefined, notes, error }
  }
}

/**
 * Returns a sentence each for `meta.properties` and `quorum-state` if they are damaged. A reader of
 * the metadata can do without both.
 */
export function metadataFileNotes(logDir: string, fs: FileSystem): readonly string[] {
  const files = [
    [join(logDir, META_PROPERTIES_NAME), requireNodeId],
    [join(logDir, METADATA_DIR_NAME, QUORUM_STATE_NAME), readQuorumState],
  ] as const
  return files.flatMap(([path, read]) => {
    const damage = readFailureOf(fs, path, read)
    return damage === undefined ? [] : [`${path} cannot be read and is left out: ${damage}`]
  })
}

function requireNodeId(fs: FileSystem, path: string): void {
  const { nodeId } = readMetaProperties(fs, path)
  if (nodeId === undefined)
    throw new CorruptCheckpointError('the file has no node id', { file: path })
}

function foundMetadataOf(
  log: MetadataLog | undefined,
  properties: MetaProperties | undefined,
): FoundMetadata | undefined {
  if (log === undefined || log.endOffset === 0n) return undefined
  // A partial copy may lack `meta.properties`. Then any cluster id will do, and the first voter is
  // taken to be this node.
  const image = imageOfLog(
    log,
    properties?.clusterId ?? randomUuid(),
    properties?.nodeId ?? log.voters[0] ?? 1,
  )
  const { newerRecords, state } = log
  return { image, state, newerRecords, accessControlEntries: state.accessControl.size }
}

/** Returns only the image from {@link readMetadata}. */
export function readMetadataImage(
  logDir: string,
  fs: FileSystem = diskFileSystem,
): MetadataImage | undefined {
  return readMetadata(logDir, fs)?.image
}
