/** What the other nodes of a cluster show to be deleted, although a stale node still has it. */
import { highest, lowest } from '../../base/collections/highest.ts'
import type { MetadataState } from '../../internal-topics/metadata/state.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { knownEpochs } from '../../storage/index.ts'
import type { IsrMembership } from './isr.ts'
import type { NodePaths } from './nodes.ts'
import type { ReplicaExtent } from './replica-extent.ts'
import { type PartitionPath, rootStateOf } from './resolve-path.ts'

/**
 * Whether the metadata of a cluster shows that a topic was deleted. That it lacks the topic is not enough, because it may be older
 * than the topic. A snapshot forgets deletions, so it also counts if an earlier copy of the same metadata has the topic.
 */
export function isDeletedTopic(
  topicId: string,
  cluster: NodeLayout,
  nodes: readonly NodePaths[],
): boolean {
  const newest = cluster.metadata.found?.state
  if (newest === undefined || newest.topics.has(topicId)) return false
  if (newest.removedTopics.has(topicId)) return true
  return nodes.some(({ node }) => {
    const earlier = node.metadata.found?.state
    return earlier?.topics.has(topicId) === true && areRelated(earlier, newest)
  })
}

/** A controller that came back empty has deleted nothing. */
function areRelated(earlier: MetadataState, newest: MetadataState): boolean {
  return (
    [...earlier.brokers].some(([id, { brokerEpoch, incarnationId }]) => {
      const later = newest.brokers.get(id)
      return later?.brokerEpoch === brokerEpoch && later.incarnationId === incarnationId
    }) || [...earlier.topics.keys()].some((id) => newest.topics.has(id))
  )
}

interface ReplicaLog extends ReplicaExtent {
  readonly path: PartitionPath
  readonly isr: IsrMembership
}

/** The log start of a replica after the deletions that it has missed, by all replicas of its partition. */
export function startAfterDeletions(replica: ReplicaLog, all: readonly ReplicaLog[]): bigint {
  const { logStartOffset, logEndOffset, lastEpoch, isr } = replica
  if (all.every((each) => each.logStartOffset <= logStartOffset)) return logStartOffset
  // A start beyond the end is a damaged checkpoint.
  const sound = all.filter((each) => each.path.hasLog && each.logStartOffset <= each.logEndOffset)
  const inSync = isr === 'out' ? sound.filter((each) => each.isr === 'in') : []
  const [served] = inSync.map(recordedStart).sort((a, b) => (a < b ? -1 : 1))
  // After an unclean election, the offsets that an older epoch has deleted may hold new records.
  const requested = sound
    .filter((each) => each.lastEpoch >= lastEpoch && !(isr === 'in' && each.isr === 'out'))
    .map(requestedStart)
  const start = highest(0n, served, ...requested)
  return highest(logStartOffset, lowest(start, logEndOffset))
}

/** A replica's own retention removes whole segments, so a start inside of one comes from DeleteRecords or from the leader. */
function requestedStart({ firstBase, logStartOffset }: ReplicaLog): bigint {
  return logStartOffset > firstBase ? logStartOffset : 0n
}

/** The checkpoints begin before the first segment if earlier ones are lost, or are in tiered storage. */
function recordedStart({ path, logStartOffset }: ReplicaLog): bigint {
  if (logStartOffset === 0n) return 0n
  const [first] = knownEpochs(path.fs, path.dir)
  const start = highest(0n, rootStateOf(path)?.logStartOffset, first?.startOffset)
  return lowest(start, logStartOffset)
}
