import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_VERSION_FEATURE } from '../../kafka/internal-topics/metadata/releases.ts'
import { ensureNoBroker } from '../../storage/index.ts'
import { livePartitions, type NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { commitOffsets, type CommitOptions } from './commit-offsets.ts'
import { partitionNameOf } from './new-offset.ts'
import {
  planOffsets,
  type ResetChoice,
  type ResetOffset,
  selectTargets,
  resetTimestampOf,
} from './plan-reset.ts'
import {
  homePartitionOf,
  readAllGroups,
  readNamedGroups,
  RUNNING_CLUSTER_HINT,
} from './stored-groups.ts'
import { storedLogLookup } from './stored-logs.ts'

export type ResetRequest = ResetChoice & CommitOptions

export interface OffsetReset {
  readonly offsets: readonly ResetOffset[]
  /** Whether the offsets were written. It is false if they were only planned. */
  readonly executed: boolean
  /** Notes for the operator on the plan, one sentence each. */
  readonly notes: readonly string[]
}

/**
 * Moves the committed offsets of groups on a stopped node, as `kafka-consumer-groups.sh
 * --reset-offsets` does on a running one. All groups are planned before anything is written. A
 * group's offsets are one batch, so it gets all of them or none.
 *
 * Throws PartitionLockedError if a broker is running, InvalidArgumentError if an offset cannot be
 * determined or would not last, and the first damage in a group's partition of
 * `__consumer_offsets`.
 *
 * Kafka: tools/consumer/group/ConsumerGroupCommand.java, resetOffsets
 */
export function resetOffsets(named: NodePaths, request: ResetRequest): OffsetReset {
  const { groupIds, brokerIsStopped, execute, now } = request
  for (const { dir } of named.logDirs) ensureNoBroker(named.node.fs, dir, { brokerIsStopped })
  const { found, error } = named.node.metadata
  if (error !== undefined) throw error
  if (found === undefined) {
    throw new InvalidArgumentError(
      'there is no metadata log, so it is not known which partition holds a group, nor which brokers have replicas of it',
      { hint: `name all log directories of the node, or ${RUNNING_CLUSTER_HINT}` },
    )
  }
  const logs = new Map(livePartitions(named).map((each) => [partitionNameOf(each), each]))
  const stopped = { node: named.node, logs }
  const groups =
    groupIds === 'all' ? readAllGroups(stopped, now) : readNamedGroups(groupIds, stopped, now)
  const selections = selectTargets(request, groups, (topic) => named.node.topic(topic)?.partitions)
  const { offsets, notes } = planOffsets(
    selections,
    storedLogLookup(stopped, resetTimestampOf(request)),
  )
  // A dry run needs this too, because the lookup refuses a group whose partition has other
  // replicas.
  const byHome = Map.groupBy(offsets, ({ groupId }) => homePartitionOf(groupId, stopped))
  const level = found.image.features.get(METADATA_VERSION_FEATURE)
  const losses = commitOffsets(byHome, groups.groups, level, request)
  return { offsets, executed: execute, notes: [...notes, ...losses] }
}
