import { DelayedFetch } from '../replicas/delayed-fetch.ts'
import type { Fetch } from '../replicas/fetch-reader.ts'
import type { ReadResult } from '../replicas/replica-reader.ts'
import type { BrokerServices } from '../services.ts'
import { type AssignedPartition, type LiveGroup, liveGroups } from './groups.ts'
import { pollUntil } from './wait-until.ts'

/**
 * The longest wait for a first fetch. A paused consumer never fetches, so the wait must end well
 * within the 5 s that test runners give a test.
 */
const FIRST_FETCH_MS = 2000

/**
 * Lets a test wait until consumers fetch their assigned partitions. Before its first fetch, a
 * consumer that starts at the log end has yet to ask where that is, and would skip the records that
 * the test writes.
 */
export class FirstFetches {
  /** For each group, the assignment that has been waited for. A paused or busy group thus delays a test only once. */
  readonly #awaited = new Map<string, string>()

  /** Waits for one group or for all, and resolves also if they do not fetch in time. */
  async wait(
    brokers: readonly BrokerServices[],
    {
      groupId,
      timeoutMs = Infinity,
    }: { readonly groupId?: string; readonly timeoutMs?: number } = {},
  ): Promise<void> {
    const seen = new SeenFetches()
    let late: LiveGroup[] = []
    const pending = (): string | undefined => {
      const groups = liveGroups(brokers)
      const unfetched = seen.unfetchedOf(groups.filter((each) => each.hasStarted === undefined))
      late = []
      for (const group of groups) {
        if (groupId !== undefined && group.groupId !== groupId) continue
        if (this.#awaited.get(group.groupId) === assignmentKey(group)) continue
        const hasFetched =
          group.hasStarted ?? !group.partitions.some((each) => unfetched.has(readerKey(each)))
        if (!group.isStable || !hasFetched) late.push(group)
        else this.#remember(group)
      }
      return late[0]?.groupId
    }
    for (const { replicas, fetchObservers } of brokers) {
      for (const each of replicas.purgatory.operations)
        if (each instanceof DelayedFetch) seen.add(each.fetch)
      fetchObservers.add(seen.add)
    }
    try {
      await pollUntil(pending, Math.min(timeoutMs, FIRST_FETCH_MS))
      if (timeoutMs >= FIRST_FETCH_MS) for (const group of late) this.#remember(group)
    } finally {
      for (const { fetchObservers } of brokers) fetchObservers.delete(seen.add)
    }
  }

  #remember(group: LiveGroup): void {
    this.#awaited.set(group.groupId, assignmentKey(group))
  }
}

/** The fetches of consumers that were waiting when a wait began, or have come since. */
class SeenFetches {
  /** The time of each connection's last fetch, by {@link readerKey}. */
  readonly #times = new Map<string, Map<object, number>>()

  /**
   * Records a consumer's fetch. A failed read does not count, because the consumer may then ask for
   * the log end again.
   */
  readonly add = (
    { follower, origin, parts }: Fetch,
    results: readonly ReadResult[] = [],
  ): void => {
    if (follower !== undefined || origin === undefined) return
    for (const [i, { partition }] of parts.entries()) {
      if (!('log' in partition) || (results[i]?.errorCode ?? 0) !== 0) continue
      const key = readerKey({ ...partition, clientId: origin.clientId })
      const times = this.#times.get(key) ?? new Map<object, number>()
      this.#times.set(key, times.set(origin.connection, origin.receivedAtMs))
    }
  }

  /**
   * Returns the {@link readerKey}s that still lack a fetch. A fetch does not name its group, and
   * groups often share a client id. Each of those groups therefore needs a connection of its own
   * that has fetched since its assignment.
   */
  unfetchedOf(groups: readonly LiveGroup[]): Set<string> {
    const unfetched = new Set<string>()
    const groupCounts = new Map<string, number>()
    const newestFirst = groups.toSorted((a, b) => b.assignedAtMs - a.assignedAtMs)
    for (const { assignedAtMs, partitions } of newestFirst) {
      for (const key of partitions.map(readerKey)) {
        const needed = (groupCounts.get(key) ?? 0) + 1
        groupCounts.set(key, needed)
        const times = [...(this.#times.get(key)?.values() ?? [])]
        if (times.filter((atMs) => atMs >= assignedAtMs).length < needed) unfetched.add(key)
      }
    }
    return unfetched
  }
}

/** Names a partition together with the client id that reads it. */
function readerKey({ topic, partition, clientId }: AssignedPartition): string {
  return `${topic}/${partition}/${clientId}`
}

/**
 * Returns a key that changes with a group's assignment. It includes the members, because a static
 * member is replaced without a new assignment.
 */
function assignmentKey({ assignedAtMs, isStable, memberIds }: LiveGroup): string {
  return [assignedAtMs, isStable, ...memberIds].join()
}
