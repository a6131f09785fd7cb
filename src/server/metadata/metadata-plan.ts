/**
 * Decides how a single node opens the metadata of its log directory for writing: its ids, its
 * `metadata.version`, and the bootstrap records of a new log.
 * server/metadata/kraft-metadata-store.ts carries the plan out.
 */
import { join } from 'node:path'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { randomUuid } from '../../base/bytes/uuid.ts'
import {
  CorruptCheckpointError,
  InvalidArgumentError,
  UnsupportedReleaseError,
  UnsupportedVersionError,
} from '../../base/errors.ts'
import {
  diskFileSystem,
  type FileSystem,
  META_PROPERTIES_NAME,
  readMetaProperties,
} from '../../storage/index.ts'
import {
  bootstrapAt,
  bootstrapOf,
  readBootstrap,
  type Bootstrap,
} from '../../kafka/internal-topics/metadata/bootstrap.ts'
import { ensureAdoptable } from './derived-topics.ts'
import {
  readMetadataLog,
  type MetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  ensureWritableLevel,
  METADATA_VERSION_FEATURE,
  NEWEST_LEVEL,
} from '../../kafka/internal-topics/metadata/releases.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * The `metadata.version` level of a log that names none, as those of Kafka 3.0 to 3.2 do. Kafka:
 * MetadataVersion.java, 3.0-IV1
 */
const UNNAMED_LEVEL = 1
const REBUILD = advice`${kafkats('reindex')} writes it again from the metadata log`

/** The ids in a log directory's `meta.properties`. */
export interface LogDirIdentity {
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
}

/** The state that {@link planMetadata} found, and its decisions. */
export interface MetadataPlan {
  /** The existing metadata log, or undefined if there is none. */
  readonly found: MetadataLog | undefined
  readonly identity: LogDirIdentity
  /** Whether `meta.properties` must be written, because it is missing or lacks the directory id. */
  readonly writesIdentity: boolean
  /**
   * The bootstrap records that must be written first; undefined if the log is already bootstrapped.
   */
  readonly bootstrap: Bootstrap | undefined
  /** The level of `metadata.version`. */
  readonly level: number
}

export interface MetadataPlanOptions {
  readonly fs?: FileSystem | undefined
  /**
   * The result of `readMetadataLog`, if the caller has it and the directory has not changed since.
   * A real opening modifies it, so it can be reused only after a trial in memory.
   */
  readonly known?: { readonly log: MetadataLog | undefined } | undefined
  /** The node id of a new directory, by default 1. An existing directory must already have it. */
  readonly nodeId?: number | undefined
  /** The cluster id of a new directory, by default a random one. */
  readonly clusterId?: string | undefined
  /** The `metadata.version` level of a new directory, by default the newest. */
  readonly level?: number | undefined
}

/**
 * Makes every check that opening the metadata for writing needs. It changes nothing, so a refused
 * directory is left intact.
 * @throws KafkatsError for metadata that is damaged, or that belongs to a newer Kafka, to a cluster
 * with ZooKeeper or to several nodes
 */
export function planMetadata(logDir: string, options: MetadataPlanOptions = {}): MetadataPlan {
  const fs = options.fs ?? diskFileSystem
  const found = options.known === undefined ? readMetadataLog(fs, logDir) : options.known.log
  const { identity, writesIdentity } = identityOf(fs, logDir, found, options)
  if (found !== undefined) ensureSingleNode(found, identity.nodeId)
  const existingLevel = found === undefined ? undefined : levelOf(found)
  const bootstrap =
    existingLevel === undefined ? bootstrapFor(fs, logDir, found, options) : undefined
  const level = existingLevel ?? bootstrap?.level ?? NEWEST_LEVEL
  // The level is checked first, because its error can name the Kafka release, while that of an
  // unknown record cannot.
  ensureWritableLevel(level, found?.dir ?? logDir)
  found?.newerRecords.ensureNone(found.dir)
  if (options.level !== undefined && options.level !== level) {
    throw new InvalidArgumentError(
      `${logDir} has ${METADATA_VERSION_FEATURE} ${level} already, not ${options.level}`,
      { file: logDir, hint: '--release-version applies only to a new directory' },
    )
  }
  if (bootstrap !== undefined) ensureAdoptable(fs, logDir)
  return { found, identity, writesIdentity, bootstrap, level }
}

