import {
  isSameAssignment,
  NOTHING_ASSIGNED,
  type Assignment,
  type AssignorSteps,
  type SubscribedGroup,
  type SubscribedMember,
} from '../../../assignors/assignment.ts'
import { assignRangesInSteps } from '../../../assignors/server-range.ts'
import { assignUniformlyInSteps } from '../../../assignors/uniform.ts'
import { hashMapOrder, javaStringHash } from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { MetadataImage } from '../../../internal-topics/metadata/image.ts'
import { eachInSteps, mapInSteps, type Steps } from '../../../base/concurrency/steps.ts'
import type { ConsumerGroup } from './group.ts'
import { patternOf, type ConsumerMember } from './member.ts'
import { prepareJavaOrder, targetEpochRecord, targetRecord } from './records.ts'
import { GroupRefusal } from './refusal.ts'
import { isHomogeneous, subscribedTopics, type Membership } from './subscriptions.ts'

const NAMES_PER_STEP = 1000
/** Of members times their topics, unless all have the same: each takes 20 bytes while targets are computed. */
const MAX_MIXED_SUBSCRIPTIONS = 10_000_000

/** The assignors that a broker has, by name. */
export const SERVER_ASSIGNORS: Readonly<Record<string, (group: SubscribedGroup) => AssignorSteps>> =
  {
    uniform: assignUniformlyInSteps,
    range: assignRangesInSteps,
  }

/** The assignor that most members prefer. @param fallback if none prefers any */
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

/** New targets, and the records that make them so. */
export interface NewTargets {
  readonly records: readonly GroupRecord[]
  readonly targetOf: (memberId: string) => Assignment
}

/**
 * Computes who should read what.
 *
 * Kafka: modern/TargetAssignmentBuilder.java
 * @param options.replaced the id under which the joining static member was known: it takes over its target
 * @throws GroupRefusal beyond {@link MAX_MIXED_SUBSCRIPTIONS}
 */
export function* computeTargets(
  group: ConsumerGroup,
  membership: Membership,
  options: {
    readonly updated: ConsumerMember
    readonly replaced: string | undefined
    readonly epoch: number
    readonly image: MetadataImage
    readonly fallbackAssignor: string
  },
): Steps<NewTargets> {
  const { members, topicsOf } = membership
  const { updated, replaced, epoch, image } = options
  yield
  const keys = group.members.keys()
  if (!group.members.has(updated.memberId)) keys.push(updated.memberId)
  const subscribed: SubscribedMember[] = []
  const isAlike = isHomogeneous(membership)
  let [looked, subscriptions] = [0, 0]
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
    looked += 1 + member.topicNames.length + matched.length
    if (looked < NAMES_PER_STEP) continue
    looked = 0
    yield
  }
  const partitionCounts = new Map<string, number>()
  yield* eachInSteps(yield* subscribedTopics(membership, image), ({ topicId, partitions }) =>
    partitionCounts.set(topicId, partitions.length),
  )
  const name = preferredAssignor(members, options.fallbackAssignor)
  const assign = SERVER_ASSIGNORS[name] ?? assignUniformlyInSteps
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
    if ((looked += 1 + (before?.size ?? 0)) >= NAMES_PER_STEP) {
      looked = 0
      yield
    }
    if (before !== undefined && isSameAssignment(before, targetOf(memberId))) continue
    yield* prepareJavaOrder(targetOf(memberId))
    yield
    records.push(targetRecord(group.groupId, memberId, targetOf(memberId)))
  }
  return { records: [...records, targetEpochRecord(group.groupId, epoch)], targetOf }
}

/** By a list of names, which members share: the ids, and the revision of the topics among which they were found. */
const idsOfNames = new WeakMap<
  readonly string[],
  { readonly revision: object; readonly ids: readonly string[] }
>()

/** The ids of the topics that a member subscribes to and that exist, the larger of both sets first. */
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

/** @param names without duplicates */
function idsIn(topics: MetadataImage['topics'], names: Iterable<string>): string[] {
  const ids: string[] = []
  for (const name of names) {
    const topic = topics.get(name)
    if (topic !== undefined) ids.push(topic.topicId)
  }
  return ids
}
