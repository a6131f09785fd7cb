import { InvalidArgumentError, type KafkatsError } from '../../errors.ts'
import { ZERO_UUID } from '../../bytes/uuid.ts'
import { coordinatorPartition } from '../../internal-topics/coordinator-partition.ts'
import { offsetRecord } from '../../internal-topics/groups/offset-record.ts'
import { GroupReplay, type ReplayedGroup } from '../../internal-topics/groups/replay.ts'
import { byTopicAndNumber, OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { METADATA_VERSION_FEATURE } from '../../internal-topics/metadata/releases.ts'
import { namesText, whereaboutsText } from '../../internal-topics/placement/notes.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import {
  diskFileSystem,
  ensureNoBroker,
  partitionFolderName,
  PartitionWriter,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  type TopicPartition,
} from '../../storage/index.ts'
import { livePartitions, type NodePaths } from '../locate/nodes.ts'
import type { PartitionPath } from '../locate/resolve-path.ts'
import { topicSettings } from '../locate/topic-settings.ts'
import { writeCheckpointedOffset } from '../repair/writer-pass.ts'
import { knownEpochs } from '../scan/header-check.ts'
import { intactBatches, OFFSETS_RETENTION_MS } from '../summary/groups.ts'
import { newOffsetOf, type ResetGoal } from './new-offset.ts'

/** The partitions of a topic; all of them if none is named. */
export interface TopicScope {
  readonly topic: string
  readonly partitions: readonly number[] | undefined
}

export interface ResetRequest {
  readonly groupIds: readonly string[]
  /** `committed`: every partition for which the group has an offset. */
  readonly scope: readonly TopicScope[] | 'committed'
  readonly goal: ResetGoal
  /** Write the offsets; otherwise they are only planned. */
  readonly execute: boolean
  readonly brokerIsStopped: boolean
  /** Milliseconds since 1970: the time of the commit. */
  readonly now: bigint
}

export interface ResetOffset extends TopicPartition {
  readonly groupId: string
  /** Null if the group had committed none. */
  readonly offsetBefore: bigint | null
  readonly offset: bigint
}

export interface OffsetReset {
  readonly offsets: readonly ResetOffset[]
  /** False for a plan. */
  readonly executed: boolean
  /** What the operator should know of the plan, one sentence each. */
  readonly notes: readonly string[]
}

interface GroupPlan {
  /** The partition of `__consumer_offsets` that holds the group. */
  readonly home: PartitionPath
  readonly offsets: readonly ResetOffset[]
  readonly notes: readonly string[]
}

const RUNNING_CLUSTER = 'start the cluster, and use kafka-consumer-groups.sh --reset-offsets'

/**
 * Moves the committed offsets of groups on a stopped node, as `kafka-consumer-groups.sh --reset-offsets` does on a running one.
 * All groups are planned before anything is written, and the offsets of a group are one batch, so it gets all of them or none.
 *
 * Throws PartitionLockedError beside a running broker, InvalidArgumentError where an offset cannot be known or would not hold, and
 * the first damage in a group's partition.
 *
 * Kafka: tools/consumer/group/ConsumerGroupCommand.java, resetOffsets
 */
export function resetOffsets(named: NodePaths, request: ResetRequest): OffsetReset {
  const { brokerIsStopped, execute } = request
  for (const { dir } of named.roots) ensureNoBroker(diskFileSystem, dir, { brokerIsStopped })
  const { found, error } = named.node.metadata
  if (error !== undefined) throw error
  if (found === undefined) {
    throw new InvalidArgumentError(
      'there is no metadata log, so it is not known which partition holds a group, nor which brokers have replicas of it',
      { hint: `name all log directories of the node, or ${RUNNING_CLUSTER}` },
    )
  }
  const logs = new Map(livePartitions(named).map((each) => [nameOf(each), each]))
  const plans = [...new Set(request.groupIds)].map((id) => planGroup(id, named, logs, request))
  const level = found.image.features.get(METADATA_VERSION_FEATURE)
  if (execute) for (const plan of plans) commit(plan, level, request)
  return {
    offsets: plans.flatMap(({ offsets }) => offsets),
    executed: execute,
    notes: plans.flatMap(({ notes }) => notes),
  }
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionFolderName(topic, partition)
}

function planGroup(
  groupId: string,
  named: NodePaths,
  logs: ReadonlyMap<string, PartitionPath>,
  { scope, goal, now }: ResetRequest,
): GroupPlan {
  const home = homeOf(groupId, named, logs)
  const replay = new GroupReplay()
  const damage: KafkatsError[] = []
  for (const batch of intactBatches(home, damage)) replay.add(home.partition, batch)
  if (damage[0] !== undefined) throw damage[0]
  const group = replay.groups().find((each) => each.groupId === groupId)
  if (group?.type === 'Share') {
    throw new InvalidArgumentError(`${groupId} is a share group, which commits no offsets`, {
      hint: 'start the broker, and use kafka-share-groups.sh --reset-offsets',
    })
  }
  const committed = replay.offsets.ofGroup(groupId)
  const all = [...committed].flatMap(([topic, own]) =>
    [...own.keys()].map((partition) => ({ topic, partition })),
  )
  const partitions =
    scope === 'committed'
      ? all.filter(({ topic, partition }) => named.node.topic(topic)?.partitions.has(partition))
      : scope.flatMap((each) => partitionsIn(each, named))
  if (partitions.length === 0) {
    throw new InvalidArgumentError(`the group ${groupId} has no committed offsets to reset`, {
      hint: 'name the topics with --topic',
    })
  }
  const notes = [...groupNotes(groupId, group, now)]
  const offsets = [...new Map(partitions.map((each) => [nameOf(each), each])).values()]
    .sort(byTopicAndNumber)
    .map((place) => {
      const offsetBefore = committed.get(place.topic)?.get(place.partition)?.offset ?? null
      const context = { node: named.node, log: logs.get(nameOf(place)), offsetBefore }
      const { offset, note } = newOffsetOf(place, goal, context)
      if (note !== undefined) notes.push(note)
      return { groupId, ...place, offsetBefore, offset }
    })
  return { home, offsets, notes }
}