/**
 * Returns the `metadata.version` level of a log, or undefined if the log is not bootstrapped yet.
 */
function levelOf({ state }: MetadataLog): number | undefined {
  const hasBegun = state.brokers.size > 0 || state.topics.size > 0
  return state.features.get(METADATA_VERSION_FEATURE) ?? (hasBegun ? UNNAMED_LEVEL : undefined)
}

function bootstrapFor(
  fs: FileSystem,
  logDir: string,
  found: MetadataLog | undefined,
  options: MetadataPlanOptions,
): Bootstrap {
  if (found !== undefined && found.bootstrapValues.length > 0) {
    return bootstrapOf(found.bootstrapValues, found.dir)
  }
  return readBootstrap(fs, logDir) ?? bootstrapAt(options.level ?? NEWEST_LEVEL)
}

function identityOf(
  fs: FileSystem,
  logDir: string,
  found: MetadataLog | undefined,
  options: MetadataPlanOptions,
): { readonly identity: LogDirIdentity; readonly writesIdentity: boolean } {
  const path = join(logDir, META_PROPERTIES_NAME)
  if (!fs.exists(path)) {
    if (found !== undefined && found.endOffset > 0n) {
      throw new InvalidArgumentError(
        `${logDir} has a metadata log but no ${META_PROPERTIES_NAME}`,
        {
          file: path,
          ...advice`${REBUILD}, or restore it from a backup: it names the cluster and the node that the log belongs to`,
        },
      )
    }
    const { clusterId = randomUuid(), nodeId = 1 } = options
    return { identity: { clusterId, nodeId, directoryId: randomUuid() }, writesIdentity: true }
  }
  const { version, clusterId, nodeId, directoryId } = readMetaProperties(fs, path)
  if (options.nodeId !== undefined && nodeId !== undefined && nodeId !== options.nodeId) {
    throw new InvalidArgumentError(
      `${logDir} belongs to node ${nodeId}, not to node ${options.nodeId}`,
      {
        file: path,
        hint: 'choose the directory and the node id that belong together, or a new directory',
      },
    )
  }
  if (version === 0 && nodeId === undefined) {
    throw new CorruptCheckpointError(`${META_PROPERTIES_NAME} names no node`, {
      file: path,
      ...(found === undefined
        ? advice`remove the file, and the broker writes a new one at startup`
        : REBUILD),
    })
  }
  if (version !== 1 || clusterId === undefined || nodeId === undefined) {
    // No checksum covers the file, so a version that no Kafka has written counts as damage.
    const Refusal = version === 0 ? UnsupportedReleaseError : UnsupportedVersionError
    throw new Refusal(META_PROPERTIES_NAME, version, {
      file: path,
      hint:
        version === 0
          ? `the directory ${usesZooKeeper(fs, logDir) ? 'belongs to' : 'was migrated from'} a Kafka with ZooKeeper; --read-only serves it as it is, and --adopt DIR copies its partitions into a new log directory`
          : 'version 1 is known (Kafka 2.8 to 4.4); --read-only serves the directory as it is',
    })
  }
  return {
    identity: { clusterId, nodeId, directoryId: directoryId ?? randomUuid() },
    writesIdentity: directoryId === undefined,
  }
}

/**
 * Refuses a metadata log that has other voters or replicas on other brokers, because it must not be
 * continued without them.
 */
function ensureSingleNode({ dir, voters, state }: MetadataLog, nodeId: number): void {
  const others = voters.filter((id) => id !== nodeId)
  const brokers = [...state.replicaBrokers()].filter((id) => id !== nodeId)
  if (others.length === 0 && brokers.length === 0) return
  throw new InvalidArgumentError(
    others.length > 0
      ? `the metadata belongs to the controllers ${voters.join(', ')}, but this is node ${nodeId}`
      : `partitions have replicas on the brokers ${brokers.join(', ')}, but this is node ${nodeId}`,
    {
      file: dir,
      hint: 'serve can write only to the directory of a single-node cluster; --read-only serves this one as it is, and --adopt DIR copies its partitions into a new log directory',
    },
  )
}
