import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { CorruptCheckpointError, type KafkatsError } from '../../base/errors.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import {
  damageOf,
  diskFileSystem,
  type FileSystem,
  META_PROPERTIES_NAME,
  type MetaProperties,
  readMetaProperties,
} from '../../storage/index.ts'
import type { ConfigValues, MetadataImage } from './image.ts'
import { imageOfLog, METADATA_FOLDER, type MetadataLog, readMetadataLog } from './log.ts'
import type { NewerRecords } from './newer-records.ts'
import { QUORUM_STATE_NAME, readQuorumState } from './quorum-state.ts'
import type { MetadataState } from './state.ts'

/** What a metadata log holds for those who do not write to it. */
export interface FoundMetadata {
  readonly image: MetadataImage
  /** What the image leaves out, such as the replicas of partitions and their log directories. */
  readonly state: MetadataState
  /** Records that a newer Kafka wrote. The image leaves out what is unknown in them. */
  readonly newerRecords: NewerRecords
  /** How many entries the access control lists have. */
  readonly accessControlEntries: number
}

/** What a reader of a log directory learns from its metadata, and what it has to do without. */
export interface ReadableMetadata {
  /** Undefined if there is none, or none that can be read. */
  readonly found: FoundMetadata | undefined
  /** Files beside the log that cannot be read, one sentence each. */
  readonly notes: readonly string[]
  /** Why the log itself cannot be read. */
  readonly error: KafkatsError | undefined
  /** The configs in a log that ZooKeeper has outdated. */
  readonly formerConfigs?: Readonly<
    Record<'topicConfigs' | 'brokerConfigs', ReadonlyMap<string, ConfigValues>>
  >
}

/**
 * Reads the metadata log of a log directory, as far as it is valid; undefined for a missing or empty one. Nothing is changed.
 * @param log what {@link readMetadataLog} has returned, for those who need that too
 * @throws KafkatsError for metadata that is damaged before its end
 */
export function readMetadata(
  root: string,
  fs: FileSystem,
  log = readMetadataLog(fs, root),
): FoundMetadata | undefined {
  const path = join(root, META_PROPERTIES_NAME)
  return foundIn(log, fs.exists(path) ? readMetaProperties(fs, path) : undefined)
}

/** The same for those who never write: what is damaged is left out. A failed read is thrown. */
export function readReadableMetadata(
  root: string,
  fs: FileSystem,
  known?: MetadataLog,
): ReadableMetadata {
  const path = join(root, META_PROPERTIES_NAME)
  const notes = metadataFileNotes(root, fs)
  const properties =
    fs.exists(path) && damageOf(fs, path, readNode) === undefined
      ? readMetaProperties(fs, path)
      : undefined
  try {
    const log = known ?? readMetadataLog(fs, root, { withoutQuorumState: true })
    return { found: foundIn(log, properties), notes, error: undefined }
  } catch (error) {
    if (!isAbsenceOrDamage(error)) throw error
    return { found: undefined, notes, error }
  }
}

/** The files beside a metadata log that cannot be read, and that a reader of it can do without, one sentence each. */
export function metadataFileNotes(root: string, fs: FileSystem): readonly string[] {
  const files = [
    [join(root, META_PROPERTIES_NAME), readNode],
    [join(root, METADATA_FOLDER, QUORUM_STATE_NAME), readQuorumState],
  ] as const
  return files.flatMap(([path, read]) => {
    const damage = damageOf(fs, path, read)
    return damage === undefined ? [] : [`${path} cannot be read and is left out: ${damage}`]
  })
}

function readNode(fs: FileSystem, path: string): void {
  const { nodeId } = readMetaProperties(fs, path)
  if (nodeId === undefined)
    throw new CorruptCheckpointError('the file has no node id', { file: path })
}

function foundIn(
  log: MetadataLog | undefined,
  properties: MetaProperties | undefined,
): FoundMetadata | undefined {
  if (log === undefined || log.endOffset === 0n) return undefined
  // A copy of some directories may lack the file: then any cluster id does, and the voter is the node.
  const image = imageOfLog(
    log,
    properties?.clusterId ?? randomUuid(),
    properties?.nodeId ?? log.voters[0] ?? 1,
  )
  const { newerRecords, state } = log
  return { image, state, newerRecords, accessControlEntries: state.accessControl.size }
}

/** The image of {@link readMetadata}. */
export function readMetadataImage(
  root: string,
  fs: FileSystem = diskFileSystem,
): MetadataImage | undefined {
  return readMetadata(root, fs)?.image
}