/** The partition of `__consumer_offsets` that holds a group, if its only replica is in the named directories. */
function homeOf(
  groupId: string,
  { node }: NodePaths,
  logs: ReadonlyMap<string, PartitionPath>,
): PartitionPath {
  const partitions = node.topic(OFFSETS_TOPIC)?.partitions
  if (partitions === undefined) {
    throw new InvalidArgumentError(
      `there is no topic ${OFFSETS_TOPIC}: no group was ever used here`,
      {
        hint: RUNNING_CLUSTER,
      },
    )
  }
  const place = { topic: OFFSETS_TOPIC, partition: coordinatorPartition(groupId, partitions.size) }
  const kept = `the group ${groupId} is kept in ${nameOf(place)}`
  const replicas = partitions.get(place.partition)?.replicas ?? []
  if (replicas.length > 1) {
    throw new InvalidArgumentError(
      `nothing was changed, because ${kept}, which has replicas on brokers ${namesText(replicas.map(String))}: offsets that are written to one replica are truncated or ignored as soon as another one leads`,
      { hint: RUNNING_CLUSTER },
    )
  }
  const home = logs.get(nameOf(place))
  if (home !== undefined) return home
  const { whereabouts } = node.absenceOf(place) ?? {}
  throw new InvalidArgumentError(
    `nothing was changed, because ${kept}, which ${whereabouts === undefined ? 'has no log' : `is ${whereaboutsText(whereabouts)}`}`,
    {
      hint:
        whereabouts?.kind === 'other-brokers'
          ? `run the command on broker ${replicas.join()}`
          : 'name all log directories of the node',
    },
  )
}

function partitionsIn({ topic, partitions }: TopicScope, { node }: NodePaths): TopicPartition[] {
  const known = node.topic(topic)?.partitions
  if (known === undefined) {
    throw new InvalidArgumentError(`there is no topic ${topic}`, {
      hint: '"kafkats topics" lists the topics',
    })
  }
  const unknown = partitions?.find((partition) => !known.has(partition))
  if (unknown !== undefined) {
    throw new InvalidArgumentError(`the topic ${topic} has no partition ${unknown}`, {
      hint: `its partitions are 0 to ${known.size - 1}`,
    })
  }
  return (partitions ?? [...known.keys()]).map((partition) => ({ topic, partition }))
}

function* groupNotes(
  groupId: string,
  group: ReplayedGroup | undefined,
  now: bigint,
): Generator<string, void> {
  if (group === undefined) {
    yield `there is no group ${groupId} yet; these offsets create it`
  } else if (group.members.length > 0) {
    yield `the group ${groupId} had members when the broker stopped. Stop them before it starts: a consumer that still runs keeps its position, and commits it over the new offset`
  } else if (
    group.protocolType !== null &&
    group.stateTimestamp !== -1n &&
    now - group.stateTimestamp >= OFFSETS_RETENTION_MS
  ) {
    yield `the group ${groupId} has been empty for more than 7 days, the default of offsets.retention.minutes. A broker removes its offsets, the new ones too, unless a consumer joins within 10 minutes of the start`
  }
}

/** Appends what a coordinator appends for the OffsetCommit request of an admin client. */
function commit(
  { home, offsets }: GroupPlan,
  level: number | undefined,
  request: ResetRequest,
): void {
  const { now, brokerIsStopped } = request
  const builder = new BatchBuilder({ baseSequence: 0 })
  for (const { groupId, topic, partition, offset } of offsets) {
    const committed = {
      ...{ offset, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID },
      ...{ commitTimestamp: now, expireTimestamp: -1n, recordOffset: -1n },
    }
    builder.append(now, offsetRecord({ group: groupId, topic, partition }, committed, level))
  }
  const bytes = builder.build()
  if (bytes === undefined) return
  // It is read first, because opening the log drops the epoch of a leader that wrote nothing.
  const leaderEpoch = knownEpochs(diskFileSystem, home.dir).at(-1)?.epoch ?? 0
  const writer = PartitionWriter.open(home.dir, {
    config: topicSettings(diskFileSystem)(home.dir),
    now: () => now,
    create: false,
    brokerIsStopped,
    keepCutsFor: 'groups',
  })
  try {
    writer.log.appendAsLeader(bytes, { leaderEpoch, origin: 'coordinator' })
    writer.log.flush()
    const { logEndOffset } = writer.log
    writeCheckpointedOffset(
      diskFileSystem,
      writer,
      REPLICATION_OFFSET_CHECKPOINT_NAME,
      logEndOffset,
    )
  } catch (error) {
    writer.abandon()
    throw error
  }
  writer.close({ flush: true })
}
