/**
 * Converts a group that has members between the classic protocol and the consumer protocol
 * (KIP-848). An upgrade turns a classic group into a consumer group, and a downgrade does the
 * reverse. Either is one batch of records that is applied without a pause, so the size of the group
 * is limited.
 */
import {
  NOTHING_ASSIGNED,
  countAssignedPartitions,
  type Assignment,
} from '../../../kafka/assignors/assignment.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import type { Clock } from '../../scheduling/clock.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import { mapInSteps, type Steps } from '../../../base/concurrency/steps.ts'
import { CONSUMER_PROTOCOL_TYPE, ClassicGroup } from '../classic-group.ts'
import { ClassicGroupMember, sizeOfProtocols } from '../classic-member.ts'
import { MAX_TOPICS, topicCountOf } from '../subscribed-topics.ts'
import { readAssignment, readSubscription, writeAssignment } from './embedded-protocol.ts'
import { ConsumerGroup } from './group.ts'
import {
  MEMBER_STATES,
  newMember,
  prepareNames,
  topicNamesOf,
  type ConsumerMember,
} from './member.ts'
import {
  epochRecord,
  memberRecord,
  currentAssignmentRecord,
  targetEpochRecord,
  targetRecord,
} from './records.ts'
import { GroupRefusal } from './refusal.ts'
import { membershipWith, metadataHashInSteps } from './subscriptions.ts'

/**
 * The maximum size of the protocols and assignments of a group that is converted. With the default
 * `max.message.bytes`, a batch holds less than this.
 */
const MAX_CONVERTED_BYTES = 2 * 1024 * 1024
const MAX_UPGRADED_MEMBERS = 2000
/**
 * The maximum total number of topics and partitions in the assignments of a group that is upgraded.
 */
const MAX_UPGRADED_ASSIGNED = 50_000
/**
 * The maximum number of members of a group that is downgraded. It is lower than for an upgrade,
 * because a downgrade is also computed without a pause.
 */
const MAX_DOWNGRADED_MEMBERS = 500
/**
 * The number of bytes of protocols that take as long to convert as one partition of a target
 * assignment.
 */
const BYTES_PER_PARTITION = 16

/**
 * Whether a classic group exceeds the limits for an upgrade. The check is cheap, because it reads
 * only the topic count of each subscription.
 */
export function isTooLargeToUpgrade({
  members,
  protocolBytes,
  protocolName,
}: ClassicGroup): boolean {
  if (members.size > MAX_UPGRADED_MEMBERS) return true
  let topics = 0
  for (const member of members.values()) {
    const chosen = member.findProtocol(protocolName) ?? member.protocols[0]
    if (chosen !== undefined) topics += topicCountOf(chosen.metadata)
  }
  return protocolBytes > MAX_CONVERTED_BYTES || topics > MAX_TOPICS
}

/**
 * Whether a consumer group with these members exceeds the limits for a downgrade. Such a group
 * stays a consumer group, as one above `group.max.size` does in Kafka.
 */
export function isTooLargeToDowngrade(
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
): boolean {
  if (members.length > MAX_DOWNGRADED_MEMBERS) return true
  let bytes = 0
  for (const { memberId, classic } of members) {
    bytes += sizeOfProtocols(classic?.supportedProtocols ?? [])
    bytes += BYTES_PER_PARTITION * countAssignedPartitions(group.target(memberId))
    if (bytes > MAX_CONVERTED_BYTES) return true
  }
  return false
}

/**
 * Builds the records that turn a classic group into a consumer group. Its members keep their
 * assignments, and the generation becomes their epoch.
 *
 * Kafka: GroupMetadataManager.java, convertToConsumerGroup; modern/consumer/ConsumerGroup.java,
 * fromClassicGroup
 * @returns the records of the new group
 * @throws GroupRefusal if the members' assignments are malformed, contain user data, have too many
 * partitions, or overlap
 */
export function* upgradeRecordsOf(
  classic: ClassicGroup,
  image: MetadataImage,
): Steps<GroupRecord[]> {
  const { groupId, generation } = classic
  const group = new ConsumerGroup(groupId)
  let assignedCount = 0
  for (const member of classic.members.values()) {
    const converted = consumerMember(classic, member, image)
    assignedCount += converted.assigned.size + countAssignedPartitions(converted.assigned)
    if (assignedCount > MAX_UPGRADED_ASSIGNED)
      throw upgradeRefusal(groupId, 'its members have too many partitions')
    for (const [topicId, partitions] of converted.assigned) {
      if (partitions.some((partition) => group.isOwned(topicId, partition)))
        throw upgradeRefusal(groupId, 'two of its members have the same partition')
    }
    yield
    const record = memberRecord(groupId, converted)
    yield
    yield* prepareNames(record)
    group.replay(record)
    group.replay(currentAssignmentRecord(groupId, converted))
    yield
  }
  const members = group.members.values()
  const hash = yield* metadataHashInSteps(membershipWith(group, {}), image)
  yield
  const subscriptions = yield* mapInSteps(members, (member) => memberRecord(groupId, member))
  yield
  return [
    ...subscriptions,
    epochRecord(groupId, generation, hash),
    ...(yield* mapInSteps(members, (each) =>
      targetRecord(groupId, each.memberId, withExistingPartitions(each.assigned, image)),
    )),
    targetEpochRecord(groupId, generation),
    ...(yield* mapInSteps(members, (member) => currentAssignmentRecord(groupId, member))),
  ]
}

