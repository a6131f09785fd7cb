import {
  isSameAssignment,
  NOTHING_ASSIGNED,
  type Assignment,
  type AssignorSteps,
  type SubscribedGroup,
  type SubscribedMember,
} from '../../../kafka/assignors/assignment.ts'
import { assignRangesInSteps } from '../../../kafka/assignors/server-range.ts'
import { assignUniformlyInSteps } from '../../../kafka/assignors/uniform.ts'
import { hashMapOrder, javaStringHash } from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import { eachInSteps, mapInSteps, type Steps } from '../../../base/concurrency/steps.ts'
import type { ModernGroup } from './modern-group.ts'
import { patternOf, type ConsumerMember } from './member.ts'
import { prepareJavaOrder, targetEpochRecord, targetRecord } from './records.ts'
import { GroupRefusal } from './refusal.ts'
import { isHomogeneous, subscribedTopics, type MembershipView } from './subscriptions.ts'

const NAMES_PER_STEP = 1000
/**
 * The limit for the sum of the members' topic counts in a group whose members have different
 * subscriptions. Each pair of a member and a topic takes 20 bytes while the assignment is computed.
 */
const MAX_MIXED_SUBSCRIPTIONS = 10_000_000

/** A group's assignor, or the name of the one to use if no member prefers another. */
export type AssignorChoice = string | ((group: SubscribedGroup) => AssignorSteps)

/** The assignors that a broker has, by name. */
export const SERVER_ASSIGNORS: Readonly<Record<string, (group: SubscribedGroup) => AssignorSteps>> =
  {
    uniform: assignUniformlyInSteps,
    range: assignRangesInSteps,
  }

/**
 * Returns the name of the assignor that most members prefer, or `fallback` if none has a
 * preference.
 */
export function preferredAssignor(members: readonly ConsumerMember[], fallback: string): string {
  const votes = new Map<string, number>()
  for (const { serverAssignor } of members) {
    if (serverAssignor !== null) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1)
  }
  const [first = fallback, ...others] = hashMapOrder([...votes.keys()], javaStringHash)
  return others.reduce(
    (best, name) => ((votes.get(name) ?? 0) > (votes.get(best) ?? 0) ? name : best),
    first,
  )
}

/** A new target assignment, with the records that store the changes. */
export interface NewTargets {
  readonly records: readonly GroupRecord[]
  readonly targetOf: (memberId: string) => Assignment
}

/**
 * Runs the group's assignor to compute a new target assignment: the partitions that each member is
 * to have.
 *
 * Kafka: modern/TargetAssignmentBuilder.java
 * @param options.updated the member whose request causes this, with that request applied
 * @param options.replaced the previous member id of a returning static member, whose target it
 * inherits
 * @throws GroupRefusal if the group exceeds {@link MAX_MIXED_SUBSCRIPTIONS}
 */
export function* computeTargets(
  group: ModernGroup,
  membership: MembershipView,
  options: {
    readonly updated: ConsumerMember
    readonly replaced: string | undefined
    readonly epoch: number
    readonly image: MetadataImage
    readonly assignor: AssignorChoice
  },
): Steps<NewTargets> {
  const { members, topicsOf } = membership
  const { updated, replaced, epoch, image, assignor } = options
  yield
  const keys = group.members.keys()
  if (!group.members.has(updated.memberId)) keys.push(updated.memberId)
  const subscribed: SubscribedMember[] = []
  const isAlike = isHomogeneous(membership)
  let [workSincePause, subscriptions] = [0, 0]
  // The assignor gets the members in the order of a Java `HashMap`, as it does in Kafka.
  const hashed = yield* mapInSteps(keys, (id) => [id, javaStringHash(id)] as const)
  for (const [memberId] of hashMapOrder(hashed, ([, hash]) => hash)) {
    const isUpdated = memberId === updated.memberId
    const member = isUpdated ? updated : group.members.get(memberId)
    if (member === undefined || (memberId === replaced && !isUpdated)) continue
    const matched = topicsOf(patternOf(member) ?? '')
    const topics = topicIdsOf(member, matched, image)
    subscriptions += topics.length
    if (!isAlike && subscriptions > MAX_MIXED_SUBSCRIPTIONS) {
      const reason = 'Too many members subscribe to too many topics, and not all to the same.'
      throw new GroupRefusal('GROUP_MAX_SIZE_REACHED', reason)
    }
    subscribed.push({
      memberId,
      instanceId: member.instanceId,
      topics,
      assigned: group.target(isUpdated ? (replaced ?? memberId) : memberId) ?? NOTHING_ASSIGNED,
    })
    workSincePause += 1 + member.topicNames.length + matched.length
    if (workSincePause < NAMES_PER_STEP) continue
    workSincePause = 0
    yield
  }
  const partitionCounts = new Map<string, number>()
  yield* eachInSteps(yield* subscribedTopics(membership, image), ({ topicId, partitions }) =>
    partitionCounts.set(topicId, partitions.length),
  )
  const assign =
    typeof assignor === 'string'
      ? (SERVER_ASSIGNORS[preferredAssignor(members, assignor)] ?? assignUniformlyInSteps)
      : assignor
  yield
  const targets = yield* assign({
    members: subscribed,
    isHomogeneous: isAlike,
    partitionCounts,
  })
  const targetOf = (memberId: string): Assignment => targets.get(memberId) ?? NOTHING_ASSIGNED
  yield
  const records: GroupRecord[] = []
  for (const { memberId } of subscribed) {
    const before = group.target(memberId)
    if ((workSincePause += 1 + (before?.size ?? 0)) >= NAMES_PER_STEP) {
      workSincePause = 0
      yield
    }
    if (before !== undefined && isSameAssignment(before, targetOf(memberId))) continue
    yield* prepareJavaOrder(targetOf(memberId))
    yield
    records.push(targetRecord(group.groupId, memberId, targetOf(memberId)))
  }
  return { records: [...records, targetEpochRecord(group.groupId, epoch)], targetOf }
}

/**
 * A cache of the topic ids for a list of names, which members share. An entry is valid for one
 * `topicsRevision` of the metadata.
 */
const idsOfNames = new WeakMap<
  readonly string[],
  { readonly revision: object; readonly ids: readonly string[] }
>()

/**
 * Returns the ids of the existing topics that a member subscribes to by name or by its regular
 * expression. The larger of those two sets comes first.
 */
function topicIdsOf(
  { topicNames }: ConsumerMember,
  matched: readonly string[],
  { topics, topicsRevision: revision }: MetadataImage,
): readonly string[] {
  const [more, fewer] =
    topicNames.length > matched.length ? [topicNames, matched] : [matched, topicNames]
  if (fewer.length > 0) return idsIn(topics, new Set([...more, ...fewer]))
  const known = idsOfNames.get(more)
  if (known?.revision === revision) return known.ids
  const ids = idsIn(topics, more)
  idsOfNames.set(more, { revision, ids })
  return ids
}

/** Returns the ids of the named topics that exist. The names must have no duplicates. */
function idsIn(topics: MetadataImage['topics'], names: Iterable<string>): string[] {
  const ids: string[] = []
  for (const name of names) {
    const topic = topics.get(name)
    if (topic !== undefined) ids.push(topic.topicId)
  }
  return ids
}
