import {
  runAssignorSteps,
  type Assignment,
  type AssignorSteps,
  type GroupAssignment,
  type SubscribedGroup,
  type SubscribedMember,
} from './assignment.ts'
import { compareText } from './client.ts'

/** The number of topics that are handled between two yields. */
const TOPICS_PER_STEP = 1000

/**
 * The state of dividing one topic: every subscriber gets `quota` partitions, and the next range
 * begins at the partition `next`.
 */
interface Range {
  readonly quota: number
  /** The number of subscribers that still get one partition more than `quota`. */
  extra: number
  next: number
}

/**
 * The broker's range assignor (KIP-848). It divides each topic into ranges of consecutive
 * partitions, one for each subscriber, so topics with the same partition count and the same
 * subscribers are divided alike.
 *
 * Kafka: coordinator/group/assignor/RangeAssignor.java
 */
export function assignRanges(group: SubscribedGroup): GroupAssignment {
  return runAssignorSteps(assignRangesInSteps(group))
}

/**
 * Does the work of {@link assignRanges}, and yields regularly so that the broker can serve other
 * requests.
 */
export function* assignRangesInSteps(group: SubscribedGroup): AssignorSteps {
  const members = [...group.members].sort(staticFirst)
  const subscribers = new Map<string, number>()
  for (const { topics } of members) {
    yield
    for (const topic of topics) subscribers.set(topic, (subscribers.get(topic) ?? 0) + 1)
  }
  const ranges = new Map<string, Range>()
  for (const [topic, count] of subscribers) {
    const partitions = group.partitionCounts.get(topic) ?? 0
    ranges.set(topic, { quota: Math.floor(partitions / count), extra: partitions % count, next: 0 })
    if (ranges.size % TOPICS_PER_STEP === 0) yield
  }
  const targets = new Map<string, Assignment>()
  for (const { memberId, topics } of members) {
    yield
    const assignment = new Map<string, number[]>()
    let visited = 0
    for (const topic of topics) {
      if (++visited % TOPICS_PER_STEP === 0) yield
      const range = ranges.get(topic)
      if (range === undefined) continue
      const length = range.quota + Number(range.extra > 0)
      if (range.extra > 0) range.extra--
      const { next } = range
      range.next += length
      if (length > 0)
        assignment.set(
          topic,
          Array.from({ length }, (_, i) => next + i),
        )
    }
    targets.set(memberId, assignment)
  }
  return targets
}

/**
 * Orders static members first, by instance id, and then dynamic members by member id, in UTF-16
 * order.
 */
function staticFirst(a: SubscribedMember, b: SubscribedMember): number {
  if (a.instanceId !== null && b.instanceId !== null) return compareText(a.instanceId, b.instanceId)
  if (a.instanceId !== null) return -1
  return b.instanceId === null ? compareText(a.memberId, b.memberId) : 1
}