/**
 * Removes the partitions that do not exist from an assignment, which Kafka does not do. A partition
 * of an earlier topic with the same name would otherwise take the place of an existing one in the
 * target.
 */
function withExistingPartitions(assigned: Assignment, { topicsById }: MetadataImage): Assignment {
  const target = new Map<string, readonly number[]>()
  for (const [topicId, partitions] of assigned) {
    const count = topicsById.get(topicId)?.partitions.length ?? 0
    target.set(
      topicId,
      partitions.filter((partition) => partition < count),
    )
  }
  return target
}

export function upgradeRefusal(groupId: string, reason: string): GroupRefusal {
  return new GroupRefusal(
    'GROUP_ID_NOT_FOUND',
    `Cannot upgrade classic group ${groupId} to consumer group because ${reason}.`,
  )
}

function consumerMember(
  { groupId, generation, protocolName }: ClassicGroup,
  member: ClassicGroupMember,
  image: MetadataImage,
): ConsumerMember {
  // The group has not selected a protocol yet during its first join phase.
  const selectedProtocolName = protocolName ?? member.protocols[0]?.name ?? null
  const { subscription, assigned } = ((): {
    readonly subscription: ReturnType<typeof readSubscription>
    readonly assigned: ReturnType<typeof readAssignment>
  } => {
    try {
      return {
        subscription: readSubscription(member.metadata(selectedProtocolName)),
        assigned: readAssignment(member.assignment, image),
      }
    } catch {
      throw upgradeRefusal(groupId, 'the embedded consumer protocol is malformed')
    }
  })()
  if (assigned.hasUserData) {
    throw upgradeRefusal(
      groupId,
      'an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade',
    )
  }
  return {
    ...newMember(member.memberId),
    instanceId: member.groupInstanceId,
    rackId: subscription.rackId === '' ? null : subscription.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    topicNames: topicNamesOf(subscription.topics),
    classic: { sessionTimeoutMs: member.sessionTimeoutMs, supportedProtocols: member.protocols },
    epoch: generation,
    previousEpoch: generation,
    state: MEMBER_STATES.stable,
    assigned: assigned.assignment,
  }
}

/**
 * Builds the classic group that replaces a consumer group whose members all use the classic
 * protocol. The members' target assignments become their assignments.
 *
 * Kafka: classic/ClassicGroup.java, fromConsumerGroup
 * @param change the ids of the members that leave, and the member that replaces a static one
 */
export function toClassicGroup(
  group: ConsumerGroup,
  change: { readonly gone: ReadonlySet<string>; readonly joining?: ConsumerMember | undefined },
  { image, clock }: { readonly image: MetadataImage; readonly clock: Clock },
): ClassicGroup {
  const { groupId } = group
  const { gone, joining } = change
  const replaced = group.staticMember(joining?.instanceId ?? null)?.memberId
  const staying = group.members
    .values()
    .filter(({ memberId }) => !gone.has(memberId) && memberId !== replaced)
    .map((member) => ({ member, target: group.target(member.memberId) }))
  if (joining !== undefined) {
    staying.push({ member: joining, target: group.target(replaced ?? joining.memberId) })
  }
  const build = (protocolName: string | null): ClassicGroup =>
    ClassicGroup.load(
      groupId,
      clock,
      {
        generation: group.epoch,
        protocolType: CONSUMER_PROTOCOL_TYPE,
        protocolName,
        leader: null,
        stateTimestamp: BigInt(clock.now()),
      },
      staying.map(({ member, target }) =>
        classicMember(member, target ?? NOTHING_ASSIGNED, protocolName, { image, clock }),
      ),
    )
  try {
    // The group is built twice: first without a protocol, so that its members can vote for one, and
    // then with assignments in that protocol.
    return build(build(null).selectProtocol())
  } catch (error) {
    throw new GroupRefusal(
      'GROUP_ID_NOT_FOUND',
      `Cannot downgrade the classic group ${groupId}: ${messageOf(error)}.`,
    )
  }
}

function classicMember(
  member: ConsumerMember,
  target: Assignment,
  protocolName: string | null,
  { image, clock }: { readonly image: MetadataImage; readonly clock: Clock },
): ClassicGroupMember {
  const { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } = member
  const protocols = classic?.supportedProtocols ?? []
  const metadata = protocols.find(({ name }) => name === protocolName)?.metadata
  return new ClassicGroupMember(
    { memberId, groupInstanceId: instanceId, clientId, clientHost },
    {
      clock,
      protocolType: CONSUMER_PROTOCOL_TYPE,
      protocols,
      rebalanceTimeoutMs,
      sessionTimeoutMs: classic?.sessionTimeoutMs ?? 0,
      ...(metadata !== undefined && { assignment: writeAssignment(target, metadata, image) }),
    },
  )
}
