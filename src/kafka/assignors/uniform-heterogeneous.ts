import { mergeSort } from '../../base/collections/merge-sort.ts'
import { parseUuid } from '../../base/bytes/uuid.ts'
import { assign, NOTHING_ASSIGNED, type AssignorSteps, type SubscribedGroup } from './assignment.ts'
import { LoadBalancer } from './load-balancer.ts'

/** The most balancing rounds over all topics. After them the assignment is accepted as it is. */
const MAX_ROUNDS = 16
/**
 * This limit and the next bound the work between two yields, at which the broker serves other
 * requests.
 */
const TOPICS_PER_STEP = 10
const SUBSCRIPTIONS_PER_STEP = 500
const NOBODY = -1

/** A topic that exists, with its subscribers and owners as indexes into the group's members. */
interface Topic {
  readonly id: string
  readonly index: number
  /**
   * The id as two signed longs, which is the last sort key. It is computed when a comparison first
   * needs it, which for most topics is never.
   */
  idAsLongs: TwoLongs | undefined
  readonly partitionCount: number
  readonly subscribers: number[]
  /** The index of the member that owns each partition, or `NOBODY`. */
  readonly owners: number[]
}

/**
 * The broker's uniform assignor for members that subscribe to different topics. Each unowned
 * partition goes to the least loaded subscriber of its topic, where a member's load is its number
 * of partitions. Partitions then move from the most to the least loaded subscriber of each topic,
 * until nothing moves.
 *
 * Kafka: coordinator/group/assignor/UniformHeterogeneousAssignmentBuilder.java
 */
export function* assignHeterogeneous({ members, partitionCounts }: SubscribedGroup): AssignorSteps {
  /** The number of partitions of each member. */
  const loads = members.map(() => 0)
  const topics = yield* subscribedTopics(members, partitionCounts, loads)
  if (topics.length === 0) return new Map()
  for (const { subscribers, owners } of yield* sortedTopics(topics, ({ owners }) =>
    owners.includes(NOBODY),
  )) {
    yield
    const balancer = new LoadBalancer(subscribers, loads)
    owners.forEach((owner, partition) => {
      if (owner === NOBODY) give(owners, partition, balancer.nextLeastLoaded())
    })
  }
  yield* balance(yield* sortedTopics(topics, ({ subscribers }) => subscribers.length > 1))

  yield
  const targets = members.map(() => new Map<string, number[]>())
  for (const { id, index, owners } of topics) {
    if (index % TOPICS_PER_STEP === 0) yield
    owners.forEach((owner, partition) => {
      const target = targets[owner]
      if (target !== undefined) assign(target, id, partition)
    })
  }
  return new Map(members.map(({ memberId }, i) => [memberId, targets[i] ?? NOTHING_ASSIGNED]))

  function give(owners: number[], partition: number, member: number): void {
    const before = owners[partition] ?? NOBODY
    if (before !== NOBODY) loads[before] = (loads[before] ?? 0) - 1
    owners[partition] = member
    loads[member] = (loads[member] ?? 0) + 1
  }

  /**
   * Balances the topics in rounds. It stops when it comes back to the last topic that changed, or
   * after `MAX_ROUNDS`.
   */
  function* balance(all: readonly Topic[]): Generator<void, void, void> {
    let lastChangedIndex = -1
    let lowest = lowestOf(loads)
    for (let round = 0; round < MAX_ROUNDS; round++) {
      for (const [i, topic] of all.entries()) {
        if (i === lastChangedIndex) return
        if (i % TOPICS_PER_STEP === 0) yield
        // Partitions are taken from the most loaded owner first, so nothing can move unless some
        // member has at least two fewer.
        const moved = maxLoadOf(topic.owners, loads) - lowest > 1 ? balanceTopic(topic) : 0
        if (moved > 0) lowest = lowestOf(loads)
        if (moved > 0 || lastChangedIndex === -1) lastChangedIndex = i
      }
    }
  }

  /**
   * Evens out the loads of a topic's subscribers, and returns the number of partitions that have
   * moved.
   */
  function balanceTopic({ subscribers, owners }: Topic): number {
    if (maxLoadOf(owners, loads) - minLoadOf(subscribers, loads) <= 1) return 0
    const balancer = new LoadBalancer(subscribers, loads)
    /** The topic's partitions that each member can give away, in ascending order. */
    const partitionsByOwner = new Map<number, number[]>()
    owners.forEach((owner, partition) => {
      const others = partitionsByOwner.get(owner)
      if (others === undefined) partitionsByOwner.set(owner, [partition])
      else others.push(partition)
    })
    let moved = 0
    while (!balancer.isBalanced) {
      const partition = balancer.nextMostLoaded((member) => partitionsByOwner.get(member)?.pop())
      if (partition === undefined) break
      const member = balancer.nextLeastLoaded()
      // Picking the two members can change the balancer's lowest and highest load, so the move may
      // be needless after all.
      if (balancer.isBalanced) break
      give(owners, partition, member)
      moved++
    }
    return moved
  }
}

