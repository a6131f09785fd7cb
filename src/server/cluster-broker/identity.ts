/**
 * Checks, before a broker joins a cluster, that its log directories and its node id belong to it,
 * and reads whether its last shutdown was clean.
 */
import { join, resolve } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { UNKNOWN_DIRECTORIES } from '../../kafka/internal-topics/metadata/directory-ids.ts'
import {
  METADATA_TOPIC,
  METADATA_DIR_NAME,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  QUORUM_STATE_NAME,
  readQuorumState,
} from '../../kafka/internal-topics/metadata/quorum-state.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type {
  DescribeQuorumResponse,
  PartitionData,
} from '../../kafka/protocol/messages/describe-quorum-response.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem as disk,
  META_PROPERTIES_NAME,
  readMetaProperties,
  readLogDirCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../storage/index.ts'
import type { ControllerChannel } from './controller-channel.ts'
import { DESCRIBE_QUORUM } from './exchanges.ts'
import type { ClusterImage } from './observed-metadata.ts'

/**
 * The cluster and node that a log directory belongs to, and its own id, as in `meta.properties`.
 */
export interface BrokerIdentity {
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
  /** Whether `meta.properties` is missing, or lacks the id of the directory. */
  readonly isNew: boolean
}

export type IdentifiedDirectory = BrokerIdentity & { readonly path: string }

/**
 * Reads which cluster and node a log directory belongs to, and changes nothing.
 * @throws InvalidArgumentError if it belongs to another cluster or node, or to a standalone broker
 */
function identityOf(logDir: string, clusterId: string, nodeId: number): BrokerIdentity {
  const path = join(logDir, META_PROPERTIES_NAME)
  if (!disk.exists(path)) return { clusterId, nodeId, directoryId: randomUuid(), isNew: true }
  const own = readMetaProperties(disk, path)
  const fault =
    own.clusterId !== clusterId
      ? `cluster ${own.clusterId ?? '(none)'}, the controllers are those of ${clusterId}`
      : own.nodeId !== nodeId
        ? `node ${own.nodeId ?? '(none)'}, not to node ${nodeId}`
        : undefined
  if (fault !== undefined) {
    throw new InvalidArgumentError(`${logDir} belongs to ${fault}`, {
      file: path,
      hint: 'choose the directory and the --node-id that belong together, or a new directory',
    })
  }
  const quorum = join(logDir, METADATA_DIR_NAME, QUORUM_STATE_NAME)
  if (disk.exists(quorum) && readQuorumState(disk, quorum).voters.includes(nodeId)) {
    throw new InvalidArgumentError(`${logDir} belongs to a node that was its own controller`, {
      file: quorum,
      hint: 'choose a new directory; "kafkats copy" brings records to the cluster',
    })
  }
  const { directoryId = randomUuid() } = own
  return { clusterId, nodeId, directoryId, isNew: own.directoryId === undefined }
}

/**
 * Calls {@link identityOf} for all log directories of a broker.
 * @throws InvalidArgumentError also if a directory is named twice, or is a copy of another
 */
export function identitiesOf(
  logDirs: readonly string[],
  clusterId: string,
  nodeId: number,
): readonly IdentifiedDirectory[] {
  const all = logDirs.map((path) => ({ path, ...identityOf(path, clusterId, nodeId) }))
  for (const [i, { path, directoryId }] of all.entries()) {
    if (all.slice(0, i).some((each) => resolve(each.path) === resolve(path))) {
      throw new InvalidArgumentError(`the log directory ${path} is named twice`, { file: path })
    }
    const other = all.slice(0, i).find((each) => each.directoryId === directoryId)
    if (other === undefined) continue
    throw new InvalidArgumentError(`${path} has the same directory.id as ${other.path}`, {
      file: path,
      hint: 'a copy of a log directory cannot be used beside it',
    })
  }
  return all
}

/**
 * Refuses to start with a disk that may not be mounted. Such a disk looks like a new one, and its
 * partitions would start again empty. Kafka refuses every unformatted directory.
 * @throws InvalidArgumentError if only some directories are formatted, and the metadata knows one
 * that is missing
 */
