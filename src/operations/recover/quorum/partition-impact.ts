/**
 * Predicts what becomes of a cluster's partitions if it starts with the metadata that `recover
 * --only-voter` has chosen. That metadata may be older than the partitions on the brokers' disks.
 */
import { join } from 'node:path'
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import { METADATA_TOPIC } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import type { PartitionState } from '../../../kafka/internal-topics/metadata/partition-state.ts'
import { isrMembership } from '../../../sources/locate/cluster/isr.ts'
import { topicsCreated } from '../../../sources/locate/metadata/metadata-history.ts'
import { currentPartitions, type PartitionPath } from '../../../sources/locate/resolve-path.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  knownEpochs,
  partitionDirName,
  topicIdIn,
} from '../../../storage/index.ts'
import type { RevivalPlan } from './plan.ts'
import { byTopicAndNumber } from '../../../kafka/internal-topics/internal-topics.ts'

/** The effects on the partitions when a cluster starts with the chosen metadata. */
export interface PartitionImpact {
  /** The partition directories that their broker will rename as strays. */
  readonly strays: readonly string[]
  /** The partition directories whose topic or last leader epoch is newer than the metadata. */
  readonly newerThanMetadata: readonly string[]
  /**
   * The names of the partitions that none of the brokers whose log directories were given is
   * certain to lead.
   */
  readonly mayLackLeader: readonly string[]
}

/** A partition directory of a broker. */
interface BrokerReplica {
  readonly path: PartitionPath
  readonly nodeId: number | undefined
  readonly wasClosed: boolean
}

export function partitionImpact(plan: RevivalPlan): PartitionImpact {
  const { topics } = plan.log.state
  const knownTopicIds = everKnownTopicIds(plan)
  const strays: string[] = []
  const newerThanMetadata: string[] = []
  const partitionsWithLeader = new Set<PartitionState>()
  for (const replica of replicasIn(plan)) {
    const {
      path: { fs, dir, displayPath, partition },
      nodeId,
    } = replica
    // One unreadable partition must not block the revival. It is listed among the strays.
    const topicId = bestEffort(() => topicIdIn(fs, dir))
    const topic = topics.get(topicId ?? '')
    const state = topic?.partitions.get(partition)
    if (state === undefined) {
      strays.push(displayPath)
      // The metadata lacks this partition. The partition is newer if its topic exists with fewer
      // partitions, or if the metadata never had the topic's id.
      if (topic !== undefined || (topicId !== undefined && !knownTopicIds.has(topicId)))
        newerThanMetadata.push(displayPath)
      continue
    }
    if ((knownEpochs(fs, dir).at(-1)?.epoch ?? 0) > state.leaderEpoch)
      newerThanMetadata.push(displayPath)
    if (nodeId !== undefined && !state.replicas.includes(nodeId)) strays.push(displayPath)
    else if (canLead(replica, state)) partitionsWithLeader.add(state)
  }
  const mayLackLeader = [...topics.values()]
    .flatMap(({ name, partitions }) =>
      [...partitions].flatMap(([number, state]) =>
        partitionsWithLeader.has(state) ? [] : { topic: name, partition: number },
      ),
    )
    .sort(byTopicAndNumber)
    .map(({ topic, partition }) => partitionDirName(topic, partition))
  return { strays, newerThanMetadata, mayLackLeader }
}

function replicasIn({ logDirs }: RevivalPlan): readonly BrokerReplica[] {
  return logDirs.flatMap((logDir) => {
    const { fs, nodeId } = logDir.node
    const wasClosed = fs.exists(join(logDir.dir, CLEAN_SHUTDOWN_NAME))
    return currentPartitions(logDir)
      .filter(({ topic }) => topic !== METADATA_TOPIC)
      .map((path) => ({ path, nodeId, wasClosed }))
  })
}

/**
 * Whether a replica is certain to be electable as leader. A controller removes a broker that has
 * crashed from the ISR and from the eligible leader replicas.
 */
function canLead({ nodeId, wasClosed }: BrokerReplica, state: PartitionState): boolean {
  return state.replicas.length === 1 || (wasClosed && isrMembership(state, [])(nodeId) === 'in')
}

/**
 * Returns the ids of all topics that the chosen history is known to have had. If the metadata lacks
 * one of them, that topic was deleted, and is not newer than the metadata.
 */
function everKnownTopicIds({ choice, best }: RevivalPlan): ReadonlySet<string> {
  const states = choice.copies.flatMap((copy) =>
    choice.conflicts.has(copy) ? [] : (copy.contents.log?.state ?? []),
  )
  return new Set([
    ...states.flatMap(({ topics, removedTopics }) => [...topics.keys(), ...removedTopics.keys()]),
    ...(ifIntact(() => [...topicsCreated(best, 0n)]) ?? []),
  ])
}