/**
 * Returns the subscribed topics with their present owners, in the order in which the members first
 * name them. Adds each member's partitions of those topics to `loads`.
 */
function* subscribedTopics(
  members: SubscribedGroup['members'],
  partitionCounts: SubscribedGroup['partitionCounts'],
  loads: number[],
): Generator<void, readonly Topic[], void> {
  const topics: Topic[] = []
  const byId = new Map<string, Topic>()
  let next = 0
  const subscribe = (member: number, ids: readonly string[]): void => {
    for (const id of ids) {
      // Members mostly name the same topics in the same order, so trying the next topic first is
      // faster than a lookup.
      let topic = topics[next]?.id === id ? topics[next] : byId.get(id)
      if (topic === undefined) {
        const partitionCount = partitionCounts.get(id) ?? 0
        topic = {
          id,
          index: topics.length,
          idAsLongs: undefined,
          partitionCount,
          // The array starts with its element, because V8 would allocate room for 17 at the first
          // push to an empty one.
          subscribers: [member],
          owners: new Array<number>(partitionCount).fill(NOBODY),
        }
        topics.push(topic)
        byId.set(id, topic)
      } else topic.subscribers.push(member)
      next = topic.index + 1
    }
  }
  for (const [member, { assigned, topics: ids }] of members.entries()) {
    next = 0
    for (let from = 0; from < ids.length; from += SUBSCRIPTIONS_PER_STEP) {
      subscribe(member, ids.slice(from, from + SUBSCRIPTIONS_PER_STEP))
      yield
    }
    for (const [id, partitions] of assigned) {
      const topic = byId.get(id)
      // The member loses the partitions of a topic that it no longer subscribes to. If it does
      // subscribe, it was the last to be added.
      if (topic?.subscribers.at(-1) !== member) continue
      for (const partition of partitions) {
        // The leader of a classic group may have assigned a partition that does not exist.
        if (partition >= topic.partitionCount) continue
        loads[member] = (loads[member] ?? 0) + 1
        topic.owners[partition] = member
      }
    }
  }
  return topics
}

/**
 * Returns the wanted topics in the order in which they are handled: most partitions per subscriber
 * first, then fewest subscribers, then by id.
 */
function* sortedTopics(
  topics: readonly Topic[],
  isWanted: (topic: Topic) => boolean,
): Generator<void, readonly Topic[], void> {
  const wanted: Topic[] = []
  for (const topic of topics) {
    if (isWanted(topic)) wanted.push(topic)
    if ((topic.index + 1) % SUBSCRIPTIONS_PER_STEP === 0) yield
  }
  return yield* mergeSort(wanted, (a, b) => {
    const [some, others] = [a.subscribers.length, b.subscribers.length]
    return (
      b.partitionCount / others - a.partitionCount / some ||
      some - others ||
      compare((a.idAsLongs ??= signedLongs(a.id)), (b.idAsLongs ??= signedLongs(b.id)))
    )
  })
}

function maxLoadOf(members: readonly number[], loads: readonly number[]): number {
  let found = 0
  for (const member of members) found = Math.max(found, loads[member] ?? 0)
  return found
}

function minLoadOf(members: readonly number[], loads: readonly number[]): number {
  let found = Infinity
  for (const member of members) found = Math.min(found, loads[member] ?? 0)
  return found
}

function lowestOf(loads: readonly number[]): number {
  return loads.reduce((lowest, load) => Math.min(lowest, load), Infinity)
}

type TwoLongs = readonly [high: bigint, low: bigint]

/** Splits a topic id into the two signed longs by which Java compares UUIDs. */
function signedLongs(topicId: string): TwoLongs {
  const bytes = parseUuid(topicId)
  return bytes === undefined ? [0n, 0n] : [bytes.readBigInt64BE(0), bytes.readBigInt64BE(8)]
}

function compare([high, low]: TwoLongs, [otherHigh, otherLow]: TwoLongs): number {
  if (high !== otherHigh) return high < otherHigh ? -1 : 1
  return low === otherLow ? 0 : low < otherLow ? -1 : 1
}