export function refuseMissingDisk(
  logDirs: readonly IdentifiedDirectory[],
  { brokers, partitions }: ClusterImage,
): void {
  const isFormatted = ({ path }: IdentifiedDirectory): boolean =>
    disk.exists(join(path, META_PROPERTIES_NAME))
  const [blank, formatted] = [
    logDirs.find((logDir) => !isFormatted(logDir)),
    logDirs.find(isFormatted),
  ]
  if (blank === undefined || formatted === undefined) return
  const idsNotMissing = new Set([
    undefined,
    ...UNKNOWN_DIRECTORIES,
    ...logDirs.map((logDir) => logDir.directoryId),
  ])
  const { nodeId, path } = blank
  // The registration no longer lists directories that have failed, but the partitions still name them.
  const ofReplicas = [...partitions.values()].flatMap((states) =>
    states.map(({ directories, replicas }) => directories[replicas.indexOf(nodeId)]),
  )
  const missing = [...(brokers.get(nodeId)?.logDirs ?? []), ...ofReplicas].find(
    (id) => !idsNotMissing.has(id),
  )
  if (missing === undefined) return
  throw new InvalidArgumentError(
    `${path} has no ${META_PROPERTIES_NAME}, and log directory ${missing} is missing`,
    {
      file: path,
      hint: `mount its disk; to begin with an empty one, copy ${join(formatted.path, META_PROPERTIES_NAME)} there without the line of directory.id`,
    },
  )
}

/**
 * The broker epoch of the last clean shutdown; −1 after a crash, if the log directories disagree, or if a
 * partition's directory is gone.
 */
export function cleanShutdownEpoch(logDirs: readonly string[]): bigint {
  const [epoch = -1n, ...others] = new Set(logDirs.map(cleanShutdownEpochIn))
  // After a partition's directory has been lost, a clean epoch would let the controllers elect the
  // empty replica, and the others would truncate their logs.
  const hasAll = (logDir: string): boolean =>
    [...readLogDirCheckpoint(disk, logDir, RECOVERY_POINT_CHECKPOINT_NAME).keys()].every((name) =>
      [logDir, ...logDirs].some((each) => disk.exists(join(each, name))),
    )
  return others.length === 0 && epoch !== -1n && logDirs.every(hasAll) ? epoch : -1n
}

function cleanShutdownEpochIn(logDir: string): bigint {
  const path = join(logDir, CLEAN_SHUTDOWN_NAME)
  if (!disk.exists(path)) return -1n
  const epoch = /"brokerEpoch":(-?\d{1,19})\b/.exec(disk.readFile(path, 4096).toString())?.[1]
  return BigInt(epoch ?? -1)
}

const METADATA_PARTITION = { topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }

/**
 * Checks that a broker's id is not that of a controller. Brokers and controllers share one range of
 * ids, which Kafka's controllers do not check.
 * @param registered the controllers in the metadata, including those that have left; used if the
 * broker may not describe the quorum
 * @throws InvalidArgumentError if the id is that of a controller
 */
export async function refuseControllersId(
  nodeId: number,
  registered: readonly number[],
  channel: Pick<ControllerChannel, 'send'>,
  giveUpMs: number,
): Promise<void> {
  const partitionOf = ({ topics }: DescribeQuorumResponse): PartitionData | undefined =>
    topics[0]?.partitions[0]
  const response = await channel.send(
    DESCRIBE_QUORUM,
    { topics: [METADATA_PARTITION] },
    {
      isFromInactiveController: (each) =>
        partitionOf(each)?.errorCode === ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
      giveUpMs,
    },
  )
  const voters = (partitionOf(response)?.currentVoters ?? []).map(({ replicaId }) => replicaId)
  const controllers = [...(voters.length > 0 ? voters : registered)].sort((a, b) => a - b)
  if (!controllers.includes(nodeId)) return
  throw new InvalidArgumentError(`node id ${nodeId} is that of a controller`, {
    hint: `choose a --node-id that no other node has; the controllers are ${controllers.join(', ')}`,
  })
}
