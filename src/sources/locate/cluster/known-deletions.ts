/**
 * Uses the other nodes of a cluster to recognize topics and records that were deleted, although a
 * stale node still has them on its disk.
 */
import { highest, lowest } from '../../../base/collections/highest.ts'
import type { MetadataState } from '../../../kafka/internal-topics/metadata/metadata-state.ts'
import type { NodeLayout } from '../../../kafka/internal-topics/placement/node-layout.ts'
import { knownEpochs } from '../../../storage/index.ts'
import type { IsrMembership } from './isr.ts'
import type { NodePaths } from './nodes.ts'
import type { ReplicaExtent } from './replica-extent.ts'
import { type PartitionPath, logDirStateOf } from '../resolve-path.ts'

/**
 * Whether the cluster's newest metadata proves that a topic was deleted. The mere absence of the
 * topic proves nothing, because the metadata may be older than the topic. The proof is either a
 * record of the deletion or, since snapshots drop such records, an earlier copy of the same
 * metadata that has the topic.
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

/**
 * Whether two states of the metadata have the same history, as a common broker registration or
 * topic shows. A controller that came back with an empty disk starts a new history, and has deleted
 * nothing.
 */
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

/**
 * Returns the log start offset that a replica would have if it had not missed any deletion of
 * records. The deletions are inferred from `all`, the replicas of its partition. The result is
 * never below the replica's own log start.
 */
export function startAfterDeletions(replica: ReplicaLog, all: readonly ReplicaLog[]): bigint {
  const { logStartOffset, logEndOffset, lastEpoch, isr } = replica
  if (all.every((each) => each.logStartOffset <= logStartOffset)) return logStartOffset
  // A log start beyond the log end comes from a damaged checkpoint, and is ignored.
  const sound = all.filter((each) => each.path.hasLog && each.logStartOffset <= each.logEndOffset)
  // A replica outside the ISR starts no earlier than the lowest start of the in-sync replicas, from
  // which the cluster served records.
  const inSync = isr === 'out' ? sound.filter((each) => each.isr === 'in') : []
  const [inSyncStart] = inSync.map(recordedStart).sort((a, b) => (a < b ? -1 : 1))
  // Replicas of an older epoch are ignored. After an unclean election, the offsets that they have
  // deleted may hold new records.
  const requestedStarts = sound
    .filter((each) => each.lastEpoch >= lastEpoch && !(isr === 'in' && each.isr === 'out'))
    .map(requestedStart)
  const start = highest(0n, inSyncStart, ...requestedStarts)
  return highest(logStartOffset, lowest(start, logEndOffset))
}

/**
 * Returns the log start offset if it lies inside the first segment, and otherwise 0. A replica's
 * own retention removes whole segments, so such a start comes from DeleteRecords or from the
 * leader.
 */
function requestedStart({ firstBase, logStartOffset }: ReplicaLog): bigint {
  return logStartOffset > firstBase ? logStartOffset : 0n
}

/**
 * Returns the log start offset that a replica's checkpoints record. It is below the first segment
 * if earlier segments are lost or are in tiered storage.
 */
function recordedStart({ path, logStartOffset }: ReplicaLog): bigint {
  if (logStartOffset === 0n) return 0n
  const [first] = knownEpochs(path.fs, path.dir)
  const start = highest(0n, logDirStateOf(path)?.logStartOffset, first?.startOffset)
  return lowest(start, logStartOffset)
}
