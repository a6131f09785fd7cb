/** What the metadata says of a replica, as far as it bears on offsets that the replica lacks. */
import { basename, dirname, join } from 'node:path'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { PartitionState } from '../../internal-topics/metadata/partition-state.ts'
import { logDirectoryAt } from '../../internal-topics/placement/directories.ts'
import {
  type MirroredTopicState,
  readMirrorState,
} from '../../internal-topics/placement/mirror-state.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { isTiered, remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import {
  type ConfigProperties,
  type EpochEntry,
  type GapFacts,
  MIRROR_NAME,
  parsePartitionFolder,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'

export function topicOf({ dir }: PartitionDir): string {
  return parsePartitionFolder(basename(dir))?.topic ?? ''
}

/**
 * Whether a cleaner has worked on the topic, by all that the named nodes know.
 * @param given the topic configs that the user gave
 */
export function policyOf(log: PartitionDir, given: ConfigProperties = {}): GapFacts['policy'] {
  const own = ownPolicyOf(log, given)
  const topic = topicOf(log)
  if (own === 'compacted' || topic === METADATA_TOPIC || 'cleanup.policy' in given) return own
  const node = log.node?.withClusterFor(topic)
  const mirrored = mirroredTopicOf(log)
  const wasCompacted =
    mirrored?.mayLackTombstones === true ||
    mirrored?.wasCompacted === true ||
    [log.node, node].some((each) => each?.wasSetToCompact(topic))
  return wasCompacted ? 'compacted' : node === log.node ? own : ownPolicyOf({ ...log, node })
}

/** {@link policyOf} by the present configs and the cleaner's checkpoint of the replica's own node. */
export function ownPolicyOf(log: PartitionDir, given: ConfigProperties = {}): GapFacts['policy'] {
  const { fs, node = new NodeLayout([], { fs }) } = log
  const topic = topicOf(log)
  if (topic === METADATA_TOPIC) return 'cleanup.policy' in given ? 'delete' : 'unknown'
  if (node.compactionOf(topic, given) !== undefined || node.wasCleaned(topic)) return 'compacted'
  if ('cleanup.policy' in given) return 'delete'
  const isKnown = node.configsOf(topic) !== undefined && mirroredTopicOf(log)?.configs !== 'unread'
  return isKnown ? 'delete' : 'unknown'
}

/** Whether a config sets the cleanup policy, so that the default in a broker's own file has no say. */
export function hasPolicy(log: PartitionDir, given: ConfigProperties = {}): boolean {
  const node = log.node?.withClusterFor(topicOf(log))
  const configs = node?.effectiveConfigsOf(topicOf(log), given)
  return 'cleanup.policy' in given || configs?.get('cleanup.policy').value !== undefined
}

/** Whether the present configs keep the cleaner away from a topic that it has worked on. */
export function isCompactionOff(log: PartitionDir, given?: ConfigProperties): boolean {
  return log.node !== undefined && log.node.compactionOf(topicOf(log), given) === undefined
}

export function isOnlyReplica(log: PartitionDir): boolean {
  return stateOf(log)?.replicas.length === 1
}

/** Whether the only replica wrote an offset itself. An adoption and a move begin a later epoch. */
export function wasLeaderAt(
  log: PartitionDir,
  epochs: readonly EpochEntry[],
  offset: bigint,
): boolean {
  const { topic = '', partition = -1 } = parsePartitionFolder(basename(log.dir)) ?? {}
  const { epoch = -1 } = epochs.findLast(({ startOffset }) => startOffset <= offset) ?? {}
  const since = log.node?.withClusterFor(topic).assignmentEpochOf({ topic, partition })
  return since !== undefined && epoch >= since
}

/** A replica that Kafka can elect has all offsets below its high watermark. */
export function isInSync(log: PartitionDir): boolean {
  const { replicas = [], isr = [], eligibleLeaderReplicas = [] } = stateOf(log) ?? {}
  const { nodeId = -1 } = logDirectoryAt(log.fs, dirname(log.dir)).meta ?? {}
  return replicas.length === 1 || [...isr, ...eligibleLeaderReplicas].includes(nodeId)
}

/** A given config overrules what the checkpoints suggest, but not the metadata log. */
export function hasRemoteOffsets(
  { node, dir }: PartitionDir,
  given: ConfigProperties = {},
): boolean {
  const tiering = remoteOffsetsOf(node, dir)
  if (!('remote.storage.enable' in given)) return tiering !== undefined
  return tiering?.isCertain === true || isTiered(new Map(Object.entries(given)))
}

function mirroredTopicOf(log: PartitionDir): MirroredTopicState | undefined {
  return readMirrorState(log.fs, dirname(log.dir))?.topics.find(
    ({ topic }) => topic === topicOf(log),
  )
}

/** A mirror is a follower, although its own metadata log makes it the only replica. */
export function stateOf(log: PartitionDir): PartitionState | undefined {
  const { topic = '', partition = -1 } = parsePartitionFolder(basename(log.dir)) ?? {}
  if (topic === METADATA_TOPIC || log.fs.exists(join(dirname(log.dir), MIRROR_NAME)))
    return undefined
  return log.node?.withClusterFor(topic).topic(topic)?.partitions.get(partition)
}
