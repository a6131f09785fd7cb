/**
 * Looks up the facts about a replica that help to decide whether offsets which it lacks are lost:
 * its topic's cleanup policy, its tiering, and its role among the replicas. They come from the
 * metadata log, the checkpoints, and the configs that the user gave.
 */
import { basename, dirname, join } from 'node:path'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import { logDirectoryAt } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import {
  type MirroredTopicState,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { isTiered, remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import {
  type ConfigProperties,
  type EpochEntry,
  type GapFacts,
  MIRROR_NAME,
  parsePartitionDir,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'

export function topicOfDir({ dir }: PartitionDir): string {
  return parsePartitionDir(basename(dir))?.topic ?? ''
}

/**
 * Returns whether the topic is or was `compacted`, uses only `delete`, or has an `unknown` policy,
 * according to all the named nodes.
 * @param given the topic configs that the user gave
 */
export function policyOf(log: PartitionDir, given: ConfigProperties = {}): GapFacts['policy'] {
  const own = ownPolicyOf(log, given)
  const topic = topicOfDir(log)
  if (own === 'compacted' || topic === METADATA_TOPIC || 'cleanup.policy' in given) return own
  const node = log.node?.withClusterFor(topic)
  const mirrored = mirroredTopicOf(log)
  const wasCompacted =
    mirrored?.mayLackTombstones === true ||
    mirrored?.wasCompacted === true ||
    [log.node, node].some((each) => each?.wasSetToCompact(topic))
  return wasCompacted ? 'compacted' : node === log.node ? own : ownPolicyOf({ ...log, node })
}

/**
 * Like {@link policyOf}, but uses only the present configs and the cleaner's checkpoint of the
 * replica's own node.
 */
export function ownPolicyOf(log: PartitionDir, given: ConfigProperties = {}): GapFacts['policy'] {
  const { fs, node = new NodeLayout([], { fs }) } = log
  const topic = topicOfDir(log)
  if (topic === METADATA_TOPIC) return 'cleanup.policy' in given ? 'delete' : 'unknown'
  if (node.compactionOf(topic, given) !== undefined || node.wasCleaned(topic)) return 'compacted'
  if ('cleanup.policy' in given) return 'delete'
  const isKnown = node.configsOf(topic) !== undefined && mirroredTopicOf(log)?.configs !== 'unread'
  return isKnown ? 'delete' : 'unknown'
}

/**
 * Whether a known config sets `cleanup.policy`, so that the default in a broker's properties file
 * cannot apply.
 */
export function hasConfiguredPolicy(log: PartitionDir, given: ConfigProperties = {}): boolean {
  const node = log.node?.withClusterFor(topicOfDir(log))
  const configs = node?.effectiveConfigsOf(topicOfDir(log), given)
  return 'cleanup.policy' in given || configs?.get('cleanup.policy').value !== undefined
}

/**
 * Whether the present configs turn compaction off, for a topic on which the cleaner has worked
 * before.
 */
export function isCompactionOff(log: PartitionDir, given?: ConfigProperties): boolean {
  return log.node !== undefined && log.node.compactionOf(topicOfDir(log), given) === undefined
}

export function isOnlyReplica(log: PartitionDir): boolean {
  return partitionStateOf(log)?.replicas.length === 1
}

/**
 * Whether the only replica of a partition wrote an offset itself, and did not copy it. An adoption
 * and a reassignment begin a later leader epoch, which shows the difference.
 */
export function wasLeaderAt(
  log: PartitionDir,
  epochs: readonly EpochEntry[],
  offset: bigint,
): boolean {
  const { topic = '', partition = -1 } = parsePartitionDir(basename(log.dir)) ?? {}
  const { epoch = -1 } = epochs.findLast(({ startOffset }) => startOffset <= offset) ?? {}
  const since = log.node?.withClusterFor(topic).assignmentEpochOf({ topic, partition })
  return since !== undefined && epoch >= since
}

/**
 * Whether Kafka could elect the replica as leader in a clean election. Such a replica has all
 * offsets below its high watermark.
 */
export function isInSync(log: PartitionDir): boolean {
  const { replicas = [], isr = [], eligibleLeaderReplicas = [] } = partitionStateOf(log) ?? {}
  const { nodeId = -1 } = logDirectoryAt(log.fs, dirname(log.dir)).meta ?? {}
  return replicas.length === 1 || [...isr, ...eligibleLeaderReplicas].includes(nodeId)
}

/**
 * Whether offsets before the first segment may be in tiered storage. A given
 * `remote.storage.enable` overrules what the checkpoints suggest, but not the metadata log.
 */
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
    ({ topic }) => topic === topicOfDir(log),
  )
}

/**
 * Returns the partition's state in the metadata log, if it has one. Returns undefined for a mirror
 * (a copy of a cluster that `kafkats mirror` keeps), which acts as a follower although its own
 * metadata log makes it the only replica.
 */
export function partitionStateOf(log: PartitionDir): PartitionState | undefined {
  const { topic = '', partition = -1 } = parsePartitionDir(basename(log.dir)) ?? {}
  if (topic === METADATA_TOPIC || log.fs.exists(join(dirname(log.dir), MIRROR_NAME)))
    return undefined
  return log.node?.withClusterFor(topic).topic(topic)?.partitions.get(partition)
}
