/**
 * Computes which topics a consumer group subscribes to, and their metadata hash, for a change of
 * its members that has not been written yet.
 */
import type { MetadataImage, TopicImage } from '../../../kafka/internal-topics/metadata/image.ts'
import { eachInSteps, runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'
import type { ModernGroup } from './modern-group.ts'
import { patternOf, type ConsumerMember } from './member.ts'
import { groupHash, topicHash } from './metadata-hash.ts'

/** A view of a group's members and subscriptions as they will be after a change. */
export interface MembershipView {
  readonly members: readonly ConsumerMember[]
  /** How many members subscribe to a topic by its name. */
  readonly subscribersOf: (topicName: string) => number
  /**
   * Collections whose keys include all topics that members subscribe to by name. They may also
   * contain names without subscribers.
   */
  readonly topicNames: readonly { readonly size: number; readonly keys: () => Iterable<string> }[]
  /** The topics that a regular expression is known to match. */
  readonly topicsOf: (pattern: string) => readonly string[]
}

/**
 * Returns the view of a group after a change, without modifying the group.
 * @param change the ids of the members to remove, and a member to add or replace
 */
export function membershipWith(
  group: ModernGroup,
  change: { readonly gone?: ReadonlySet<string>; readonly updated?: ConsumerMember },
): MembershipView {
  const { gone, updated } = change
  const isLeaving = ({ memberId }: ConsumerMember): boolean =>
    memberId === updated?.memberId || gone?.has(memberId) === true
  const all = group.members.values()
  const others = all.filter((member) => !isLeaving(member))
  const removedNameLists = all.filter(isLeaving).map(({ topicNames }) => topicNames)
  const addedNameLists = updated === undefined ? [] : [updated.topicNames]
  /**
   * The changes to the group's own subscriber counts. Counting afresh would be slow, because each
   * member may have thousands of names.
   */
  const difference = new Map<string, number>()
  const count = (names: readonly string[], by: number): void => {
    for (const name of names) difference.set(name, (difference.get(name) ?? 0) + by)
  }
  // Nothing is counted if the only change is a member that keeps its list of topics.
  if (removedNameLists.length !== 1 || removedNameLists[0] !== addedNameLists[0]) {
    for (const names of removedNameLists) count(names, -1)
    for (const names of addedNameLists) count(names, 1)
  }
  return {
    members: updated === undefined ? others : [...others, updated],
    subscribersOf: (name) => group.topicNames.get(name) + (difference.get(name) ?? 0),
    topicNames: [group.topicNames, difference],
    topicsOf: (pattern) => group.patterns.get(pattern)?.topics ?? [],
  }
}

/**
 * Returns the existing topics that any member subscribes to, by name or by a resolved regular
 * expression.
 */
export function* subscribedTopics(
  membership: MembershipView,
  { topics }: MetadataImage,
): Steps<ReadonlySet<TopicImage>> {
  const { members, subscribersOf, topicNames, topicsOf } = membership
  const subscribed = new Set<TopicImage>()
  const add = (name: string): void => {
    const topic = topics.get(name)
    if (topic !== undefined) subscribed.add(topic)
  }
  // Go through the subscribed names or through the existing topics, whichever are fewer.
  const isFew = topicNames.reduce((sum, { size }) => sum + size, 0) < topics.size
  for (const names of isFew ? topicNames : [topics]) {
    yield* eachInSteps(names.keys(), (name) => {
      if (subscribersOf(name) > 0) add(name)
    })
  }
  for (const pattern of new Set(members.map(patternOf))) {
    if (pattern !== undefined) yield* eachInSteps(topicsOf(pattern), add)
  }
  return subscribed
}

/**
 * Computes the hash of the subscribed topics' metadata, without a pause.
 *
 * Kafka: modern/ModernGroup.java, computeMetadataHash
 */
export function metadataHashOf(membership: MembershipView, image: MetadataImage): bigint {
  return runToCompletion(metadataHashInSteps(membership, image))
}

export function* metadataHashInSteps(
  membership: MembershipView,
  image: MetadataImage,
): Steps<bigint> {
  const hashes = new Map<string, bigint>()
  yield* eachInSteps(yield* subscribedTopics(membership, image), (topic) =>
    hashes.set(topic.name, topicHash(topic)),
  )
  return yield* groupHash(hashes)
}

/**
 * Whether all members subscribe to the same topics, either all by name, or all by the same regular
 * expression and nothing else.
 *
 * Kafka: modern/consumer/ConsumerGroup.java, subscriptionType
 */
export function isHomogeneous({ members, subscribersOf }: MembershipView): boolean {
  const patterns = new Set(members.map(patternOf))
  if (patterns.size > 1) return false
  if (!patterns.has(undefined)) return members.every(({ topicNames }) => topicNames.length === 0)
  const { topicNames: names = [] } = members[0] ?? {}
  if (members.every(({ topicNames }) => topicNames === names)) return true
  return (
    members.every(({ topicNames }) => topicNames.length === names.length) &&
    names.every((name) => subscribersOf(name) === members.length)
  )
}
